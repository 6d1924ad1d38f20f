// Strobe's own events as marks on a time axis: alerts, bursts and configuration changes.

import { useMemo } from "preact/hooks";
import { account } from "../api/account";
import { toneOf } from "../api/alert-summary";
import { get } from "../api/client";
import { now } from "../api/clock";
import { useQuery } from "../api/query";
import type { TimeRange } from "../dashboards/frame";
import type { TimeMark } from "../dashboards/panel-type";
import type { ChartMark } from "./data";

export type MarkKind = Exclude<TimeMark["kind"], "annotation">;

interface MarkRequest extends TimeRange {
  /** Empty for the whole fleet. */
  instances: readonly string[];
}

const LOADERS: Record<MarkKind, (request: MarkRequest, signal: AbortSignal) => Promise<TimeMark[]>> = {
  alert: loadAlerts,
  burst: loadBursts,
  configuration: loadConfigurationChanges,
};
const KIND_COLORS: Record<TimeMark["kind"], string> = {
  alert: "var(--alarm)",
  burst: "var(--line-5)",
  configuration: "var(--line-3)",
  annotation: "var(--calm)",
};
/** The labels of the lines whose colour would not explain them. */
const KIND_NAMES: Partial<Record<TimeMark["kind"], string>> = { burst: "Burst", configuration: "Config change" };
/** The audited routes that change what Strobe collects or alerts on, or how the cluster is laid out. */
const CONFIGURATION_ROUTES = /^(config\/|rules\/|alerts\/(reload|apply)|\/-\/reload|cluster\/(?!token))/;

const REFRESH_MS = 15_000;
/** Of each kind, the newest are kept. */
const MARKS_MAX = 100;
/** Most entries of the audit log are not configuration changes. */
const AUDIT_ENTRIES_MAX = 500;

/** The range may slide with every render: the marks are loaded for a wider one. No `kinds` means no requests. */
export function useStrobeMarks(
  range: TimeRange,
  instances: readonly string[] = [],
  kinds: readonly MarkKind[] = ["alert", "burst", "configuration"],
): TimeMark[] {
  const gridMs = 2 ** Math.ceil(Math.log2(Math.max(60_000, (range.toMs - range.fromMs) / 4)));
  const fromMs = Math.max(0, Math.floor(range.fromMs / gridMs) * gridMs);
  const toMs = Math.ceil(range.toMs / gridMs) * gridMs;

  // Marks are an addition: if one kind cannot be loaded, the others are still drawn.
  const load = async (signal: AbortSignal) => {
    const results = await Promise.allSettled(kinds.map((kind) => LOADERS[kind]({ fromMs, toMs, instances }, signal)));
    return results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  };
  const { data } = useQuery(load, [fromMs, toMs, JSON.stringify([instances, kinds])], {
    everyMs: toMs > now() - REFRESH_MS ? REFRESH_MS : undefined,
    isEnabled: kinds.length > 0,
    keepsData: true,
  });
  return useMemo(() => (kinds.length > 0 && data) || [], [JSON.stringify(data), kinds.length]);
}

export function chartMark({ kind, fromMs, toMs = fromMs, text, color }: TimeMark): ChartMark {
  const name = KIND_NAMES[kind];
  return { fromMs, toMs, tone: "warn", description: text, color: color ?? KIND_COLORS[kind], ...(name && { name }) };
}

async function loadAlerts({ fromMs, toMs, instances }: MarkRequest, signal: AbortSignal): Promise<TimeMark[]> {
  const params = { from_ms: fromMs, to_ms: toMs, host: onlyOf(instances), limit: MARKS_MAX };
  const { entries } = await get("/api/strobe/v1/alerts/history", params, signal);
  return entries
    .filter(({ host }) => instances.length === 0 || instances.includes(host))
    .map(({ starts_ms, ends_ms, name, host, severity }) => ({
      kind: "alert",
      fromMs: starts_ms,
      toMs: ends_ms ?? toMs,
      text: `Alert ${name}${host && ` on ${host}`}`,
      color: toneOf(severity) === "alarm" ? "var(--alarm)" : "var(--warn)",
    }));
}

async function loadBursts({ fromMs, toMs, instances }: MarkRequest, signal: AbortSignal): Promise<TimeMark[]> {
  const params = { start: String(fromMs / 1000), end: String(toMs / 1000), host: onlyOf(instances) };
  return (await get("/api/strobe/v1/bursts", params, signal))
    .filter(({ instance }) => instances.length === 0 || instances.includes(instance))
    .slice(0, MARKS_MAX)
    .map(({ at_ms, instance, reason }) => ({ kind: "burst", fromMs: at_ms, text: `Burst on ${instance}: ${reason}` }));
}

/** Only the audit log has their history, and only administrators may read it. */
async function loadConfigurationChanges({ fromMs, toMs }: MarkRequest, signal: AbortSignal): Promise<TimeMark[]> {
  if (!account().may.administer) return [];

  const params = { since: String(fromMs / 1000), until: String(toMs / 1000), limit: AUDIT_ENTRIES_MAX };
  const { entries } = await get("/api/strobe/v1/audit/entries", params, signal);
  return entries
    .filter(({ what, failed }) => !failed && CONFIGURATION_ROUTES.test(what))
    .slice(0, MARKS_MAX)
    .map(({ at_ms, what, who }) => ({
      kind: "configuration",
      fromMs: at_ms,
      text: `Configuration: ${what} by ${who}`,
    }));
}

function onlyOf(instances: readonly string[]): string | null {
  return instances.length === 1 ? instances[0]! : null;
}
