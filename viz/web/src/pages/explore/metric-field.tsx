// The builder's field for the metric. It takes a name, or words to search for.

import type { VNode } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import { type Binding, TextField } from "../../ui/field";
import { counted } from "../../ui/format";
import type { MetricHelp } from "../../ui/query-editor/lookups";
import { searchMetrics } from "../../ui/query-editor/metric-search";
import { joinFacts } from "../../ui/text";

interface MetricFieldProps extends Binding {
  /** Undefined while they load. */
  names: string[] | undefined;
  helps: Record<string, MetricHelp[]> | undefined;
}

const MATCHES_MAX = 50;

export function MetricField({ value, onValue, names, helps }: MetricFieldProps): VNode {
  // Words are no metric, so they stay out of the query. They are shown until the query gets another metric.
  const [typed, setTyped] = useState({ text: value, metric: value });
  const text = typed.metric === value ? typed.text : value;
  const isSearching = text !== value || !names?.includes(value);
  const matches = useMemo(
    () => (isSearching ? searchMetrics(text, names ?? [], helps ?? {}) : []),
    [isSearching, text, names, helps],
  );
  const root = useRef<HTMLDivElement>(null);

  const type = (next: string) => {
    const metric = /\S\s+\S/.test(next) ? "" : next.trim();
    setTyped({ text: next, metric });
    if (metric !== value) onValue(metric);
  };
  const choose = (name: string) => {
    type(name);
    root.current?.querySelector("input")?.focus();
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (!matches[0] || event.isComposing) return;
    const stops = [...root.current!.querySelectorAll<HTMLElement>("input, .menu-item")];
    const index = stops.indexOf(event.target as HTMLElement);
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];

    // On a match, Enter is the button's own click.
    if (step) stops[index + step]?.focus();
    else if (event.key === "Enter" && index === 0) choose(matches[0].name);
    else return;
    event.preventDefault();
    event.stopPropagation();
  };
  const describe = () => {
    if (!text.trim() || !names) return "Type words such as disk space, or a part of its name.";
    if (!isSearching) return joinFacts(helps?.[value]?.[0]?.type, helps?.[value]?.[0]?.help);
    if (matches.length === 0) return "No metric has all of these words in its name or help text.";
    return `${counted(matches.length, "metric")} found${matches.length > MATCHES_MAX ? `, ${MATCHES_MAX} shown` : ""}.`;
  };

  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: it handles the keys of the field and the buttons in it
    <div ref={root} onKeyDown={onKeyDown}>
      <TextField label="Metric" code help={describe()} value={text} onValue={type} />
      {matches.length > 0 && (
        <div class="choice-list">
          {matches.slice(0, MATCHES_MAX).map(({ name, help }) => (
            <button key={name} type="button" class="menu-item" onClick={() => choose(name)}>
              <code>{name}</code> <span class="hint">{help}</span>
            </button>
          ))}
        </div>
      )}
    </div>
  );
}
