// A form that writes a PromQL query, for people who do not know the language.

import type { VNode } from "preact";
import { useId, useState } from "preact/hooks";
import { useQuery } from "../../api/query";
import { Actions, Button } from "../../ui/button";
import { type Binding, FieldRow, SelectField, TextField } from "../../ui/field";
import { labelNames, labelValues, metricHelp } from "../../ui/query-editor/lookups";
import { quote } from "../../ui/query-editor/tokens";
import { Hint } from "../../ui/status";
import {
  AGGREGATIONS,
  BLANK_QUERY,
  type BuilderQuery,
  CALCULATIONS,
  fromPromql,
  isQuantile,
  type Matcher,
  OPERATORS,
  suggestedCalculation,
  toPromql,
  WINDOWS,
} from "./builder-query";
import { MetricField } from "./metric-field";

/** A list of suggestions has at most this many of those that contain the typed text. */
const SUGGESTIONS_MAX = 200;

interface BuilderProps {
  text: string;
  onChange(text: string): void;
  /** Offered as the value of a filter, such as `$host`. */
  variables?: string[];
  /** The filters that an empty query begins with. */
  firstMatchers?: Matcher[];
}

export function Builder({ text, onChange, variables = [], firstMatchers = [] }: BuilderProps): VNode {
  const blank = { ...BLANK_QUERY, matchers: firstMatchers };

  // The fields hold more than the text does, such as a filter without a label. They count while they match the text.
  const [fields, setFields] = useState(blank);
  const query = toPromql(fields) === text ? fields : fromPromql(text);
  const change = (next: BuilderQuery) => {
    setFields(next);
    onChange(toPromql(next));
  };

  return (
    <div class="explore-builder">
      {query ? (
        <BuilderFields query={query} variables={variables} onChange={(changes) => change({ ...query, ...changes })} />
      ) : (
        <div class="controls">
          <Hint>The builder cannot show this query.</Hint>
          <Button onClick={() => change(blank)}>Clear it and start over</Button>
        </div>
      )}
    </div>
  );
}

interface FieldsProps {
  query: BuilderQuery;
  variables: string[];
  onChange(changes: Partial<BuilderQuery>): void;
}

function BuilderFields({ query, variables, onChange }: FieldsProps): VNode {
  const { metric, matchers, calculation, aggregation } = query;
  const metrics = useQuery(() => labelValues("promql", "__name__", null), []).data;
  const helps = useQuery(metricHelp, []).data;
  const selector = metrics?.includes(metric) ? `{__name__=${quote(metric)}}` : null;
  const names = useQuery(async () => (selector ? labelNames("promql", selector) : []), [selector]).data ?? [];

  const labels = names.filter((name) => name !== "__name__");
  const bind = (key: Exclude<keyof BuilderQuery, "matchers">): Binding => ({
    value: query[key],
    onValue: (value) => onChange({ [key]: value }),
  });
  const chooseMetric = (name: string) =>
    onChange({ metric: name, calculation: suggestedCalculation(name, helps?.[name]?.[0]?.type) });
  const replaceMatcher = (index: number, replacement: Matcher[]) =>
    onChange({ matchers: matchers.flatMap((matcher, i) => (i === index ? replacement : [matcher])) });

  return (
    <>
      <MetricField names={metrics} helps={helps} value={metric} onValue={chooseMetric} />
      {matchers.map((matcher, i) => (
        <MatcherFields
          key={i}
          {...{ matcher, labels, selector, variables }}
          onChange={(next) => replaceMatcher(i, next)}
        />
      ))}
      <Actions>
        <Button onClick={() => onChange({ matchers: [...matchers, { name: "", operator: "=", value: "" }] })}>
          Add label filter
        </Button>
      </Actions>
      <FieldRow>
        <SelectField label="Show" choices={CALCULATIONS} {...bind("calculation")} />
        {calculation !== "" && <SelectField label="Over" choices={WINDOWS} {...bind("window")} />}
        {!isQuantile(calculation) && (
          <SelectField label="Combine series" choices={AGGREGATIONS} {...bind("aggregation")} />
        )}
        {(aggregation !== "" || isQuantile(calculation)) && (
          <SuggestingField label="One result per" choices={labels} {...bind("groupBy")} />
        )}
      </FieldRow>
    </>
  );
}

interface MatcherFieldsProps {
  matcher: Matcher;
  labels: string[];
  selector: string | null;
  variables: string[];
  /** An empty list removes the matcher. */
  onChange(replacement: Matcher[]): void;
}

function MatcherFields({ matcher, labels, selector, variables, onChange }: MatcherFieldsProps): VNode {
  const name = labels.includes(matcher.name) ? matcher.name : null;
  const values = useQuery(async () => (name ? labelValues("promql", name, selector) : []), [name, selector]).data ?? [];
  const bind = (key: keyof Matcher): Binding => ({
    value: matcher[key],
    onValue: (value) => onChange([{ ...matcher, [key]: value }]),
  });
  return (
    <FieldRow>
      <SuggestingField label="Label" choices={labels} {...bind("name")} />
      <SelectField label="Comparison" choices={OPERATORS} {...bind("operator")} />
      <SuggestingField label="Value" choices={[...variables, ...values]} {...bind("value")} />
      <Button aria-label={`Remove the filter on ${matcher.name || "no label"}`} onClick={() => onChange([])}>
        Remove
      </Button>
    </FieldRow>
  );
}

function SuggestingField({ choices, ...field }: Binding & { label: string; choices: string[] }): VNode {
  const id = useId();
  const typed = field.value.toLowerCase();
  const suggestions = choices.filter((choice) => choice.toLowerCase().includes(typed)).slice(0, SUGGESTIONS_MAX);
  return (
    <>
      <TextField code list={id} {...field} />
      <datalist id={id}>
        {suggestions.map((choice) => (
          <option key={choice} value={choice} />
        ))}
      </datalist>
    </>
  );
}
