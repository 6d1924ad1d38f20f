// A field of the rule form for a query, with completion, and for PromQL the builder of Explore.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { Switch } from "../../../ui/button";
import type { Binding } from "../../../ui/field";
import { QueryEditor, type QueryLanguage } from "../../../ui/query-editor";
import { Builder } from "../../explore/builder";

interface QueryFieldProps extends Binding {
  label: string;
  language: QueryLanguage;
  placeholder: string;
}

/** A comparison with a number at the end of a condition. */
const COMPARISON = /\s*([<>]=?|[=!]=)\s*-?[\d.]+(e[-+]?\d+)?\s*$/;

export function QueryField({ label, language, placeholder, value, onValue }: QueryFieldProps): VNode {
  const [hasBuilder, setHasBuilder] = useState(false);

  // The builder knows no comparisons, so it changes only what is compared.
  const [comparison = ""] = COMPARISON.exec(value) ?? [];
  const compared = value.slice(0, value.length - comparison.length);
  return (
    <div class="query-field">
      <div class="actions">
        <span class="hint grow" aria-hidden="true">
          {label}
        </span>
        {language === "promql" && (
          <Switch label="Builder" isOn={hasBuilder} onToggle={() => setHasBuilder(!hasBuilder)} />
        )}
      </div>
      {hasBuilder && <Builder text={compared} onChange={(built) => onValue(built + comparison)} />}
      <QueryEditor language={language} label={label} placeholder={placeholder} value={value} onChange={onValue} />
    </div>
  );
}
