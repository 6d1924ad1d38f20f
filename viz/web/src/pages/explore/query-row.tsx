// One query of Explore: its editor or builder, and what it can be turned into.

import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { link, newRuleLink } from "../../app/links";
import { timeFields } from "../../app/time-selection";
import { urlSelection } from "../../app/time-toolbar";
import { Actions, Button, LinkButton, Switch } from "../../ui/button";
import { RadioGroup } from "../../ui/field";
import { QueryEditor, type QueryLanguage } from "../../ui/query-editor";
import { canChangeRules } from "../alerts/rights";
import { AddToDashboard } from "./add-to-dashboard";
import { Builder } from "./builder";
import { type ExploreQuery, returnsLines } from "./queries";

interface QueryRowProps {
  name: string;
  query: ExploreQuery;
  onChange(query: ExploreQuery): void;
  /** Back undoes a "push". */
  onRun(mode: "push" | "replace"): void;
  onRemove: (() => void) | undefined;
}

const LANGUAGES = { promql: "Metrics", logql: "Logs" };
const PLACEHOLDERS = {
  promql: "PromQL, such as rate(node_cpu_seconds_total[1m])",
  logql: 'LogQL, such as {service_name="nginx"} |= "error"',
};
const BUILDER_DELAY_MS = 500;

export function QueryRow({ name, query, onChange, onRun, onRemove }: QueryRowProps): VNode {
  const { language, text } = query;
  const [hasBuilder, setHasBuilder] = useState(false);
  const timer = useRef(0);
  const latestRun = useRef(onRun);
  latestRun.current = onRun;
  useEffect(() => () => clearTimeout(timer.current), []);

  // What the builder writes is complete, so it runs without being asked to.
  const build = (built: string) => {
    onChange({ language, text: built });
    clearTimeout(timer.current);
    timer.current = window.setTimeout(() => latestRun.current("replace"), BUILDER_DELAY_MS);
  };
  return (
    <section class="explore-query" aria-label={`Query ${name}`}>
      <div class="controls">
        <h2>{name}</h2>
        <RadioGroup
          label={`Source of query ${name}`}
          choices={LANGUAGES}
          value={language}
          onValue={(chosen) => onChange({ text, language: chosen as QueryLanguage })}
        />
        {language === "promql" && (
          <Switch label="Builder" isOn={hasBuilder} onToggle={() => setHasBuilder(!hasBuilder)} />
        )}
        <Actions end>
          {text.trim() !== "" && <QueryLinks query={query} />}
          {onRemove && (
            <Button variant="plain" onClick={onRemove}>
              Remove
            </Button>
          )}
        </Actions>
      </div>
      {language === "promql" && hasBuilder && <Builder text={text} onChange={build} />}
      <QueryEditor
        language={language}
        label={`Expression ${name}`}
        placeholder={PLACEHOLDERS[language]}
        value={text}
        onChange={(typed) => onChange({ language, text: typed })}
        onRun={() => onRun("push")}
      />
    </section>
  );
}

function QueryLinks({ query }: { query: ExploreQuery }): VNode {
  const { language, text } = query;
  return (
    <>
      {returnsLines(query) && (
        <LinkButton variant="plain" href={link("/logs", { q: text, ...timeFields(urlSelection()) })}>
          Open in Logs
        </LinkButton>
      )}
      <AddToDashboard label="Add to dashboard" queries={[query]} />
      {canChangeRules() && (
        <LinkButton variant="plain" href={newRuleLink(text, language)}>
          Create alert rule
        </LinkButton>
      )}
    </>
  );
}
