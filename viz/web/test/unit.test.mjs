// The parts of the dashboard that are only arithmetic and text.
import assert from "node:assert/strict";
import { test } from "node:test";
import { load } from "./load.mjs";

const rates = await load("pages/host/rates");
const terms = await load("pages/host/terms");
const charts = await load("pages/host/chart-specs");
const bursts = await load("pages/host/burst-charts");
const consumers = await load("pages/host/consumers");
const { topConsumers } = await load("pages/host/top-consumers");
const ranking = await load("ui/ranked/ranking");
const attention = await load("pages/fleet/attention");
const fleetSort = await load("pages/fleet/sort");
const machines = await load("pages/fleet/machines");
const brokers = await load("pages/fleet/brokers");
const { summarizeStorage } = await load("pages/cluster/storage");
const { FleetStore } = await load("pages/fleet/store");
const format = await load("ui/format");

test("a rate is the growth per second, and nothing across a reset or a hole", () => {
  const table = [
    [100, 150, 1000, 50],
    [100, 150, 500, 100],
    [0, 0, 1000, 0],
    [150, 100, 1000, null],
    [null, 100, 1000, null],
    [100, null, 1000, null],
    [100, 150, 0, null],
  ];
  for (const [before, after, ms, expected] of table)
    assert.equal(rates.rate(before, after, ms), expected, `${before} → ${after} in ${ms} ms`);
});

const COLUMNS = [
  { name: "c", labels: {}, kind: "counter" },
  { name: "g", labels: {}, kind: "gauge" },
];
const values = (point) => point.readings.map((reading) => reading.value);

test("a tracker turns rows into points", () => {
  const tracker = new rates.Tracker(1000, 1000);
  tracker.columns("host", "s1", COLUMNS);
  assert.equal(tracker.row("host", "s1", 1000, [10, 5]), true);
  assert.equal(tracker.point(), null, "one row gives no rate");
  tracker.row("host", "s1", 2000, [30, 6]);
  const point = tracker.point();
  assert.deepEqual([point.t, point.closed, point.gap, values(point)], [2000, true, false, [20, 6]]);
  assert.equal(tracker.point(), null, "nothing new");
});

test("a tracker reads no row of a schema that was not announced", () => {
  const tracker = new rates.Tracker(1000, 1000);
  assert.equal(tracker.row("host", "s1", 1000, [1, 2]), false);
  tracker.columns("host", "s1", COLUMNS);
  assert.equal(tracker.row("host", "s2", 1000, [1, 2]), false);
  assert.equal(tracker.row("host", "s1", 1000, [1]), false, "wrong width");
});

test("a counter that went back gives null once, then goes on", () => {
  const tracker = new rates.Tracker(1000, 1000);
  tracker.columns("host", "s1", COLUMNS);
  const seen = [
    [1000, 100],
    [2000, 110],
    [3000, 4],
    [4000, 9],
  ].flatMap(([t, c]) => {
    tracker.row("host", "s1", t, [c, 0]);
    const point = tracker.point();
    return point ? [values(point)[0]] : [];
  });
  assert.deepEqual(seen, [10, null, 5]);
});

test("a tracker with a long step keeps its last point open until the step is full", () => {
  const tracker = new rates.Tracker(5000, 1000);
  tracker.columns("host", "s1", COLUMNS);
  const seen = [];
  for (let t = 0; t <= 6; t += 1) {
    tracker.row("host", "s1", 1000 + t * 1000, [t * t, t]);
    const point = tracker.point();
    if (point) seen.push([point.t, point.closed, values(point)[0]]);
  }
  assert.deepEqual(seen, [
    [2000, false, 1],
    [3000, false, 2],
    [4000, false, 3],
    [5000, false, 4],
    [6000, true, 5],
    [7000, false, 11],
  ]);
});

test("silence is a gap", () => {
  const tracker = new rates.Tracker(1000, 1000);
  tracker.columns("host", "s1", COLUMNS);
  for (const t of [1000, 2000]) {
    tracker.row("host", "s1", t, [t, 0]);
    tracker.point();
  }
  tracker.row("host", "s1", 9000, [9000, 0]);
  assert.equal(tracker.point().gap, true);
});

test("numbers are written as people read them", () => {
  const table = [
    [0.4217, "percent", "42.2 %"],
    [1, "percent", "100 %"],
    [-0.0001, "percent", "0.0 %"],
    [0.9996, "percent", "100 %"],
    [0, "bytes", "0 B"],
    [1023, "bytes", "1023 B"],
    [1024, "bytes", "1 KiB"],
    [1536, "bytes", "1.50 KiB"],
    [64 * 2 ** 30, "bytes", "64 GiB"],
    [-(2 ** 20), "bytes/s", "-1 MiB/s"],
    [1_340_000, "per second", "1.34 M/s"],
    [12.345, "number", "12.3"],
    [999_999, "number", "1.00 M"],
    [99.97, "number", "100"],
    [null, "bytes", "–"],
    [undefined, "percent", "–"],
    [NaN, "number", "–"],
    [Infinity, "bytes", "–"],
  ];
  for (const [value, unit, expected] of table) assert.equal(format.format(value, unit), expected, `${value} ${unit}`);
  assert.deepEqual(
    [
      [0, "percent"],
      [-1024, "bytes/s"],
      [0.025, "percent"],
      [1_000_000.5, "per second"],
      [7500, "per second"],
      [0.8, "packets/s"],
      [100, "number"],
    ].map(([v, u]) => format.tick(v, u)),
    ["0 %", "1 KiB/s", "2.5 %", "1 M/s", "7.5 k/s", "0.8/s", "100"],
  );
  assert.deepEqual([0, 90_000, 3_600_000, 300_000].map(format.span), [
    "0 seconds",
    "1.5 minutes",
    "1 hour",
    "5 minutes",
  ]);
  assert.deepEqual([500, 30_000, 742_000, 10_000_000, 864_000_000].map(format.ago), [
    "now",
    "30 s ago",
    "12 min ago",
    "3 h ago",
    "10 days ago",
  ]);
});

test("what needs attention comes first", () => {
  const host = (id, more) => ({ id, instance: id, state: "fresh", ...more });
  const all = [
    host("calm", { cpu: 0.1 }),
    host("full", { fs: 0.97 }),
    host("late", { state: "late" }),
    host("b", { cpu: 0.5 }),
    host("a", { cpu: 0.52 }),
    host("lost", { state: "lost" }),
    host("stalled", { pressure: { memory: 0.34 } }),
    host("odd", { state: "new state" }),
  ];
  assert.deepEqual(
    all.sort(attention.compare).map((h) => h.id),
    ["lost", "odd", "late", "full", "stalled", "a", "b", "calm"],
  );
  assert.deepEqual([0.2, 0.75, 0.9, null].map(attention.severity), ["calm", "warn", "alarm", "calm"]);
  assert.equal(attention.matches(host("Web-1", { kernel: "6.1" }), "web 6.1"), true);
  assert.equal(attention.matches(host("web-1"), "web db"), false);
  assert.equal(attention.matches(host("web-1"), "web rack=r4 eu", "shop eu rack=r4"), true);
});

test("a column sorts its own way first, then the other, and what it says nothing of stands last", () => {
  const host = (instance, more) => ({ id: instance, instance, state: "fresh", ...more });
  const all = [
    host("b10", { cpu: 0.2 }),
    host("b9", { cpu: 0.9 }),
    host("none"),
    host("gone", { state: "lost", cpu: 1 }),
    host("a", { cpu: 0.4 }),
  ];
  const sorted = (sort) =>
    [...all]
      .sort(fleetSort.comparison(sort))
      .map((one) => one.instance)
      .join(" ");
  assert.deepEqual(["cpu", "-cpu", "host", "-host"].map(sorted), [
    "b9 a b10 gone none",
    "b10 a b9 gone none",
    "a b9 b10 gone none",
    "none gone b10 b9 a",
  ]);
  assert.equal(
    sorted(""),
    [...all]
      .sort(attention.compare)
      .map((one) => one.instance)
      .join(" "),
  );
  assert.deepEqual(
    ["", "cpu", "-cpu", "host"].map((sort) => fleetSort.nextSort(sort, "cpu")),
    ["cpu", "-cpu", "", "cpu"],
  );
  assert.deepEqual(
    [
      ["cpu", "cpu"],
      ["-cpu", "cpu"],
      ["host", "host"],
      ["cpu", "host"],
    ].map(([sort, column]) => fleetSort.direction(sort, column)),
    ["descending", "ascending", "ascending", "none"],
  );
});

test("a term says the same to the broker and to live rows", () => {
  const term = {
    key: "in",
    metric: "m",
    how: "rate",
    agg: "sum",
    by: "device",
    where: { label: "device", not: true, pattern: "lo|veth.*" },
  };
  assert.deepEqual(terms.historyTerm(term), {
    metric: "m",
    how: "rate",
    agg: "sum",
    by: "device",
    where: { label: "device", not: true, pattern: "lo|veth.*" },
  });
  const readings = new Map([
    [
      "m",
      [
        ["eth0", 3],
        ["eth0", 4],
        ["lo", 100],
        ["veth1", 5],
        ["loop", 2],
        ["eth1", null],
      ].map(([device, value]) => ({ name: "m", labels: { device }, value })),
    ],
  ]);
  assert.deepEqual(
    [...terms.evaluate([term], readings)],
    [
      ["in|eth0", 7],
      ["in|loop", 2],
    ],
  );
  assert.deepEqual(
    [...terms.evaluate([{ ...term, agg: "avg" }], readings)],
    [
      ["in|eth0", 3.5],
      ["in|loop", 2],
    ],
  );
});

test("a snapshot's lines find their terms again", () => {
  const of = (key, by) => ({ key, metric: `m_${key}`, how: "value", agg: "sum", ...(by ? { by } : {}) });
  const grid = terms.assemble(
    [of("in", "device"), of("out", "device"), of("total")],
    [{ eth0: [1] }, { eth0: [2] }, { "": [3] }],
    { from: 10_000, step: 1000, count: 1, interval_ms: 1000 },
    (moment) => moment,
  );
  assert.deepEqual(
    [...grid.lines],
    [
      ["in|eth0", [1]],
      ["out|eth0", [2]],
      ["total", [3]],
    ],
  );
});

test("history is put on its grid with holes kept, and live points follow", () => {
  const term = { key: "k", metric: "m", how: "value", agg: "sum" };
  const grid = terms.assemble(
    [term],
    [{ "": [1, null, 3, null] }],
    { from: 10_000, step: 1000, count: 4, interval_ms: 1000 },
    (m) => new Map([["line", m.get("k")]]),
  );
  assert.deepEqual(
    [grid.times, grid.lines.get("line")],
    [
      [10, 11, 12, 13],
      [1, null, 3, null],
    ],
  );
  terms.append(
    grid,
    14,
    new Map([
      ["line", 5],
      ["new", 1],
    ]),
    false,
  );
  terms.append(grid, 14.5, new Map([["line", 6]]), true);
  terms.trim(grid, 11);
  assert.deepEqual(
    [grid.times, grid.lines.get("line"), grid.lines.get("new")],
    [
      [11, 12, 13, 14.5],
      [null, 3, null, 6],
      [null, null, null, null],
    ],
  );
});

test("an end without values is forgotten, a hole inside is kept", () => {
  const grid = {
    times: [1, 2, 3, 4],
    lines: new Map([
      ["a", [1, null, 3, null]],
      ["b", [1, null, null, null]],
    ]),
  };
  terms.trimEnd(grid);
  assert.deepEqual(
    [grid.times, grid.lines.get("a"), grid.lines.get("b")],
    [
      [1, 2, 3],
      [1, null, 3],
      [1, null, null],
    ],
  );
  const empty = { times: [1, 2], lines: new Map() };
  terms.trimEnd(empty);
  assert.deepEqual(empty.times, []);
});

test("every chart explains itself in one sentence and has a name of its own", () => {
  const all = charts.GROUPS.flatMap((group) => group.charts);
  assert.equal(new Set(all.map((chart) => chart.id)).size, all.length);
  for (const chart of all) assert.match(chart.description, /^[A-Z][^.]*\.$/, chart.id);
  for (const chart of all) assert.deepEqual([...chart.finish(new Map())], [], `${chart.id} invents values`);
});

test("a file system is as full as df says, with what is kept back for root and without", () => {
  const chart = charts.GROUPS.flatMap((group) => group.charts).find((chart) => chart.id === "filesystems");
  const moment = new Map([
    ["size|/", 66053021],
    ["free|/", 51733463],
    ["available|/", 9501914],
    ["size|/boot", 100],
    ["available|/boot", 25],
    ["size|/gone", 9],
  ]);
  const lines = [...chart.finish(moment)].map(([mount, share]) => [mount, Math.round(share * 1e4)]);
  assert.deepEqual(lines, [
    ["/", 6011],
    ["/boot", 7500],
  ]);
});

test("what a counter did between two samples holds for all of the time between them", () => {
  const line = bursts.perSecond({ times: [1, 1.01, 1.02, 1.06, 1.06, 1.07], values: [5, 5.01, 5.01, 5.09, 5.1, 0] });
  assert.deepEqual(line.times, [1.01, 1.02, 1.06]);
  assert.deepEqual(
    line.values.map((value) => Math.round(value * 1e6) / 1e6),
    [1, 0, 2],
  );
  assert.deepEqual(bursts.resample([1, 1.02, 1.03, 1.06, 1.07], { times: [1.02, 1.06], values: [3, 4] }), [
    3,
    3,
    4,
    4,
    null,
  ]);
});

test("an axis says milliseconds where it shows them", () => {
  const at = new Date(2026, 0, 2, 3, 4, 5, 250).getTime() / 1000;
  assert.deepEqual(
    [format.clock(at, 2), format.clock(at, 60), format.clock(at - 0.25, 2)],
    [":05.25", "03:04:05", "03:04:05"],
  );
  assert.equal(format.instant(at * 1000), "2026-01-02 03:04:05.250");
  const hours = [0, 6, 12, 18, 24].map((hour) => format.clock(new Date(2026, 0, 2, hour).getTime() / 1000, 7 * 86_400));
  assert.deepEqual(hours, ["01-02", "06:00", "12:00", "18:00", "01-03"], "a day's name stands where it begins");
});

test("of machines those that are down come first and those out of use last", () => {
  const one = (instance, state, ...checks) => ({
    instance,
    state,
    checks: checks.map((said) => ({ check: "tcp:1", state: said })),
  });
  const all = [
    one("e", "retired", "down"),
    one("d", "fresh", "up"),
    one("c", "known"),
    one("a", "lost", "up", "failing"),
    one("b2", "known", "down"),
    one("b10", "fresh", "up", "down"),
  ];
  assert.deepEqual(
    all.sort(machines.compareMachines).map((machine) => machine.instance),
    ["b2", "b10", "a", "c", "d", "e"],
  );
  assert.deepEqual(all.map(machines.worstCheck), ["down", "down", "failing", "", "up", "down"]);
  assert.equal(machines.isListed(one("x", "fresh", "down")), false);
  assert.equal(machines.isListed(one("x", "enrolled")), true);
});

test("a sum of processes has what is known of each, and no peak", () => {
  const one = (cpu, cpuTrend, memory) => ({ cpu, cpuTrend, memory, memoryPeak: memory, disk: null });
  const sum = consumers.sumConsumers([one(0.5, [null, 1, null], 5), one(null, [], 7), one(1, [2, 2, null], null)]);
  assert.deepEqual([sum.cpu, sum.cpuTrend, sum.memory, sum.memoryPeak, sum.disk], [1.5, [2, 3, null], 12, null, null]);
});

test("no named process is blamed for the CPU that brief ones used", () => {
  const topWith = (unnamed) => {
    const process = { data: { named: [{ name: "make", pids: ["7"], cpu: 0.1 }], others: { cpu: unnamed } } };
    return topConsumers({ process, cgroup: {}, containers: {} }).cpu.title;
  };
  assert.equal(topWith(0.05), "make (7)");
  assert.equal(topWith(1.4), "Brief or small processes");
});

test("a ranked table sorts either way, with unknown values last and equal ones by name", () => {
  const rows = Object.entries({ a10: 1, b: null, a9: 1, c: 2 });
  const columns = [{ key: "value", sortValue: ([, value]) => value }, { key: "trend" }];
  const nameOf = ([name]) => name;
  const sorted = (sort) => ranking.sortRows(rows, ranking.parseOrder(sort, columns), nameOf).map(nameOf);
  assert.deepEqual(sorted("value"), ["c", "a9", "a10", "b"]);
  assert.deepEqual(sorted("-value"), ["a9", "a10", "c", "b"]);
  assert.equal(ranking.parseOrder("trend", columns), null);
});

test("brokers that do not answer are named, and a broker by itself is none of them", () => {
  const member = (id, vitals) => ({ id, address: `10.0.0.${id}:7801`, vitals });
  const said = (cluster, ...members) => brokers.brokerWarnings({ cluster, members, findings: [] });
  assert.deepEqual(said("c", member(1, {}), member(2, {})), []);
  assert.match(said("c", member(1, {}), member(2, null)).join(), /^Broker 2 \(10\.0\.0\.2:7801\) is not responding/);
  assert.deepEqual(said(null, member(null, null)), []);
});

test("the filter finds a host by the state that its row shows, and by the API's name for it", () => {
  const host = { id: "1", instance: "a", state: "fresh" };
  assert.deepEqual(
    ["up", "fresh", "lost"].map((word) => attention.matches(host, word)),
    [true, true, false],
  );
});

const NO_INVENTORY = { hosts: null, isComplete: true };
const liveHost = (id, more) => ({ id, instance: id, state: "fresh", ...more });

test("a fleet update changes only the signals of the hosts that it names", () => {
  const store = new FleetStore(() => false);
  store.receive({ type: "fleet", now_ms: 10_000, hosts: [liveHost("a", { cpu: 0.1, mem: 0.5 }), liveHost("b")] });
  const [a, b] = store.active(NO_INVENTORY);
  const unchanged = b.host.value;
  const order = store.orderVersion.value;

  store.receive({ type: "fleet_delta", now_ms: 11_000, hosts: [{ id: "a", cpu: 0.9 }] });
  assert.deepEqual(a.host.value, liveHost("a", { cpu: 0.9, mem: 0.5 }));
  assert.equal(b.host.value, unchanged);
  assert.equal(store.orderVersion.value, order);
});

test("the fleet is reordered every 5 s, but not while a row is in use", () => {
  let isInUse = true;
  const store = new FleetStore(() => isInUse);
  store.receive({ type: "fleet", now_ms: 10_000, hosts: [liveHost("a")] });
  const order = store.orderVersion.value;

  store.receive({ type: "fleet_delta", now_ms: 16_000, hosts: [] });
  assert.equal(store.orderVersion.value, order);
  isInUse = false;
  store.receive({ type: "fleet_delta", now_ms: 17_000, hosts: [] });
  assert.equal(store.orderVersion.value, order + 1);
});

test("retired and removed hosts leave the fleet, but a silent broker's lost hosts stay", () => {
  const store = new FleetStore(() => false);
  const all = [liveHost("listed"), liveHost("new"), liveHost("retired"), liveHost("removed", { state: "lost" })];
  store.receive({ type: "fleet", now_ms: 10_000, hosts: all });
  const hosts = new Map([
    ["listed", { state: "fresh" }],
    ["retired", { state: "retired" }],
  ]);
  const ids = (isComplete) => store.active({ hosts, isComplete }).map(({ host }) => host.value.id);

  assert.deepEqual(ids(true), ["listed", "new"]);
  assert.deepEqual(ids(false), ["listed", "new", "removed"]);
});

test("sparklines start from history and continue with live values", () => {
  const store = new FleetStore(() => false);
  store.receive({ type: "fleet", now_ms: 10_000, hosts: [liveHost("a", { cpu: 0.75, rx: 1, tx: 2 })] });
  const terms = [{ a: [1, 2] }, { a: [4, 4] }, { a: [10, null] }, { a: [5, 5] }];
  store.receive({ type: "snapshot", answer: { data: { step: 5000, count: 2, terms } } });
  store.receive({ type: "fleet_delta", now_ms: 15_000, hosts: [] });

  const { cpu, network } = store.active(NO_INVENTORY)[0].trend.value;
  assert.deepEqual(cpu.slice(-4), [null, 0.25, 0.5, 0.75]);
  assert.deepEqual(network.slice(-4), [null, 15, null, 3]);
});

test("a host with a long interval has a coarser history, which the live stream's does not replace", () => {
  const store = new FleetStore(() => false);
  store.receive({ type: "fleet", now_ms: 20_000, hosts: [liveHost("a")] });
  const terms = [{ a: [1, 2] }, { a: [4, 4] }, {}, {}];
  store.setSlowHistory(new Set(["a"]), { from: 10_000, step: 10_000, count: 2, terms });
  store.receive({ type: "snapshot", answer: { data: { from: 0, step: 5000, count: 5, terms: [{}, {}, {}, {}] } } });
  assert.deepEqual(store.active(NO_INVENTORY)[0].trend.value.cpu.slice(-5), [null, 0.25, 0.25, 0.5, 0.5]);
});

test("the sparkline of a host that has just fallen silent ends with its last sample", () => {
  const store = new FleetStore(() => false);
  store.receive({ type: "fleet", now_ms: 20_000, hosts: [liveHost("a", { state: "late", last_seen_ms: 8000 })] });
  const terms = [1, 4, 10, 5].map((value) => ({ a: Array(4).fill(value) }));
  store.receive({ type: "snapshot", answer: { data: { from: 5000, step: 5000, count: 4, terms } } });
  assert.deepEqual(store.active(NO_INVENTORY)[0].trend.value.cpu.slice(-4), [0.25, 0.25, null, null]);
});

test("the cluster's raw samples, snapshots and backups reach as far as those of its worst broker", () => {
  const member = (from_ms, has_expired, more) => ({
    vitals: { segment_bytes: 10, wal_bytes: 1 },
    raw_samples: { from_ms, has_expired, rollups_from_ms: has_expired ? from_ms - 50 : null },
    disk: { log_bytes: 4, logs_from_ms: from_ms + 1, free_bytes: 1000 - from_ms },
    copy: { is_complete: true },
    ...more,
  });
  const first = member(100, true, { snapshot_ms: 900, backup_ms: 500 });
  const second = member(200, true, { snapshot_ms: 800, backup_ms: null });
  const joinedLate = member(700, false, { snapshot_ms: 950 });
  assert.deepEqual(summarizeStorage([first, second, joinedLate]), {
    sampleBytes: 33,
    logBytes: 12,
    freeBytes: 300,
    logsFromMs: 101,
    rollupsFromMs: 50,
    rawFromMs: 200,
    hasRollupsOnly: true,
    copies: { text: "2", isAtRisk: false },
    snapshot: { atMs: 800, missingCount: 0 },
    backup: { atMs: 500, missingCount: 2 },
  });
  assert.equal(summarizeStorage([member(100, false), joinedLate]).rawFromMs, 100);
});
