// The queries of a panel, in the panel editor.

import type { VNode } from "preact";
import type { Panel, Target } from "../../../dashboards/model";
import { type Language, languageOf, sourceType } from "../../../dashboards/queries/data-sources";
import type { VariableScope } from "../../../dashboards/variables";
import { Actions, Button, Switch } from "../../../ui/button";
import { FieldRow, SelectField } from "../../../ui/field";
import { QueryEditor } from "../../../ui/query-editor";
import { useExpanded } from "../../../ui/use-expanded";
import { Builder } from "../../explore/builder";
import { DATA_SOURCES } from "../languages";
import { OptionFields, type OptionSpec } from "./option-field";

interface QueriesProps {
  panel: Panel;
  onChange(panel: Panel): void;
  scope: VariableScope;
  onRun(): void;
}

const LANGUAGES = { promql: "Metrics (PromQL)", logql: "Logs (LogQL)" };
const FORMATS = { time_series: "Time series", table: "Table", heatmap: "Heat map" };
const LEGEND: OptionSpec = { label: "Legend", path: "legendFormat", fallback: "{{instance}}" };
const FORMAT: OptionSpec = { label: "Format", path: "format", fallback: "time_series", choices: FORMATS };
const REF_IDS = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZ"];

export function Queries({ panel, scope, onChange, onRun }: QueriesProps): VNode {
  const targets = panel.targets ?? [];
  const builders = useExpanded();
  const freeId = REF_IDS.find((id) => targets.every(({ refId }) => refId !== id));
  const targetLanguage = ({ datasource, expr }: Target) =>
    languageOf(sourceType([datasource, panel.datasource], scope), String(expr ?? ""));
  const setTargets = (next: Target[]) => onChange({ ...panel, targets: next });

  // Grafana takes a query's own data source only in a panel that is marked as mixed.
  const setLanguage = (changed: Target, language: Language) => {
    const languages = targets.map((target) => (target === changed ? language : targetLanguage(target)));
    const isMixed = new Set(languages).size > 1;
    onChange({
      ...panel,
      datasource: isMixed ? { type: "datasource", uid: "-- Mixed --" } : DATA_SOURCES[language],
      targets: targets.map((target, index) => ({ ...target, datasource: DATA_SOURCES[languages[index]!] })),
    });
  };

  return (
    <div class="column">
      {targets.map((target, index) => {
        const name = target.refId ?? String(index + 1);
        const language = targetLanguage(target);
        const replace = (next: Target) => setTargets(targets.map((it, at) => (at === index ? next : it)));
        return (
          <fieldset key={name} class="sheet padded column" aria-label={`Options of query ${name}`}>
            <div class="controls">
              <b class="grow">Query {name}</b>
              {language === "promql" && (
                <Switch label="Builder" isOn={builders.has(name)} onToggle={() => builders.toggle(name)} />
              )}
              <InstantSwitch target={target} language={language} onChange={replace} />
              <Switch
                label="Hidden"
                isOn={Boolean(target.hide)}
                onToggle={() => replace({ ...target, hide: !target.hide })}
              />
              <Button variant="plain" onClick={() => setTargets(targets.filter((it) => it !== target))}>
                Remove
              </Button>
            </div>
            {language === "promql" && builders.has(name) && (
              <Builder text={target.expr ?? ""} onChange={(expr) => replace({ ...target, expr })} />
            )}
            <QueryEditor
              label={`Query ${name}`}
              language={language}
              value={target.expr ?? ""}
              onChange={(expr) => replace({ ...target, expr })}
              onRun={onRun}
            />
            <FieldRow wide>
              <SelectField
                label="Data"
                choices={LANGUAGES}
                value={language}
                onValue={(value) => setLanguage(target, value as Language)}
              />
              <OptionFields
                specs={language === "promql" ? [LEGEND, FORMAT] : [LEGEND]}
                object={target}
                onChange={replace}
              />
            </FieldRow>
          </fieldset>
        );
      })}
      <Actions>
        {freeId && <Button onClick={() => setTargets([...targets, { refId: freeId, expr: "" }])}>Add query</Button>}
      </Actions>
    </div>
  );
}

interface InstantSwitchProps {
  target: Target;
  language: Language;
  onChange(target: Target): void;
}

/** The model has one field for this in Prometheus queries, and another in Loki ones. */
function InstantSwitch({ target, language, onChange }: InstantSwitchProps): VNode {
  const isInstant = Boolean(target.instant) || target["queryType"] === "instant";
  const queryType = language === "logql" ? { queryType: isInstant ? "range" : "instant" } : {};
  return (
    <Switch
      label="Instant"
      isOn={isInstant}
      onToggle={() => onChange({ ...target, ...queryType, instant: !isInstant, range: isInstant })}
    />
  );
}
