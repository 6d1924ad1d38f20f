// What a host's charts may show, computed from its raw samples without the code of the pages or PromQL's functions.
//
// A busy machine delays both the agent and the generated /proc, so single samples differ from the plan. A chart is
// therefore compared with the samples, point by point.

import assert from "node:assert/strict";
import { until } from "./process-kit.mjs";

/** A point may show a sample that is this old. */
const REACH_MS = 3500;
/** File systems are read every 5 s, and a sample stands until the next is overdue. */
const FILESYSTEM_REACH_MS = 8500;
const MODES = { "I/O wait": "iowait", "Soft IRQ": "softirq" };
const LOADS = { "1 minute": 1, "5 minutes": 5, "15 minutes": 15 };
const FAULTS = { Errors: "errs", Drops: "drop", in: "receive", out: "transmit" };

const same = (value) => value;
const negated = (value) => -value;
const share = (value) => Math.min(1, value);
const difference = (a, b) => a - b;

/** For a line such as `eth0 in` or `Total out`. The second direction is drawn below zero. */
const flow = (metrics) => (line) => {
  const [device, direction] = line.split(" ");
  const selector = device === "Total" ? 'device=~"eth.|sda|nvme0n1"' : `device="${device}"`;
  return [direction === Object.keys(metrics)[0] ? same : negated, `${metrics[direction]}_total{${selector}}`];
};

/** By the id of a chart: a line's formula, followed by the selectors whose sums are its arguments. */
const FORMULAS = {
  cpu: (line, { cores }) => [(all) => all / cores, `cpu_seconds_total{mode="${MODES[line] ?? line.toLowerCase()}"}`],
  cores: (line) => [share, `cpu_seconds_total{cpu="${line.slice(5)}",mode!~"idle|iowait"}`],
  load: (line) => [same, `load${LOADS[line]}{}`],
  pressure: (line) => [same, `pressure_${line.toLowerCase().replace("/", "")}_waiting_seconds_total{}`],
  memory: (line) => [
    (total, available, free) => ({ Used: total - available, Cache: available - free, Free: free })[line],
    ...["Total", "Available", "Free"].map((name) => `memory_Mem${name}_bytes{}`),
  ],
  swap: (line) => [
    line === "Used" ? difference : (_, free) => free,
    ...["Total", "Free"].map((name) => `memory_Swap${name}_bytes{}`),
  ],
  "disk-throughput": flow({ read: "disk_read_bytes", written: "disk_written_bytes" }),
  "disk-iops": flow({ reads: "disk_reads_completed", writes: "disk_writes_completed" }),
  "disk-busy": (line) => [share, `disk_io_time_seconds_total{device="${line}"}`],
  filesystems: (line) => [
    (size, free, available) => (size - free) / (size - free + available),
    ...["size", "free", "avail"].map((name) => `filesystem_${name}_bytes{mountpoint="${line}"}`),
  ],
  network: flow({ in: "network_receive_bytes", out: "network_transmit_bytes" }),
  "network-faults": (line) => {
    const [kind, direction] = line.split(" ").map((word) => FAULTS[word]);
    return [same, `network_${direction}_${kind}_total{device=~"eth."}`];
  },
  switches: (line) => [same, line === "Switches" ? "context_switches_total{}" : "intr_total{}"],
  processes: (line) => [same, line === "Running" ? "procs_running{}" : "procs_blocked{}"],
};

/** The fleet has these too. */
const FLEET_FORMULAS = {
  busy: () => [(busy, all) => busy / all, 'cpu_seconds_total{mode!~"idle|iowait"}', "cpu_seconds_total{}"],
  "memory-share": () => [
    (total, available) => 1 - available / total,
    "memory_MemTotal_bytes{}",
    "memory_MemAvailable_bytes{}",
  ],
};

export const CHART_IDS = Object.keys(FORMULAS);

/** Returns the lines of a chart of the host page by their names, as `{ ms, value }` with null for a gap. */
export async function readChart(page, id) {
  const chart = page.locator(`#chart-${id}`);
  await chart.scrollIntoViewIfNeeded();
  const text = await chart.getByText("CSV").evaluate(takeDownload);
  const [names, ...rows] = text
    .trim()
    .split(/\r?\n/)
    .map((row) => row.split(","));
  const pointsOf = (column) =>
    rows.map((row) => ({ ms: Date.parse(row[0]), value: row[column] === "" ? null : Number(row[column]) }));
  return new Map(names.slice(1).map((name, index) => [name, pointsOf(index + 1)]));
}

/** Asserts that each point lies within the samples just before it, and that no line is drawn across a silence. */
export async function assertMeasured(url, host, id, lines) {
  const reachMs = id === "filesystems" ? FILESYSTEM_REACH_MS : REACH_MS;
  for (const [line, points] of lines) {
    // A live row can reach the page before a query finds it.
    const samples = await until("the newest point is stored", async () => {
      const stored = await measuredLine(url, host, id, line);
      return stored.at(-1).ms >= points.at(-1).ms - 500 && stored;
    });
    for (const [index, { ms, value }] of points.entries()) {
      if (value === null) continue;
      const where = `${host.name}, ${id}, ${line} is ${value} at ${new Date(ms).toJSON()}`;

      // A live point is dated by the newest of the host's sections, which are read one after the other.
      const near = samples.filter((sample) => ms - reachMs <= sample.ms && sample.ms <= ms + 500).map((it) => it.value);
      const margin = 0.01 * Math.abs(value) + 1e-6;
      assert.ok(
        Math.min(...near) - margin <= value && value <= Math.max(...near) + margin,
        `${where}, not in [${near}]`,
      );

      const before = points[index - 1];
      assert.ok((before?.value ?? null) === null || ms - before.ms <= reachMs, `${where}, joined across a silence`);
    }
  }
}

/** Returns what was measured for a line of a chart, as `{ ms, value }`. */
export async function measuredLine(url, host, id, line) {
  const [formula, ...selectors] = (FORMULAS[id] ?? FLEET_FORMULAS[id])(line, host);
  const sums = await Promise.all(selectors.map((selector) => sumOfSamples(url, host.name, selector)));
  return [...sums[0].keys()].map((ms) => ({ ms, value: formula(...sums.map((sum) => sum.get(ms))) }));
}

/** Runs in the page. Chromium drops downloads beyond 10 a second, so this takes the file before it is saved. */
function takeDownload(button) {
  return new Promise((resolve) => {
    HTMLAnchorElement.prototype.click = () => {};
    URL.createObjectURL = (blob) => resolve(blob.text());
    button.click();
  });
}

/** By time. A counter gives its rate, except across a silence. */
async function sumOfSamples(url, instance, selector) {
  const query = `node_${selector.replace("{", `{instance="${instance}",`)}[1h]`;
  const response = await fetch(`${url}/api/v1/query?${new URLSearchParams({ query })}`, {
    headers: { connection: "close" },
  });

  const sums = new Map();
  for (const { values } of (await response.json()).data.result) {
    const samples = values.map(([seconds, text]) => ({ ms: Math.round(seconds * 1000), value: Number(text) }));
    for (const { ms, value } of selector.includes("_total{") ? ratesOf(samples) : samples)
      sums.set(ms, (sums.get(ms) ?? 0) + value);
  }
  return sums;
}

function ratesOf(samples) {
  return samples.slice(1).flatMap(({ ms, value }, index) => {
    const before = samples[index];
    return ms - before.ms > REACH_MS ? [] : { ms, value: (1000 * (value - before.value)) / (ms - before.ms) };
  });
}
