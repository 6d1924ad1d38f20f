// Editing a panel without its JSON.

import assert from "node:assert/strict";
import test from "node:test";
import { panelNamed, panelOf, panelsDrawn } from "../dashboard-kit.mjs";
import { button, checkLayouts, dashboardOf, expectTexts, times, visit, WINDOW } from "./kit.mjs";

const field = (scope, label) => scope.getByLabel(label, { exact: true });

async function editPanel(page, title, tab) {
  await button(page, `Menu of ${title}`).press("Enter");
  await button(page.locator(".popover-box"), "Edit").click();
  await page.getByRole("radio", { name: tab }).check();
}

async function saveAndReload(page) {
  await button(page, "Save").click();
  await button(page.getByRole("dialog"), "Save").click();
  await button(page, "Share").waitFor();
  await page.reload();
}

test("a legend sets a series' colour, and a form its overrides", async () => {
  const targets = [{ expr: "sum by (site) (jobs)", legendFormat: "{{site}}" }];
  const path = await dashboardOf([
    panelOf("timeseries", "Chart", [], { targets, options: { legend: { calcs: ["max"] } } }),
    panelOf("graph", "Old", [], { targets, aliasColors: { north: "red" } }),
    panelOf("piechart", "Pie", [], { targets }),
  ]);
  await visit(
    `${path}?${WINDOW}`,
    async (page) => {
      for (const title of ["Chart", "Old", "Pie"]) {
        await button(panelNamed(page, title), "Colour of north").click();
        await field(page, "Custom colour").fill("#aa00cc");
        if (title === "Chart") await checkLayouts(page, "colour", "dialog");
        await button(page, "Apply").click();
        await page.getByText("Unsaved changes").waitFor();
      }

      await editPanel(page, "Chart", "Overrides");
      await button(page, "Add override").click();
      const override = page.getByRole("region", { name: "Override 2" });
      await field(override, "Field").selectOption("süd");
      for (const [label, text] of Object.entries({ "Display name": "South", Decimals: "2" })) {
        await button(override, "Add property").click();
        await button(override, label).click();
        await field(override, label).fill(text);
      }
      await checkLayouts(page, "overrides", ".step-card");
      await button(page, "Apply").click();

      await saveAndReload(page);
      await expectTexts(panelNamed(page, "Chart").locator(".name, .value"), ["north", "30", "South", "5.00"]);
      await panelsDrawn(page);
      const colors = await button(page, "Colour of north")
        .locator("i")
        .evaluateAll((all) => all.map(({ style }) => style.backgroundColor));
      assert.deepEqual(
        colors,
        times(3, () => "rgb(170, 0, 204)"),
      );
    },
    { axe: true },
  );
});

test("forms filter, group, calculate, sort and organize a table", async () => {
  const path = await dashboardOf([
    panelOf("table", "Table", [], { targets: [{ expr: "jobs", format: "table", instant: true }] }),
  ]);
  await visit(
    `${path}?${WINDOW}`,
    async (page) => {
      const step = page.locator(".step-card").last();
      const add = async (name, { choose = {}, type = {} }) => {
        await button(page, "Add transformation").click();
        await button(page, name).click();
        await step.locator("h3", { hasText: name }).waitFor();
        for (const [label, value] of Object.entries(choose)) await field(step, label).selectOption(value);
        for (const [label, value] of Object.entries(type)) await field(step, label).fill(value);
      };

      await editPanel(page, "Table", "Transformations");
      await add("Filter by value", { choose: { Field: "Value", Condition: "notEqual" }, type: { Value: "10" } });
      await add("Group by", { choose: { site: "groupby", Value: "sum" } });
      await add("Add field from calculation", { type: { Left: "Value (sum)", Right: "2.5" } });
      await add("Sort by", { choose: { Field: "Value (sum)" } });
      await add("Organize fields", { type: { "Value (sum) / 2.5": "Share of jobs" } });
      await field(step, "Field Value (sum)").getByRole("switch").click();
      await checkLayouts(page, "transformations", ".step-card");
      await button(page, "Apply").click();

      await saveAndReload(page);
      await expectTexts(page.locator(".table-panel :is(th, td)"), ["site", "Share of jobs", "süd", "2", "north", "8"]);
    },
    { axe: true },
  );
});
