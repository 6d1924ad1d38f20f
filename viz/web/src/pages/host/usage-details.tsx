// What an open row of processes, control groups or containers shows: its charts, and a link to its logs.

import type { ComponentChildren, VNode } from "preact";
import { queryFigures, valuesAtSteps } from "../../api/figures";
import type { QueryRange, Series } from "../../api/promql";
import { useQuery } from "../../api/query";
import { type ChartSubject, logsLink } from "../../app/log-links";
import { type ChartData, COLOR_COUNT } from "../../charts/data";
import { TimeSeriesChart } from "../../charts/time-series";
import type { Unit } from "../../ui/format";
import { joinFacts } from "../../ui/text";
import { type Coverage, stepRange, stepsOf } from "./coverage";

export interface UsageChart {
  title: string;
  unit: Unit;
  /** The PromQL of each line, by its name. `range` is the range selector that covers a step. */
  lines(range: string): Record<string, string>;
}

interface UsageDetailsProps {
  charts: UsageChart[];
  coverage: Coverage;
  subject: ChartSubject;
  /** Facts and further links. */
  children?: ComponentChildren;
}

const POINTS = 200;
const RETRY_MS = 5000;

export function UsageDetails({ charts, coverage, subject, children }: UsageDetailsProps): VNode {
  return (
    <div class="usage-details">
      <p class="links">
        <a href={logsLink(subject, coverage)}>View logs</a>
        {children}
      </p>
      <div class="usage-charts">
        {charts.map((chart) => (
          <Chart key={chart.title} chart={chart} coverage={coverage} subject={subject} />
        ))}
      </div>
    </div>
  );
}

function Chart({ chart, coverage, subject }: { chart: UsageChart } & Omit<UsageDetailsProps, "charts">): VNode {
  const { data, error } = useQuery((signal) => loadChart(chart, coverage, signal), [coverage.from, coverage.to], {
    retryMs: RETRY_MS,
    keepsData: true,
  });
  return (
    <div>
      <b>{chart.title}</b>
      <TimeSeriesChart
        label={`${chart.title}: chart`}
        unit={chart.unit}
        data={data}
        error={error && `Cannot load the chart: ${error}`}
        window={coverage}
        subject={() => subject}
        syncKey="host"
      />
    </div>
  );
}

async function loadChart(chart: UsageChart, coverage: Coverage, signal: AbortSignal): Promise<ChartData> {
  const steps = stepsOf(coverage, POINTS);
  const { series } = await queryFigures(chart.lines(stepRange(coverage, steps)), steps, signal);
  const named = Object.entries(series).flatMap(([name, all]) =>
    all.map((one) => ({ name: joinFacts(name, one.labels["pid"]), series: one })),
  );
  return linesData(named, steps);
}

/** Makes a line of each series. If there are more than colours, the highest are kept. */
export function linesData(named: { name: string; series: Series }[], steps: QueryRange): ChartData {
  const lines = named.map(({ name, series }) => ({ name, values: valuesAtSteps(series, steps) }));
  const peakOf = ({ values }: (typeof lines)[number]) => Math.max(...values.map((value) => value ?? 0));
  const drawn = lines.length > COLOR_COUNT ? lines.sort((a, b) => peakOf(b) - peakOf(a)).slice(0, COLOR_COUNT) : lines;
  const times = drawn[0]?.values.map((_, at) => steps.start + at * steps.step) ?? [];
  return { times, lines: drawn, omitted: lines.length - drawn.length };
}
