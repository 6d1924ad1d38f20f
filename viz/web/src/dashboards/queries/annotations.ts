// Turns the Prometheus and Loki annotation queries of a dashboard into marks on the time axis.

import { useMemo } from "preact/hooks";
import { NATIVE_HISTOGRAM_ERROR } from "../../api/promql-results";
import { useQuery } from "../../api/query";
import type { TimeRange } from "../frame";
import { asObject, asObjects, asText, lookUp } from "../json";
import type { Dashboard, JsonObject } from "../model";
import type { TimeMark } from "../panel-type";
import { interpolate } from "../variables/interpolate";
import type { VariableScope } from "../variables/scope";
import { renderLegend } from "./frames";
import { fetchLines, lineTimeMs } from "./lines";
import { fetchLogSeries } from "./log-series";
import { type PlannedQuery, planPanel } from "./plan";
import type { Labels } from "./requests";
import { fitToData } from "./run";
import { fetchRange, type Series, untilNow } from "./series";

const ANNOTATIONS_MAX = 20;
const MARKS_MAX = 200;
const TEXT_LENGTH_MAX = 500;
const RELOAD_MS = 10_000;
const NO_MARKS: TimeMark[] = [];

/** An annotation that fails or is cut short gets a mark at the start of the range that says so. */
export function useAnnotations(dashboard: Dashboard, scope: VariableScope, range: TimeRange): TimeMark[] {
  const annotations = useMemo(() => enabledAnnotations(dashboard), [dashboard]);
  const key = JSON.stringify([annotations, annotations.map((one) => planAnnotation(one, scope, range)?.expr)]);
  const ticks = [range.fromMs, range.toMs, range.refreshedAtMs ?? 0].map((ms) => Math.floor(ms / RELOAD_MS));
  const { data } = useQuery((signal) => loadAnnotations(dashboard, scope, range, signal), [key, ...ticks], {
    isEnabled: annotations.length > 0,
    keepsData: true,
  });
  return (annotations.length > 0 && data) || NO_MARKS;
}

export async function loadAnnotations(
  dashboard: Dashboard,
  scope: VariableScope,
  range: TimeRange,
  signal: AbortSignal,
): Promise<TimeMark[]> {
  const lists = enabledAnnotations(dashboard)
    .slice(0, ANNOTATIONS_MAX + 1)
    .map(async (annotation, index): Promise<TimeMark[]> => {
      const notice = (text: string): TimeMark => ({
        kind: "annotation",
        fromMs: range.fromMs,
        text: `${asText(annotation["name"])}: ${text}`,
      });
      if (index === ANNOTATIONS_MAX) return [notice(`only the first ${ANNOTATIONS_MAX} annotations are run`)];
      try {
        const marks = await loadMarks(annotation, scope, range, signal);
        if (marks.length <= MARKS_MAX) return marks;
        marks.sort((a, b) => b.fromMs - a.fromMs);
        return [...marks.slice(0, MARKS_MAX), notice(`only the newest ${MARKS_MAX} marks are shown`)];
      } catch (error) {
        return [notice((error as Error).message)];
      }
    });
  return (await Promise.all(lists)).flat();
}

/** Newer dashboards keep the query in `target`. Grafana's own annotations have no `expr`. */
function enabledAnnotations(dashboard: Dashboard): JsonObject[] {
  const all = asObjects(dashboard.annotations?.list).map((one) => ({ ...one, ...asObject(one["target"]) }));
  return all.filter((one) => one["enable"] && asText(one["expr"]));
}

function planAnnotation(annotation: JsonObject, scope: VariableScope, range: TimeRange): PlannedQuery | undefined {
  const target = {
    expr: asText(annotation["expr"]),
    datasource: asObject(annotation["datasource"]),
    interval: asText(annotation["interval"]) || asText(annotation["step"]) || "60s",
    maxLines: MARKS_MAX + 1,
  };
  const panel = { id: 0, type: "annotation", gridPos: { x: 0, y: 0, w: 0, h: 0 }, targets: [target] };
  return planPanel({ panel, scope, range, widthPx: 1000 }).queries[0];
}

async function loadMarks(
  annotation: JsonObject,
  scope: VariableScope,
  range: TimeRange,
  signal: AbortSignal,
): Promise<TimeMark[]> {
  const assumed = planAnnotation(annotation, scope, range);
  if (!assumed) return [];
  const query = await fitToData(assumed, range);

  const option = (name: string): string => interpolate(asText(annotation[name]), scope, "text");
  const color = option("iconColor");
  const [title, body] = [option("titleFormat") || option("name"), option("textFormat")];
  const tagKeys = option("tagKeys")
    .split(",")
    .map((key) => key.trim());
  const describe = (labels: Labels, line = ""): Omit<TimeMark, "fromMs"> => {
    const tags = tagKeys.flatMap((key) => lookUp(labels, key) ?? []).join(", ");
    const text = [renderLegend(title, labels), renderLegend(body, labels) || line].filter(Boolean).join(": ");
    return {
      kind: "annotation",
      text: (tags ? `${text} (${tags})` : text).slice(0, TEXT_LENGTH_MAX),
      ...(color && { color }),
    };
  };

  if (query.kind === "logs") {
    const { lines } = await fetchLines(query, range, undefined, signal);
    return lines.map((line) => ({
      ...describe({ ...line.labels, ...line.fields }, line.text),
      fromMs: lineTimeMs(line),
    }));
  }
  const fetchSeries = query.language === "logql" ? fetchLogSeries : fetchRange;
  const { series, histograms } = await fetchSeries(query, untilNow(range), undefined, signal);
  if (histograms.length > 0) throw new Error(NATIVE_HISTOGRAM_ERROR);
  return series.flatMap((one) => {
    const description = describe(one.labels ?? {});
    const spans = annotation["useValueForTime"] ? valueTimes(one, range) : activeSpans(one, query.stepMs);
    return spans.map((span) => ({ ...description, ...span }));
  });
}

/** Joins consecutive points that are not 0. */
function activeSpans({ times, values }: Series, stepMs: number): Pick<TimeMark, "fromMs" | "toMs">[] {
  const spans: Pick<TimeMark, "fromMs" | "toMs">[] = [];
  for (const time of times.filter((_, index) => values[index])) {
    const last = spans.at(-1);
    if (last && time - (last.toMs ?? last.fromMs) <= stepMs) last.toMs = time;
    else spans.push({ fromMs: time });
  }
  return spans;
}

function valueTimes({ values }: Series, { fromMs, toMs }: TimeRange): { fromMs: number }[] {
  return [...new Set(values.map(Number))].filter((ms) => ms >= fromMs && ms <= toMs).map((ms) => ({ fromMs: ms }));
}
