// The live state of the fleet. Each host has its own signals, so an update renders only that host's row.
// The order of the rows changes every few seconds at most.

import { batch, computed, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import type { ChartHistory, ChartTerm, ListedMachine } from "../../api/generated";
import { BUSY_MODES } from "../../api/quantities";
import type { LiveHost, LiveMessage, Subscription } from "../../api/types/live";
import { compareNames, currentFigures } from "./attention";
import type { HostFaults } from "./hardware";

export interface HostEntry {
  host: Signal<LiveHost>;
  /** Computed from `samples` only for the rows that are rendered. */
  trend: ReadonlySignal<Trend>;
  /** The CPU values and then the network values, changed in place. NaN is a gap. */
  samples: Float32Array;
}

/** The values of the sparklines, oldest first. */
export interface Trend {
  cpu: (number | null)[];
  network: (number | null)[];
}

/** What the HTTP API adds to the live stream. */
export interface Inventory {
  /** By id. Null until the list of hosts has loaded. */
  hosts: ReadonlyMap<string, ListedMachine> | null;
  /** False while a broker does not respond, because the list may then lack its hosts. */
  isComplete: boolean;
  /** The hardware faults, by the name of their host. */
  faults: ReadonlyMap<string, HostFaults>;
  /** The names of the hosts that may be off. */
  notAlwaysOn: ReadonlySet<string>;
}

const TREND_POINTS = 60;
export const TREND_STEP_MS = 5000;
const REORDER_MS = 5000;

const rateByHost = (metric: string): ChartTerm => ({ metric, how: "rate", agg: "sum", by: "instance" });

/** It includes the last 5 minutes of CPU and network, so that the sparklines do not start empty. */
export const FLEET_SUBSCRIPTION: Subscription = {
  fleet: true,
  history: {
    range_ms: (TREND_POINTS - 1) * TREND_STEP_MS,
    pixels: TREND_POINTS / 2,
    terms: [
      { ...rateByHost("node_cpu_seconds_total"), where: BUSY_MODES },
      rateByHost("node_cpu_seconds_total"),
      rateByHost("total:node_network_receive_bytes_total"),
      rateByHost("total:node_network_transmit_bytes_total"),
    ],
  },
};

export class FleetStore {
  /** The broker's time in the newest update; 0 before the first. */
  readonly nowMs = signal(0);
  /** Why no data comes from the broker. */
  readonly trouble = signal<string | null>(null);
  /** Changes when the rows are due to be filtered and sorted again. */
  readonly orderVersion = signal(0);
  private readonly entries = new Map<string, HostEntry>();
  private readonly trendVersion = signal(0);
  /** The entries in the order of their names. Null after a host has come, gone or been renamed. */
  private byName: HostEntry[] | null = null;
  private scrapedIds: ReadonlySet<string> = new Set();
  private slowIds: ReadonlySet<string> = new Set();
  private orderedAtMs = 0;
  private trendAtMs = 0;

  /** `isInUse` is true while the pointer or the focus is on a row, which must then stay in its place. */
  constructor(readonly isInUse: () => boolean) {}

  get size(): number {
    return this.entries.size;
  }

  receive(message: LiveMessage): void {
    batch(() => {
      // Without history, the sparklines grow from live values.
      if (message.type === "snapshot" && message.answer.data)
        this.applyHistory(message.answer.data, (id) => !this.slowIds.has(id));
      if (message.type !== "fleet" && message.type !== "fleet_delta") return;

      const wasEmpty = this.entries.size === 0;
      this.nowMs.value = message.now_ms;
      this.trouble.value = message.trouble ?? null;
      if (message.type === "fleet") this.keepOnly(message.hosts);
      for (const host of message.hosts) this.update(host);
      if (hasElapsed(this.trendAtMs, message.now_ms, TREND_STEP_MS)) this.extendTrends(message.now_ms);

      if (message.type === "fleet" || wasEmpty || hasElapsed(this.orderedAtMs, message.now_ms, REORDER_MS))
        this.reorder();
    });
  }

  /** Sets the past of the hosts that sample too seldom for the subscription's history. */
  setSlowHistory(ids: ReadonlySet<string>, history: ChartHistory): void {
    this.slowIds = ids;
    batch(() => this.applyHistory(history, (id) => ids.has(id)));
  }

  /** Sets the hosts that have no agent, of which the live stream knows nothing. */
  replaceScraped(found: LiveHost[]): void {
    const before = this.scrapedIds;
    if (found.length + before.size === 0) return;

    // A new agent is in the live stream before it is in the list of hosts, so it may have been taken for one of these.
    const agents = [...this.entries].filter(([id]) => !before.has(id));
    const agentNames = new Set(agents.map(([, { host }]) => host.peek().instance));
    const hosts = found.filter(({ instance }) => !agentNames.has(instance));
    this.scrapedIds = new Set(hosts.map(({ id }) => id));
    const gone = [...before].filter((id) => !this.scrapedIds.has(id));

    batch(() => {
      for (const id of gone) this.entries.delete(id);
      for (const host of hosts) this.update(host);
      if (gone.length === 0 && before.size === this.scrapedIds.size) return;
      this.byName = null;
      this.reorder();
    });
  }

  /** The hosts by name, without retired and removed ones. The live stream may still report those for a while. */
  active({ hosts, isComplete }: Inventory): HostEntry[] {
    this.byName ??= this.sortByName();
    return this.byName.filter((entry) => {
      const { id, state } = entry.host.peek();
      const info = hosts?.get(id);
      const isRemoved = hosts !== null && isComplete && !info && state === "lost";
      return info?.state !== "retired" && !isRemoved;
    });
  }

  /** While a row is in use, this is left to a later update. */
  private reorder(): void {
    const isDeferred = this.isInUse();
    this.orderedAtMs = isDeferred ? 0 : this.nowMs.peek();
    if (!isDeferred) this.orderVersion.value += 1;
  }

  /** The map keeps the new order, so that the next sort has little to do. */
  private sortByName(): HostEntry[] {
    const named = [...this.entries.values()].map((entry) => ({ entry, name: entry.host.peek().instance }));
    const sorted = named.sort((a, b) => compareNames(a.name, b.name)).map(({ entry }) => entry);
    this.entries.clear();
    for (const entry of sorted) this.entries.set(entry.host.peek().id, entry);
    return sorted;
  }

  private keepOnly(hosts: LiveHost[]): void {
    const ids = new Set(hosts.map(({ id }) => id));
    for (const id of this.entries.keys()) if (!ids.has(id) && !this.scrapedIds.has(id)) this.entries.delete(id);
    this.byName = null;
  }

  private update(host: LiveHost): void {
    const entry = this.entries.get(host.id);
    const before = entry?.host.peek();
    if (host.instance !== undefined && host.instance !== before?.instance) this.byName = null;
    if (entry) entry.host.value = { ...before, ...host };
    else this.entries.set(host.id, this.createEntry(host));
  }

  private createEntry(host: LiveHost): HostEntry {
    const samples = new Float32Array(2 * TREND_POINTS).fill(Number.NaN);
    const trend = computed(() => {
      void this.trendVersion.value;
      const values: Trend["cpu"] = [];
      for (const value of samples) values.push(Number.isNaN(value) ? null : value);
      return { cpu: values.slice(0, TREND_POINTS), network: values.slice(TREND_POINTS) };
    });
    return { host: signal(host), trend, samples };
  }

  private extendTrends(nowMs: number): void {
    this.trendAtMs = nowMs;
    this.trendVersion.value += 1;
    for (const { host, samples } of this.entries.values()) {
      const { cpu, rx, tx } = currentFigures(host.peek());
      samples.copyWithin(0, 1);
      samples[TREND_POINTS - 1] = cpu ?? Number.NaN;
      samples[2 * TREND_POINTS - 1] = (rx ?? Number.NaN) + (tx ?? 0);

      // A host counts as up for 3 of its intervals, in which its last figures were only repeated.
      const { state, last_seen_ms } = host.peek();
      if (state === "fresh" || !last_seen_ms) continue;
      const silent = Math.min(TREND_POINTS, Math.floor((nowMs - last_seen_ms) / TREND_STEP_MS));
      for (const end of [TREND_POINTS, 2 * TREND_POINTS]) samples.fill(Number.NaN, end - silent, end);
    }
  }

  private applyHistory({ from, step, count, terms }: ChartHistory, isWanted: (id: string) => boolean): void {
    this.trendVersion.value += 1;
    for (const { host, samples } of this.entries.values()) {
      const { id, instance, state, last_seen_ms } = host.peek();
      if (!isWanted(id)) continue;

      // The broker ends a line only at a gap, and a host that has just fallen silent has none yet.
      const end = state === "fresh" || !last_seen_ms ? count : Math.max(0, Math.ceil((last_seen_ms - from) / step) + 1);
      const [busy, total, received, sent] = terms.map((term) => term[instance]?.slice(0, end));
      for (let i = 0; i < TREND_POINTS; i += 1) {
        const at = count - Math.ceil(((TREND_POINTS - i) * TREND_STEP_MS) / step);
        samples[i] = (busy?.[at] ?? Number.NaN) / (total?.[at] || 1);
        samples[TREND_POINTS + i] = (received?.[at] ?? Number.NaN) + (sent?.[at] ?? 0);
      }
    }
  }
}

/** Also true if the clock has gone back, as it may after a switch to another broker. */
function hasElapsed(sinceMs: number, nowMs: number, intervalMs: number): boolean {
  return Math.abs(nowMs - sinceMs) >= intervalMs;
}
