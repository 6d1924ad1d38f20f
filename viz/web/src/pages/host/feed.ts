// Turns the live stream of one host into the data of its charts.
//
// A snapshot of the window comes first, and rows are appended as they arrive. Both go through the same terms, so a
// line means the same on either side of the join. A page that was too slow for the rows gets another snapshot, which
// replaces all its data. A host without an agent has no live stream, so its snapshots are polled.
//
// After an outage an agent sends its backlog, of which the live stream has no rows. So a gap brings further snapshots.
//
// A live window moves with the rows. While the host is silent, it follows the clock instead.

import { batch, computed, type Signal, signal } from "@preact/signals";
import type { ChartHistory, ListedMachine } from "../../api/generated";
import { live } from "../../api/live";
import { startPolling } from "../../api/polling";
import { approximationsOf } from "../../api/promql-results";
import type { LiveMessage } from "../../api/types/live";
import { instanceOfId } from "../../app/links";
import { currentWindow, type TimeSelection } from "../../app/time-selection";
import type { TimeWindow } from "../../app/time-window";
import type { ChartData } from "../../charts/data";
import { type ChartSpec, GROUPS, METRICS, TERMS } from "./chart-specs";
import { loadHistory } from "./history";
import { type Point, type Reading, Tracker } from "./rates";
import { append, assemble, evaluate, type Grid, historyTerm, lastGauges, type StandIn, trim, trimEnd } from "./terms";

interface ChartState {
  spec: ChartSpec;
  data: Signal<ChartData | undefined>;
  grid: Grid | null;
  /** The last point covers only part of a step, so the next one replaces it. */
  isLastPointOpen: boolean;
  /** File systems and ZFS have rows only every few seconds. */
  standIns: StandIn[];
}

const RETRY_MS = 5000;
const POLL_MS_MIN = 10_000;
/** A live rate begins two samples after a snapshot, which would show with such a host. So its snapshots are polled. */
const POLLED_INTERVAL_MS_MIN = 5000;
/** The sections of one sample arrive as separate rows, which are collected for this long. */
const COLLECT_MS = 60;
/** Rows whose times are further apart become separate points. */
const ROW_SPREAD_MS_MAX = 500;
/** A longer silence, in steps, is drawn as a gap. */
const GAP_STEPS = 3.5;
/** When the snapshots after a gap are requested. A long backlog takes a while. */
const BACKLOG_WAITS_MS = [2000, 10_000, 60_000];

export class HostFeed {
  /** The window that the charts show. */
  readonly window: Signal<TimeWindow>;
  readonly isLoading = signal(true);
  readonly error = signal<string | null>(null);
  /** The step of the charts if a point is the mean of several samples. Otherwise null, as while they load. */
  readonly averagedStepMs = signal<number | null>(null);
  /** The window is live and the host does not report, so there are no present values. */
  readonly isSilent = signal(false);
  /** Distinguishes the host's own series from those that its agent scrapes. */
  private info: ListedMachine | undefined;
  private readonly charts: ChartState[] = GROUPS.flatMap(({ charts }) =>
    charts.map((spec) => ({
      spec,
      data: signal(undefined),
      grid: null,
      isLastPointOpen: false,
      standIns: [],
    })),
  );
  /** No chart has a line: the window is outside the time in which the host reported. */
  readonly isEmpty = computed(() => this.charts.every(({ data }) => data.value?.lines.length === 0));
  private unwatch: () => void = () => undefined;
  private pixels = 0;
  private tracker: Tracker | null = null;
  private stepMs = 1000;
  private intervalMs = 1000;
  /** The infos of the snapshot. Live rows are exact. */
  private approximations: string[] = [];
  private collectTimer = 0;
  private collectingSinceMs = 0;
  private retryTimer = 0;
  private backlogTimers: number[] = [];
  /** The snapshot ended with a gap, and no row has come since. */
  private isSnapshotBehind = false;
  /** The next snapshot was requested for a backlog. */
  private isRefresh = false;

  constructor(
    private readonly hostId: string,
    private selection: TimeSelection,
  ) {
    this.window = signal(currentWindow(selection));
  }

  /** `id` is that of a chart in chart-specs.ts. */
  dataOf(id: string): Signal<ChartData | undefined> {
    return this.charts.find(({ spec }) => spec.id === id)!.data;
  }

  /** Call it each time that the broker has described the host. Only new data ends a silence. */
  setHost(info: ListedMachine | undefined): void {
    this.info = info;
    if (!this.isReportedSilent()) return;
    batch(() => {
      this.window.value = currentWindow(this.selection);
      this.isSilent.value = true;
      for (const chart of this.charts) this.publish(chart);
    });
  }

  /** Subscribes to a time selection. The charts keep their data until the snapshot arrives. */
  start(selection: TimeSelection, pixels: number): void {
    this.stop();
    this.selection = selection;
    this.pixels = pixels;
    const window = currentWindow(selection);
    this.window.value = window;
    this.isLoading.value = true;
    this.averagedStepMs.value = null;
    if (instanceOfId(this.hostId) === null) this.watch();
    else this.unwatch = this.poll(POLL_MS_MIN);
  }

  stop(): void {
    this.unwatch();
    clearTimeout(this.retryTimer);
    clearTimeout(this.collectTimer);
    this.backlogTimers.forEach(clearTimeout);
    this.collectTimer = 0;
    this.tracker = null;
  }

  private watch(): void {
    const { selection, pixels } = this;
    const { from, to } = currentWindow(selection);
    const time = selection.fixed ? { from_ms: from, to_ms: to } : { range_ms: to - from };
    const history = { ...time, pixels, terms: TERMS.map(historyTerm) };
    const subscription = { host: this.hostId, names: [...METRICS], rows: !selection.fixed, history };
    this.unwatch = live.watch(subscription, (message) => batch(() => this.receive(message)));
  }

  private awaitBacklog(): void {
    const refresh = () => {
      this.isRefresh = true;
      this.watch();
    };
    this.backlogTimers.forEach(clearTimeout);
    this.backlogTimers = BACKLOG_WAITS_MS.map((ms) => window.setTimeout(refresh, ms));
  }

  private isReportedSilent(): boolean {
    return !this.selection.fixed && this.info !== undefined && this.info.state !== "fresh";
  }

  private publish({ data, grid }: ChartState): void {
    if (grid) data.value = { ...copyOf(grid), approximations: this.approximations, hasEnded: this.isSilent.peek() };
  }

  /** Returns the function that ends it. */
  private poll(everyMsMin: number): () => void {
    const { hostId, selection, pixels } = this;
    const { from, to } = this.window.peek();
    const polling = startPolling({
      everyMs: selection.fixed ? undefined : Math.max(everyMsMin, (to - from) / pixels),
      load: async (signal) => {
        const window = currentWindow(selection);
        return { window, ...(await loadHistory({ hostId, window, pixels, terms: TERMS }, signal)) };
      },
      onData: ({ window, history, approximations }) =>
        batch(() => {
          this.window.value = window;
          this.approximations = approximations;
          this.applySnapshot(history);
        }),
      onError: (reason) => batch(() => this.fail(reason)),
    });
    return polling.stop;
  }

  private receive(message: LiveMessage): void {
    if (message.type === "snapshot") {
      const { data, error } = message.answer;
      this.approximations = approximationsOf(message.answer);
      if (data) this.applySnapshot(data);
      else this.fail(error ?? "no reason was given");
      if (!data || this.selection.fixed || data.interval_ms < POLLED_INTERVAL_MS_MIN) return;
      this.unwatch();
      this.unwatch = this.poll(data.interval_ms);
    } else if (message.type === "columns") {
      this.tracker?.columns(message.section, message.schema, message.columns);
    } else if (message.type === "row") {
      // After a stall, the rows of several seconds arrive at once. Merged into one point, they would look like a gap.
      if (this.collectTimer && this.collectingSinceMs + ROW_SPREAD_MS_MAX < message.t) this.flush();
      if (!this.collectTimer) this.collectingSinceMs = message.t;
      this.tracker?.row(message.section, message.schema, message.t, message.v);
      this.collectTimer ||= setTimeout(() => batch(() => this.flush()), COLLECT_MS);
    }
  }

  private applySnapshot(history: ChartHistory): void {
    clearTimeout(this.retryTimer);
    this.stepMs = history.step;
    this.intervalMs = history.interval_ms;
    this.tracker = new Tracker(this.stepMs, this.intervalMs);
    this.isLoading.value = false;
    this.error.value = null;
    this.isSilent.value = this.isReportedSilent();
    this.averagedStepMs.value = this.stepMs > this.intervalMs ? this.stepMs : null;

    const series = [...history.terms];
    for (const chart of this.charts) {
      const { terms, finish } = chart.spec;
      const own = series.splice(0, terms.length);
      chart.grid = assemble(terms, own, history, finish);
      chart.standIns = lastGauges(terms, own, history.now_ms);
      chart.isLastPointOpen = false;
      if (!this.selection.fixed) trimEnd(chart.grid);
      this.publish(chart);
    }

    // A host whose clock lags has such a gap in each snapshot, and must not ask for ever.
    const isBehind = this.charts.some(({ grid }) => grid!.lines.size > 0 && grid!.times.length < history.count - 2);
    this.isSnapshotBehind = isBehind && !this.isRefresh;
    this.isRefresh = false;
  }

  private fail(reason: string): void {
    this.isLoading.value = false;
    this.error.value = `Cannot load history: ${reason}. Retrying.`;
    for (const chart of this.charts) {
      chart.grid = null;
      chart.data.value = undefined;
    }
    clearTimeout(this.retryTimer);
    this.retryTimer = setTimeout(() => this.start(this.selection, this.pixels), RETRY_MS);
  }

  private flush(): void {
    clearTimeout(this.collectTimer);
    this.collectTimer = 0;
    const point = this.selection.fixed ? null : this.tracker?.point();
    if (!point) return;

    const { from, to } = this.window.peek();
    const start = this.selection.texts ? currentWindow(this.selection).from : point.t - (to - from);
    this.window.value = { from: start, to: point.t };
    // The outage may have begun before the snapshot, as when the broker has restarted.
    if (point.gap || this.isSnapshotBehind) this.awaitBacklog();
    this.isSnapshotBehind = false;
    this.isSilent.value = point.gap;

    const readings = readingsByMetric(point, this.info);
    for (const chart of this.charts) {
      if (!chart.grid) continue;
      this.appendPoint(chart, point, readings);
      trim(chart.grid, (start - 2 * this.stepMs) / 1000);
      this.publish(chart);
    }
  }

  private appendPoint(chart: ChartState, point: Point, readings: Map<string, Reading[]>): void {
    const grid = chart.grid!;
    const seconds = point.t / 1000;
    const last = grid.times.at(-1) ?? 0;
    if (seconds <= last) return;

    const silenceMax = (GAP_STEPS * Math.max(this.stepMs, this.intervalMs)) / 1000;
    const hasGap = point.gap || (last > 0 && seconds - last > silenceMax);
    if (hasGap && !chart.isLastPointOpen) append(grid, last + this.stepMs / 1000, new Map(), false);

    chart.standIns = chart.standIns.filter(({ metric, untilMs }) => !readings.has(metric) && point.t < untilMs);
    const moment = evaluate(chart.spec.terms, readings);
    for (const { key, value } of chart.standIns) moment.set(key, value);
    const values = point.gap ? new Map() : chart.spec.finish(moment);
    append(grid, seconds, values, chart.isLastPointOpen);
    chart.isLastPointOpen = !point.closed;
  }
}

/** The grid is changed in place, while a chart that is off screen holds on to the data it last drew. */
function copyOf({ times, lines }: Grid): ChartData {
  return {
    times: [...times],
    lines: [...lines].map(([name, values]) => ({ name, values: [...values], isMuted: name === "Free" })),
  };
}

function readingsByMetric({ readings }: Point, host: ListedMachine | undefined): Map<string, Reading[]> {
  // The agent may also scrape a node_exporter, which stands for the host only if the agent has no values of its own.
  const own = readings.filter(({ labels }) =>
    (["instance", "job"] as const).every((name) => labels[name] === undefined || labels[name] === host?.[name]),
  );

  const byMetric = new Map<string, Reading[]>();
  for (const reading of own.length > 0 ? own : readings) {
    const same = byMetric.get(reading.name);
    if (same) same.push(reading);
    else byMetric.set(reading.name, [reading]);
  }
  return byMetric;
}
