// The clicked filters of a search, each as a button that removes it. Alternatives are joined by "or".

import { Fragment, type VNode } from "preact";
import { Button } from "../../ui/button";
import { counted } from "../../ui/format";
import { printable } from "../../ui/logs/text";
import { shorten } from "./facets";
import { alternativesOf, formatFilter, type LogFilter } from "./filters";

interface FilterChipsProps {
  filters: LogFilter[];
  onChange(filters: LogFilter[]): void;
}

export function FilterChips({ filters, onChange }: FilterChipsProps): VNode {
  const chipOf = (filter: LogFilter, index: number) => (
    <Fragment key={formatFilter(filter)}>
      {index > 0 && <span class="hint">or</span>}
      <Button
        variant="chip"
        aria-label={`Remove the filter ${describeFilter(filter)}`}
        title={filter.scope?.except.map((pattern) => `Except ${printable(pattern)}`).join("\n") || undefined}
        onClick={() => onChange(filters.filter((other) => other !== filter))}
      >
        {describeFilter(filter)} ×
      </Button>
    </Fragment>
  );
  return <>{alternativesOf(filters).flatMap((group) => group.map(chipOf))}</>;
}

function describeFilter({ name, value, isNegated, scope }: LogFilter): string {
  const words = `${name} ${isNegated ? "≠" : "="} ${shorten(value)}`;
  if (!scope) return words;
  const exceptions = scope.except.length > 0 ? `, except ${counted(scope.except.length, "narrower pattern")}` : "";
  return `${words} in ${shorten(scope.service)}${exceptions}`;
}
