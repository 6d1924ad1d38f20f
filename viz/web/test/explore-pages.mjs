// Explore, Logs and Series against a real Strobe. Build the program first.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { checkAccessibility, fillEditor, launch, visitPage } from "./browser-kit.mjs";
import { panelOf, visitDashboard } from "./dashboard-kit.mjs";
import { startStrobe, until } from "./strobe-kit.mjs";

const TO_MS = Math.floor(Date.now() / 60_000) * 60_000 - 60_000;
const FROM_MS = TO_MS - 600_000;
const SHOP_LINES = 450;
/** The editor checks half-typed queries. */
const INVALID_QUERY = /status of 400/;

let strobe;
let kit;

before(async () => {
  [strobe, kit] = await Promise.all([startStrobe({}), launch()]);

  // All lines of the shop have one timestamp, so every page ends in the middle of it.
  const shopLine = (i) => `level=${i % 10 ? "info" : "error"} status=${i % 10 ? 200 : 502} order=${i}`;
  await push(
    { service_name: "shop", instance: "web-1" },
    times(SHOP_LINES, (i) => [nanos(FROM_MS + 5000), shopLine(i)]),
  );
  await push({ service_name: "edge", instance: "web-2" }, [
    [nanos(FROM_MS), "at the start"],
    [nanos(TO_MS), "at the end"],
    [nanos(FROM_MS + 1), "\x1b[31mred\x1b[0m \x1b]0;title\x07 <img src=x>"],
    [nanos(FROM_MS + 2), `${"x ".repeat(100_000)}needle ${"y ".repeat(100_000)}`],
    [nanos(FROM_MS + 3), "lost 12 kB", { strobe_gap: "true" }],
  ]);

  const series = (room, perStep) => ({
    labels: { __name__: "shop_orders_total", room },
    samples: times(61, (i) => [FROM_MS + i * 10_000, i * perStep]),
  });
  await strobe.writeAll([series("north", 10), series("south", 30)]);
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
});

const times = (count, make) => Array.from({ length: count }, (_, i) => make(i));
const nanos = (ms) => `${ms}000000`;
const fixed = (page, fields = {}) => `#/${page}?${new URLSearchParams({ from: FROM_MS, to: TO_MS, ...fields })}`;
const visit = (path, act, options) => visitPage(kit.browser, path, act, { at: strobe.url, ...options });
const api = async (path, fields) => (await fetch(`${strobe.url}${path}?${new URLSearchParams(fields)}`)).json();
const heading = (page, name) => page.getByRole("heading", { name, exact: true }).waitFor();
const button = (page, name) => page.getByRole("button", { name, exact: true });
const texts = (page) => page.locator(".log-list > div > .log-line > .log-summary > .log-text").allTextContents();

async function push(stream, values) {
  const response = await fetch(`${strobe.url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "content-type": "application/json", connection: "close" },
    body: JSON.stringify({ streams: [{ stream, values }] }),
  });
  assert.ok(response.ok, await response.text());
}

/** A real warning would take a cluster, or a log that is rotated away unread. */
function addWarning(page) {
  return page.route("**/logs/lines", async (route) => {
    const json = await (await route.fetch()).json();
    await route.fulfill({ json: { ...json, warnings: ["broker 2 did not answer"] } });
  });
}

/** Types `text` in place of the editor's, and accepts the suggestion `choice`. */
async function complete(page, text, choice) {
  await fillEditor(page, text.slice(0, -1));
  await page.keyboard.type(text.at(-1));
  await page.getByRole("option", { name: choice }).first().click();
  return page.locator(".cm-content").first().textContent();
}

test("scrolling and downloading give each of many lines with one timestamp once, in the broker's order", () =>
  visit(fixed("logs", { q: '{service_name="shop"}' }), async (page) => {
    const range = { start: nanos(FROM_MS), end: nanos(TO_MS), limit: 1000 };
    const { lines } = await api("/api/strobe/v1/logs/lines", { query: '{service_name="shop"}', ...range });
    const expected = lines.map(({ line }) => line);
    assert.equal(expected.length, SHOP_LINES);
    await heading(page, `${SHOP_LINES} matching lines`);

    const shown = [];
    await until("the last line is shown", async () => {
      const rows = await page.locator(".log-list > div").evaluateAll((all) => {
        all.at(-1)?.scrollIntoView();
        return all.map((row) => [Number(row.dataset.index), row.querySelector(".log-text").textContent]);
      });
      for (const [index, text] of rows) shown[index] = text;
      return shown.at(-1) === expected.at(-1);
    });
    assert.deepEqual(shown, expected);

    await button(page, "Download…").click();
    await page.getByLabel("Format").selectOption("jsonl");
    const [file] = await Promise.all([page.waitForEvent("download"), button(page, "Download").click()]);
    const saved = readFileSync(await file.path(), "utf8")
      .trim()
      .split("\n");
    assert.deepEqual(
      saved.map((row) => JSON.parse(row).line),
      expected,
    );
  }));

test("words, facets and surrounding lines narrow a search down", () =>
  visit(fixed("logs"), async (page) => {
    // The line at the start of the range counts, and the one at its end does not.
    await heading(page, `${SHOP_LINES + 4} matching lines`);
    await page.getByRole("button", { name: /^status/ }).click();
    await button(page, "200 405").waitFor();
    await button(page, "502 45").click();
    await heading(page, "45 matching lines");
    await heading(page, "45 lines");

    await fillEditor(page, "ORDER=12");
    await page.keyboard.press("Enter");
    await heading(page, "1 line");
    assert.deepEqual(await page.locator("mark").allTextContents(), ["order=12"]);

    await page.locator(".log-toggle").click();
    await button(page, "Show surrounding lines").click();
    await checkAccessibility(page, ".log-context");
    const around = await page.locator(".log-context .log-text").allTextContents();
    assert.deepEqual(
      around.map((text) => Number(text.split("=").at(-1))),
      times(11, (i) => 115 + i),
    );

    await button(page, "Remove the filter status = 502").click();
    await heading(page, "11 lines");
    await page.goBack();
    await heading(page, "1 line");
  }));

test("escapes and markup are text, and gaps, long lines and warnings are marked", () =>
  visit(
    fixed("logs", { q: '{service_name="edge"} |~ "needle|red|lost"' }),
    async (page) => {
      await heading(page, "3 lines");
      const [, long, escaped] = await texts(page);
      assert.equal(escaped, "red \\x1b]0;title\\x07 <img src=x>");
      assert.match(long, /^….{40}needle .{500,600} more characters$/);
      assert.deepEqual(await page.locator(".log-list .tag").allTextContents(), ["Gap", "Truncated"]);
      await page.getByText("Broker 2 did not answer.").waitFor();
      await checkAccessibility(page, ".log-line");

      await page.locator(".log-toggle").nth(1).click();
      await page.getByRole("button", { name: /more characters/ }).click();
      await until("the whole line is shown", async () => (await texts(page))[1].length === 256 * 1024);
    },
    { viewport: { width: 360, height: 1400 }, colorScheme: "dark", prepare: addWarning },
  ));

test("the tail shows new and late lines, holds still for a reader, and stays bounded in a storm", () =>
  visit(`#/logs?q=${encodeURIComponent('{service_name="live"}')}`, async (page) => {
    const live = { service_name: "live" };
    const startMs = Date.now() - 10_000;
    await heading(page, "No matching lines");
    await push(live, [[nanos(startMs + 2), "second"]]);
    await heading(page, "1 line");
    await push(live, [[nanos(startMs + 1), "first"]]);
    await heading(page, "2 lines");
    assert.deepEqual(await texts(page), ["second", "first"]);

    await page.locator(".log-toggle").first().click();
    await button(page, "Resume live tail").waitFor();
    await push(live, [[nanos(startMs + 3), "third"]]);
    await heading(page, "3 matching lines");
    assert.deepEqual(await texts(page), ["second", "first"]);
    await button(page, "Resume live tail").click();
    await heading(page, "3 lines");

    await push(
      live,
      times(12_000, (i) => [nanos(startMs + 4), `storm ${i}`]),
    );
    await until("the newest line is first", async () => (await texts(page))[0] === "storm 11999");
    await page.getByRole("heading", { name: /^The newest (200|1,000) lines$/ }).waitFor();
    assert.ok((await texts(page)).length < 100);
  }));

test("LogQL is completed, and its errors are marked in place", () =>
  visit(
    "#/explore?q=&language=logql",
    async (page) => {
      assert.equal(await complete(page, "{serv", "service_name"), "{service_name");
      assert.equal(
        await complete(page, '{instance="web-1", service_name="s', "shop"),
        '{instance="web-1", service_name="shop',
      );
      assert.equal(await complete(page, '{service_name="shop"} | logf', "logfmt"), '{service_name="shop"} | logfmt');
      assert.equal(await complete(page, "sum(count_o", "count_over_time"), "sum(count_over_time");

      await fillEditor(page, '{service_name="shop"} | jsno |= "a"');
      await page.getByText("unexpected jsno").waitFor();
      assert.equal(await page.locator(".cm-lintRange-error").textContent(), "jsno");
    },
    { tolerate: INVALID_QUERY },
  ));

test("Explore shows the API's numbers for a built query and for logs, and makes a rule", () =>
  visit(
    fixed("explore"),
    async (page) => {
      assert.equal(await complete(page, "shop_or", "shop_orders_total"), "shop_orders_total");
      await page.getByRole("switch", { name: "Builder" }).click();
      await page.getByLabel("Show", { exact: true }).selectOption("rate");
      await page.getByLabel("Combine series").selectOption("sum");
      await page.getByLabel("One result per").fill("room");
      const query = "sum by (room) (rate(shop_orders_total[5m]))";
      await until("the query has run", () => new URLSearchParams(page.url().split("?")[1]).get("q") === query);
      await page.locator(".chart-legend", { hasText: "south" }).waitFor();
      await page.getByText(/ · [\d,]+ samples read · /).waitFor();

      await button(page, "Add query").click();
      await page.getByRole("region", { name: "Query B" }).getByRole("radio", { name: "Logs" }).check();
      await page.getByLabel("Expression B").fill('{service_name="shop"} |= "502"');
      await button(page, "Run").click();
      await page.getByText(/^45 lines · [\d.]+\s\w*B of logs read · \d+ ms$/).waitFor();
      await checkAccessibility(page, ".log-panel .log-line");

      await page.getByRole("radio", { name: "Table" }).check();
      await page.reload();
      const { data } = await api("/api/v1/query", { query, time: TO_MS / 1000 });
      assert.equal(data.result.length, 2);
      for (const { metric, value } of data.result) {
        const cell = page.getByRole("row", { name: metric.room }).getByRole("cell").last();
        assert.equal(Number(await cell.textContent()), Number(value[1]));
      }

      await page.getByRole("link", { name: "Create alert rule" }).first().click();
      assert.equal(await page.locator(".query-field .cm-content").textContent(), query);
    },
    { tolerate: INVALID_QUERY },
  ));

test("a result from rollups has a mark in Explore and in a panel, and no warning", async () => {
  const info = "approximated from 1-minute rollups: raw samples before 2026-12-24T00:00:00Z have expired";
  const prepare = (page) =>
    page.route(/\/api\/v1\/query(_range)?$/, async (route) => {
      const json = await (await route.fetch()).json();
      await route.fulfill({ json: { ...json, infos: [info] } });
    });
  const act = async (page) => {
    const mark = page.getByRole("button", { name: /^≈ 1 min\. Approximated from 1-minute rollups: raw samples/ });
    assert.equal(await mark.textContent(), "≈ 1 min");
    assert.equal(await page.locator("main [data-tone=warn], .panel-warning").count(), 0);

    await mark.press("Enter");
    await page.locator(".popover-box", { hasText: "2026-12-24T00:00:00Z have expired." }).waitFor();
    await checkAccessibility(page, ".popover-box");
  };

  await visit(fixed("explore", { q: "shop_orders_total" }), act, { prepare });
  const panels = [panelOf("timeseries", "Orders", "shop_orders_total")];
  await visitDashboard(kit.browser, strobe, { panels }, act, { prepare });
});

test("the Series page counts series, and a click narrows its selector", async () => {
  const odd = 'a="b\\", <img src=x>}';
  const series = (name, path) => ({
    labels: { __name__: name, job: "till", "url.path": path },
    samples: [[Date.now(), 1]],
  });
  await strobe.writeAll([series("till_open", odd), series("till_open", "/"), series("till_cash", "/")]);

  const act = async (page) => {
    const follow = (name) => page.getByRole("link", { name, exact: true }).click();
    await follow("Series counts");
    await page.getByLabel("Limit").selectOption("50");
    await page.getByLabel("Selector").fill('{job="till"}');
    await button(page, "Apply").click();
    await page.getByRole("row", { name: /^till_open 2 66\.7\s%$/ }).waitFor();
    await page.getByRole("row", { name: "url.path 2", exact: true }).waitFor();
    await checkAccessibility(page, ".series-tables");

    await follow("till_open");
    await heading(page, "2 active series");
    await follow(`url.path=${odd}`);
    await heading(page, "1 active series");
    assert.equal(await page.getByLabel("Limit").inputValue(), "50");

    await page.goBack();
    await heading(page, "2 active series");
    await strobe.writeAll([series("till_open", "/new")]);
    await button(page, "Refresh").click();
    await heading(page, "3 active series");

    for (const [selector, result] of Object.entries({
      till_none: "No matching series",
      "{": "Cannot count the series.",
    })) {
      await page.getByLabel("Selector").fill(selector);
      await button(page, "Apply").click();
      await page.getByText(result).waitFor();
    }
  };
  await visit("#/explore", act, { tolerate: INVALID_QUERY });
});

// A new Strobe has no sealed files, so the responses are supplied here. STROBE_SCREENS=FOLDER saves screenshots.
test("the Series page shows disk space, unless the account may not see it", async () => {
  const markup = "<img src=x>";
  const mebibytes = (name, count) => ({ name, bytes: count * 2 ** 20 });
  const space = {
    metrics: { total_bytes: 400 * 2 ** 20, largest: [mebibytes("till_old", 300), mebibytes("long".repeat(40), 20)] },
    log_services: { total_bytes: 200 * 2 ** 20, largest: [mebibytes(markup, 150), mebibytes("", 50)] },
    warnings: ["broker 2 did not answer, and is left out"],
  };
  let response = { json: space };
  const queries = [];
  const prepare = (page) =>
    page.route("**/api/strobe/v1/store/space?*", (route) => {
      queries.push(new URL(route.request().url()).search);
      return route.fulfill(response);
    });

  const act = async (page) => {
    const row = (name) => page.getByRole("row", { name }).waitFor();
    const metric = page.getByRole("link", { name: "till_old" });
    const failure = page.getByText("Cannot estimate the disk space.");
    await heading(page, "No matching series");
    await row(/^till_old 300\sMiB 75\.0\s%$/);
    await row(markup);
    await row(/^Small services together .* 25\.0\s%$/);
    await page.getByText("Broker 2 did not answer").waitFor();
    for (const width of [1280, 360]) {
      await page.setViewportSize({ width, height: 900 });
      const folder = process.env.STROBE_SCREENS;
      if (folder) await page.screenshot({ path: `${folder}/series-${width}.png`, fullPage: true });
    }
    await checkAccessibility(page, ".disk-space");

    await metric.click();
    // The URL changes before the page follows it, which would replace what is typed next.
    const selector = page.getByLabel("Selector");
    await until("the field has the new selector", async () => (await selector.inputValue()).includes("till_old"));
    const match = () => new URLSearchParams(page.url().split("?")[1]).get("match");
    assert.equal(match(), '{job="none", __name__="till_old"}');

    await selector.fill("{");
    await button(page, "Apply").click();
    await page.getByText("Cannot count the series.").waitFor();
    await metric.click();
    await heading(page, "No matching series");
    assert.equal(match(), '{__name__="till_old"}');

    response = { json: { ...space, log_services: { total_bytes: 0, largest: [] } } };
    await page.getByLabel("Limit").selectOption("50");
    await page.getByText("Nothing to list yet.").waitFor();
    assert.deepEqual(queries, ["?limit=10", "?limit=50"]);

    response = { status: 500, json: { error: "the store is closed" } };
    await button(page, "Refresh").click();
    await failure.waitFor();

    // The section is also empty while it loads, so wait until the response has been rendered.
    response = { status: 403, json: { error: "refused" } };
    await Promise.all([page.waitForResponse(/store\/space/), button(page, "Refresh").click()]);
    await heading(page, "No matching series");
    await page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))));
    assert.equal(await failure.or(page.locator(".disk-space")).count(), 0);

    // Every supported broker has the route, so its absence is an error too.
    response = { status: 404, json: { error: "no such route" } };
    await button(page, "Refresh").click();
    await failure.waitFor();
  };
  await visit('#/series?match={job="none"}', act, { prepare, tolerate: /status of (400|403|404|500)/ });
});
