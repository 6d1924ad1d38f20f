// The logic of the fleet, host and compare pages, and of their dialogs.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { load } from "./load.mjs";

const [
  { FleetStore },
  selection,
  { layoutOf, parseView, viewQuery },
  heat,
  { factsOf },
  { combine, COMPARISONS },
  copyable,
  addHost,
  { measuredReadings, trendsOf },
  { listProblems },
  edit,
] = await Promise.all(
  [
    "pages/fleet/store",
    "pages/fleet/selection",
    "pages/fleet/view",
    "pages/fleet/heat-scale",
    "pages/host/facts",
    "pages/compare/charts",
    "ui/copyable",
    "pages/fleet/broker-address",
    "pages/fleet/card-trends",
    "pages/fleet/problem-list",
    "pages/host/edit-changes",
  ].map(load),
);

const up = (id, more) => ({ id, instance: id, state: "fresh", ...more });
const RACKS = { a: "r10", b: "r9", c: "r10" };
const INVENTORY = {
  hosts: new Map(Object.entries(RACKS).map(([id, rack]) => [id, { labels: { rack } }])),
  isComplete: true,
  faults: new Map(),
};

function storeOf(hosts) {
  const store = new FleetStore(() => false);
  store.receive({ type: "fleet", now_ms: 1000, hosts });
  return store;
}

function shown(store, query) {
  return selection
    .selectGroups(store.active(INVENTORY), INVENTORY, parseView(new URLSearchParams(query)))
    .map(({ value, entries }) => `${value}:${entries.map(({ host }) => host.value.instance).join("")}`)
    .join(" ");
}

test("hosts are grouped and sorted by label, and those without it come last", () => {
  const store = storeOf([up("d", { cpu: 0.9 }), up("c", { cpu: 0.5 }), up("b", { cpu: 0.2 }), up("a", { cpu: 0.1 })]);
  assert.equal(shown(store, ""), ":dcba");
  assert.equal(shown(store, "by=rack"), "r9:b r10:ca :d");
  assert.equal(shown(store, "by=rack&heat=cpu"), "r9:b r10:ac :d");
  assert.equal(shown(store, "sort=label:rack"), ":bcad");
  assert.equal(shown(store, "sort=-label:rack"), ":cabd");
  assert.equal(shown(store, "by=constructor&q=rack=r10"), ":ca");
  assert.equal(shown(store, "q=nothing"), "");
});

test("a host that is renamed or added takes its place among the names", () => {
  const store = storeOf([up("a"), up("c")]);
  assert.equal(shown(store, "sort=host"), ":ac");
  store.receive({ type: "fleet_delta", now_ms: 2000, hosts: [{ id: "a", instance: "z" }] });
  assert.equal(shown(store, "sort=host"), ":cz");
  store.receive({ type: "fleet_delta", now_ms: 3000, hosts: [up("b")] });
  assert.equal(shown(store, "sort=host"), ":bcz");
});

test("averages leave out hosts that are not up or have no value", () => {
  const store = storeOf([
    up("a", { cpu: 0.25, rx: 3 }),
    up("b", { cpu: 0.75 }),
    up("c"),
    up("d", { state: "late", cpu: 1, rx: 9 }),
  ]);
  assert.deepEqual(selection.summarise(store.active(INVENTORY)), {
    count: 4,
    late: 1,
    lost: 0,
    cpu: 0.5,
    memory: null,
    received: 3,
  });
});

test("a view survives its URL, and invalid parameters are dropped", () => {
  const again = (query) => decodeURIComponent(viewQuery(parseView(new URLSearchParams(query))));
  for (const query of ["", "view=table", "columns=", "q=db&sort=-label:rack&by=site&columns=rack,site&heat=full"])
    assert.equal(again(query), query);
  assert.equal(again("heat=toString&sort=label:&columns=a,a,,b,c,d,e"), "columns=a,b,c,d");
});

test("a cell's shade is the one that the legend names for its value", () => {
  const named = (host, figure) => heat.shadeNames(figure)[heat.shadeOf(up("a", host), figure)];
  assert.equal(named({ cpu: 0 }, "cpu"), "0–25 %");
  assert.equal(named({ cpu: 0.75 }, "cpu"), "75–90 %");
  assert.equal(named({ cpu: 0.1, fs: 0.95 }, "worst"), "90 % or more");
  assert.equal(named({ pressure: { io: 0.25 } }, "pressure"), "20–30 %");
  assert.equal(named({}, "worst"), "no value");
  assert.equal(named({ cpu: 0.1, state: "lost" }, "cpu"), "late or lost");
});

test("a host's facts name only its network cards and its global addresses", () => {
  const one = (metric, labels, value = 1) => ({ metric, labels, values: [value] });
  const facts = factsOf([
    one("node_time_seconds", {}, 160),
    one("node_boot_time_seconds", {}, 100),
    one("strobe_network_counted", { device: "eth0" }),
    one("node_network_info", { device: "eth0", address: "02:00:00:00:00:01" }),
    one("node_network_info", { device: "veth1", address: "02:00:00:00:00:02" }),
    one("node_network_address_info", { address: "192.0.2.1", scope: "global" }),
    one("node_network_address_info", { address: "fe80::1", scope: "link-local" }),
  ]);
  assert.equal(facts.uptimeMs, 60_000);
  assert.deepEqual([facts.ipAddresses, facts.macAddresses], [["192.0.2.1"], ["02:00:00:00:00:01"]]);
  assert.equal(factsOf([]).uptimeMs, undefined);
});

test("hosts with different intervals are compared at the same times", () => {
  const history = (step, load) => ({
    now_ms: 60_000,
    from: 10_000,
    step,
    count: load.length,
    terms: COMPARISONS.flatMap(({ terms }) => terms).map(({ metric }) => (metric === "node_load1" ? { "": load } : {})),
  });
  const charts = combine(
    [{ name: "fast" }, { name: "slow" }, { name: "dead" }],
    [history(1000, [1, 2, 3, 4, 5]), history(2000, [7, null, 9]), history(1000, [6, 6, 6, null, null])],
  );
  assert.deepEqual(charts[COMPARISONS.findIndex(({ id }) => id === "load")], {
    times: [10, 12, 14],
    lines: [
      { name: "fast", values: [1, 3, 5] },
      { name: "slow", values: [7, null, 9] },
      { name: "dead", values: [6, 6, null], hasEnded: true },
    ],
  });
});

test("a shell reads each word of a command as it was given", () => {
  const words = ["db-1", "two words", "it's", "$(echo x)", "`echo x`", "a;b", "*", "~", "", 'a"b\\'];
  const printed = execFileSync("sh", ["-c", copyable.shellCommand("printf", "%s\\n", ...words)], { encoding: "utf8" });
  assert.deepEqual(printed.split("\n").slice(0, -1), words);
});

test("a broker that listens on every interface is given the page's host name", () => {
  const listening = ["0.0.0.0:7900", "[::]:7801", "192.0.2.1:7801", ""];
  assert.deepEqual(
    listening.map((address) => addHost.brokerAddress(address, "mon")),
    ["mon:7900", "mon:7801", "192.0.2.1:7801", "mon:7801"],
  );
});

test("up to 12 hosts are cards, unless the URL has a setting of the table", () => {
  const layout = (query, hostCount) => layoutOf(parseView(new URLSearchParams(query)), hostCount);
  assert.deepEqual([layout("", 12), layout("q=db", 1), layout("", 13)], ["cards", "cards", "table"]);
  for (const query of ["view=table", "sort=cpu", "by=rack", "columns="]) assert.equal(layout(query, 1), "table", query);
  assert.equal(layout("heat=cpu", 1), "heat");
});

test("a card's line bridges a missed update, but not an outage", () => {
  const readings = new Map([1, 3, 10].map((second) => [second, { cpu: second }]));
  const { cpu } = trendsOf((second) => readings.get(second), 10);
  assert.deepEqual(cpu.slice(-11), [null, 1, 1, 3, 3, 3, 3, null, null, null, 10]);
});

test("a card leaves out the samples that a query repeats, and the rate across a silence", () => {
  const cpuAt = (sampled, reachS) => {
    const readings = measuredReadings({ sampled, cpu: sampled, memory: sampled }, 100, reachS);
    return sampled.map((_, step) => readings.get(100 + step)?.cpu ?? null);
  };
  const silence = [100, 101, 101, 101, 101, 101, 106, 107];
  assert.deepEqual(cpuAt(silence, 1.5), [100, 101, 101, null, null, null, null, 107]);
  assert.deepEqual(cpuAt(silence, 7.5), silence, "a host that samples every 5 s was not silent");
  assert.deepEqual(cpuAt([100, null, 102, 103], 150), [100, null, null, 103], "a scrape has failed");
});

test("a late host has a gap in its sparklines, and a host without traffic figures has no zeros", () => {
  const store = storeOf([up("a", { state: "late", cpu: 0.5, rx: 1, tx: 1 }), up("b", { cpu: 0.5, rx: null })]);
  store.receive({ type: "fleet_delta", now_ms: 7000, hosts: [] });
  const newest = store.active(INVENTORY).map(({ trend }) => [trend.value.cpu.at(-1), trend.value.network.at(-1)]);
  assert.deepEqual(newest.flat(), [null, null, 0.5, null]);
});

test("the filter finds a tag and a group as a card prints them", async () => {
  const { matches, searchTerms } = await load("pages/fleet/attention");
  const host = { instance: "db", state: "lost", group: "web", tags: ["office"] };
  const filters = ["#office", "office", "group web", "Group Web #off", "web", "#web", "group office", "up"];
  const found = filters.filter((filter) => matches(host, filter, searchTerms(host)));
  assert.deepEqual(found, filters.slice(0, 5));
});

test("a file system's use is rounded up, as by df", async () => {
  const { dfPercent } = await load("pages/host/df-percent");
  assert.deepEqual([0, 0.001, 0.07, 0.411, 1, null].map(dfPercent), ["0 %", "1 %", "7 %", "42 %", "100 %", "–"]);
});

test("a host counts as silenced only by a silence of all its alerts", async () => {
  const { coveringSilences } = await load("pages/host/silence-cover");
  const host = { instance: "db-1", job: "node", labels: { site: "eu" } };
  const covers = (matchers) => coveringSilences(host, [{ matchers }]).length === 1;
  const whole = ['instance="db-1"', 'instance=~"web|db-.*"', 'site="eu" job!="x"', 'alertname!="Heartbeat"'];
  const others = ['instance="db"', 'instance=~"db|x.*"', 'site!~"e."', 'instance="db-1" severity!="page"'];
  assert.deepEqual(
    [...whole, ...others].filter((text) => covers(text.split(" "))),
    whole,
  );
});

test("disk I/O and traffic are blamed only on those that explain them", async () => {
  const { topConsumers } = await load("pages/host/top-consumers");
  const kind = (name, disk, others) => ({ data: { named: [{ name, pids: ["7"], disk }], others: { disk: others } } });
  const writer = (process, cgroup = {}) => topConsumers({ process, cgroup, containers: {} }).disk?.title;
  assert.equal(writer(kind("dd", 100, 60)), "dd (7)");
  assert.equal(writer(kind("editor", 1, 100)), "Unknown process");
  assert.equal(writer(kind("editor", 1, 100), kind("/backup.service", 99, 2)), "backup.service");
  assert.equal(writer(kind("editor", 1, 100), kind("/cron.service", 1, null)), "Unknown process");
  assert.equal(writer(kind("editor", 0, 0)), undefined);

  const usage = { process: {}, cgroup: {}, containers: { data: { containers: [{ title: "api", network: 10 }] } } };
  assert.equal(topConsumers(usage, 12).network.title, "api");
  assert.equal(topConsumers(usage, 1000).network, undefined);
});

test("the problems leave out a host that may be off, and name a site without its scheme and query", () => {
  const problems = listProblems({
    hosts: ["laptop", "db"].map((id) => up(id, { state: "lost" })),
    checks: [{ instance: "shop.example", check: "https://shop.example/cart?id=1", state: "down" }],
    failedProbes: [],
    faults: new Map(),
    notAlwaysOn: new Set(["laptop"]),
  });
  assert.deepEqual(
    problems.map(({ title, examples }) => `${title}: ${examples.map(({ text }) => text)}`),
    ["1 host lost: db", "1 check down: shop.example/cart"],
  );
});

test("the problems tell a host's alert from its exporter's, and repeat no example", () => {
  const alert = (fingerprint, labels) => ({ name: "HostLost", host: "db", fingerprint, labels });
  const ofExporter = (port) => alert(port, { agent_host: "db", instance: `127.0.0.1:${port}`, job: "redis" });
  const [{ examples }] = listProblems({
    hosts: [],
    checks: [],
    failedProbes: [],
    faults: new Map(),
    alerts: { counts: { firing: 3 }, severity: "critical" },
    worstAlerts: [alert("1", { instance: "db" }), ofExporter("9121"), ofExporter("9122")],
  });
  assert.deepEqual(
    examples.map(({ text }) => text),
    ["HostLost on db", "HostLost on db (redis)"],
  );
});

test("a machine without an agent is listed with its jobs, and first if one has failed", async () => {
  const { selectMachines } = await load("pages/fleet/machines");
  const ping = { check: "icmp", state: "up" };
  const backup = { check: "job:backup", state: "down" };
  const hosts = ["a", "nas"].map((instance) => ({ instance, state: "known", checks: [ping] }));
  const [first] = selectMachines(hosts, new Map([["nas", [ping, backup]]]), "");
  assert.deepEqual(first.checks, [ping, backup]);
});

test("editing a machine changes only the fields that differ", () => {
  const machine = { tags: ["eu", "old"], note: "spare", link: "https://wiki.example/a", address: "10.0.0.1" };
  const flags = (typed) => edit.changeFlags(edit.changesOf(machine, { ...edit.fieldsOf(machine), ...typed }));
  assert.deepEqual(flags({}), []);
  assert.deepEqual(flags({ tags: "eu,, team=shop , eu" }), ["--tag=team=shop", "--untag=old"]);
  assert.deepEqual(flags({ note: " ", link: "nas:5000" }), ["--note=", "--link=https://nas:5000/"]);
});
