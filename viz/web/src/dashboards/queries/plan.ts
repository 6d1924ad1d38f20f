// Turns a panel into the queries to send: it chooses the time range and the steps, and substitutes variables.

import type { SentQuery, TimeRange } from "../frame";
import { asNumber, asObject, asObjects, asText, asTexts } from "../json";
import type { Panel, Target, Transformation } from "../model";
import { applyDateMath, formatDuration, parseDuration, parseTime, roundInterval } from "../time-range";
import { refIdsOf } from "../upgrade";
import { interpolate } from "../variables/interpolate";
import {
  extendScope,
  intervalVariables,
  rangeVariables,
  SCRAPE_INTERVAL_MS,
  type VariableScope,
} from "../variables/scope";
import { addFilters } from "./ad-hoc";
import { isLogQuery, languageOf, sourceType, withoutStrings } from "./data-sources";
import { queryNames } from "./query-names";
import { windowsOf } from "./selectors";

export interface PanelRequest {
  panel: Panel;
  scope: VariableScope;
  range: TimeRange;
  widthPx: number;
  /** Queries this much earlier, and moves the results back into `range`. The sign is ignored. */
  shiftMs?: number | undefined;
  /** The caller draws native histograms. By default only a heatmap does. */
  showsHistograms?: boolean;
}

export interface PanelPlan {
  /** After the panel's own relative time and time shift. */
  range: TimeRange;
  shiftMs: number;
  showsHistograms: boolean;
  queries: PlannedQuery[];
  transformations: Transformation[];
  errors: string[];
  warnings: string[];
}

export interface PlannedQuery extends SentQuery {
  refId: string;
  /** Range queries only. */
  stepMs: number;
  /** The panel shows only the last value of a range query, and a step is too long to wait for it. */
  needsLatest: boolean;
  /** Each point of this LogQL range query covers exactly its own step. */
  isBucketed: boolean;
  /** The panel adds up windows that are shorter than the step. */
  hasPartialTotal?: boolean;
  /** A window is as long as the range, so the query must be evaluated at its end even if that is in the future. */
  spansRange: boolean;
  /** Plans it again for the measured scrape interval. Absent if that makes no difference. */
  replan?: (scrapeMs: number) => PlannedQuery;
  format: string;
  legendFormat: string;
  /** Tells its series from those of the panel's other queries, unless it has a legend format. */
  name?: string;
  /** Log queries only. */
  linesMax: number;
  isForward: boolean;
}

interface StepChoice {
  stepMs: number;
  variables: Record<string, string>;
  isBucketed?: boolean;
  hasPartialTotal?: boolean;
}

const QUERIES_MAX = 100;
/** Enough for a week of minutes, and below the 11,000 that the broker allows. */
const POINTS_MAX = 10_500;
const LINES_DEFAULT = 1000;
const LINES_MAX = 5000;
/** These draw a cell, bar or row for each point, so their dashboards rely on Grafana's smallest step. */
const COARSE_PANEL_TYPES = ["table", "table-old", "heatmap", "status-history", "barchart", "histogram"];
/** Where other data sources keep their queries. An old dashboard gives only the name of its data source. */
const FOREIGN_QUERY_KEYS = ["query", "target", "rawSql", "measurement", "expression"];
const INTERVAL_REFERENCE = /\$\{?__interval/;
/** Longer than any real one, to find out whether a query depends on the scrape interval. */
const SLOW_SCRAPE_MS = 86_400_000;
/** These functions need 2 samples in their window. */
export const RATE_FUNCTION = /\b(i?rate|increase|i?delta|deriv|predict_linear)\s*\(/;

export function planPanel(request: PanelRequest): PanelPlan {
  const { panel, scope } = request;
  const errors: string[] = [];
  const range = panelRange(request, errors);
  const shiftMs = Math.abs(request.shiftMs ?? 0);
  const showsHistograms = request.showsHistograms ?? panel.type === "heatmap";
  const plan: PanelPlan = { range, shiftMs, showsHistograms, queries: [], transformations: [], errors, warnings: [] };

  const source = reusedPanel(panel, scope);
  if (source === null) errors.push("The panel whose results this one uses is missing, or reuses results itself.");
  const owner = source ?? panel;
  const targets: Target[] = source === null ? [] : asObjects(owner.targets);
  if (targets.length > QUERIES_MAX)
    plan.warnings.push(`Only the first ${QUERIES_MAX} of ${targets.length} queries are run.`);

  const refIds = refIdsOf(targets);
  const names = owner.namesQueries ? queryNames(targets.slice(0, QUERIES_MAX), refIds) : [];
  const rangeScope = extendScope(scope, rangeVariables({ fromMs: range.fromMs - shiftMs, toMs: range.toMs - shiftMs }));
  for (const [index, target] of targets.slice(0, QUERIES_MAX).entries()) {
    if (target.hide) continue;
    const type = sourceType([target.datasource, owner.datasource], scope);
    const isForeign = !target.expr && FOREIGN_QUERY_KEYS.some((key) => target[key]);
    if (type !== "prometheus" && type !== "loki") errors.push(`The data source "${type}" is not supported.`);
    else if (isForeign) errors.push(`Query ${refIds[index]} is neither PromQL nor LogQL.`);
    else if (asText(target.expr).trim()) {
      const named = { ...target, refId: refIds[index]! };
      const ownRequest = { ...request, panel: owner, scope: rangeScope, range };
      plan.queries.push(...planTarget(named, { type, name: names[index] }, ownRequest));
    }
  }

  if (plan.queries.some((query) => query.hasPartialTotal))
    plan.warnings.push("The total is too low: the range holds too many windows. Count over [$__auto] instead.");

  const inherited = source && panel.targets?.[0]?.["withTransforms"] ? asObjects(source.transformations) : [];
  const steps = [...inherited, ...asObjects(panel.transformations)].filter(({ disabled }) => !disabled);
  plan.transformations = steps.map((step) => interpolateJson(step, rangeScope) as Transformation);
  return plan;
}

/** Returns the panel that a `-- Dashboard --` query refers to: null if there is none, undefined for other queries. */
function reusedPanel(panel: Panel, scope: VariableScope): Panel | null | undefined {
  const reuses = ({ targets, datasource }: Panel): boolean =>
    [datasource, targets?.[0]?.datasource].some((one) => sourceType([one], scope) === "dashboard");
  if (!reuses(panel)) return undefined;

  const panels = (scope.dashboard?.panels ?? []).flatMap((one) => [one, ...(one.panels ?? [])]);
  const source = panels.find(({ id }) => id === panel.targets?.[0]?.["panelId"]);
  return source && !reuses(source) ? source : null;
}

function panelRange({ panel, scope, range }: PanelRequest, errors: string[]): TimeRange {
  let { fromMs, toMs } = range;
  const relative = interpolate(asText(panel.timeFrom), scope).trim();
  if (relative) {
    const startMs = parseTime(relative.startsWith("now") ? relative : `now-${relative}`, toMs);
    if (startMs === null) errors.push(`The panel's relative time "${relative}" is invalid.`);
    else fromMs = startMs;
  }

  const shift = interpolate(asText(panel.timeShift), scope).trim();
  if (shift) {
    const startMs = applyDateMath(fromMs, `-${shift}`, false);
    const endMs = applyDateMath(toMs, `-${shift}`, true);
    if (startMs === null || endMs === null) errors.push(`The panel's time shift "${shift}" is invalid.`);
    fromMs = startMs ?? fromMs;
    toMs = endMs ?? toMs;
  }
  return { ...range, fromMs: Math.round(fromMs), toMs: Math.round(toMs) };
}

function planTarget(
  target: Target & { refId: string },
  { type, name }: { type: string; name: string | undefined },
  request: PanelRequest,
): PlannedQuery[] {
  const { scope, range } = request;
  const template = asText(target.expr);
  const language = languageOf(type, template);

  // The second pass is for variables whose value is a built-in one, such as `$__rate_interval`.
  const expand = (text: string, own: Record<string, string>): string => {
    const first = interpolate(text, extendScope(scope, own), language);
    return interpolate(first, extendScope({ values: new Map(), filters: [] }, { ...rangeVariables(range), ...own }));
  };
  const planFor = (kind: PlannedQuery["kind"], scrapeMs: number): PlannedQuery => {
    const {
      stepMs,
      variables,
      isBucketed = false,
      hasPartialTotal,
    } = language === "logql"
      ? chooseLogStep(target, request, (own) => expand(template, own))
      : chooseStep(target, request, scrapeMs);
    const own = kind === "instant" ? { ...variables, __auto: rangeVariables(range)["__range"]! } : variables;
    const expr = expand(template, own);
    return {
      refId: target.refId,
      language,
      kind,
      expr: addFilters(expr, language, scope.filters),
      stepMs: kind === "range" ? stepMs : 0,
      needsLatest: language === "promql" && stepMs >= SCRAPE_INTERVAL_MS && showsLastValue(request.panel),
      isBucketed,
      ...(hasPartialTotal && kind === "range" && { hasPartialTotal }),
      spansRange: !(isBucketed && kind === "range") && expr.includes(`[${rangeVariables(range)["__range"]}`),
      format: asText(target.format),
      legendFormat: interpolate(asText(target.legendFormat), scope),
      ...(name && { name }),
      linesMax: Math.min(LINES_MAX, Math.max(1, Math.round(asNumber(target["maxLines"]) || LINES_DEFAULT))),
      isForward: target["direction"] === "forward",
    };
  };
  const query = (kind: PlannedQuery["kind"]): PlannedQuery => {
    const assumed = planFor(kind, SCRAPE_INTERVAL_MS);
    if (assumed.expr === planFor(kind, SLOW_SCRAPE_MS).expr) return assumed;

    // A single value has no detail to gain, and a window of seconds would be empty whenever samples arrive late.
    const leastMs = kind === "instant" ? SCRAPE_INTERVAL_MS : 0;
    return { ...assumed, replan: (scrapeMs) => planFor(kind, Math.max(leastMs, scrapeMs)) };
  };

  if (language === "logql") {
    if (isLogQuery(expand(template, {}))) return [query("logs")];
    const isInstant = target["queryType"] ? target["queryType"] === "instant" : target.instant;
    return [query(isInstant ? "instant" : "range")];
  }
  if (!target.instant) return [query("range")];
  return target.range ? [query("range"), query("instant")] : [query("instant")];
}

/** The round step that suits the panel's width, and the shortest that the limit on points allows. */
function stepBounds({ panel, range, widthPx }: PanelRequest): { roundMs: number; leastMs: number } {
  const spanMs = Math.max(1, range.toMs - range.fromMs);
  const points = Math.max(1, asNumber(panel.maxDataPoints) || Math.max(100, widthPx || 0));
  return { roundMs: roundInterval(spanMs / points), leastMs: Math.ceil(spanMs / POINTS_MAX / 1000) * 1000 };
}

function durationOf(value: unknown, scope: VariableScope): number | null {
  return parseDuration(interpolate(asText(value), scope)) || null;
}

function chooseLogStep(
  target: Target,
  request: PanelRequest,
  expand: (variables: Record<string, string>) => string,
): StepChoice {
  const { panel, scope } = request;
  const { roundMs, leastMs } = stepBounds(request);

  // Old queries have a numeric `step` that is only a leftover of Prometheus' editor.
  const fixedMs = typeof target["step"] === "string" ? durationOf(target["step"], scope) : null;
  const intervalMs = Math.max(roundMs, durationOf(panel.interval, scope) ?? 0, leastMs);
  const stepMs = Math.ceil(
    Math.max((fixedMs ?? intervalMs) * Math.max(1, asNumber(target["resolution"]) ?? 1), leastMs),
  );
  const variables = { ...intervalVariables(intervalMs, SCRAPE_INTERVAL_MS), __auto: formatDuration(stepMs) };

  const expr = expand(variables);
  const [windowMs, ...otherWindows] = new Set(windowsOf(expr).map(parseDuration));
  if (!windowMs || otherWindows.length > 0) return { stepMs, variables };

  // A total is right only if the windows neither overlap nor leave gaps. Otherwise it depends on the panel's width.
  const isCount = /\b(count|bytes|sum)_over_time\b/.test(withoutStrings(expr));
  if (isCount && showsTotal(panel) && windowMs >= leastMs) return { stepMs: windowMs, variables, isBucketed: true };
  if (isCount && showsTotal(panel)) return { stepMs, variables, hasPartialTotal: true };

  // A rate over a sliver of a step would be mostly noise, so only counts are cut at the ends of the range.
  const followsStep = expr !== expand(intervalVariables(1, SCRAPE_INTERVAL_MS));
  return { stepMs, variables, isBucketed: isCount && followsStep && windowMs === stepMs };
}

function chooseStep(target: Target, request: PanelRequest, scrapeMs: number): StepChoice {
  const { panel, scope } = request;
  const { roundMs, leastMs } = stepBounds(request);

  // Agents sample every second, so a step may be that short. A window of `$__interval` must still hold a scrape.
  const usesInterval = INTERVAL_REFERENCE.test(
    interpolate(asText(target.expr), { ...scope, values: intervalAliases(scope) }),
  );
  const calcs = [...asTexts(asObject(panel.options?.["reduceOptions"])["calcs"]), asText(panel["valueName"])];
  const addsPoints = calcs.some((id) => ["sum", "total", "count"].includes(id));
  const isCoarse = usesInterval || addsPoints || COARSE_PANEL_TYPES.includes(panel.type) || target.format === "table";
  const targetMs = /\$\{?__(rate_)?interval/.test(asText(target["interval"]))
    ? null
    : durationOf(target["interval"], scope);
  const minimumMs = targetMs ?? durationOf(panel.interval, scope) ?? (isCoarse ? SCRAPE_INTERVAL_MS : 0);
  const factor = Math.max(1, asNumber(target["intervalFactor"]) ?? 1);
  const samplesNeeded = RATE_FUNCTION.test(asText(target.expr)) ? 2 : 1;
  const windowMsMin = usesInterval ? samplesNeeded * scrapeMs : 0;
  const stepMs = Math.ceil(Math.max(roundMs * factor, minimumMs, leastMs, windowMsMin));

  const variables = intervalVariables(stepMs, Math.max(targetMs ?? 0, scrapeMs));
  const isRateStep = /\$\{?__rate_interval/.test(asText(target["interval"]));
  return { stepMs: isRateStep ? Number(variables["__rate_interval_ms"]) : stepMs, variables };
}

/** Whether the panel's value, its legend or a transformation adds up the points of a series. */
function showsTotal({ options, transformations, valueName }: Panel): boolean {
  const reducers = asObjects(transformations).map((step) => !step["disabled"] && asObject(step["options"])["reducers"]);
  const calcs = ["reduceOptions", "legend"].map((name) => asObject(options?.[name])["calcs"]);
  return [valueName, ...calcs, ...reducers].flatMap(asTexts).some((id) => id === "sum" || id === "total");
}

function showsLastValue({ options }: Panel): boolean {
  const { calcs, values } = asObject(options?.["reduceOptions"]);
  return !values && asTexts(calcs).length > 0 && asTexts(calcs).every((id) => id.startsWith("last"));
}

/** The variables whose value mentions the interval. */
function intervalAliases({ values }: VariableScope): VariableScope["values"] {
  return new Map([...values].filter(([, variable]) => INTERVAL_REFERENCE.test(variable.values[0] ?? "")));
}

function interpolateJson(value: unknown, scope: VariableScope): unknown {
  if (!JSON.stringify(value).includes("$")) return value;
  return JSON.parse(JSON.stringify(value), (_, one) => (typeof one === "string" ? interpolate(one, scope) : one));
}
