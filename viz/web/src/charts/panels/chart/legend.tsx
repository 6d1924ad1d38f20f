// The legend of a chart panel, as a list or a table with calculations. A click shows one series alone, and a click
// with Ctrl, Shift or Cmd shows or hides it.

import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { Field, FieldValue } from "../../../dashboards/frame";
import { asObject, asText, asTexts } from "../../../dashboards/json";
import type { JsonObject } from "../../../dashboards/model";
import type { PanelProps } from "../../../dashboards/panel-type";
import { reduceField, reducerName } from "../../../dashboards/reducers";
import { displayValue } from "../../fields/display";
import { formatUnit } from "../../fields/units";
import { ColorButton } from "./color-button";
import { isHiddenFrom, type PanelSeries } from "./series";

export interface LegendItem {
  key: string;
  name: string;
  color: string;
  /** What the calculations are made on. */
  field?: Field | undefined;
}

export interface Visibility {
  /** Changes its identity when the user shows or hides a series. */
  isShown(key: string): boolean;
  toggle(key: string, isAdditive: boolean): void;
}

export interface LegendProps {
  options: JsonObject;
  items: LegendItem[];
  /** Without it, the legend only explains colours. */
  visibility?: Visibility | undefined;
  onPickColor?: PanelProps["onPickColor"];
}

interface Row extends LegendItem {
  values: FieldValue[];
}

/** `column` is the name of a calculation, or "Name". */
interface Order {
  column: string;
  isDescending: boolean;
}

const ROWS_MAX = 200;
const CALCULATIONS_MAX = 12;

export function useVisibility(series: readonly PanelSeries[]): Visibility {
  const [chosen, setChosen] = useState<ReadonlySet<string> | null>(null);
  const defaults = series.filter((one) => !isHiddenFrom(one, "viz")).map(({ key }) => key);

  // A choice of series that have all gone, after a variable has changed, would leave the chart empty.
  const isStale = chosen !== null && chosen.size > 0 && !series.some(({ key }) => chosen.has(key));
  return useMemo(() => {
    const shown = chosen && !isStale ? chosen : new Set(defaults);
    return {
      isShown: (key) => shown.has(key),
      toggle: (key, isAdditive) => {
        const next = new Set(isAdditive ? shown : []);
        if (!next.delete(key)) next.add(key);
        if (isAdditive || shown.size > 1 || !shown.has(key)) setChosen(next);
        else setChosen(chosen ? null : new Set(series.map((one) => one.key)));
      },
    };
  }, [chosen, series]);
}

export function legendItems(series: readonly PanelSeries[]): LegendItem[] {
  return series.filter((one) => !isHiddenFrom(one, "legend"));
}

export function isLegendShown(options: unknown): boolean {
  const { showLegend, displayMode } = asObject(options);
  return options !== false && showLegend !== false && displayMode !== "hidden";
}

export function ChartLegend({ options, items, visibility, onPickColor }: LegendProps): VNode {
  const [chosenOrder, setOrder] = useState<Order | null>(null);
  const order = chosenOrder ?? { column: asText(options["sortBy"]), isDescending: options["sortDesc"] === true };
  const calculations = items.some(({ field }) => field) ? asTexts(options["calcs"]).slice(0, CALCULATIONS_MAX) : [];
  const rows = useMemo(
    () => sortedRows(items, calculations, order),
    [items, String(calculations), order.column, order.isDescending],
  );
  const shown = rows.slice(0, ROWS_MAX);

  return (
    <div class="chart-legend" tabIndex={visibility ? undefined : 0}>
      {options["displayMode"] === "table" ? (
        <Table
          rows={shown}
          calculations={calculations}
          {...{ visibility, onPickColor }}
          order={order}
          onSort={setOrder}
        />
      ) : (
        <List rows={shown} calculations={calculations} {...{ visibility, onPickColor }} />
      )}
      {shown.length < rows.length && <p>{rows.length - shown.length} more series are not listed</p>}
    </div>
  );
}

interface RowsProps extends Pick<LegendProps, "visibility" | "onPickColor"> {
  rows: Row[];
  calculations: string[];
}

function List({ rows, calculations, visibility, onPickColor }: RowsProps): VNode {
  return (
    <ul>
      {rows.map((row) => (
        <li key={row.key}>
          <Name item={row} {...{ visibility, onPickColor }} />
          {calculations.map((id, i) => (
            <span key={id} class="calculation">
              {reducerName(id)} <span class="value">{formatResult(row, id, i)}</span>
            </span>
          ))}
        </li>
      ))}
    </ul>
  );
}

function Table(props: RowsProps & { order: Order; onSort(order: Order): void }): VNode {
  const { rows, calculations, visibility, onPickColor, order, onSort } = props;
  const header = (column: string) => {
    const isSorted = order.column === column;
    const isDescending = isSorted ? !order.isDescending : column !== "Name";
    return (
      <th key={column} scope="col" aria-sort={isSorted ? (order.isDescending ? "descending" : "ascending") : undefined}>
        <button type="button" onClick={() => onSort({ column, isDescending })}>
          {column}
        </button>
      </th>
    );
  };

  return (
    <table>
      {calculations.length > 0 && (
        <thead>
          <tr>{["Name", ...calculations.map(reducerName)].map(header)}</tr>
        </thead>
      )}
      <tbody>
        {rows.map((row) => (
          <tr key={row.key}>
            <td>
              <Name item={row} {...{ visibility, onPickColor }} />
            </td>
            {calculations.map((id, i) => (
              <td key={id}>{formatResult(row, id, i)}</td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Name({ item, visibility, onPickColor }: { item: LegendItem } & Omit<LegendProps, "options" | "items">): VNode {
  const picker = visibility && onPickColor && <ColorButton series={item} onPick={onPickColor} />;
  const content = [
    !picker && <i key="swatch" class="swatch" style={{ background: item.color }} />,
    <span key="name" class="name">
      {item.name.trim() || "(no name)"}
    </span>,
  ];
  if (!visibility) return <span class="series">{content}</span>;

  return (
    <span class="legend-entry">
      {picker}
      <button
        type="button"
        class="series"
        title={item.name}
        aria-pressed={visibility.isShown(item.key)}
        onClick={(event) => visibility.toggle(item.key, event.ctrlKey || event.metaKey || event.shiftKey)}
      >
        {content}
      </button>
    </span>
  );
}

function sortedRows(items: LegendItem[], calculations: string[], { column, isDescending }: Order): Row[] {
  const rows = items.map((item) => ({
    ...item,
    values: calculations.map((id) => (item.field ? reduceField(withExtremes(item.field, id), id) : null)),
  }));
  const sign = isDescending ? -1 : 1;
  if (column === "Name") return rows.sort((a, b) => sign * a.name.localeCompare(b.name, "en", { numeric: true }));

  const index = calculations.findIndex((id) => id === column || reducerName(id) === column);
  if (index < 0) return rows;

  // Series without a value come last in either direction.
  const rank = ({ values }: Row) => (Number.isFinite(values[index]) ? sign * Number(values[index]) : Number.MAX_VALUE);
  return rows.sort((a, b) => rank(a) - rank(b));
}

/** The minimum and the maximum include what lies between the points, where a band tells. */
function withExtremes(field: Field, calculation: string): Field {
  const extremes = { min: field.band?.lows, max: field.band?.highs }[calculation];
  return extremes ? { ...field, values: field.values.concat(extremes) } : field;
}

function formatResult({ field, values }: Row, id: string, index: number): string {
  const value = values[index] ?? null;
  if (value === null || !field) return "–";

  // These results are not in the unit of the series.
  if (/count$/i.test(id)) return String(value);
  if (id === "diffperc") return formatUnit(Number(value), "percent");
  return displayValue(value, field).text;
}
