// A form control for one field of the dashboard model, described by its path.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { asText } from "../../../dashboards/json";
import type { JsonObject } from "../../../dashboards/model";
import { Switch } from "../../../ui/button";
import { SelectField, TextArea, TextField } from "../../../ui/field";
import { valueAt, withValue } from "./operations";

export interface OptionSpec {
  label: string;
  path: string;
  /** By default a line of text, or a select if there are `choices`. A `list` is an array, typed with commas. */
  kind?: "number" | "switch" | "lines" | "code" | "list";
  choices?: Record<string, string>;
  /** What applies while the field is absent. */
  fallback?: string | boolean;
  help?: string;
  /** The types of panel or variable that have this option. By default, all do. */
  types?: string[];
  /** Returns what is wrong with the field's text, or "". `object` has the other fields. */
  check?(text: string, object: JsonObject): string;
}

interface OptionFieldsProps<T> {
  specs: readonly OptionSpec[];
  object: T;
  onChange(object: NoInfer<T>): void;
}

export function OptionFields<T extends JsonObject>({ specs, object, onChange }: OptionFieldsProps<T>): VNode {
  return (
    <>
      {optionsOf(specs, object).map((spec) => (
        <OptionField
          key={spec.path}
          spec={spec}
          value={valueAt(object, spec.path)}
          problem={problemOf(spec, object)}
          onValue={(value) => onChange(withValue(object, spec.path, value))}
        />
      ))}
    </>
  );
}

export function optionsOf(specs: readonly OptionSpec[], object: JsonObject): OptionSpec[] {
  return specs.filter(({ types }) => !types || types.includes(String(object["type"])));
}

/** Names the first field that an edit has made invalid. What an import came with does not block other changes. */
export function firstProblem(specs: readonly OptionSpec[], edit: { before: JsonObject; after: JsonObject }): string {
  for (const spec of optionsOf(specs, edit.after)) {
    const problem = problemOf(spec, edit.after);
    if (problem && problem !== problemOf(spec, edit.before)) return `${spec.label}: ${problem}`;
  }
  return "";
}

function problemOf({ check, path }: OptionSpec, object: JsonObject): string {
  return check?.(asText(valueAt(object, path)), object) ?? "";
}

interface OptionFieldProps {
  spec: OptionSpec;
  value: unknown;
  problem?: string;
  onValue(value: unknown): void;
}

export function OptionField({ spec, value, problem, onValue }: OptionFieldProps): VNode {
  const { label, kind, choices, fallback = "", help } = spec;
  const [typed, setTyped] = useState("");
  if (kind === "switch") {
    const isOn = Boolean(value ?? fallback);
    return <Switch label={label} isOn={isOn} onToggle={() => onValue(!isOn)} />;
  }

  // What was typed stays while it means the same as the value, so that "1." can become "1.5".
  const parse = (text: string) => parseOption(text, kind);
  const stored = Array.isArray(value) ? value.join(", ") : value === false ? "" : String(value ?? "");
  const text = JSON.stringify(parse(typed)) === JSON.stringify(value) ? typed : stored;
  const onText = (next: string) => {
    setTyped(next);
    onValue(parse(next));
  };

  const isIgnored = kind === "number" && text.trim() !== "" && value === undefined;
  const common = { label, help: isIgnored ? "Enter a number, such as 1.5." : problem || help, onValue: onText };
  if (choices) return <SelectField {...common} choices={choices} value={stored || String(fallback)} />;
  if (kind === "lines") return <TextArea {...common} rows={4} value={text} />;
  return <TextField {...common} code={kind === "code"} placeholder={String(fallback)} value={text} />;
}

function parseOption(text: string, kind: OptionSpec["kind"]): unknown {
  if (kind === "list") return text.split(",").flatMap((item) => item.trim() || []);
  if (kind === "number") return text.trim() && Number.isFinite(Number(text)) ? Number(text) : undefined;
  return text || undefined;
}
