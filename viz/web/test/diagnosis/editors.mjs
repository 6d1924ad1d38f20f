// The calendar of the time picker, the query builder outside Explore, and the width of the pages.

import assert from "node:assert/strict";
import test from "node:test";
import { pickTime, untilFitsWidth } from "../browser-kit.mjs";
import { panelOf, saveDashboard } from "../dashboard-kit.mjs";
import { button, checkLayouts, HOST, strobe, visit } from "./kit.mjs";

const field = (scope, label) => scope.getByLabel(label, { exact: true });

test("one date in the calendar means that day, and two mean the days between them", async () => {
  const act = async (page) => {
    const show = async (from, to) => {
      await button(page, "Show").click();
      await page.waitForURL(new RegExp(`from=${Date.parse(from)}&to=${Date.parse(to) - 1}`));
    };

    // A link with one date as both ends was taken for an empty range.
    await button(page, "2020-03-10").waitFor();

    // Berlin's clocks go forward on this day, which has 23 hours.
    await pickTime(page, "Custom…");
    await button(page, "29 March 2020").click();
    await checkLayouts(page, "calendar", ".calendar");
    await show("2020-03-29T00:00+01:00", "2020-03-30T00:00+02:00");
    await button(page, "2020-03-29").waitFor();

    await pickTime(page, "Custom…");
    await button(page, "30 March 2020").click();
    await page.keyboard.press("ArrowDown");
    await page.locator('[aria-label="6 April 2020"]:focus').waitFor();
    await page.keyboard.press("Enter");
    await show("2020-03-30T00:00+02:00", "2020-04-07T00:00+02:00");
  };
  await visit("#/explore?from=2020-03-10&to=2020-03-10", act, { axe: true, timezoneId: "Europe/Berlin" });
});

test("the panel editor and the rule editor have the builder, and complete names", async () => {
  const path = await saveDashboard(strobe, { panels: [panelOf("stat", "Load", "node_load1")] });
  const act = async (page) => {
    const build = async (metric) => {
      await page.getByRole("switch", { name: "Builder" }).click();
      await field(page.locator(".explore-builder"), "Metric").fill(metric);
    };
    const editor = page.locator(".cm-content");

    await button(page, "Menu of Load").press("Enter");
    await button(page.locator(".popover-box"), "Edit").click();
    await build("node_intr_total");
    await editor.filter({ hasText: "rate(node_intr_total[5m])" }).waitFor();
    await checkLayouts(page, "panel-builder", ".explore-builder");
    await button(page, "Cancel").click();
    await button(page, "Discard").click();
    await button(page, "Add panel").waitFor();

    await page.goto(`${strobe.url}/#/alerts/new-rule`);
    await page.getByRole("radio", { name: "PromQL" }).check();
    await editor.pressSequentially("node_load1");
    await page.getByRole("option", { name: /^node_load15/ }).waitFor();
    await editor.pressSequentially(" > 8");
    await build("node_load5");
    await editor.filter({ hasText: /^node_load5 > 8$/ }).waitFor();
    await page.locator(".rehearsal", { hasText: "node_load5" }).waitFor();
    await checkLayouts(page, "rule-builder", ".explore-builder");
  };

  // The rehearsal is refused while the expression is half typed.
  await visit(path, act, { axe: true, tolerate: /status of 4/ });
});

// A range across midnight is labelled with 2 dates, which did not wrap and made a host's page scroll sideways.
test("a time range across midnight fits a phone", async () => {
  const range = `from=${Date.parse("2020-12-31T23:50Z")}&to=${Date.parse("2021-01-01T00:00Z")}`;
  const dashboard = await saveDashboard(strobe, { panels: [] });
  const act = async (page) => {
    await button(page, "2020-12-31 23:50:00 – 2021-01-01 00:00:00").waitFor();
    await untilFitsWidth(page);
  };
  for (const path of [`#/host/instance:${HOST}`, dashboard, "#/explore", "#/logs", "#/changes"])
    await visit(`${path}?${range}`, act, { viewport: { width: 360, height: 760 }, timezoneId: "UTC" });
});

test("all pages have one width on a wide screen", async () => {
  const dashboard = await saveDashboard(strobe, { panels: [] });
  const paths = ["#/", `#/host/instance:${HOST}`, "#/dashboards", dashboard, "#/explore", "#/alerts", "#/targets"];
  const act = async (page) => {
    for (const path of paths) {
      await page.goto("about:blank");
      await page.goto(`${strobe.url}/${path}`);
      const width = await page.waitForFunction(() => document.querySelector("main > .page")?.offsetWidth);
      assert.equal(await width.jsonValue(), 1680, path);
    }
  };
  await visit("#/cluster", act, { viewport: { width: 1920, height: 600 } });
});
