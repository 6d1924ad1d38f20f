// The chart panels and the host page's chart tools, against a real Strobe. Build the program first.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { BEFORE_SIGN_IN, signIn, startGuardedStrobe } from "./access-kit.mjs";
import { checkAccessibility, hostPath, launch, visitPage } from "./browser-kit.mjs";
import { galleryPanels, WEEK_MS, writeGallerySeries } from "./chart-gallery.mjs";
import { panelNamed, panelOf, panelsDrawn, saveDashboard, visitDashboard } from "./dashboard-kit.mjs";
import { startStrobe, until } from "./strobe-kit.mjs";

let strobe;
let kit;
let range;

before(async () => {
  strobe = await startStrobe({ args: ["--default-rules", "false"] });
  kit = await launch();
  range = await writeGallerySeries(strobe);
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
});

function visitGallery(titles, act, options) {
  const panels = galleryPanels().filter(({ title }) => titles?.includes(title) ?? true);
  const query = `from=${range.from}&to=${range.to}`;
  return visitDashboard(kit.browser, strobe, { panels }, act, { query, timezoneId: "UTC", ...options });
}

/** The API's values of an expression at a time, by their `path` label. */
async function apiValues(query, ms) {
  const response = await fetch(`${strobe.url}/api/v1/query?${new URLSearchParams({ query, time: ms / 1000 })}`);
  return Object.fromEntries((await response.json()).data.result.map(({ metric, value }) => [metric.path, value[1]]));
}

/** `x` and `y` are fractions of the plot, from its top left corner. */
async function pointAt(chart, x, y) {
  const over = chart.locator(".u-over");
  const { width, height } = await over.boundingBox();
  await over.hover({ position: { x: x * width, y: y * height } });
}

async function tooltipAt(chart, x, y) {
  await pointAt(chart, x, y);
  return readTooltip(chart.page());
}

function readTooltip(page) {
  return page.locator(".chart-tooltip").evaluate((tooltip) => ({
    title: tooltip.firstChild.textContent,
    rows: Object.fromEntries(
      [...tooltip.querySelectorAll("div")].map(({ children }) => [children[1].textContent, children[2].textContent]),
    ),
  }));
}

const timeOf = (title) => Date.parse(`${title.slice(0, 19)}Z`);

async function saved(page, button) {
  const [download] = await Promise.all([page.waitForEvent("download"), button.click()]);
  return readFileSync(await download.path());
}

test("every chart type shows the API's numbers, and has no axe findings", () =>
  visitGallery(
    null,
    async (page) => {
      assert.equal(await page.locator(".panel-card canvas").count(), galleryPanels().length);
      assert.equal(await page.locator(".panel-unsupported").count(), 0);
      const at = (title, x, y) => tooltipAt(panelNamed(page, title), x, y);

      const lines = await at("Lines", 0.5, 0.5);
      assert.equal(timeOf(lines.title), (range.from + range.to) / 2);
      const middle = await apiValues("requests", timeOf(lines.title));
      assert.deepEqual(lines.rows, middle);
      assert.equal(await panelNamed(page, "Timeline").locator(".u-cursor-x").count(), 1, "the cursor is shared");

      // A stacked or flipped series shows its own value.
      assert.deepEqual((await at("Percent", 0.5, 0.05)).rows, { "/search": middle["/search"] });
      const { rows: old } = await at("Old graph", 0.5, 0.5);
      assert.deepEqual([old["/search"], old["/checkout"]], [`${middle["/search"]} B/s`, `${middle["/checkout"]}%`]);

      const maxima = await apiValues("max_over_time(requests[31m])", range.to);
      const legend = await panelNamed(page, "Lines").locator("tbody td:nth-child(3)").allTextContents();
      assert.deepEqual(legend, [maxima["/checkout"], maxima["/search"], maxima["/cart"]]);
      assert.deepEqual((await at("Series mode", 0.1, 0.9)).rows, { "/cart": maxima["/cart"] });

      const last = await apiValues("requests", range.to);
      const bar = await at("Horizontal bars", 0.1, 0.1);
      assert.deepEqual(Object.values(bar.rows), [last[bar.title]]);

      const cell = await at("Buckets", 0.492, 0.4);
      const bucket = 'latency{le="0.5"} - ignoring(le) latency{le="0.1"}';
      assert.deepEqual(cell.rows, { "100 ms – 500 ms": (await apiValues(bucket, timeOf(lines.title))).undefined });

      const lowest = await at("Histogram", 0.01, 0.9);
      const counts = await apiValues("count_over_time((requests < 10)[30m10s:30s])", range.to);
      assert.deepEqual([lowest.title, lowest.rows["/cart"]], ["5 – 10", counts["/cart"]]);
      assert.deepEqual((await at("Timeline", 0.05, 0.1)).rows, { "/cart": "Down" });
      const history = await at("History", 0.5, 0.1);
      assert.equal(history.rows["/cart"], (await apiValues("requests", timeOf(history.title)))["/cart"]);

      await checkAccessibility(page, ".chart-tooltip");
    },
    { axe: true, viewport: { width: 1280, height: 1700 } },
  ));

test("the legend isolates a series, last week is overlaid, and the keyboard reads and selects", () =>
  visitGallery(
    ["Lines"],
    async (page) => {
      const panel = panelNamed(page, "Lines");
      await panel.getByRole("button", { name: "/search", exact: true }).click();
      await page.getByRole("button", { name: "Options" }).click();
      await page.getByRole("switch", { name: "Last week" }).click();
      await panel.getByText("Dotted: last week").waitFor();
      await panel.locator(".u-over").press("Home");
      const first = await apiValues("requests", range.from);
      assert.deepEqual((await readTooltip(page)).rows, { "/search": first["/search"], "/search, last week": "20" });

      await page.keyboard.down("Shift");
      for (let i = 0; i < 10; i += 1) await page.keyboard.press("ArrowRight");
      await page.keyboard.up("Shift");
      const window = `from=${range.from}&to=${range.from + 360_000}`;
      await page.waitForURL((url) => url.hash.includes(`to=${range.from + 360_000}`));

      const href = (name) => page.locator(".chart-links").getByRole("link", { name }).getAttribute("href");
      assert.equal(await href("What changed?"), `#/changes?${window}&instance=web-1`);
      assert.equal(
        decodeURIComponent(await href("Logs")),
        `#/logs?${window}&q={instance="web-1"}&widen=instance=web-1`,
      );
      await checkAccessibility(page, ".chart-links");
      await page.keyboard.press("Escape");
      await page.locator(".chart-links").waitFor({ state: "detached" });
    },
    { axe: true, colorScheme: "dark", viewport: { width: 360, height: 740 } },
  ));

test("a live panel repaints its canvas, and keeps it when a series appears", () => {
  const panels = [panelOf("timeseries", "Live", "arriving or vector(time())", { interval: "1s" })];
  const fields = { panels, refresh: "1s", time: { from: "now-1m", to: "now" } };
  return visitDashboard(kit.browser, strobe, fields, async (page) => {
    const canvas = await page.locator(".panel-card canvas").elementHandle();
    const picture = await canvas.evaluate((it) => it.toDataURL());
    await strobe.write({ __name__: "arriving", path: "/new" }, [[Date.now(), 1]]);
    await page.locator(".chart-legend", { hasText: "/new" }).waitFor();
    assert.ok(await canvas.evaluate((it, before) => it.isConnected && it.toDataURL() !== before, picture));
  });
});

test("a host's chart is saved as PNG and CSV, and a drag leads to the host's logs", async () => {
  const { instance } = await until("the host is known", async () => (await strobe.get("hosts"))[0]);
  const act = async (page) => {
    const card = page.locator("#chart-load");
    await card.locator(".legend .value", { hasText: /\d/ }).first().waitFor();
    const png = await saved(page, card.getByRole("button", { name: /as PNG/ }));
    assert.equal(png.readUInt32BE(16), Math.ceil((await card.boundingBox()).width));
    const csv = String(await saved(page, card.getByRole("button", { name: /as CSV/ })));
    assert.match(csv, /^\ufeffTime,1 minute,5 minutes,15 minutes\r\n/);
    assert.match(csv, /Z,[\d.]+,[\d.]+,[\d.]+\r\n/);

    await page.getByRole("switch", { name: "Last week" }).click();
    await page.getByText("This host has no data from a week earlier.").waitFor();

    // The host is seconds old, so its present stands in for its last week.
    await page.route("**/api/strobe/v1/history", async (route) => {
      const { from_ms, to_ms, ...request } = route.request().postDataJSON();
      const moved = { ...request, from_ms: from_ms + WEEK_MS, to_ms: to_ms + WEEK_MS };
      const { data } = await strobe.postJson("history", moved);
      await route.fulfill({ json: { data: { ...data, from: data.from - WEEK_MS } } });
    });
    await page.getByRole("button", { name: "Pause" }).click();
    await page.getByText("The dotted lines show").waitFor();
    await until("last week's value is that of the same time", async () => {
      const { rows } = await tooltipAt(card, 0.97, 0.5);
      return rows["1 minute"] && rows["1 minute, last week"] === rows["1 minute"];
    });

    await pointAt(card, 0.5, 0.5);
    await page.mouse.down();
    await pointAt(card, 0.9, 0.5);
    await page.mouse.up();
    await page.locator(".chart-links").getByRole("link", { name: "Logs" }).click();
    await page.waitForURL((url) => decodeURIComponent(url.hash).includes(`q={instance="${instance}"}`));
  };
  await visitPage(kit.browser, await hostPath(strobe.url, instance, "range=1m"), act, { at: strobe.url });
});

test("an alert and a configuration change are marked for an administrator", async (t) => {
  const rules = { groups: [{ name: "tests", rules: [{ alert: "Always", expr: "vector(1)" }] }] };
  const guarded = await startGuardedStrobe({ rules });
  t.after(guarded.stop);
  await guarded.addUser("ada", "administrator");
  await guarded.command("alerts", "reload");
  const alert = await until("it fires", async () => (await guarded.get("alerts/history")).entries[0]);
  const [reload] = (await guarded.get("audit/entries?what=alerts/reload")).entries;

  const path = await saveDashboard(guarded, { panels: [panelOf("timeseries", "Marks", "vector(1)")] });
  const act = async (page) => {
    await signIn(page, "ada");
    await panelsDrawn(page);

    // Over 2 days, both marks are within a pixel of the middle.
    const names = async () => Object.keys((await tooltipAt(panelNamed(page, "Marks"), 0.5, 0.5)).rows);
    await until("the alert is marked", async () => (await names()).includes("Alert Always"));
    assert.ok((await names()).includes(`Configuration: alerts/reload by ${reload.who}`), `${await names()}`);
  };
  const query = `from=${alert.starts_ms - 86_400_000}&to=${alert.starts_ms + 86_400_000}`;
  await visitPage(kit.browser, `${path}?${query}`, act, { at: guarded.url, tolerate: BEFORE_SIGN_IN });
});
