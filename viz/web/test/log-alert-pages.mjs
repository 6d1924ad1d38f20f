// Rules over logs in real Chromium, from the form to the lines of an alert. Build the program first.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { checkAccessibility, launch, visitPage } from "./browser-kit.mjs";
import { startStrobe } from "./strobe-kit.mjs";

const LINE = "panic: <img src=x> in the cart";

let kit;
let strobe;

before(async () => {
  strobe = await startStrobe({ args: ["--no-agent", "--default-rules", "false"] });
  kit = await launch();
  const values = [[`${Date.now() - 30_000}000000`, LINE]];
  const response = await fetch(`${strobe.url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ streams: [{ stream: { service_name: "shop" }, values }] }),
  });
  assert.ok(response.ok);
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
});

const visit = (path, act, options) => visitPage(kit.browser, path, act, { at: strobe.url, ...options });
const field = (page, name) => page.getByRole("textbox", { name, exact: true });
const choose = (page, name) => page.getByRole("radio", { name, exact: true }).check();
const rehearsed = (page, text) => page.locator(".rehearsal:not([data-busy])", { hasText: text }).waitFor();

/** `STROBE_SCREENS=FOLDER` keeps a picture of each checked page. */
async function check(page, ready, name) {
  await checkAccessibility(page, ready);
  if (process.env.STROBE_SCREENS)
    await page.screenshot({ path: `${process.env.STROBE_SCREENS}/${name}.png`, fullPage: true });
}

test("the form rehearses each kind, and its keyword rule shows the line as text", async () => {
  await visit(
    "#/alerts/new-rule",
    async (page) => {
      await choose(page, "Logs");
      for (const [kind, expression] of [
        ["New pattern", "strobe_log_new_pattern"],
        ["Pattern anomaly", "strobe_log_pattern_lines_total"],
        ["Rate", "> 100"],
      ]) {
        await choose(page, kind);
        await rehearsed(page, expression);
        await rehearsed(page, "would not have fired");
      }
      await choose(page, "Absence");
      await field(page, "Time window").fill("10s");
      await rehearsed(page, "would have fired once");

      await choose(page, "Keyword");
      await field(page, "Time window").fill("1h");
      await field(page, "Text").fill("PANIC");
      await rehearsed(page, "would not have fired");
      await page.getByLabel("Match", { exact: true }).selectOption("any-case");
      await field(page, "Name").fill("Panic");
      await rehearsed(page, "Panic would have fired once");
      await check(page, ".rehearsal canvas", "form");
      await page.getByRole("button", { name: "Save rule" }).click();
      await page.getByRole("link", { name: "1 firing" }).waitFor();

      // The stored rule opens in the form again.
      await page.goto(`${strobe.url}/#/alerts/edit-rule?file=Panic.yml`);
      assert.equal(await field(page, "Text").inputValue(), "PANIC");
      await page.setViewportSize({ width: 360, height: 800 });
      await check(page, ".rehearsal:not([data-busy]) .totals", "form-phone");
    },
    { axe: true },
  );

  for (const [width, colorScheme] of [
    [1280, "light"],
    [360, "dark"],
  ]) {
    const act = async (page) => {
      await page.locator(".alert .entry-title button").click();
      await page.locator(".alert-lines li", { hasText: LINE }).waitFor();
      await page.locator(".chart .legend", { hasText: "shop" }).waitFor();
      await check(page, ".alert-lines", `alert-${width}`);
      await page.getByRole("link", { name: "Open in Logs" }).click();
      await page.locator(".log-line", { hasText: LINE }).waitFor();
    };
    await visit("#/alerts", act, { axe: true, viewport: { width, height: 900 }, colorScheme });
  }
});

test("Explore turns LogQL into a rule", async () => {
  for (const [query, kind] of [
    ['{service_name="shop"} |= "cart"', "Keyword"],
    ['sum(count_over_time({service_name="shop"}[5m]))', "LogQL"],
  ]) {
    await visit(`#/explore?${new URLSearchParams({ q: query, language: "logql" })}`, async (page) => {
      await page.getByRole("link", { name: "Create alert rule" }).click();
      await rehearsed(page, "would have fired once");
      assert.ok(await page.getByRole("radio", { name: kind, exact: true }).isChecked());
    });
  }
});

test("a rule whose parser reads no line is marked in the form and in the list", () => {
  const expr = 'sum(count_over_time({service_name="shop"} | json | status >= 500 | __error__="" [5m]))';
  return visit(`#/alerts/new-rule?${new URLSearchParams({ expr, language: "logql" })}`, async (page) => {
    await field(page, "Name").fill("Blind");
    await rehearsed(page, "Blind cannot fire");
    await page.getByRole("button", { name: "Save rule" }).click();
    await page.getByRole("dialog").getByText("Blind cannot fire").waitFor();
    await page.getByRole("button", { name: "Save anyway" }).click();
    await page.locator(".rule", { hasText: "Blind" }).getByText("Unknown", { exact: true }).waitFor();
  });
});
