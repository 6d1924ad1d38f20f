// The queries of panels, variables and annotations against a real Strobe, without a browser.

import assert from "node:assert/strict";
import test, { after } from "node:test";
import { load } from "./load.mjs";
import { startStrobe, until } from "./strobe-kit.mjs";

const { planPanel, runPanel } = await load("dashboards/queries/index");
const { PanelLoader } = await load("dashboards/queries/loader");
const { loadAnnotations } = await load("dashboards/queries/annotations");
const { createVariables, EMPTY_SCOPE } = await load("dashboards/variables/index");
const { displayName } = await load("dashboards/field-names");

const strobe = await startStrobe({});
after(strobe.stop);

// The client's URLs are relative to the page.
const sent = [];
const nodeFetch = fetch;
globalThis.fetch = (url, options) => {
  sent.push(options?.body);
  return nodeFetch(new URL(url, strobe.url), options);
};

const { signal } = new AbortController();
const END_MS = Math.floor(Date.now() / 60_000) * 60_000 - 120_000;
const RANGE = { fromMs: END_MS - 600_000, toMs: END_MS };
const LATER = { fromMs: RANGE.fromMs + 30_000, toMs: END_MS + 30_000 };
const every10s = (valueAt) => Array.from({ length: 64 }, (_, index) => [RANGE.fromMs + index * 10_000, valueAt(index)]);

await strobe.writeAll([
  ...["a.1", "a.10", "a.2", "b.1"].map((host, rank) => ({
    labels: { __name__: "heat", host, site: host[0] },
    samples: every10s((index) => 100 * rank + index),
  })),
  ...Object.entries({ "+Inf": 9, 10: 7, 2: 3 }).map(([le, count]) => ({
    labels: { __name__: "wait_bucket", le },
    samples: every10s(() => count),
  })),
]);
await pushLines(Array.from({ length: 20 }, (_, index) => [RANGE.fromMs + index * 31_000 + 1, `n=${index}`]));

async function pushLines(lines) {
  const streams = [{ stream: { app: "shop" }, values: lines.map(([ms, text]) => [`${ms}000000`, text]) }];
  const headers = { "content-type": "application/json" };
  assert.ok((await fetch("/loki/api/v1/push", { method: "POST", headers, body: JSON.stringify({ streams }) })).ok);
}

function plan(targets, { range = RANGE, scope = EMPTY_SCOPE, shiftMs, ...panel } = {}) {
  return planPanel({ panel: { type: "timeseries", targets, ...panel }, scope, range, shiftMs, widthPx: 100 });
}

const run = (targets, options = {}) => runPanel(plan(targets, options), options.previous, signal);
const namesOf = ({ data: { frames } }) =>
  frames.flatMap((frame) => frame.fields.map((field) => displayName(field, frame, frames)));
const lastValuesOf = ({ data: { frames } }) =>
  frames.flatMap(({ fields }) => fields.slice(1).map(({ values }) => values.at(-1)));

async function variablesOf(list, urlValues) {
  const variables = createVariables({ title: "", panels: [], templating: { list } }, urlValues);
  variables.refresh(RANGE);
  await until("the variables have loaded", () => variables.isReady.value);
  return variables;
}

test("series are named by their legend, their labels or their query", async () => {
  const expr = 'heat{site="b"}';
  const result = await run([
    { expr, legendFormat: "{{ host }}!" },
    { expr },
    { expr: `sum(${expr})` },
    { expr, hide: true },
  ]);
  assert.deepEqual(namesOf(result), ["Time", "b.1!", "Time", 'heat{host="b.1", site="b"}', "Time", `sum(${expr})`]);
  assert.deepEqual(lastValuesOf(result), [360, 360, 360]);
});

test("tables have a column for each label, and histograms one for each bucket", async () => {
  const target = (expr) => ({ expr, format: "table", instant: true });
  const table = await run([target("max by (site) (heat)"), target("min by (site) (heat)")], {
    transformations: [{ id: "merge" }],
  });
  assert.deepEqual(namesOf(table), ["Time", "site", "Value #A", "Value #B"]);
  assert.deepEqual(
    table.data.frames[0].fields.slice(1).map(({ values }) => values),
    [
      ["a", "b"],
      [260, 360],
      [60, 360],
    ],
  );

  const heatmap = await run([{ expr: "wait_bucket", format: "heatmap" }]);
  assert.deepEqual(namesOf(heatmap), ["Time", "2", "10", "+Inf"]);
  assert.deepEqual(lastValuesOf(heatmap), [3, 4, 2]);
});

test("steps and intervals follow the range and the panel", () => {
  const first = (target, options) => plan([target], options).queries.map(({ expr, stepMs }) => `${expr} ${stepMs}`)[0];
  assert.equal(first({ expr: "$__rate_interval $__range" }), "1m 600s 5000");
  assert.equal(first({ expr: "$__interval" }), "15s 15000");
  assert.equal(first({ expr: "$__rate_interval", interval: "2m" }), "8m 120000");
  assert.equal(first({ expr: "$__rate_interval" }, { interval: "2m" }), "135s 120000");
  assert.equal(first({ expr: "$__range", instant: true }, { timeFrom: "1h" }), "3600s 0");
});

test("a time shift and a comparison read earlier samples", async () => {
  const targets = [{ expr: 'heat{host="a.1"}' }];
  assert.deepEqual(lastValuesOf(await run(targets, { timeShift: "1m" })), [54]);
  const compared = await run(targets, { shiftMs: 60_000 });
  assert.deepEqual(
    compared.data.frames[0].fields.map(({ values }) => values.at(-1)),
    [END_MS, 54],
  );
});

test("a sliding range fetches only its end, and sees late samples", async () => {
  const targets = [{ expr: '{__name__=~"heat|late"}' }];
  const previous = await run(targets);
  await strobe.write({ __name__: "late", host: "c" }, [[END_MS - 20_000, 1]]);
  const live = await run(targets, { range: LATER, previous });

  assert.equal(Number(sent.at(-1).get("start")) * 1000, END_MS - 60_000);
  assert.equal(live.stats.series, 5);
  assert.deepEqual(live.data, (await run(targets, { range: LATER })).data);
});

test("a backfill that reaches beyond the overlap is fetched whole", async () => {
  const targets = [{ expr: 'sum({__name__=~"heat|backfilled"})' }];
  const previous = await run(targets);
  await strobe.write(
    { __name__: "backfilled" },
    every10s(() => 1000),
  );
  const live = await run(targets, { range: LATER, previous });
  assert.equal(live.data.frames[0].fields[1].values[0], 1612);
});

test("a live stat shows the newest sample, however long its step", async () => {
  const options = { reduceOptions: { calcs: ["lastNotNull"] } };
  let previous;
  for (const value of [1, 2]) {
    const toMs = Date.now();
    await strobe.write({ __name__: "newest" }, [[toMs, value]]);
    previous = await run([{ expr: "newest" }], { options, previous, range: { fromMs: toMs - 86_400_000, toMs } });
    assert.deepEqual(lastValuesOf(previous), [value]);
  }
});

test("log queries give lines, counts and tables", async () => {
  const datasource = { type: "loki" };
  const targets = [{ expr: '{app="shop"} | logfmt', maxLines: 5 }];
  const previous = await run(targets);
  assert.deepEqual(
    previous.data.lines.map(({ fields }) => fields.n),
    ["19", "18", "17", "16", "15"],
  );
  assert.deepEqual(previous.data.warnings, ["Only the newest 5 lines are shown."]);

  const expr = "sum by (app) (count_over_time({app=`shop`}[$__auto]))";
  const counts = await run([{ expr }], { datasource });
  assert.equal(
    counts.data.frames[0].fields[1].values.reduce((a, b) => a + b),
    20,
  );
  const total = await run([{ expr, queryType: "instant" }], { datasource });
  assert.deepEqual(
    [namesOf(total), lastValuesOf(total)],
    [
      ["Time", "app", "Value #A"],
      ["shop", 20],
    ],
  );

  await pushLines([[END_MS - 5000, "n=late"]]);
  const live = await run(targets, { range: LATER, previous });
  assert.deepEqual(live.data, (await run(targets, { range: LATER })).data);
  assert.equal(live.data.lines[0].text, "n=late");
});

test("a failed query leaves an error beside the other results", async () => {
  const { data } = await run([{ expr: "sum(" }, { expr: "1" }, { expr: "x", datasource: { type: "influxdb" } }]);
  assert.equal(data.frames.length, 1);
  assert.match(data.errors.join(), /"influxdb" is not supported.*Query A: .*parse error/);
});

test("a panel can reuse the queries of another", async () => {
  const scope = { ...EMPTY_SCOPE, dashboard: { panels: [{ id: 4, targets: [{ expr: "max(heat)" }] }] } };
  assert.deepEqual(lastValuesOf(await run([{ panelId: 4 }], { scope, datasource: { uid: "-- Dashboard --" } })), [360]);
});

test("too many series are cut off with a warning", async () => {
  const samples = [[END_MS, 1]];
  await strobe.writeAll(
    Array.from({ length: 2100 }, (_, id) => ({ labels: { __name__: "wide", id: `${id}` }, samples })),
  );
  const { data } = await run([{ expr: "wide" }]);
  assert.equal(data.frames.length, 2000);
  assert.deepEqual(data.warnings, ["Only the first 2,000 series are shown. Filter or aggregate the query."]);
});

test("a range that slides faster than the queries still gets results", async () => {
  const ends = [];
  const loader = new PanelLoader(({ plan }) => ends.push(plan.range.toMs - END_MS));
  for (const ms of [0, 1000, 2000])
    loader.load({ key: "", plan: plan([{ expr: "1" }], { range: { ...RANGE, toMs: END_MS + ms } }) });
  await until("the last range has loaded", () => ends.includes(2000));
  assert.deepEqual(ends, [0, 2000]);
});

test("query variables list, extract and sort values", async () => {
  const cases = [
    [{ query: 'label_values(heat{site=~"a|c",host!=""}, host)', sort: 7 }, "a.1 a.2 a.10"],
    [{ query: { query: "label_values(site)" }, sort: 2 }, "b a"],
    [{ query: `label_values(heat{host="b.1",other!="${"|".repeat(30_000)}"}, site)` }, "b"],
    [{ query: "label_names(heat)" }, "__name__ host site"],
    [{ query: "metrics(^wait_)" }, "wait_bucket"],
    [{ query: 'query_result(heat{site="b"})' }, `heat{host="b.1", site="b"} 360 ${END_MS}`],
    [{ query: "query_result(heat > 300)", regex: '/host="(?<text>[^"]+)|site="(?<value>[^"]+)/g' }, "b.1=b"],
    [{ query: "heat", regex: '/site="(.)"/' }, "a b"],
    [{ query: { type: 1, label: "app", stream: '{app=~".+"}' } }, "shop"],
  ];
  const variables = await variablesOf(
    cases.map(([variable], index) => ({ name: `v${index}`, type: "query", ...variable })),
  );
  const print = ({ text, value }) => (text === value ? text : `${text}=${value}`);
  assert.deepEqual(
    variables.list.value.map(({ options, error }) => error ?? options.map(print).join(" ")),
    cases.map(([, expected]) => expected),
  );
});

test("chained variables and ad hoc filters select what a panel shows", async () => {
  const variables = await variablesOf(
    [
      { name: "site", type: "query", query: "label_values(heat, site)", current: { value: "saved elsewhere" } },
      { name: "host", type: "query", query: 'label_values(heat{site="$site"}, host)', includeAll: true },
      { name: "filters", type: "adhoc" },
    ],
    { filters: ["host|!=|a.2"] },
  );
  const shown = async () => lastValuesOf(await run([{ expr: 'heat{host=~"$host"}' }], { scope: variables.scope() }));
  assert.deepEqual(await shown(), [60, 160]);

  variables.select("site", ["b"]);
  await until("the hosts have loaded", () => variables.isReady.value);
  assert.deepEqual(await shown(), [360]);
  assert.deepEqual(await variables.filterValues("filters", "site"), ["a", "b"]);
});

test("All works with 10,000 hosts", async () => {
  const hosts = Array.from({ length: 9999 }, (_, index) => `web-${index * 3}.example.com:9100`);
  const variables = await variablesOf([{ name: "host", type: "custom", query: `${hosts},a.10`, includeAll: true }]);
  assert.deepEqual(lastValuesOf(await run([{ expr: 'heat{host=~"$host"}' }], { scope: variables.scope() })), [160]);
});

test("a selected value outlives its series, but a computed one follows its query", async () => {
  const list = [
    { name: "host", type: "query", query: "label_values(heat, host)" },
    { name: "most", type: "query", query: "query_result(max(heat))", regex: "/ (.*) /" },
  ];
  const variables = await variablesOf(list, { host: ["retired"] });
  variables.refresh(LATER);
  await until("the variable has changed", () => variables.urlValues.value.most[0] !== "360");
  assert.deepEqual(variables.urlValues.value, { host: ["retired"], most: ["363"] });
});

test("annotations mark spans and lines", async () => {
  const list = [
    { enable: true, expr: "heat >= 348", titleFormat: "Hot", textFormat: "{{host}}", tagKeys: "site" },
    { enable: true, name: "Start", expr: '{app="shop"} |= "n=0"' },
    { enable: false, expr: "heat" },
  ];
  assert.deepEqual(await loadAnnotations({ annotations: { list } }, EMPTY_SCOPE, RANGE, signal), [
    { kind: "annotation", text: "Hot: b.1 (b)", fromMs: END_MS - 120_000, toMs: END_MS },
    { kind: "annotation", text: "Start: n=0", fromMs: RANGE.fromMs + 1 },
  ]);
});

test("a total over more windows than a query may have carries a warning", () => {
  const warningsOf = (days, window) =>
    plan([{ expr: `count_over_time({app="a"}[${window}])`, datasource: { type: "loki" } }], {
      type: "stat",
      options: { reduceOptions: { calcs: ["sum"] } },
      range: { fromMs: 0, toMs: days * 86_400_000 },
    }).warnings;
  assert.match(warningsOf(30, "1m")[0], /too low/);
  assert.deepEqual([...warningsOf(7, "1m"), ...warningsOf(30, "$__auto")], []);
});
