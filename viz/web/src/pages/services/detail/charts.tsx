// The charts of a service in the selected time range. A chart without series is left out.

import type { VNode } from "preact";
import { toneOf } from "../../../api/alert-summary";
import { queryFigures } from "../../../api/figures";
import { fixedAt, type TimeSelection } from "../../../app/time-selection";
import { backToLive, selectTime } from "../../../app/time-toolbar";
import type { TimeWindow } from "../../../app/time-window";
import type { ChartData } from "../../../charts/data";
import { QueryView } from "../../../ui/query-view";
import { ChartCard } from "../../host/chart-card";
import { assumedCoverage, stepsOf } from "../../host/coverage";
import { linesData } from "../../host/usage-details";
import { useWindowQuery } from "../../host/use-usage";
import { kindName, matchersOf, type Service } from "../listing";
import { processCharts, queryWriter, type ServiceChart, serverCharts } from "./chart-specs";

interface ChartGroup {
  title: string;
  window: TimeWindow;
  charts: { spec: ServiceChart; data: ChartData }[];
}

const POINTS = 240;
/** A rate needs several samples. They come every 15 s, every 30 s, and from an exporter usually within 60 s. */
const RATE_SECONDS_MIN = { server: 60, process: 120, exporter: 150 };

export function ServiceCharts({ service, selection }: { service: Service; selection: TimeSelection }): VNode {
  const query = useWindowQuery(service.kind, selection, (window, signal) => loadGroups(service, window, signal));
  const chartProps = {
    marks: service.alerts.map(({ starts_ms, severity, name }) => ({
      fromMs: starts_ms,
      toMs: null,
      tone: toneOf(severity),
      description: name,
    })),
    subject: () => ({ labels: { instance: [service.host] } }),
    onZoom: (window: TimeWindow) => selectTime(fixedAt(selection, window)),
    onReset: () => backToLive(selection),
    isBusy: query.isLoading,
  };
  return (
    <QueryView subject="the charts" query={query}>
      {(groups) => (
        <>
          {groups.length === 0 && <p class="collapsed-card">The charts have no samples in this time range.</p>}
          {groups.map(({ title, window, charts }) => (
            <section key={title} class="column" aria-label={title}>
              <h2>{title}</h2>
              <div class="chart-grid">
                {charts.map((chart) => (
                  <ChartCard key={chart.spec.id} {...chart} window={window} {...chartProps} />
                ))}
              </div>
            </section>
          ))}
        </>
      )}
    </QueryView>
  );
}

async function loadGroups(service: Service, window: TimeWindow, signal: AbortSignal): Promise<ChartGroup[]> {
  const steps = stepsOf(assumedCoverage(window), POINTS);

  // The rates of adjacent steps overlap, so that they leave out nothing between them.
  const writer = (secondsMin: number) =>
    queryWriter(matchersOf(service.identity), Math.max(secondsMin, steps.step + secondsMin / 2));

  const loadGroup = async (title: string, specs: ServiceChart[]): Promise<ChartGroup> => {
    const queries = specs.flatMap(({ id, lines }) => Object.entries(lines).map(([name, query]) => [id + name, query]));
    const { series, approximations } = await queryFigures<string>(Object.fromEntries(queries), steps, signal);
    const charts = specs.map((spec) => {
      const named = Object.keys(spec.lines).flatMap((name) =>
        series[spec.id + name]!.map((one) => ({ name: name || Object.values(one.labels).join(), series: one })),
      );
      return { spec, data: { ...linesData(named, steps), approximations } };
    });
    const hasValues = ({ lines }: ChartData) => lines.some(({ values }) => values.some((value) => value !== null));
    return { title, window, charts: charts.filter(({ data }) => hasValues(data)) };
  };

  const serverSeconds = service.isExporter ? RATE_SECONDS_MIN.exporter : RATE_SECONDS_MIN.server;
  const groups = await Promise.all([
    loadGroup(kindName(service), serverCharts(service.kind, writer(serverSeconds))),
    loadGroup("Processes", service.isExporter ? [] : processCharts(writer(RATE_SECONDS_MIN.process))),
  ]);
  return groups.filter(({ charts }) => charts.length > 0);
}
