// The queries of a panel, in the panel editor.

import type { VNode } from "preact";
import { asText } from "../../../dashboards/json";
import type { Panel, Target, Variable } from "../../../dashboards/model";
import { type Language, languageOf, sourceType } from "../../../dashboards/queries/data-sources";
import type { VariableSet } from "../../../dashboards/variables";
import { Actions, Button, Switch } from "../../../ui/button";
import { FieldRow, SelectField } from "../../../ui/field";
import { QueryEditor } from "../../../ui/query-editor";
import { Hint } from "../../../ui/status";
import { useExpanded } from "../../../ui/use-expanded";
import { Builder } from "../../explore/builder";
import { DATA_SOURCES, panelSource } from "../languages";
import { OptionFields, type OptionSpec } from "./option-field";
import { filterOf, hostFilter, withFilter, withRegexMatchers } from "./variable-uses";

interface QueriesProps {
  panel: Panel;
  onChange(panel: Panel): void;
  variables: VariableSet;
  onRun(): void;
}

const LANGUAGES = { promql: "Metrics (PromQL)", logql: "Logs (LogQL)" };
const FORMATS = { time_series: "Time series", table: "Table", heatmap: "Heat map" };
const LEGEND: OptionSpec = { label: "Legend", path: "legendFormat", fallback: "{{instance}}" };
const FORMAT: OptionSpec = { label: "Format", path: "format", fallback: "time_series", choices: FORMATS };
const REF_IDS = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZ"];

export function Queries({ panel, variables, onChange, onRun }: QueriesProps): VNode {
  const definitions = variables.list.value.map(({ definition }) => definition);
  const targets = panel.targets ?? [];
  const host = hostFilter(definitions);
  const builders = useExpanded();
  const freeId = REF_IDS.find((id) => targets.every(({ refId }) => refId !== id));
  const targetLanguage = (target: Target) => languageOfTarget(target, panel, variables);
  const setTargets = (next: Target[]) => onChange({ ...panel, targets: next });

  const addQuery = () => setTargets([...targets, { refId: freeId!, expr: "" }]);

  const setLanguage = (changed: Target, language: Language) => {
    const languages = targets.map((target) => (target === changed ? language : targetLanguage(target)));
    onChange({
      ...panel,
      datasource: panelSource(languages),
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
              <Builder
                text={target.expr ?? ""}
                onChange={(expr) => replace({ ...target, expr: withRegexMatchers(expr, definitions) })}
                variables={definitions.map((variable) => `$${variable.name}`)}
                firstMatchers={host ? [{ name: host.label, operator: host.operator, value: host.value }] : []}
              />
            )}
            <QueryEditor
              label={`Query ${name}`}
              language={language}
              value={target.expr ?? ""}
              onChange={(expr) => replace({ ...target, expr })}
              onRun={onRun}
            />
            <VariableOffers
              expr={asText(target.expr)}
              language={language}
              variables={definitions}
              onChange={(expr) => replace({ ...target, expr })}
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
        {freeId && <Button onClick={addQuery}>Add query</Button>}
        {targets.length > 1 && (
          <Switch
            label="Name the query in the legend"
            isOn={Boolean(panel.namesQueries)}
            onToggle={() => onChange({ ...panel, namesQueries: !panel.namesQueries })}
          />
        )}
      </Actions>
    </div>
  );
}

export function languageOfTarget({ datasource, expr }: Target, panel: Panel, variables: VariableSet): Language {
  return languageOf(sourceType([datasource, panel.datasource], variables.scope()), String(expr ?? ""));
}

interface VariableOffersProps {
  expr: string;
  language: Language;
  variables: Variable[];
  onChange(expr: string): void;
}

/** Buttons that make a typed query follow the dashboard's variables. */
function VariableOffers({ expr, language, variables, onChange }: VariableOffersProps): VNode | null {
  const matchingSeveral = withRegexMatchers(expr, variables);
  if (matchingSeveral !== expr)
    return (
      <div class="controls">
        <Hint>This query finds nothing once a variable has several values.</Hint>
        <Button onClick={() => onChange(matchingSeveral)}>Match several values</Button>
      </div>
    );

  const filters = variables.flatMap((variable) => filterOf(variable) ?? []);
  const missing = filters.filter((filter) => withFilter(expr, language, filter) !== expr);
  if (missing.length === 0) return null;
  return (
    <Actions>
      {missing.map((filter) => (
        <Button key={filter.value} onClick={() => onChange(withFilter(expr, language, filter))}>
          Filter by {filter.value}
        </Button>
      ))}
    </Actions>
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
