// Typing a query, and what panels make of their queries.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import test from "node:test";
import { panelNamed, panelOf, panelsDrawn } from "../dashboard-kit.mjs";
import {
  button,
  checkLayouts,
  dashboardOf,
  expectTexts,
  FROM_MS,
  heading,
  MINUTE_MS,
  pushLines,
  series,
  statOf,
  statText,
  strobe,
  TO_MS,
  visit,
  WINDOW,
} from "./kit.mjs";

/** Longer than the editor waits before it suggests, so that lists open between the keys, as they do for a person. */
const TYPING = { delay: 130 };

test("Enter runs what was typed, and only Tab or an arrow key takes a suggestion", () =>
  visit(
    `#/explore?${WINDOW}&view=table`,
    async (page) => {
      const editor = page.locator(".cm-content");
      const type = async (start, end) => {
        await editor.fill(start);
        await page.keyboard.type(end, TYPING);
      };
      const suggested = (name) => page.getByRole("option", { name }).first().waitFor();
      const values = page.locator(".explore-result tbody td:last-child");

      await type("rate(slow_total", "[5m])");
      await page.waitForTimeout(3 * TYPING.delay);
      await page.keyboard.press("Enter");
      await expectTexts(editor, ["rate(slow_total[5m])"]);
      await expectTexts(values, ["2"]);

      for (const [keys, expected] of [
        [["Enter"], "slow_t"],
        [["Tab"], "slow_total"],
        [["ArrowDown", "Enter"], "slow_total"],
      ]) {
        await type("slow_", "t");
        await suggested("slow_total");
        await page.locator(".cm-tooltip-autocomplete:not(.cm-tooltip-autocomplete-disabled)").waitFor();
        for (const key of keys) await page.keyboard.press(key);
        await expectTexts(editor, [expected]);
      }

      await page.getByRole("link", { name: "Logs", exact: true }).click();
      await heading(page, "Logs");
      await type('{service_name="shop"} |= "error" | logf', "mt");
      await suggested("logfmt");
      await page.keyboard.press("Enter");
      await heading(page, "60 matching lines");
    },
    { tolerate: /status of 400/ },
  ));

test("the rate interval follows the data, whether it has a sample every second or every 5 minutes", async () => {
  const cut = (whole, start, end) => ({ ...whole, samples: whole.samples.slice(start, end) });
  await strobe.writeAll([
    series("fast_total", {}, 1, (second) => 100 * Math.min(10, Math.max(0, second - 1500))),
    series("rare_total", {}, 300, (second) => 3 * second),
    series("mixed_total", { job: "agent" }, 1, (second) => second),
    series("mixed_total", { job: "scrape" }, 120, (second) => 4 * second),
    cut(
      series("moved_total", {}, 60, (second) => second),
      0,
      23,
    ),
    cut(
      series("moved_total", {}, 1, (second) => second),
      1380,
    ),
  ]);
  const rate = (name, window = "$__rate_interval") => `sum(rate(${name}[${window}]))`;
  const cases = [
    [statOf("60 s", `${rate("slow_total")} or vector(0)`, "min"), "2"],
    [statOf("1 s", rate("fast_total"), "max"), "100"],
    [statOf("5 min", rate("rare_total")), "3"],
    [statOf("Mixed", rate("mixed_total"), "min"), "5"],
    [statOf("Moved to an agent", `count(${rate("moved_total")}) or vector(0)`, "min"), "1"],
    [statOf("Interval", rate("slow_total", "$__interval")), "2"],
    [statOf("Alias", rate("slow_total", "$window")), "2"],
    [statOf("Instant", [], "last", { targets: [{ expr: rate("slow_total"), instant: true, interval: "10s" }] }), "2"],
    [statOf("Variable", "vector($found)"), "2"],
  ];
  const list = [
    { name: "window", type: "custom", query: "$__rate_interval" },
    { name: "found", type: "query", query: `query_result(${rate("slow_total")})`, regex: "/ (.*) /" },
  ];
  const path = await dashboardOf(
    cases.map(([panel]) => panel),
    { templating: { list } },
  );
  await visit(`${path}?from=${FROM_MS}&to=${TO_MS - 7000}`, async (page) => {
    for (const [{ title }, expected] of cases) await expectTexts(statText(page, title), [expected]);
  });
});

test("a variable's value works in every kind of string", async () => {
  const value = String.raw`it's "C:\d"`;
  await strobe.writeAll([series("quoted", { v: value, w: `x-${value}` }, 60, () => 7)]);
  const matchers = [
    "v=~'$many'",
    "v='$one'",
    'v="$one"',
    "w=~'x-$many'",
    'w="x-$one"',
    "w=~`x-$many`",
    "v=~'[[one:regex]]'",
  ];
  const variable = { type: "query", query: "label_values(quoted, v)" };
  const list = [
    { ...variable, name: "one" },
    { ...variable, name: "many", multi: true },
  ];
  const panels = matchers.map((matcher, i) => statOf(`Case ${i}`, `# it's a comment\nquoted{${matcher}}`));
  await visit(`${await dashboardOf(panels, { templating: { list } })}?${WINDOW}`, (page) =>
    expectTexts(
      page.locator(".value-text"),
      matchers.map(() => "7"),
    ),
  );
});

test("leftovers of another data source in a PromQL query are no problem", async () => {
  const leftovers = { measurement: "postgresql", rawSql: "SELECT 1", expression: "A" };
  const path = await dashboardOf([
    statOf("Converted", [], "last", {
      targets: [
        { expr: "sum(jobs)", ...leftovers },
        { ...leftovers, hide: true },
      ],
    }),
    statOf("Foreign", [], "last", { targets: [leftovers] }),
  ]);
  await visit(`${path}?${WINDOW}`, async (page) => {
    await expectTexts(statText(page, "Converted"), ["35"]);
    await expectTexts(panelNamed(page, "Converted").locator(".panel-unsupported"), []);
    await panelNamed(page, "Foreign").getByText("Query A is neither PromQL nor LogQL.").waitFor();
  });
});

test("a panel's CSV has the columns that it shows, after a byte order mark", async () => {
  const set = (options, id, value) => ({ matcher: { id: "byName", options }, properties: [{ id, value }] });
  const targets = [{ expr: "sort(sum by (site) (jobs))", format: "table", instant: true }];
  const table = "\ufeffsite,Größe\r\nsüd,5\r\nnorth,30\r\n";
  const overrides = [set("Time", "custom.hidden", true), set("Value", "displayName", "Größe")];
  const styles = [
    { pattern: "Time", type: "hidden" },
    { pattern: "Value", alias: "Größe", type: "number" },
  ];
  const path = await dashboardOf([
    panelOf("table", "Table", [], { targets, fieldConfig: { overrides } }),
    panelOf("table-old", "Old", [], { targets, styles, transform: "table" }),
    panelOf("timeseries", "Chart", [], {
      targets: [{ expr: "sum by (site) (jobs)", legendFormat: "{{site}}", instant: true }],
      fieldConfig: { overrides: [set("north", "custom.hideFrom", { viz: true }), set("süd", "displayName", "South")] },
    }),
  ]);
  const files = { Table: table, Old: table, Chart: `\ufeffTime,South\r\n${new Date(TO_MS).toJSON()},5\r\n` };
  await visit(`${path}?${WINDOW}`, async (page) => {
    await panelsDrawn(page);
    for (const [title, expected] of Object.entries(files)) {
      await button(page, `Menu of ${title}`).press("Enter");
      const [file] = await Promise.all([page.waitForEvent("download"), button(page, "Export CSV").click()]);
      assert.equal(readFileSync(await file.path(), "utf8"), expected);
    }
  });
});

test("What changed gives the size of a short spike or dip, not its mean", async () => {
  const secondsOfSpike = (second) => Math.min(30, Math.max(0, second - 1600));
  await strobe.writeAll([
    series("retries_total", { instance: "spiky" }, 1, (second) => second + 99 * secondsOfSpike(second)),
    series("sales_total", { instance: "spiky" }, 1, (second) => 50 * second - 48 * secondsOfSpike(second)),
  ]);
  await visit(`#/changes?from=${TO_MS - 5 * MINUTE_MS}&to=${TO_MS}&instance=spiky`, async (page) => {
    const levels = (hasText) => page.locator(".change", { hasText }).locator(".before, .during");
    await expectTexts(levels("retries_total"), ["1/s", "100/s"]);
    await expectTexts(levels("sales_total"), ["50/s", "2/s"]);
  });
});

test("an empty panel says why", async () => {
  await strobe.write({ __name__: "stopped" }, [[FROM_MS - 6 * MINUTE_MS, 1]]);
  await pushLines({ service_name: "late" }, [[TO_MS + 1000, "started"]]);
  const reasons = {
    "sum(jobs) / sum(jbos)": "No metric named jbos was found.",
    'jobs{site="west"}': 'No series of jobs has site="west". Found: north, süd.',
    'jobs{zone="a"}': "No series of jobs has the label zone.",
    'jobs{site="süd",instance="web-1"}': 'No series of jobs has all of {site="süd",instance="web-1"}.',
    stopped: "stopped has no samples in this time range.",
    "rate(slow_total[30s])": "slow_total has a sample every 1m, so [30s] is too short. Use [$__rate_interval].",
    "jobs > 100": "The series have samples in this time range, but the query leaves no result.",
    '{zone="a"} |= "x"': "No log stream has the label zone.",
    '{service_name="late"} |= "x"': '{service_name="late"} has no lines in this time range.',
    '{service_name="shop"} |= "zebra"':
      "The streams have lines in this time range, but the query matches none of them.",
  };
  const typeOf = (expr, i) => (expr.includes("|") ? "logs" : ["timeseries", "stat", "table"][i % 3]);
  const panels = Object.keys(reasons).map((expr, i) => panelOf(typeOf(expr, i), `Case ${i}`, expr));
  await visit(
    `${await dashboardOf([...panels, statOf("Full", "jobs")])}?${WINDOW}`,
    async (page) => {
      await expectTexts(page.locator(".panel-reason"), Object.values(reasons));
      await checkLayouts(page, "empty", ".panel-reason");
      await page.goto(`${strobe.url}/#/explore?q=jbos`);
      await expectTexts(page.locator(".explore-result .notice"), ["No metric named jbos was found."]);
    },
    { axe: true },
  );
});
