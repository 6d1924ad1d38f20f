// What the fleet page shows, and its URL parameters.
//
//   q=web                 the filter
//   sort=-cpu             see sort.ts
//   by=rack               the label to group by
//   columns=rack,site     the label columns; without the parameter, the most common labels
//   view=table            the table, also for a fleet that is small enough for cards
//   heat=cpu              the heat map instead of the table, coloured by this figure

import { encode } from "../../api/client";
import { parseSort, type Sort } from "./sort";

export interface FleetView {
  filter: string;
  sort: Sort;
  /** Empty for no groups. */
  groupBy: string;
  /** Null until the user has chosen. */
  columns: string[] | null;
  /** The table was asked for, or one of its settings. */
  wantsTable: boolean;
  /** Null for the cards and the table. */
  heat: HeatFigure | null;
}

export type FleetLayout = "cards" | "table" | "heat";
export type HeatFigure = keyof typeof HEAT_FIGURES;

export const HEAT_FIGURES = {
  worst: "Highest",
  cpu: "CPU",
  memory: "Memory",
  disk: "Disk busy",
  full: "Disk full",
  pressure: "Pressure",
};
/** A larger fleet has no cards. */
export const CARD_HOSTS_MAX = 12;
export const LABEL_COLUMNS_MAX = 4;
const FILTER_LENGTH_MAX = 200;

export function parseView(query: URLSearchParams): FleetView {
  const columns = query.get("columns")?.split(",").filter(Boolean);
  const heat = query.get("heat");
  return {
    filter: (query.get("q") ?? "").slice(0, FILTER_LENGTH_MAX),
    sort: parseSort(query.get("sort")),
    groupBy: query.get("by") ?? "",
    columns: columns ? [...new Set(columns)].slice(0, LABEL_COLUMNS_MAX) : null,
    wantsTable: query.get("view") === "table" || ["sort", "by", "columns"].some((name) => query.has(name)),
    heat: heat !== null && Object.hasOwn(HEAT_FIGURES, heat) ? (heat as HeatFigure) : null,
  };
}

export function viewQuery({ filter, sort, groupBy, columns, wantsTable, heat }: FleetView): URLSearchParams {
  const settings = { sort: sort || null, by: groupBy || null, columns: columns?.join() ?? null, heat };
  const isImplied = Object.values(settings).some((value) => value !== null);
  return encode({ q: filter || null, ...settings, view: wantsTable && !isImplied ? "table" : null });
}

/** Which of the 3 layouts the page has. */
export function layoutOf({ heat, wantsTable }: FleetView, hostCount: number): FleetLayout {
  if (heat) return "heat";
  return wantsTable || hostCount > CARD_HOSTS_MAX ? "table" : "cards";
}
