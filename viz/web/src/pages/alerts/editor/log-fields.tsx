// The fields of a condition on logs, by its kind.

import { bindFields, FieldRow, SelectField, TextField } from "../../../ui/field";
import type { DraftProps } from "./draft-props";
import { QueryField } from "./query-field";

const MATCHES = { contains: "exactly", "any-case": "in any case", matches: "as a regular expression" };
const LEVELS = { "warn,error,critical,fatal": "warnings and worse", "error,critical,fatal": "errors and worse" };
const SIDES = { above: "more than", below: "fewer than" };

export function LogFields({ draft, onChange }: DraftProps) {
  const { kind } = draft.condition;
  const { logs } = draft;
  const bind = bindFields(logs, (changes) => onChange({ ...draft, logs: { ...logs, ...changes } }));
  if (kind === "logql") {
    const example = 'sum by (service_name) (rate({job="app"} |= "error" [5m])) > 1';
    return <QueryField label="Expression" language="logql" placeholder={example} {...bind("expr")} />;
  }

  const levels: Record<string, string> = {
    ...(kind === "new_pattern" ? { "": "lines that report a problem", all: "any" } : { "": "any" }),
    ...LEVELS,
  };
  // A rule from a file may have any set of levels.
  if (logs.levels !== "all") levels[logs.levels] ??= logs.levels;
  const streams = (
    <FieldRow wide>
      <TextField label="Label filter" placeholder="all, or service_name=shop" spellcheck={false} {...bind("where")} />
      <SelectField
        label="Levels"
        choices={levels}
        {...bind("levels")}
        value={logs.levels in levels ? logs.levels : ""}
      />
    </FieldRow>
  );
  const within = (
    <TextField label="Time window" placeholder={kind === "absence" ? "such as 10m" : "5m"} {...bind("within")} />
  );

  if (kind === "new_pattern") return streams;
  if (kind === "pattern_anomaly")
    return (
      <div key="patterns" class="column">
        {streams}
        <FieldRow>
          <TextField label="Times the usual rate" placeholder="10" {...bind("factor")} />
          <TextField label="Minimum lines" placeholder="50" {...bind("atLeast")} />
        </FieldRow>
        <FieldRow>
          {within}
          <TextField label="Usual rate over" placeholder="12 windows" {...bind("basedOn")} />
        </FieldRow>
      </div>
    );

  return (
    <div key="lines" class="column">
      <FieldRow wide>
        <TextField label="Text" placeholder={kind === "keyword" ? "such as panic" : "any"} code {...bind("text")} />
        <SelectField label="Match" choices={MATCHES} {...bind("match")} />
      </FieldRow>
      {streams}
      {kind === "rate" && (
        <FieldRow>
          <SelectField label="Fires with" choices={SIDES} {...bind("side")} />
          <TextField label="Lines in the window" {...bind("limit")} />
        </FieldRow>
      )}
      <FieldRow wide>
        {within}
        <TextField
          label="One alert for each"
          placeholder={kind === "keyword" ? "service_name, instance" : "label, such as instance"}
          spellcheck={false}
          {...bind("by")}
        />
      </FieldRow>
      <TextField label="Except lines with" code {...bind("except")} />
      <TextField
        label="LogQL query to start from"
        placeholder={'{job="app"} | json | status >= 500'}
        code
        {...bind("query")}
      />
    </div>
  );
}
