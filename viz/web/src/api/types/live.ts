// Messages of the WebSocket at /live.

import type { ChartHistory, ChartTerm } from "../generated";
import type { Labels, ResultNotes } from "./prometheus";

export type Subscription =
  | { fleet: true; history: SnapshotRequest }
  /** `rows` is false for a fixed window, to which no samples are added. */
  | { host: string; names: string[]; rows: boolean; history: SnapshotRequest };

/** The last `range_ms`, or a fixed window, with at most 2 points for each of `pixels`. */
export type SnapshotRequest = ({ range_ms: number } | { from_ms: number; to_ms: number }) & {
  pixels: number;
  terms: ChartTerm[];
};

export interface LiveHost {
  id: string;
  instance: string;
  state: "fresh" | "late" | "lost";
  version?: string | null;
  kernel?: string | null;
  last_seen_ms?: number | null;
  cpu?: number | null;
  load1?: number | null;
  cores?: number | null;
  mem?: number | null;
  swap?: number | null;
  disk_busy?: number | null;
  fs?: number | null;
  rx?: number | null;
  tx?: number | null;
  pressure?: { cpu?: number | null; memory?: number | null; io?: number | null } | null;
}

export interface Column {
  name: string;
  labels: Labels;
  kind: "counter" | "gauge" | "float";
}

export type LiveMessage =
  /** `trouble` says why no data comes from the broker. */
  | { type: "fleet" | "fleet_delta"; now_ms: number; hosts: LiveHost[]; trouble?: string }
  | { type: "columns"; id: string; section: string; schema: string; columns: Column[] }
  | { type: "row"; id: string; section: string; schema: string; t: number; v: (number | null)[] }
  | { type: "snapshot"; ask: number; answer: ResultNotes & { status: string; error?: string; data?: ChartHistory } };
