// From charts to logs, counting lines, and the layout of the Logs page.

import assert from "node:assert/strict";
import test from "node:test";
import { panelNamed, panelOf } from "../dashboard-kit.mjs";
import { until } from "../strobe-kit.mjs";
import {
  button,
  checkLayouts,
  dashboardOf,
  expectTexts,
  FROM_MS,
  heading,
  LOKI,
  MINUTE_MS,
  PHONE,
  pushLines,
  series,
  statOf,
  strobe,
  TO_MS,
  times,
  visit,
  WINDOW,
} from "./kit.mjs";

const SHOP = '{service_name="shop"}';

test("a selection in any chart leads to its lines, and says if the search was widened", async () => {
  const linesAt = (ms, count) => times(count, (i) => [ms + i, `line ${i}`]);
  await pushLines({ service_name: "postgres", instance: "db-1" }, linesAt(FROM_MS + 1000, 3));
  await pushLines({ service_name: "cache", instance: "edge-1" }, linesAt(FROM_MS + 1000, 4));
  await pushLines({ service_name: "cron", instance: "batch-1" }, linesAt(FROM_MS - MINUTE_MS, 5));
  await strobe.writeAll([
    series("hits", { job: "cache", instance: "127.0.0.1:9121" }, 60, () => 1),
    series("node_uname_info", { instance: "192.0.2.7:9100", nodename: "db-1" }, 60, () => 1),
    series("open", { instance: "127.0.0.1:9100", agent_host: "db-1" }, 60, () => 1),
    series("open", { instance: "localhost:9113", agent_host: "edge-1" }, 60, () => 2),
    series("open", { instance: "127.0.0.1:9100", agent_host: "batch-1" }, 60, () => 3),
    ...["192.0.2.7:9100", "batch-1", "unknown"].map((instance) => series("heat", { instance }, 60, () => 1)),
  ]);
  const cases = [
    ["rate(slow_total[5m])", 3],
    ['sum(jobs{instance=~"$host"})', 600],
    [`sum(count_over_time(${SHOP} |= "error" [1m]))`, 60],
    [`sum(sum_over_time(${SHOP} | logfmt | (level="info") | unwrap order [1m]))`, 540],
    ["hits", 4, 'to {service_name="cache"}.'],
    ['heat{instance="192.0.2.7:9100"}', 3, 'to {instance="db-1"}.'],
    ['heat{instance="batch-1"}', 5, "by 5 min on each side."],
    ['heat{instance="unknown"}', 607, "to all logs."],
    ["open == 1", 3],
    ['sum(open{agent_host="edge-1"})', 4],
    ['sum(open{instance="localhost:9113"})', 4, 'to {instance="edge-1"}.'],
    ["open == 3", 5, "by 5 min on each side."],
  ];
  const list = [{ name: "host", type: "custom", query: "web-1,web-2", includeAll: true }];
  const path = await dashboardOf(
    cases.map(([expr], i) => panelOf("timeseries", `Case ${i}`, expr)),
    { templating: { list } },
  );

  await visit(`${path}?${WINDOW}`, async (page) => {
    const links = [];
    for (const i of cases.keys()) {
      await panelNamed(page, `Case ${i}`).locator(".u-over").press("Home");
      await page.keyboard.press("Shift+End");
      links.push(await page.locator(".chart-links a", { hasText: "Logs" }).getAttribute("href"));
    }
    for (const [i, [expr, count, widening]] of cases.entries()) {
      await page.goto(`${strobe.url}/${links[i]}`);
      await expectTexts(page.locator(".log-volume h2"), [`${count} matching lines`]);
      const [notice] = await page.locator(".log-console > .notice").allTextContents();
      assert.equal(notice?.split("The search was widened ")[1], widening, expr);
    }
  });
});

test("stats and legends count exactly the lines in the range, whatever their step", async () => {
  const count = (window) => `sum(count_over_time(${SHOP}[${window}]))`;
  const legend = { ...LOKI, options: { legend: { calcs: ["sum"] } } };
  const path = await dashboardOf([
    ...["$__interval", "$__auto", "1m", "$__range"].map((window) => statOf("Total", count(window), "sum", LOKI)),
    statOf("Long step", count("$__interval"), "sum", { ...LOKI, interval: "1d" }),
    statOf("Last", count("$__range"), "lastNotNull", { ...LOKI, interval: "1h" }),
    statOf("Last minute", count("1m"), "lastNotNull", { ...LOKI, interval: "1m" }),
    panelOf("timeseries", "Buckets", count("$__interval"), { ...legend, interval: "2m" }),
    panelOf("timeseries", "Minutes", count("1m"), legend),
  ]);
  await visit(`${path}?from=${FROM_MS + 7000}&to=${TO_MS - 16_000}&refresh=1s`, async (page) => {
    await expectTexts(page.locator(".value-text"), [...times(6, () => "577"), "60"]);
    await expectTexts(page.locator(".chart-legend .value"), ["577", "577"]);

    await page.goto(`${strobe.url}/${path}?from=now-7d&to=now`);
    await expectTexts(page.locator(".chart-legend .value"), ["1000", "1000"]);
  });
});

test("the lines come first on a laptop and on a phone, and a search becomes an alert", (t) =>
  visit(
    `#/logs?${WINDOW}&filter=label:service_name=shop`,
    async (page) => {
      const boxes = () =>
        page.locator(".log-line").evaluateAll((all) => all.map((line) => line.getBoundingClientRect().toJSON()));
      await heading(page, "600 matching lines");
      await page.locator(".log-line").first().waitFor();
      const [{ top }] = await boxes();
      assert.ok(top <= 300, `the first line is at ${top} px`);
      await checkLayouts(page, "logs", ".log-line");

      await page.setViewportSize(PHONE);
      await button(page, "Options").waitFor();
      const visible = (await boxes()).filter(({ bottom }) => bottom <= PHONE.height);
      assert.ok(visible.length >= 5, `${visible.length} lines are visible`);
      t.diagnostic(`first line at ${top} px; on a phone at ${visible[0].top} px, with ${visible.length} lines`);

      await button(page, "Options").click();
      await page.getByRole("link", { name: "Create alert" }).click();
      await page.waitForFunction(() =>
        [...document.querySelectorAll(".editor input, .editor textarea")].some(({ value }) =>
          value.includes('service_name="shop"'),
        ),
      );
    },
    { axe: true },
  ));

test("a host's Logs tab has room for 5 long lines on a phone, and its link can be copied", async () => {
  const { id, instance } = await until("the agent has connected", async () =>
    (await strobe.get("hosts")).find((host) => host.last_seen_ms),
  );
  const from = FROM_MS - 120 * MINUTE_MS;
  const lines = times(9, (i) => [from + 1000 + i, `backup ${i} of /var/lib/postgresql finished after 12 seconds`]);
  await pushLines({ service_name: "backup", instance }, lines);
  await visit(
    `#/host/${id}?tab=logs&from=${from}&to=${from + MINUTE_MS}`,
    async (page) => {
      await heading(page, "9 matching lines");
      const { y, height } = await page.locator(".log-line").nth(4).boundingBox();
      assert.ok(y + height <= PHONE.height, `the fifth line ends at ${y + height} px`);

      await button(page, "Share").click();
      await button(page, "Copy").click();
      await button(page, "Copied").waitFor();
      assert.equal(await page.evaluate(() => navigator.clipboard.readText()), page.url());
    },
    { viewport: PHONE, permissions: ["clipboard-read", "clipboard-write"] },
  );
});
