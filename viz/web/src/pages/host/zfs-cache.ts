// The part of ZFS' cache (ARC) that counts as available memory, for charts. api/quantities.ts has it in PromQL.

import type { Moment, Term } from "./terms";

export const ARC_TERMS: Term[] = [
  { key: "arc", metric: "node_zfs_arc_size", how: "value", agg: "sum", isSlow: true },
  { key: "arc-min", metric: "node_zfs_arc_c_min", how: "value", agg: "sum", isSlow: true },
];

/** In bytes; 0 on a host without ZFS. */
export function reclaimableArc(moment: Moment): number {
  return Math.max(0, (moment.get("arc") ?? 0) - (moment.get("arc-min") ?? Infinity));
}
