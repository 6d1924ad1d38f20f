// Edits of dashboards: merging two people's, the uses of variables, and panels that are made from queries.

import assert from "node:assert/strict";
import { test } from "node:test";
import { load } from "./load.mjs";
import { seededRandom } from "./random.mjs";

const { upgradeDashboard } = await load("dashboards/upgrade");
const { planPanel } = await load("dashboards/queries/plan");
const { seriesFrames } = await load("dashboards/queries/frames");
const { toSections } = await load("pages/dashboards/layout");
const { addPanelLink, offerOf } = await load("pages/dashboards/add-link");
const { guessUnit, proposeTitle } = await load("pages/dashboards/query-meaning");
const { queryPanel } = await load("pages/dashboards/query-panel");
const { mergeDashboards } = await load("pages/dashboards/edit/merge");
const { withType } = await load("pages/dashboards/edit/panel-options");
const { searchMetrics } = await load("ui/query-editor/metric-search");
const edit = await load("pages/dashboards/edit/operations");
const uses = await load("pages/dashboards/edit/variable-uses");

const SCOPE = { values: new Map(), filters: [] };
const panel = (id, y, more) => ({ id, type: "stat", title: `P${id}`, gridPos: { x: 0, y, w: 12, h: 4 }, ...more });
const row = (id, y, more) => panel(id, y, { type: "row", ...more });
const promql = (text) => ({ language: "promql", text });
const withPanels = (dashboard, change) => ({ ...dashboard, panels: change(dashboard.panels) });
const add = (dashboard, fields) => withPanels(dashboard, (all) => edit.addPanel(all, edit.newPanel(all, fields)));
const change = (dashboard, id, fields) =>
  withPanels(dashboard, (all) =>
    edit.replacePanel(all, { ...edit.allPanels(all).find((it) => it.id === id), ...fields }),
  );
const outline = ({ panels }) =>
  toSections(panels).map((section) =>
    [section.row?.title ?? "", ...section.panels.map(({ title }) => title)].join(" "),
  );

const BASE = upgradeDashboard({
  title: "Base",
  unknown: { kept: true },
  templating: { list: [{ name: "host", type: "query", query: "label_values(up, instance)" }] },
  panels: [panel(1, 0), row(2, 4), panel(3, 5), row(4, 9, { collapsed: true, panels: [panel(5, 10)] })],
});
const merge = (mine, theirs) => mergeDashboards({ base: BASE, mine, theirs });
const setVariable = (dashboard, fields, filtersPanels = false) => {
  const variable = { ...dashboard.templating.list[0], ...fields };
  return uses.withVariable(dashboard, { index: 0, variable, filtersPanels }, SCOPE);
};

test("a new panel goes below the last row, and never into a collapsed one", () => {
  assert.deepEqual(outline(add(BASE, { title: "New" })), [" P1", "P2 P3", "P4 P5", " New"]);
  assert.equal(outline(add(add(BASE, { type: "row", title: "Row" }), { title: "New" })).at(-1), "Row New");
});

test("two people's new panels are both kept, and one that was saved twice only once", () => {
  const mine = add(add(BASE, { title: "Mine" }), { title: "Reuse", targets: [{ panelId: 6 }] });
  const { dashboard, conflicts } = merge(mine, add(BASE, { title: "Theirs" }));
  const titled = (title) => dashboard.panels.find((it) => it.title === title);
  assert.deepEqual(conflicts, []);
  assert.equal(titled("Theirs").id, 6);
  assert.equal(titled("Reuse").targets[0].panelId, titled("Mine").id);
  assert.notEqual(titled("Mine").id, 6);
  assert.deepEqual(merge(mine, mine), { dashboard: mine, conflicts: [] });
});

test("only different changes to one thing conflict, and the rest is merged regardless", () => {
  const mine = { ...change(BASE, 5, { title: "Mine" }), timezone: "utc" };
  const theirs = {
    ...change(change(BASE, 5, { title: "Theirs" }), 1, { title: "One" }),
    timezone: "CET",
    title: "New",
  };
  const { dashboard, conflicts } = merge(mine, theirs);
  assert.deepEqual(conflicts, ["the time zone", 'the panel "Mine"']);
  assert.deepEqual([dashboard.title, dashboard.timezone, dashboard.unknown], ["New", "utc", BASE.unknown]);
  assert.deepEqual(outline(dashboard), [" One", "P2 P3", "P4 Mine"]);

  const removed = withPanels(BASE, (all) => edit.removePanel(all, 5));
  assert.deepEqual(merge(mine, removed).conflicts, ['the panel "Mine"']);
  assert.deepEqual(merge(removed, mine).conflicts, ['the panel "Mine"']);
});

test("a variable's rename conflicts with somebody's new use of its old name", () => {
  const renamed = setVariable(BASE, { name: "server" });
  const using = add(BASE, { title: "Load of $host" });
  assert.deepEqual(merge(renamed, using).conflicts, ["the variable $host"]);
  assert.deepEqual(merge(using, renamed).conflicts, ["the variable $host"]);
  assert.deepEqual(merge(renamed, add(BASE, { title: "Load" })).conflicts, []);
});

test("generated edits of different panels all survive a merge, and no panels overlap", () => {
  const random = seededRandom(7);
  const editAtRandom = (side, ownIds) => {
    let dashboard = BASE;
    for (let step = 0; step < 5; step++) {
      const id = random.pick(ownIds);
      const own = edit.allPanels(dashboard.panels).find((it) => it.id === id);
      const shown = random.pick(dashboard.panels);
      const title = `${side}${step}`;
      dashboard = random.pick([
        () => add(dashboard, { title, type: random.pick(["stat", "stat", "row"]) }),
        () => (own ? change(dashboard, id, { title, [side]: step }) : dashboard),
        () => withPanels(dashboard, (all) => edit.removePanel(all, id)),
        () => withPanels(dashboard, (all) => edit.movePanel(all, shown.id, { x: 0, y: random.pick([-1, 1]) })),
        () => withPanels(dashboard, (all) => edit.toggleRow(all, random.pick([2, 4]))),
      ])();
    }
    return withPanels(dashboard, edit.settle);
  };
  const overlap = (a, b) => a.x < b.x + b.w && b.x < a.x + a.w && a.y < b.y + b.h && b.y < a.y + a.h;
  const titles = ({ panels }) => edit.allPanels(panels).map(({ title }) => title);

  for (let round = 0; round < 500; round++) {
    const mine = editAtRandom("mine", [1, 4]);
    const theirs = editAtRandom("theirs", [2, 3, 5]);
    const { dashboard, conflicts } = merge(mine, theirs);
    const isKept = (title) => !titles(BASE).includes(title) || [mine, theirs].every((it) => titles(it).includes(title));
    assert.deepEqual(conflicts, [], `round ${round}`);
    assert.deepEqual(
      titles(dashboard).sort(),
      [...new Set([...titles(mine), ...titles(theirs)])].filter(isKept).sort(),
    );
    assert.equal(new Set(edit.allPanels(dashboard.panels).map(({ id }) => id)).size, titles(dashboard).length);
    const places = dashboard.panels.map(({ gridPos }) => gridPos);
    assert.ok(!places.some((a) => places.some((b) => a !== b && overlap(a, b))), `round ${round}`);

    // Against a side that has changed nothing, every panel stays in its row.
    assert.deepEqual(outline(merge(mine, BASE).dashboard), outline(mine), `round ${round}`);
    assert.deepEqual(outline(merge(BASE, mine).dashboard), outline(mine), `round ${round}`);
  }
});

test("a rename changes every use of the variable and nothing else", () => {
  const dashboardWith = (name) => ({
    title: "host",
    links: [{ url: `/d/other?var-host=\${${name}:queryparam}` }],
    annotations: { list: [{ expr: `up{instance="[[${name}]]"}` }] },
    templating: {
      list: [
        { name, type: "query", unknown: 1 },
        { name: "hostname", query: { query: `label_values(up{instance=~"$${name}"}, job)` } },
      ],
    },
    panels: [
      row(1, 0, {
        repeat: name,
        panels: [panel(2, 1, { title: `$${name}, $hostname`, plugin: { text: `\${${name}}s` } })],
      }),
    ],
  });
  assert.deepEqual(setVariable(dashboardWith("host"), { name: "server" }), dashboardWith("server"));
});

test("a variable's filter goes into each selector that has none for its label", () => {
  const filter = uses.filterOf(uses.hostVariable());
  const cases = {
    "node_load1 / on (cpu) count by (cpu) (x{})": "node_load1{HOST} / on (cpu) count by (cpu) (x{HOST})",
    'topk($count, rate(x{job="$job"}[$__rate_interval]))': 'topk($count, rate(x{HOST, job="$job"}[$__rate_interval]))',
    'up{instance="web-1"} or vector(0)': 'up{instance="web-1"} or vector(0)',
    "": "",
  };
  const expand = (text) => text.replaceAll("HOST", 'instance=~"$host"');
  for (const [expr, expected] of Object.entries(cases))
    assert.equal(uses.withFilter(expr, "promql", filter), expand(expected));
  assert.equal(
    uses.withFilter('{a="b"} | json | line_format "{{.c}}"', "logql", filter),
    expand('{HOST, a="b"} | json | line_format "{{.c}}"'),
  );
});

test("removing a variable's filters undoes adding them, and leaves each selector valid", () => {
  const panelsOf = (expr) => [row(1, 0, { panels: [panel(2, 1, { targets: [{ expr }] })] })];
  const filter = uses.filterOf(uses.hostVariable());
  for (const expr of ['topk($n, a / b{c="$d"})', 'sum(rate({a="b"} | json [1m]))']) {
    const filtered = uses.withFilter(expr, expr.includes("|") ? "logql" : "promql", filter);
    assert.deepEqual(uses.withoutFilters(panelsOf(filtered), "host"), panelsOf(expr));
  }
  for (const expr of ['{instance="$host"} |= "a"', 'a{instance="$host", $more}', 'a{instance="$hostname"}'])
    assert.deepEqual(uses.withoutFilters(panelsOf(expr), "host"), panelsOf(expr));
});

test("allowing several values makes the variable's matchers regular expressions, and no other edit does", () => {
  const targets = [{ expr: 'a{instance="$host", b!="[[host]]", c="$hostname", d=~"$host"}' }];
  const dashboard = change(BASE, 5, { targets });
  const exprOf = ({ panels }) => edit.allPanels(panels).at(-1).targets[0].expr;
  assert.equal(
    exprOf(setVariable(dashboard, { multi: true })),
    'a{instance=~"$host", b!~"[[host]]", c="$hostname", d=~"$host"}',
  );

  const imported = edit.withValue(dashboard, "templating.list", [{ name: "host", multi: true }]);
  assert.equal(exprOf(setVariable(imported, { label: "Host" })), targets[0].expr);
});

test("another type of panel keeps the options that it shares", () => {
  const stat = panel(1, 0, { options: { reduceOptions: { calcs: ["max"] }, colorMode: "none" }, unknown: 1 });
  assert.deepEqual(withType(stat, "gauge"), { ...stat, type: "gauge", options: { reduceOptions: { calcs: ["max"] } } });
});

test("a unit is guessed only where the query keeps it", () => {
  const cases = {
    node_memory_MemTotal_bytes: "bytes",
    'sum by (device) (rate(node_network_receive_bytes_total{a="b/c"}[$__rate_interval]))': "binBps",
    "a_bytes + clamp_min(arc_size - arc_min, 0) or a_bytes": "bytes",
    "histogram_quantile(0.9, sum by (le) (rate(x_seconds_bucket[5m])))": "s",
    "rate(node_cpu_seconds_total[1m])": "",
    "a_bytes / b_bytes": "",
    "8 * a_bytes": "",
    "count(a_bytes)": "",
    "a_bytes > bool 0": "",
    "a_bytes or b_seconds": "",
    "rate(x_bytes_count[5m])": "",
    node_boot_time_seconds: "",
  };
  for (const [text, unit] of Object.entries(cases)) assert.equal(guessUnit(promql(text)), unit, text);
});

test("a proposed title is made of words", () => {
  const logs = { language: "logql", text: 'sum by (level) (count_over_time({service_name="shop"}[$__auto]))' };
  assert.equal(proposeTitle([logs]), "Log lines of shop by level");
  assert.equal(
    proposeTitle([promql("sum by (mode) (rate(node_cpu_seconds_total[1m]))")]),
    "CPU seconds per second by mode",
  );
  assert.equal(proposeTitle([promql("histogram_quantile(0.95, sum by (le) (rate(wait_bucket[5m])))")]), "Wait p95");
  assert.equal(proposeTitle([promql("1 + 1")]), "New panel");
});

test("a link carries a panel's queries, type and title", () => {
  const queries = [promql("a & b"), { language: "logql", text: '{a="?"}' }].map((it, i) => ({
    ...it,
    legend: "x".repeat(i),
  }));
  const offer = { queries, type: "table", title: "A #1" };
  assert.deepEqual(offerOf(new URLSearchParams(addPanelLink(offer).split("?")[1])), offer);
});

test("the series of two queries get different names, except in an imported panel", () => {
  const namesOf = (model, labels) =>
    planPanel({ panel: model, scope: SCOPE, range: { fromMs: 0, toMs: 60_000 }, widthPx: 100 }).queries.map(
      (query) => seriesFrames(query, [{ labels, times: [0], values: [1] }], 0)[0].fields[1].config.displayNameFromDS,
    );
  const chartOf = (...texts) => queryPanel("timeseries", texts.map(promql));
  const traffic = chartOf("rate(net_receive_bytes[5m])", "rate(net_transmit_bytes[5m])");
  assert.deepEqual(namesOf(traffic, { a: "1" }), ['receive: {a="1"}', 'transmit: {a="1"}']);
  assert.deepEqual(namesOf(chartOf("up", "up offset 1h"), { __name__: "up" }), ["A: up", "offset 1h: up"]);
  assert.deepEqual(namesOf(chartOf("rate(up[5m])"), { a: "1" }), ['{a="1"}']);
  assert.deepEqual(namesOf({ type: "timeseries", targets: traffic.targets }, { a: "1" }), ['{a="1"}', '{a="1"}']);
});

test("metrics are found by words of their names and help texts, in any order", () => {
  const helps = { fs_avail_bytes: [{ help: "Disk space available." }], net_receive_bytes_total: [{ help: "Bytes." }] };
  const names = [
    "disk_reads_total",
    "a_net_receive_bytes_total",
    "namespace_disks",
    ...Object.keys(helps),
    "constructor",
  ];
  const found = (text) => searchMetrics(text, names, helps).map(({ name }) => name);
  assert.deepEqual(found("Received net"), ["net_receive_bytes_total", "a_net_receive_bytes_total"]);
  assert.deepEqual(found("disk space"), ["fs_avail_bytes", "namespace_disks"]);
  assert.deepEqual(found("net_rec"), found("net receive"));
  assert.deepEqual(found("disk zebra"), []);
});
