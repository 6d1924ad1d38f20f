// The time range: refreshing, keeping it between pages, sharing it, and time zones.

import assert from "node:assert/strict";
import test from "node:test";
import { pickTime } from "../browser-kit.mjs";
import { panelsDrawn } from "../dashboard-kit.mjs";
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
  statOf,
  statText,
  strobe,
  TO_MS,
  times,
  visit,
  WINDOW,
} from "./kit.mjs";

const picker = (page) => page.locator(".time-range .dropdown");
const openPage = async (page, name) => {
  await page.locator("nav.pages").getByRole("link", { name }).click();
  await page.locator("h1", { hasText: name }).waitFor();
};

test("today refreshes, in range, instant and log queries", async () => {
  const path = await dashboardOf([
    statOf("Range", "visitors"),
    statOf("Instant", [], "last", { targets: [{ expr: "visitors", instant: true }] }),
    statOf("Buckets", 'sum(count_over_time({service_name="door"}[$__auto]))', "sum", LOKI),
    statOf("Day", 'sum(count_over_time({service_name="door"}[$__range]))', "lastNotNull", LOKI),
  ]);
  await pushLines({ service_name: "door" }, [[Date.now() - 14 * 60 * MINUTE_MS, "yesterday"]]);
  await visit(`${path}?from=now/d&to=now/d&refresh=1s`, async (page) => {
    await panelsDrawn(page);
    for (const count of [1, 2]) {
      await strobe.write({ __name__: "visitors" }, [[Date.now(), count]]);
      await pushLines({ service_name: "door" }, [[Date.now(), "opened"]]);
      await expectTexts(
        page.locator(".value-text"),
        times(4, () => String(count)),
      );
    }

    await page.goto(`${strobe.url}/#/logs?filter=label:service_name=door`);
    await heading(page, "2 matching lines");
    await pushLines({ service_name: "door" }, [[Date.now(), "opened"]]);
    await heading(page, "3 lines");
    await pickTime(page, "Yesterday");
    await heading(page, "1 matching line");
  });
});

test("the range is kept from page to page, unless a link or Back has its own", async () => {
  const path = await dashboardOf([statOf("Seconds", "vector($__range_s)")]);
  const { id } = await until("the agent has connected", async () =>
    (await strobe.get("hosts")).find((host) => host.last_seen_ms),
  );
  await visit(
    path,
    async (page) => {
      await expectTexts(statText(page, "Seconds"), ["900"]);
      await openPage(page, "Explore");
      await expectTexts(picker(page), ["Last 1 hour"]);
      await pickTime(page, "Last 24 hours");
      await page.evaluate(() => history.go(-2));
      await expectTexts(statText(page, "Seconds"), ["900"]);

      await pickTime(page, "Last 6 hours");
      await openPage(page, "Alerts");
      const pages = {
        logs: ".log-console",
        [`host/${id}`]: ".host-page",
        [`compare?host=${id}`]: ".compare-page",
        changes: ".changes",
        explore: ".explore-query",
      };
      for (const [name, ready] of Object.entries(pages)) {
        await page.goto(`${strobe.url}/#/${name}`);
        await page.locator(ready).waitFor();
        await expectTexts(picker(page), ["Last 6 hours"]);
        if (process.env.STROBE_SCREENS) await checkLayouts(page, ready.slice(1), ready);
      }

      await pickTime(page, "Last 5 minutes");
      await page.goto(`${strobe.url}/${path}`);
      await expectTexts(statText(page, "Seconds"), ["300"]);
      await page.goto(`${strobe.url}/${path}?${WINDOW}`);
      await expectTexts(statText(page, "Seconds"), ["600"]);
    },
    { axe: true },
  );
});

test("a shared link has the time and the variables on screen, which a phone folds away", async () => {
  const list = [{ name: "site", type: "custom", query: "north,süd" }];
  const path = await dashboardOf([statOf("End", "vector($__to % 1e6)"), statOf("Jobs", 'sum(jobs{site="$site"})')], {
    templating: { list },
    time: { from: "now-1h", to: "now" },
  });
  await visit(
    path,
    async (page) => {
      const shared = async () =>
        Object.fromEntries(new URLSearchParams((await page.locator(".copyable pre").textContent()).split("?")[1]));
      await expectTexts(statText(page, "Jobs"), ["30"]);
      await button(page, "Share").click();
      const { from, to } = await shared();
      assert.equal(to - from, 60 * MINUTE_MS);
      await expectTexts(statText(page, "End"), [String(to % 1e6)]);
      await checkLayouts(page, "share", "dialog");
      await page.getByRole("switch", { name: "Absolute time" }).click();
      await page.getByRole("dialog").getByText("Last 1 hour").waitFor();
      assert.deepEqual(await shared(), { from: "now-1h", to: "now", "var-site": "north" });
      await button(page, "Close").click();

      await page.setViewportSize(PHONE);
      await page.locator(".variable").waitFor({ state: "hidden" });
      await button(page, "Options north").click();
      await page.locator(".variable").waitFor();
    },
    { axe: true },
  );
});

test("times are shown and read in the chosen zone, or else in the dashboard's", async () => {
  const local = (ms, timeZone) => new Date(ms).toLocaleString("sv", { timeZone });
  const fieldConfig = { defaults: { unit: "dateTimeAsIso" } };
  const path = await dashboardOf([statOf("Start", "vector($__from)", "last", { fieldConfig })], {
    timezone: "America/New_York",
  });
  await visit(
    `${path}?${WINDOW}`,
    async (page) => {
      await expectTexts(statText(page, "Start"), [local(FROM_MS, "America/New_York")]);
      await pickTime(page, "Time zone…");
      await page.getByLabel("Show times in").selectOption("Australia/Darwin");
      await button(page, "Apply").click();
      await expectTexts(statText(page, "Start"), [local(FROM_MS, "Australia/Darwin")]);

      await page.goto(`${strobe.url}/#/logs?filter=label:service_name=shop`);
      await heading(page, "600 matching lines");
      await page.reload();
      await expectTexts(page.locator("#time-zone"), ["UTC+09:30"]);
      await pickTime(page, "Custom…");
      await page.getByLabel("From", { exact: true }).fill(local(TO_MS - 20_000, "Australia/Darwin"));
      await button(page, "Show").click();
      await heading(page, "20 lines");
      assert.equal(
        await page.locator(".log-line time").first().getAttribute("title"),
        `${local(TO_MS - 500, "Australia/Darwin")}.500`,
      );
      await picker(page).click();
      await checkLayouts(page, "picker", ".popover-box");
    },
    { axe: true },
  );
});
