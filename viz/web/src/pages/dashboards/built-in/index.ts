// The dashboards that ship with Strobe. They are not stored: each is listed while its metrics exist, and is made when
// it is opened. To the pages they are provisioned dashboards, which can be copied but not edited.

import { get } from "../../../api/client";
import { now } from "../../../api/clock";
import { queryFiguresAt } from "../../../api/figures";
import type { Dashboard } from "../../../dashboards/model";
import { labelNames } from "../../../ui/query-editor/lookups";
import { BUILT_IN_PREFIX, type DashboardSummary, type SavedDashboard } from "../api";
import { checksDashboard } from "./checks";
import { containersDashboard } from "./containers";
import { hostsDashboard } from "./hosts";
import { requestsDashboard, requestsTitle } from "./requests";

const FOLDER = "Built in";
const FIXED = [
  { name: "hosts", metrics: ["node_memory_MemTotal_bytes"], make: hostsDashboard },
  { name: "containers", metrics: ["container_last_seen"], make: containersDashboard },
  { name: "checks", metrics: ["strobe_check_up", "probe_success"], make: checksDashboard },
];
const FIXED_METRICS = FIXED.flatMap(({ metrics }) => metrics);
/** Other names that links may have for a dashboard. */
const ALIASES = new Map([["probes", "checks"]]);
const REQUESTS_PREFIX = "requests:";
/** The name of a native histogram of request times. A classic one has it before `_bucket`. */
const HISTOGRAM_NAME = "\\w*(http|rpc|request|span|messaging|db_client)\\w*_(duration|latency|seconds|milliseconds)";
/** Its name fits, but it counts no errors, so its dashboard would always report 0 %. The host page shows it. */
const DISK_HISTOGRAM = "strobe_disk_request_seconds_bucket";
const HISTOGRAMS_MAX = 100;
const LISTED_S = 12 * 3600;

export async function listBuiltIn(signal: AbortSignal): Promise<DashboardSummary[]> {
  const pattern = [...FIXED_METRICS, `${HISTOGRAM_NAME}(_bucket)?`].join("|");
  const selector = `{__name__=~${JSON.stringify(pattern)},__name__!="${DISK_HISTOGRAM}"}`;
  const search = { "match[]": [selector], start: Math.floor(now() / 1000) - LISTED_S };
  const { data: metrics } = await get("/api/v1/label/__name__/values", search, signal);

  const fixed = FIXED.filter((dashboard) => dashboard.metrics.some((name) => metrics.includes(name)));
  const others = metrics.filter((name) => !FIXED_METRICS.includes(name)).slice(0, HISTOGRAMS_MAX);
  const classic = others.filter((name) => name.endsWith("_bucket")).map((name) => name.replace(/_bucket$/, ""));
  const native = await nativeAmong(
    others.filter((name) => !name.endsWith("_bucket")),
    signal,
  );
  return [
    ...fixed.map(({ name, make }) => summaryOf(name, make().title)),
    ...[...new Set([...classic, ...native])].map((name) => summaryOf(REQUESTS_PREFIX + name, requestsTitle(name))),
  ];
}

/** `uid` begins with `BUILT_IN_PREFIX`. */
export async function loadBuiltIn(uid: string): Promise<SavedDashboard> {
  const name = uid.slice(BUILT_IN_PREFIX.length);
  const fixed = FIXED.find((one) => one.name === (ALIASES.get(name) ?? name));
  const dashboard = fixed?.make() ?? (await loadRequests(name));
  return { ...summaryOf(name, dashboard.title), dashboard, can_edit: false };
}

async function loadRequests(dashboardName: string): Promise<Dashboard> {
  // The name goes into queries as it is.
  const [, name] = new RegExp(`^${REQUESTS_PREFIX}([a-zA-Z_]\\w*)$`).exec(dashboardName) ?? [];
  if (!name) throw new Error(`No built-in dashboard is named “${dashboardName}”.`);

  const classicLabels = await labelNames("promql", `${name}_bucket`);
  const isNative = classicLabels.length === 0;
  const labels = isNative ? await labelNames("promql", name) : classicLabels;
  if (labels.length === 0) throw new Error(`The histogram ${name} has had no samples for 12 hours.`);
  return requestsDashboard({ name, isNative, labels });
}

/** A gauge or a summary may have such a name too. Only a sample tells them apart. */
async function nativeAmong(names: string[], signal: AbortSignal): Promise<string[]> {
  const queries = Object.fromEntries(names.map((name) => [name, `count(histogram_count(${name}))`]));
  const { series } = await queryFiguresAt(queries, Math.round(now()), signal);
  return names.filter((name) => series[name]!.length > 0);
}

function summaryOf(name: string, title: string): DashboardSummary {
  const unsaved = { version: 1, updated_ms: 0, updated_by: "" };
  return { uid: BUILT_IN_PREFIX + name, title, folder: FOLDER, tags: [], is_provisioned: true, ...unsaved };
}
