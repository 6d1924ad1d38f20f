// Stats, gauges, pie charts, tables, text and lists on a real dashboard. Build the program first.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { checkAccessibility, launch } from "./browser-kit.mjs";
import { panelNamed, panelOf, saveDashboard, visitDashboard } from "./dashboard-kit.mjs";
import { override, POD_COUNT, SAMPLE_PANELS, SAMPLE_RULES, sampleSeries } from "./panel-samples.mjs";
import { startStrobe, until } from "./strobe-kit.mjs";

const SCRIPT = "window.wasRun=1";
const HOSTILE_LABEL = `<img src=x onerror="${SCRIPT}">`;
const HOSTILE_HTML = `<p style="position:fixed;text-align:center" onclick="${SCRIPT}" id="main">Kept <b>bold</b></p>
<script>${SCRIPT}</script><style>body{display:none}</style>${HOSTILE_LABEL}<svg onload="${SCRIPT}"></svg>
<iframe srcdoc="<script>parent.${SCRIPT}</script>"></iframe><a href="java&#9;script:${SCRIPT}">Click</a>
<form action="/x"><input name="childNodes"><button formaction="javascript:${SCRIPT}">Send</button></form>
<base href="/x/"><meta http-equiv="refresh" content="0;url=/x"><a href="/d/other">Other</a>`;

let strobe;
let kit;

before(async () => {
  strobe = await startStrobe({
    rules: { groups: [{ name: "samples", interval: "1s", rules: SAMPLE_RULES }] },
    args: ["--default-rules", "false"],
  });
  kit = await launch();

  const nowMs = Date.now();
  const hostile = { __name__: "demo_hostile", text: HOSTILE_LABEL, url: `javascript:${SCRIPT}` };
  await strobe.writeAll([...sampleSeries(nowMs), { labels: hostile, samples: [[nowMs - 60_000, 1]] }]);
  await saveDashboard(strobe, { title: "Tagged", tags: ["sample"], panels: [] }, "Team");
  await until("the series are stored", async () => (await query("count(demo_restarts)"))[0]?.value === POD_COUNT);
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
});

/** All panels are in view at this height. */
const visit = (panels, act, { width = 1280, ...options } = {}) =>
  visitDashboard(kit.browser, strobe, { panels }, act, {
    viewport: { width, height: width < 400 ? 4500 : 1500 },
    ...options,
  });
const textsOf = (page, panel, selector) => panelNamed(page, panel).locator(selector).allTextContents();

async function query(expression) {
  const response = await fetch(`${strobe.url}/api/v1/query?${new URLSearchParams({ query: expression })}`);
  return (await response.json()).data.result.map(({ metric, value }) => ({ ...metric, value: Number(value[1]) }));
}

test("the panels show the API's numbers", () =>
  visit(SAMPLE_PANELS, async (page) => {
    const usage = await query("sort_desc(demo_usage)");
    const [{ value: bytes }] = await query("sum(demo_bytes)");
    const memory = `${(bytes / 2 ** 30).toFixed(1)} GiB`;
    assert.deepEqual(await textsOf(page, "Memory", ".value-text"), [memory]);
    assert.deepEqual(await textsOf(page, "Missing", ".value-text"), ["No data"]);
    assert.deepEqual(await textsOf(page, "Old stat", ".value-text"), [`${usage.at(-1).value} jobs`]);

    const pairs = usage.map(({ host, value }) => `${host}${value}%`);
    for (const [panel, selector] of [
      ["Usage", ".stat-tile"],
      ["Bars", ".bar-tile"],
      ["Old table", "tbody tr"],
      ["Trends", "tbody tr:has(.stat-area)"],
    ])
      assert.deepEqual((await textsOf(page, panel, selector)).sort(), [...pairs].sort(), panel);
    assert.deepEqual(
      (await textsOf(page, "Gauges", ".gauge-tile")).sort(),
      usage.map((it) => `${it.value}%${it.host}`).sort(),
    );
    assert.deepEqual(
      await textsOf(page, "Table", "tbody tr > :nth-child(2)"),
      usage.map(({ value }) => `${value}%`),
    );
    assert.deepEqual(await textsOf(page, "Table", "tfoot td"), ["Total", "", memory]);

    const sharesOf = (rows) =>
      rows.map(({ value }) => `${Number(((100 * value) / rows.reduce((sum, it) => sum + it.value, 0)).toFixed(1))}%`);
    assert.deepEqual(await textsOf(page, "Pie", "[data-part=percent]"), sharesOf(usage));
    await panelNamed(page, "Pie").getByRole("button", { name: usage[0].host, exact: true }).press("Enter");
    await panelNamed(page, "Pie").getByText("–").waitFor();
    assert.deepEqual(await textsOf(page, "Pie", "[data-part=percent]"), ["–", ...sharesOf(usage.slice(1))]);

    await panelNamed(page, "Alerts").getByText("Pending").waitFor();
    await panelNamed(page, "Alerts").getByText("Firing").waitFor();
    assert.deepEqual(await textsOf(page, "Alerts", "a > .value-name:first-child"), ["DiskFull", "SlowQueries"]);
    await panelNamed(page, "Dashboards").getByRole("link").waitFor();
    assert.deepEqual(await textsOf(page, "Dashboards", "li"), ["TaggedTeam"]);
    assert.equal(await page.locator(".panel-unsupported, .panel-failure").count(), 0);
  }));

test("a table sorts, filters, scrolls through rows that it renders on demand, and offers its links", () =>
  visit(
    SAMPLE_PANELS.filter(({ type }) => type === "table"),
    async (page) => {
      const pods = panelNamed(page, "Pods");
      await pods.getByRole("button", { name: "Value" }).press("Enter");
      await pods.locator("tbody tr:first-child", { hasText: `pod-${POD_COUNT - 1}` }).waitFor();
      await pods.locator(".table-scroll").evaluate((box) => box.scrollTo(0, box.scrollHeight));
      await pods.locator(`tr[aria-rowindex="${POD_COUNT + 1}"]`, { hasText: "pod-0" }).waitFor();
      assert.ok((await pods.locator("tr").count()) < 40);

      const table = panelNamed(page, "Table");
      await table.getByRole("button", { name: "Filter by host" }).click();
      await table.getByRole("searchbox").fill("web");
      await table.getByText("db-1").waitFor({ state: "detached" });
      assert.deepEqual(await textsOf(page, "Table", "tbody tr > :first-child"), ["web-2", "web-1"]);

      await table.getByRole("button", { name: "web-1" }).click();
      await page.getByRole("dialog").getByRole("link", { name: "Alerts" }).click();
      await page.waitForURL(/#\/alerts\?q=web-1$/);
    },
  ));

test("hostile Markdown, HTML, links and labels do not run", async () => {
  const text = (title, mode, content) => panelOf("text", title, [], { options: { mode, content } });
  const links = [{ url: "$__cell" }, { url: `javascript:${SCRIPT}` }];
  const targets = [{ refId: "A", expr: "demo_hostile", legendFormat: "{{text}}" }];
  const panels = [
    text("HTML", "html", HOSTILE_HTML),
    text("Mixed", "markdown", HOSTILE_HTML),
    text("Markdown", "markdown", `[Click](javascript:${SCRIPT}) ![x](/x.png) [Other](/d/other)`),
    panelOf("stat", "Stat", [], {
      targets,
      options: { textMode: "name" },
      fieldConfig: { defaults: { links: links.slice(1) } },
    }),
    panelOf("table", "Table", [], {
      targets: [{ ...targets[0], format: "table", instant: true }],
      fieldConfig: { overrides: [override("url", { links })] },
    }),
  ];

  // The Content-Security-Policy is off here, so that it cannot hide a fault of the renderer.
  const act = async (page) => {
    for (const name of ["HTML", "Mixed", "Markdown"]) await panelNamed(page, name).getByText("Click").click();
    await page.getByText("Kept").first().click();
    assert.deepEqual(await textsOf(page, "Stat", ".value-text"), [HOSTILE_LABEL]);
    assert.ok((await textsOf(page, "Table", "td")).includes(HOSTILE_LABEL));

    const content = page.locator(".panel-content");
    assert.equal(
      await content.locator("script, style, img, iframe, form, input, base, meta, [id], [onclick]").count(),
      0,
    );
    assert.deepEqual(
      await content.locator("a").evaluateAll((all) => all.map((it) => it.getAttribute("href"))),
      Array(3).fill("#/d/other"),
    );
    assert.equal(await page.getByText("Kept").first().getAttribute("style"), "text-align: center;");
    assert.equal(await page.evaluate(() => window.wasRun), undefined);
  };
  await visit(panels, act, { bypassCSP: true });

  // With the policy on, parsing the HTML must not violate it.
  await visit(panels.slice(0, 1), (page) => page.getByText("Kept").waitFor());
});

for (const [colorScheme, width] of [
  ["light", 1280],
  ["dark", 360],
])
  test(`axe finds nothing and nothing sticks out, ${colorScheme} at ${width}`, () =>
    visit(SAMPLE_PANELS, (page) => checkAccessibility(page, ".rich-text table"), { axe: true, colorScheme, width }));
