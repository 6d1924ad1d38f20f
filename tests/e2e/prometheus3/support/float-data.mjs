// Seeded series with the names of broker/tests/broker/prometheus/data.rs: resets, gaps, stale markers and odd numbers.

import { seededRandom } from "../../../../viz/web/test/random.mjs";
import { STALE } from "./remote-write.mjs";

export const HOUR_MS = 3_600_000;
/** A whole hour in the recent past. The data covers 55 minutes from here. */
export const START_MS = (Math.floor(Date.now() / HOUR_MS) - 1) * HOUR_MS;
export const minute = (count) => START_MS + count * 60_000;
export const sequence = (length, make) => Array.from({ length }, (_, index) => make(index));

const HOSTS = ["alpha", "beta", "gamma", "delta", "eta"];
const ODD_VALUES = {
  nan: [NaN],
  inf: [Infinity],
  minus: [-Infinity, -1],
  mixed: [1, NaN, 3, Infinity],
  tiny: [1.5e-9, 2.25e-9],
  huge: [1e25, 3e25],
  zero: [0],
  negative: [-3.5, -2.5, -0.5],
};

export function floatSeries() {
  const random = seededRandom(54);
  const cycle = (labels, values) => ({
    labels,
    samples: sequence(220, (at) => [minute(at / 4), values[at % values.length]]),
  });
  return [
    ...HOSTS.flatMap((host) => hostSeries(host, random)),
    ...Object.entries(ODD_VALUES).map(([kind, values]) => cycle({ __name__: "odd", kind }, values)),
    // Only a compensated sum keeps the small terms.
    ...[3, 1e90, 4, -1e90].map((value, at) => cycle({ __name__: "cancelling", disk: `sd${8 + at}` }, [value])),
    cycle({ __name__: "queue.length", "queue.name": "größe", note: "two\nlines" }, [1, 2, 3]),
  ];
}

function hostSeries(instance, random) {
  const times = scrapeTimes(instance, random);
  const job = HOSTS.indexOf(instance) < 3 ? "node" : "edge";
  const isStale = (atMs) => instance === "delta" && atMs >= minute(30) && atMs < minute(31);
  const series = (name, labels, value) => ({
    labels: { __name__: name, instance, job, ...labels },
    samples: times.map((atMs, at) => [atMs, isStale(atMs) ? STALE : value(at)]),
  });
  const counter = (cpu, mode) => {
    let total = random.below(1000) / 4;
    return series("node_cpu_seconds_total", { cpu, mode }, (at) => {
      total = at === 70 || at === 150 ? random.below(3) : total + random.below(1e6) / 65_536;
      return total;
    });
  };
  const bucket = (le, rank) =>
    series("request_seconds_bucket", { le }, (at) => (at + 9) * 20 * (rank + 1) + random.below(9));

  return [
    ...["0", "1"].flatMap((cpu) => ["idle", "system", "user"].map((mode) => counter(cpu, mode))),
    ...["0.1", "0.5", "1", "5", "+Inf"].map(bucket),
    series("node_load1", {}, () => random.below(4e6) / 1e5),
    series("node_memory_MemTotal_bytes", {}, () => 2 ** 33),
    series("node_memory_MemFree_bytes", {}, () => 1e9 + random.below(1e6) * 4096),
    series("node_uname_info", { release: "6.1", sysname: "Linux" }, () => 1),
    series("node_time_seconds", {}, (at) => 1.7e9 + at * 15.25),
    series("temperature", { unit: "c" }, () => random.below(80_000) / 1000 - 40),
    series("stepped", {}, (at) => Math.floor(at / 20)),
    ...(job === "node" ? [series("target_info", { rack: `rack-${instance}`, site: "berlin" }, () => 1)] : []),
  ];
}

/** alpha and gamma have samples on the edges of windows. At minute 17, gamma's last is exactly 5 minutes old. */
function scrapeTimes(host, random) {
  const [from, to] = { gamma: [12, 19], delta: [31, 40] }[host] ?? [0, 0];
  const jitter = () => (["alpha", "gamma"].includes(host) ? 0 : 1000 + random.below(900));
  const perMinute = host === "beta" ? 2 : 4;
  const times = sequence(55 * perMinute, (at) => minute(at / perMinute) + jitter());
  return times.filter((atMs) => atMs <= minute(from) || atMs >= minute(to));
}
