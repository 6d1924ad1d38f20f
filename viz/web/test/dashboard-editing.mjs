// Building and editing dashboards by clicks, in Chromium against a real Strobe.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { confirm, field, fill, follow, isOn, press, sees } from "./access-kit.mjs";
import { checkAccessibility, fillEditor, launch, visitPage } from "./browser-kit.mjs";
import { panelNamed, panelOf, saveDashboard } from "./dashboard-kit.mjs";
import { startStrobe, until } from "./strobe-kit.mjs";

const TO_MS = Math.floor(Date.now() / 60_000) * 60_000 - 60_000;
const FROM_MS = TO_MS - 600_000;
const WINDOW = `from=${FROM_MS}&to=${TO_MS}`;
const JOBS = { "web-1": 100, "web-2": 20, "db.1": 3 };
/** The editor checks half-typed queries, and a save that needs a merge is refused at first. */
const EXPECTED_REFUSALS = /status of (400|409)/;

let strobe;
let kit;

before(async () => {
  [strobe, kit] = await Promise.all([startStrobe({}), launch()]);
  const series = (name, instance, valueAt) => ({
    labels: { __name__: name, instance, site: "shop" },
    samples: Array.from({ length: 21 }, (_, i) => [FROM_MS + i * 30_000, valueAt(i)]),
  });
  await strobe.writeAll([
    ...Object.entries(JOBS).flatMap(([host, count]) => [
      series("jobs", host, () => count),
      series("node_memory_MemTotal_bytes", host, () => 64 * 2 ** 30),
    ]),
    series("node_filesystem_avail_bytes", "web-1", () => 5 * 2 ** 30),
    series("node_network_receive_bytes_total", "web-1", (i) => i * 30 * 2048),
    series("node_network_transmit_bytes_total", "web-1", (i) => i * 30 * 1024),
  ]);
});
after(() => Promise.all([kit?.close(), strobe?.stop()]));

const visit = (path, act) => visitPage(kit.browser, path, act, { at: strobe.url, tolerate: EXPECTED_REFUSALS });
const explore = (queries, more = "") =>
  `#/explore?${WINDOW}&${new URLSearchParams(queries.map((q) => ["q", q]))}${more}`;
const stored = (uid) => strobe.get(`dashboards/get?uid=${uid}`);
const statValue = (page, title, text) =>
  panelNamed(page, title).locator(".value-text", { hasText: new RegExp(`^${text}$`) });
const titlesOf = async (uid) => (await stored(uid)).dashboard.panels.map(({ title }) => title);

async function editPanel(page, title) {
  await page.getByRole("button", { name: `Menu of ${title}`, exact: true }).press("Enter");
  await press(page.locator(".popover-box"), "Edit");
}

async function openSettings(page, tab) {
  await press(page, "Settings");
  await page.getByRole("radio", { name: tab }).check();
}

async function save(page) {
  await press(page, "Save");
  await confirm(page, "Save");
  await page.getByRole("button", { name: "Edit", exact: true }).waitFor();
}

test("Explore's table becomes the same table on a dashboard", () =>
  visit(explore(["jobs"], "&view=table"), async (page) => {
    const cells = async () => {
      await page.getByRole("cell", { name: "db.1" }).waitFor();
      return page.locator(".table-panel :is(th, td)").allTextContents();
    };
    const shown = await cells();
    await follow(page, "Add to dashboard");
    await fill(page, { "Dashboard title": "  " });
    await press(page, "Add panel");
    await sees(page, "Dashboard title: Enter a title.");
    await fill(page, { "Dashboard title": "Tables" });
    await press(page, "Add panel");
    await isOn(page, "Tables");

    await page.goto(`${page.url().split("?")[0]}?${WINDOW}`);
    await panelNamed(page, "Jobs").waitFor();
    await until("the table is the same", async () => String(await cells()) === String(shown));
  }));

test("a table's column is wide enough for its footer", async () => {
  const targets = [{ expr: "sum by (instance) (jobs)", format: "table", instant: true }];
  const defaults = { decimals: 3, custom: { footer: { reducers: ["lastNotNull", "sum"] } } };
  const panels = [panelOf("table", "Totals", [], { targets, fieldConfig: { defaults }, gridPos: { w: 7, h: 8 } })];
  await visit(`${await saveDashboard(strobe, { panels })}?${WINDOW}`, async (page) => {
    const total = page.locator("tfoot td", { hasText: "123.000" });
    assert.equal(await total.evaluate((cell) => cell.scrollWidth - cell.clientWidth), 0);
  });
});

test("words find metrics, and two queries have units and names of their own, also as a panel", () =>
  visit(explore([""]), async (page) => {
    await fillEditor(page, "disk spac");
    await page.keyboard.type("e");
    await page.getByRole("option", { name: "node_filesystem_avail_bytes" }).click();
    await page.keyboard.press("Enter");
    await page.locator(".chart-legend", { hasText: /5\sGiB/ }).waitFor();

    await page.getByRole("switch", { name: "Builder" }).click();
    await field(page, "Metric").fill("");
    await field(page, "Metric").pressSequentially("network receive");
    await checkAccessibility(page, ".explore-builder .menu-item");
    await page.locator(".explore-builder .menu-item").first().click();
    await page.locator(".cm-content", { hasText: "rate(node_network_receive_bytes_total[5m])" }).waitFor();

    await press(page, "Add query");
    await page.getByLabel("Expression B").fill("rate(node_network_transmit_bytes_total[5m])");
    await press(page, "Run");
    const legend = (hasText) => page.locator(".chart-legend", { hasText }).waitFor();
    await legend(/receive: \{.*2\sKiB\/s.*transmit: \{.*1\sKiB\/s/);

    await follow(page, "Add chart to dashboard");
    await fill(page, { "Dashboard title": "Traffic" });
    await press(page, "Add panel");
    await isOn(page, "Traffic");
    await legend(/receive: \{.*transmit: \{/);
  }));

test("a new panel's title and unit follow its query until they are set, and an existing panel's never", async () => {
  const path = await saveDashboard(strobe, { uid: "follow", panels: [panelOf("stat", "Old", "sum(jobs)")] });
  await visit(`${path}?${WINDOW}&edit`, async (page) => {
    await press(page, "Add panel");
    await page.getByRole("switch", { name: "Builder" }).click();
    await fill(page, { Metric: "filesystem avail" });
    await page.locator(".choice-list button").first().waitFor();
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Enter");
    await panelNamed(page, "Filesystem avail bytes").waitFor();
    assert.equal(await field(page, "Title").inputValue(), "Filesystem avail bytes");
    assert.equal(await field(page, "Unit").inputValue(), "bytes");
    await press(page, "Apply");

    await press(page, "Add panel");
    await field(page, "Unit").selectOption("percent");
    await fillEditor(page, "node_memory_MemTotal_bytes");
    await press(page, "Apply");

    await press(page, "Add panel");
    await fill(page, { Title: "Mine" });
    await fillEditor(page, "rate(node_network_receive_bytes_total[5m])");
    await press(page, "Apply");

    await editPanel(page, "Old");
    await fillEditor(page, "node_memory_MemTotal_bytes");
    await press(page, "Apply");
    await save(page);
  });
  const { panels } = (await stored("follow")).dashboard;
  assert.deepEqual(Object.fromEntries(panels.map(({ title, fieldConfig }) => [title, fieldConfig?.defaults?.unit])), {
    Old: undefined,
    "Filesystem avail bytes": "bytes",
    "Memory MemTotal bytes": "percent",
    Mine: "binBps",
  });
});

test("a host variable needs no PromQL, takes several hosts, and survives a rename", async () => {
  const path = await saveDashboard(strobe, { uid: "hosts", panels: [panelOf("stat", "Old", "sum(jobs)")] });
  await visit(`${path}?${WINDOW}&edit`, async (page) => {
    await openSettings(page, "Variables");
    await press(page, "Add host variable");
    await checkAccessibility(page, "dialog");
    await confirm(page, "Apply");
    await press(page, "Back to panels");

    await press(page, "Add panel");
    await field(page, "Type").selectOption("stat");
    await page.getByRole("switch", { name: "Builder" }).click();
    await fill(page, { Title: "New", Metric: "jobs" });
    await field(page, "Combine series").selectOption("sum");
    await press(page, "Apply");
    await statValue(page, "New", 123).waitFor();

    await press(page, "host: All");
    for (const host of ["web-1", "db.1"]) await field(page, host).check();
    await page.keyboard.press("Escape");
    await statValue(page, "New", 103).waitFor();

    await openSettings(page, "Variables");
    await press(page, "Edit host");
    await fill(page, { Name: "server" });
    await confirm(page, "Apply");
    await save(page);
    for (const title of ["Old", "New"]) await statValue(page, title, 103).waitFor();

    // The imported stat has Grafana's threshold at 80, and the editor shows it. The new one has none.
    const isRed = async (title) => {
      const color = await statValue(page, title, 103).evaluate((element) => getComputedStyle(element).color);
      const [red, green] = color.match(/\d+/g).map(Number);
      return red > green;
    };
    assert.deepEqual([await isRed("Old"), await isRed("New")], [true, false]);
    await editPanel(page, "Old");
    assert.equal(await field(page, "Threshold 1").inputValue(), "80");

    await press(page, "Cancel");
    await openSettings(page, "Variables");
    await press(page, "Remove server");
    await confirm(page, "Remove");
    await press(page, "Back to panels");
    await statValue(page, "New", 123).waitFor();
  });

  await visit("#/dashboards/add?expr=jobs", async (page) => {
    await field(page, "Dashboard").selectOption("hosts");
    await page.getByRole("switch", { name: "Filter by $server", checked: true }).waitFor();
    await press(page, "Add panel");
    await page.waitForURL(/#\/d\/hosts/);
    assert.equal((await stored("hosts")).dashboard.panels.at(-1).targets[0].expr, 'jobs{instance=~"$server"}');
  });
});

test("two people's new panels are merged, and a conflict can be saved as a copy", async () => {
  const first = panelOf("stat", "First", "vector(1)");
  const path = await saveDashboard(strobe, { uid: "both", title: "Both", panels: [first] });
  await visit(`${path}?edit`, async (page) => {
    await press(page, "Add panel");
    await fill(page, { Title: "Mine" });
    await press(page, "Apply");
    await saveDashboard(
      strobe,
      { uid: "both", title: "Both", panels: [first, { ...first, title: "Theirs" }] },
      "Moved",
    );
    await save(page);
    assert.deepEqual(await titlesOf("both"), ["First", "Theirs", "Mine"]);
    const { dashboard, folder } = await stored("both");
    assert.equal(folder, "Moved");

    await editPanel(page, "First");
    await fill(page, { Title: "My first" });
    await press(page, "Apply");
    dashboard.panels[0].title = "Their first";
    await saveDashboard(strobe, dashboard);
    await press(page, "Save");
    await field(page, "What changed").press("Enter");
    await sees(page, 'You have both changed the panel "My first".');
    await field(page, "What changed").press("Enter");
    await page.getByRole("radio", { name: "as a copy" }).check();
    await checkAccessibility(page, "dialog");
    await confirm(page, "Save a copy");
    await isOn(page, "Both (copy)");
    assert.deepEqual(await titlesOf(/#\/d\/([^?]+)/.exec(page.url())[1]), ["My first", "Theirs", "Mine"]);
    assert.deepEqual(await titlesOf("both"), ["Their first", "Theirs", "Mine"]);
  });
});

test("an import overwrites only after a switch, and not on a second Enter", async () => {
  await saveDashboard(strobe, { uid: "taken", title: "Taken" });
  await visit("#/dashboards", async (page) => {
    await press(page, "Import");
    await fill(page, { "Or paste the JSON": JSON.stringify({ uid: "taken", title: "Imported" }) });
    for (let count = 0; count < 2; count++) {
      await Promise.all([page.waitForResponse(/dashboards\/import/), field(page, "Folder").press("Enter")]);
      await sees(page, "already exists");
    }
    assert.equal((await stored("taken")).dashboard.title, "Taken");
    await page.getByRole("switch", { name: "Save as its next version" }).click();
    await confirm(page, "Overwrite");
    await isOn(page, "Imported");
  });
});

test("a change of one field of a dashboard, a panel or a variable keeps all others", async () => {
  const unknown = { plugin: { kept: [1, null] } };
  const steps = [
    { color: "green", value: null },
    { color: "red", value: 9 },
    { color: "blue", value: 5 },
  ];
  const query = { query: "label_values(jobs, instance)", refId: "Editor", ...unknown };
  const expected = {
    uid: "fields",
    title: "Fields",
    tags: [],
    refresh: false,
    time: { from: "now-1h", to: "now", ...unknown },
    annotations: { list: [] },
    templating: { list: [{ name: "host", type: "query", query, current: { value: "web-2" }, ...unknown }], ...unknown },
    panels: [
      panelOf("stat", "Jobs", 'jobs{instance="$host"}', {
        id: 7,
        gridPos: { x: 3, y: 5, w: 6, h: 4, static: true },
        options: { colorMode: "none", ...unknown },
        fieldConfig: { defaults: { thresholds: { steps }, ...unknown } },
        timeShift: "invalid",
        ...unknown,
      }),
    ],
    ...unknown,
  };
  const [panel] = expected.panels;
  const [variable] = expected.templating.list;

  await visit(await saveDashboard(strobe, expected, "Team"), async (page) => {
    const check = async () => {
      await save(page);
      const { dashboard, folder } = await stored("fields");
      assert.deepEqual({ dashboard, folder }, { dashboard: expected, folder: "Team" });
      await press(page, "Edit");
    };
    await press(page, "Edit");
    await openSettings(page, "General");
    await fill(page, { Title: "Renamed" });
    expected.title = "Renamed";
    await check();

    await editPanel(page, "Jobs");
    await fill(page, { Title: "Tasks" });
    for (const type of ["table", "stat"]) await field(page, "Type").selectOption(type);
    await press(page, "Apply");
    panel.title = "Tasks";
    await check();

    await openSettings(page, "Variables");
    await press(page, "Edit host");
    await fill(page, { Name: "server", Query: "label_values(instance)" });
    await confirm(page, "Apply");
    query.query = "label_values(instance)";
    Object.assign(variable, { name: "server", definition: query.query, options: [] });
    panel.targets[0].expr = 'jobs{instance="$server"}';
    await check();
  });
});

test("the editor names an invalid field, and asks before it drops a panel's changes", async () => {
  const path = await saveDashboard(strobe, { panels: [panelOf("stat", "One", "vector(1)")] });
  await visit(`${path}?edit`, async (page) => {
    await editPanel(page, "One");
    await press(page, "Cancel");
    await editPanel(page, "One");
    await fill(page, { "Time shift": "yesterday" });
    await press(page, "Apply");
    await sees(page, 'Time shift: "yesterday" is not a duration.');
    await press(page, "Cancel");
    await confirm(page, "Discard");

    await openSettings(page, "General");
    for (const [label, text, valid, error] of [
      ["Title", " ", "Valid", "Enter a title."],
      ["Time zone", "Mars/X", "utc", '"Mars/X" is not a time zone.'],
      ["Default start", "now+1h", "now-1h", "The start must be before the end."],
    ]) {
      await field(page, label).fill(text);
      await press(page, "Save");
      await press(page.getByRole("dialog"), "Save");
      await sees(page, `Settings › ${label}: ${error}`);
      await confirm(page, "Cancel");
      await field(page, label).fill(valid);
    }
    await save(page);
  });
});
