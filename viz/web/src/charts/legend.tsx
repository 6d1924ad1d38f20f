// The text that goes with a plot: the legend, and a summary for screen readers.

import type { ReadonlySignal } from "@preact/signals";
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { moment, span } from "../ui/format";
import { bandOf, formatValue, type LineModel, magnitude } from "./line-scene";
import type { StyledLine } from "./lines";
import { nearestIndex } from "./traces/trace";

interface LegendProps {
  model: LineModel | null;
  /** The time under the cursor. */
  cursorMs: ReadonlySignal<number | null>;
  rows: number | undefined;
  isWide: boolean;
  onToggle(name: string): void;
}

/** Shows the values under the cursor, or else the newest. */
export function Legend({ model, cursorMs, rows, isWide, onToggle }: LegendProps): VNode {
  return (
    <ul class="legend" data-rows={rows} data-wide={isWide ? "" : undefined}>
      {model && <LegendEntries model={model} index={indexAt(model, cursorMs.value)} onToggle={onToggle} />}
    </ul>
  );
}

export function ChartSummary({ id, model }: { id: string; model: LineModel | null }): VNode {
  const text = useMemo(() => (model ? summarize(model) : "No data."), [model]);
  return (
    <p class="sr" id={id}>
      {text}
    </p>
  );
}

interface EntriesProps extends Pick<LegendProps, "onToggle"> {
  model: LineModel;
  index: number | null;
}

function LegendEntries({ model, index, onToggle }: EntriesProps): VNode {
  const { lines, mode, dropped } = model.selection;
  const omitted = model.data.omitted ?? 0;
  const shownValue = ({ values, hasEnded = model.data.hasEnded }: StyledLine) => {
    if (index !== null) return values[index] ?? null;
    return hasEnded ? null : newest(values);
  };

  return (
    <>
      {mode === "heat" && <li class="more">One row per series. A stronger colour means a higher value.</li>}
      {lines.map((line) => (
        <li key={line.name}>
          <button
            type="button"
            aria-pressed={!model.hidden.has(line.name)}
            title={`Show or hide ${line.name}`}
            onClick={() => onToggle(line.name)}
          >
            <i class="swatch" aria-hidden="true" style={{ background: swatchOf(line) }} />
            <span class="name">{line.name}</span>
            <span class="value">{formatValue(shownValue(line), model)}</span>
          </button>
        </li>
      ))}
      {model.thresholds.length > 0 && (
        <li class="threshold">
          threshold <span class="value">{model.thresholds.map((value) => formatValue(value, model)).join(", ")}</span>
        </li>
      )}
      {dropped > 0 && <li class="more">{dropped} idle or small series not drawn</li>}
      {omitted > 0 && <li class="more">{omitted} more series not drawn</li>}
    </>
  );
}

function summarize(model: LineModel): string {
  const parts = model.selection.lines.map(({ name, values, hasEnded = model.data.hasEnded }) => {
    const known = values.filter((value) => value !== null).map((value) => magnitude(value, model));
    const band = bandOf(name, model);
    const min = known.concat(band?.lows ?? []).reduce((a, b) => Math.min(a, b));
    const max = known.concat(band?.highs ?? []).reduce((a, b) => Math.max(a, b));
    const [last, low, high] = [known.at(-1)!, min, max].map((value) => formatValue(value, model));
    return `${name} ${hasEnded ? "last" : "now"} ${last}, between ${low} and ${high}`;
  });
  return `${span(model.to - model.from)} up to ${moment(model.to)}. ${parts.join("; ")}.`;
}

/** Null if the cursor is not on the chart, or at a time without samples. */
function indexAt({ data, selection, from, to }: LineModel, ms: number | null): number | null {
  if (ms === null || ms < from || ms > to) return null;
  const index = nearestIndex(data.times, ms / 1000);
  return selection.lines.some(({ values }) => (values[index] ?? null) !== null) ? index : null;
}

function swatchOf({ color, dash }: StyledLine): string {
  const solid = `var(${color})`;
  return dash.length === 0 ? solid : `repeating-linear-gradient(90deg, ${solid} 0 4px, transparent 4px 6px)`;
}

function newest(values: (number | null)[]): number | null {
  for (let i = values.length - 1; i >= 0; i -= 1) if (values[i] !== null) return values[i]!;
  return null;
}
