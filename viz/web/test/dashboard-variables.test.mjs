// Upgrading dashboards, times, interpolation, and the regular expressions that dashboards contain.

import assert from "node:assert/strict";
import test from "node:test";
import { load } from "./load.mjs";
import { seededRandom } from "./random.mjs";

const { upgradeDashboard } = await load("dashboards/upgrade");
const { parseTime, parseDuration, roundInterval } = await load("dashboards/time-range");
const { createVariables, interpolate } = await load("dashboards/variables/index");
const { compactAlternation } = await load("dashboards/variables/alternation");
const { addFilters } = await load("dashboards/queries/ad-hoc");
const { compileRegex } = await load("dashboards/regex/index");

const RANGE = { fromMs: 1_700_000_000_000, toMs: 1_700_003_600_000 };

async function variablesOf(list, urlValues = {}) {
  const variables = createVariables(upgradeDashboard({ templating: { list } }), urlValues);
  variables.refresh(RANGE);
  await new Promise(setImmediate);
  assert.equal(variables.isReady.value, true);
  return variables;
}

test("old rows become a grid, and a collapsed row keeps its panels", () => {
  const rows = [
    {
      title: "Open",
      showTitle: true,
      height: "300px",
      panels: [
        { id: 1, span: 8 },
        { id: 1, span: 4 },
        { span: 12, height: 100 },
      ],
    },
    {
      title: "Closed",
      collapse: true,
      panels: [{ id: 7, span: 6, datasource: "$source", targets: [{}, { refId: "A" }] }],
    },
  ];
  const before = JSON.stringify(rows);
  const { panels } = upgradeDashboard({ schemaVersion: 14, rows });

  const positions = panels.map(({ gridPos: { x, y, w, h } }) => [x, y, w, h].join());
  assert.deepEqual(positions, ["0,0,24,1", "0,1,16,8", "16,1,8,8", "0,9,24,3", "0,12,24,1"]);
  const [hidden] = panels[4].panels;
  assert.equal(new Set([...panels, hidden].map(({ id }) => id)).size, 6);
  assert.deepEqual(hidden.datasource, { uid: "$source" });
  assert.deepEqual(hidden.targets, [{ refId: "B" }, { refId: "A" }]);
  assert.equal(JSON.stringify(rows), before);
});

test("the inputs and library panels of an export are filled in", () => {
  const placeholder = (name) => `\${${name}}`;
  const { panels } = upgradeDashboard({
    __inputs: [
      { name: "DS", type: "datasource", pluginId: "loki" },
      { name: "TEAM", type: "constant", value: 'a"b' },
    ],
    __elements: { x: { model: { id: 99, type: "logs", title: placeholder("TEAM"), datasource: placeholder("DS") } } },
    panels: [{ id: 3, libraryPanel: { uid: "x" } }],
  });
  assert.deepEqual(
    [panels[0].id, panels[0].type, panels[0].title, panels[0].datasource.type],
    [3, "logs", 'a"b', "loki"],
  );
});

test("any JSON upgrades to panels on the grid, and a second upgrade changes nothing", () => {
  const { pick } = seededRandom(31);
  const keys = "panels panels rows gridPos id x y w h span targets type templating list name datasource".split(" ");
  const random = (depth) => {
    const kind = depth === 0 ? "scalar" : pick(["scalar", "array", "object", "object"]);
    if (kind === "scalar") return pick([null, true, -3, 0, 7, 1e99, "", "row", "12"]);
    const values = Array.from({ length: 4 }, () => random(depth - 1));
    return kind === "array" ? values : Object.fromEntries(values.map((value) => [pick(keys), value]));
  };

  for (let round = 0; round < 500; round++) {
    const once = upgradeDashboard({ [pick(["panels", "rows"])]: [random(3), random(3)], templating: random(3) });
    for (const { gridPos } of once.panels) assert.ok(gridPos.x >= 0 && gridPos.w >= 1 && gridPos.x + gridPos.w <= 24);
    assert.deepEqual(upgradeDashboard(once), once);
  }
});

test("times and durations", () => {
  const local = (text) => new Date(text).getTime();
  const nowMs = local("2024-03-31T14:30:20");
  assert.equal(parseTime("now-90m", nowMs), nowMs - 5_400_000);
  assert.equal(parseTime("now-1d/d", nowMs), local("2024-03-30T00:00"));
  assert.equal(parseTime("now-1d/d", nowMs, true), local("2024-03-30T23:59:59.999"));
  assert.equal(parseTime("now-1M", nowMs), local("2024-02-29T14:30:20"));
  assert.equal(parseTime("now/w", nowMs), local("2024-03-25T00:00"));
  assert.equal(parseTime("2024-01-02T03:04:05.000Z", nowMs), 1704164645000);
  for (const text of ["", "now-", "now-5x", "now-999999999y", "soon"]) assert.equal(parseTime(text, nowMs), null, text);
  assert.deepEqual(["1h30m", ">10s", "15", "5ms", "m"].map(parseDuration), [5_400_000, 10_000, 15_000, 5, null]);
  assert.deepEqual([10, 21_600, 86_400].map(roundInterval), [1000, 20_000, 60_000]);
});

test("values are formatted and escaped for their place", async () => {
  const variables = await variablesOf([
    { name: "many", type: "custom", query: "a.b,Sea : c,d", multi: true, current: { value: ["a.b", "c"] } },
    { name: "one", type: "custom", query: "10.0.0.1", multi: true },
    { name: "all", type: "custom", query: "x,y", includeAll: true, allValue: ".*" },
    { name: "box", type: "textbox", query: 'say "hi"' },
    { name: "step", type: "interval", query: "1m", auto: true, current: { value: "$__auto_interval_step" } },
  ]);
  const cases = [
    ['up{a=~"$many"}', "promql", String.raw`up{a=~"(a\\.b|c)"}`],
    ['{a=~"$many"}', "logql", String.raw`{a=~"a\\.b|c"}`],
    ["{a=~`$many`}", "logql", "{a=~`a\\.b|c`}"],
    ['up{a="$one",b=~"$one",c=~"$all"}', "promql", String.raw`up{a="10.0.0.1",b=~"10\\.0\\.0\\.1",c=~".*"}`],
    ['{a="b"} |= "$box"', "logql", String.raw`{a="b"} |= "say \"hi\""`],
    ["$many $all $1 $unknown", "text", "a.b + Sea All $1 $unknown"],
    [
      "$many [[many:csv]] [[many:pipe]] [[many:regex]] [[many:json]]",
      undefined,
      '{a.b,c} a.b,c a.b|c (a\\.b|c) ["a.b","c"]',
    ],
    ["[[many:queryparam]]&[[all:queryparam]]", undefined, "var-many=a.b&var-many=c&var-all=%24__all"],
    [`$step $__range \${__from:date:seconds}`, undefined, "2m 3600s 1700000000"],
  ];
  for (const [text, format, expected] of cases) assert.equal(interpolate(text, variables.scope(), format), expected);
  assert.equal(interpolate('a=~"$all"', variables.scope({ all: "x.y" }), "promql"), String.raw`a=~"x\\.y"`);
});

test("a compact alternation matches its values and no others", () => {
  const { pick } = seededRandom(5);
  const word = () => Array.from({ length: pick([0, 1, 2, 3, 4]) }, () => pick([..."ab.|😀😁a"])).join("");
  for (let round = 0; round < 300; round++) {
    const values = Array.from({ length: pick([1, 2, 5, 40]) }, word);
    const pattern = new RegExp(`^${compactAlternation(values)}$`, "u");
    for (const text of [...values, ...Array.from({ length: 50 }, word)]) {
      assert.equal(pattern.test(text), values.includes(text), `${pattern} on ${text}`);
    }
  }
});

test("a selection reloads the variables that depend on it", async () => {
  const variables = await variablesOf([
    { name: "host", type: "custom", query: "$site-1,$site-2" },
    { name: "site", type: "custom", query: "east,west" },
  ]);
  variables.select("site", ["west"]);
  assert.equal(variables.isReady.value, false);
  await new Promise(setImmediate);
  assert.deepEqual(variables.urlValues.value, { host: ["west-1"], site: ["west"] });
});

test("a cycle is reported, and the variables behind it still load", async () => {
  const list = Object.entries({ a: "$b", b: "$a", c: "$a-1" }).map(([name, query]) => ({
    name,
    type: "custom",
    query,
  }));
  const errors = (await variablesOf(list)).list.value.map(({ error }) => error);
  assert.deepEqual(errors, [...Array(2).fill("These variables depend on each other: a, b."), null]);
});

test("a variable says which values it left out", async () => {
  const query = Array.from({ length: 12_000 }, (_, index) => index).join();
  const variables = await variablesOf([{ name: "n", type: "custom", query, includeAll: true }]);
  assert.equal(variables.repeatOptions("n").length, 10_000);
  assert.equal(variables.list.value[0].warning, "Only the first 10,000 of 12,000 values are used.");
});

test("ad hoc filters reach every selector and nothing else", async () => {
  const variables = await variablesOf([{ name: "f", type: "adhoc" }], { f: ["k|=|v", 'x"}|=|1'] });
  const cases = {
    "sum by (le) (rate(a[5m:1m] offset 1h)) / on(x) group_left b{}":
      'sum by (le) (rate(a{k="v"}[5m:1m] offset 1h)) / on(x) group_left b{k="v"}',
    'label_replace(a:b {c="}"}, "d", "{e}", "", "") > bool 1e3 # f':
      'label_replace(a:b {k="v",c="}"}, "d", "{e}", "", "") > bool 1e3 # f',
    "sum(a) without (b) or Inf": 'sum(a{k="v"}) without (b) or Inf',
  };
  const { filters } = variables.scope();
  for (const [expr, expected] of Object.entries(cases)) assert.equal(addFilters(expr, "promql", filters), expected);
  assert.match(variables.list.value[0].warning, /ignored/);
  assert.equal(addFilters('{a="b"} | json', "logql", filters), '{a="b"} | json');
  assert.equal(addFilters('{a="b"} | json', "logql", [{ ...filters[0], language: "logql" }]), '{k="v",a="b"} | json');
});

test("random regular expressions match as the built-in ones do", () => {
  const { pick } = seededRandom(7);
  const atom = () => pick(["a", "b", ".", "[ab]", "[^a]", "\\d", "\\w", "\\."]);
  const quantifier = () => pick(["", "", "*", "+", "?", "*?", "+?", "{2}", "{1,2}", "{0,}"]);
  const term = (depth) =>
    pick([
      () => atom() + quantifier(),
      () => atom() + quantifier(),
      () => pick(["^", "$", "\\b"]),
      () => (depth > 0 ? `(${sequence(depth - 1)}|${sequence(depth - 1)})` : atom()),
      () => `(${atom()}${atom()}${quantifier()})${quantifier()}`,
      () => `${pick(["(?=", "(?!", "(?<=", "(?<!"])}${atom()}${quantifier()})`,
    ])();
  const sequence = (depth) => Array.from({ length: pick([1, 2, 3]) }, () => term(depth)).join("");

  for (let round = 0; round < 3000; round++) {
    const source = sequence(2);
    const flags = pick(["", "g", "i"]);
    const text = Array.from({ length: pick([0, 3, 6, 9]) }, () => pick([..."aabB1. é"])).join("");
    const expected = text.replace(new RegExp(source, flags), "<$&|$1|$2>");
    assert.equal(
      compileRegex(`/${source}/${flags}`).replace(text, "<$&|$1|$2>"),
      expected,
      `/${source}/${flags} on ${text}`,
    );
  }
});

test("a regular expression cannot freeze the page", () => {
  assert.equal(compileRegex("/(a+)+$/").test(`${"a".repeat(20_000)}!`), false);
  assert.throws(() => compileRegex("/(?=.*b)/").test("a".repeat(100_000)), /too expensive/);
  assert.throws(() => compileRegex("/((a{999}){999}){999}/"), /too expensive/);
  assert.throws(() => compileRegex("/(/"), /Cannot use the regular expression/);
});

test("a link keeps a base URL, a port and the time range, and encodes other values", async () => {
  const values = { base: "https://example.org/a", host: "web-1:9100", text: "a&b/../c" };
  const list = Object.entries(values).map(([name, query]) => ({ name, type: "constant", query }));
  const scope = (await variablesOf(list)).scope();
  assert.equal(interpolate("http://$host/metrics", scope, "link"), "http://web-1:9100/metrics");
  assert.equal(
    interpolate("$base/b?q=$text&$__url_time_range", scope, "link"),
    `https://example.org/a/b?q=a%26b%2F..%2Fc&from=${RANGE.fromMs}&to=${RANGE.toMs}`,
  );
});
