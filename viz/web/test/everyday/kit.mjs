// The server, the browser and the data that the tests of everyday tasks share.

import assert from "node:assert/strict";
import { after } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { checkAccessibility, launch, untilFitsWidth, visitPage } from "../browser-kit.mjs";
import { panelNamed, panelOf, saveDashboard } from "../dashboard-kit.mjs";
import { startStrobe, until } from "../strobe-kit.mjs";

export const MINUTE_MS = 60_000;
export const TO_MS = Math.floor(Date.now() / MINUTE_MS) * MINUTE_MS - 5 * MINUTE_MS;
export const FROM_MS = TO_MS - 10 * MINUTE_MS;
export const WINDOW = `from=${FROM_MS}&to=${TO_MS}`;
export const LAPTOP = { width: 1280, height: 800 };
export const PHONE = { width: 360, height: 760 };
export const LOKI = { datasource: { type: "loki" } };

/** It is noon in the browser, so no test crosses midnight, which would change "today" and the width of dates. */
const HOURS_BEHIND = new Date().getUTCHours() - 12;
const NOON_ZONE = `Etc/GMT${HOURS_BEHIND < 0 ? "" : "+"}${HOURS_BEHIND}`;

export const [strobe, kit] = await Promise.all([startStrobe({ args: ["--default-rules", "false"] }), launch()]);
after(() => Promise.all([kit.close(), strobe.stop()]));

await strobe.writeAll([
  series("slow_total", { instance: "db-1.example.org:9187" }, 60, (second) => 2 * second),
  series("jobs", { site: "north", instance: "web-1" }, 60, () => 10),
  series("jobs", { site: "north", instance: "web-2" }, 60, () => 20),
  series("jobs", { site: "süd", instance: "web-3" }, 60, () => 5),
]);

// One line a second, also before and after the window.
const shopLine = (i) =>
  `level=${i % 10 ? "info" : "error"} msg="order placed" order=${i} path=/api/v2/checkout took=12ms customer=c-${i}`;
await pushLines(
  { service_name: "shop", instance: "web-1" },
  times(1000, (i) => [FROM_MS - 200_000 + i * 1000 + 500, shopLine(i)]),
);

export function times(count, make) {
  return Array.from({ length: count }, (_, i) => make(i));
}

/** The 30 minutes up to `TO_MS`. The window begins at second 1,200. */
export function series(name, labels, intervalS, valueAt) {
  const sample = (i) => [TO_MS + (i * intervalS - 1800) * 1000, valueAt(i * intervalS)];
  return { labels: { __name__: name, ...labels }, samples: times(1800 / intervalS + 1, sample) };
}

export async function pushLines(stream, lines) {
  const response = await fetch(`${strobe.url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "content-type": "application/json", connection: "close" },
    body: JSON.stringify({ streams: [{ stream, values: lines.map(([ms, text]) => [`${ms}000000`, text]) }] }),
  });
  assert.ok(response.ok, await response.text());
}

export const visit = (path, act, options) =>
  visitPage(kit.browser, path, act, { at: strobe.url, viewport: LAPTOP, timezoneId: NOON_ZONE, ...options });
export const button = (scope, name) => scope.getByRole("button", { name, exact: true });
export const heading = (page, name) => page.getByRole("heading", { name, exact: true }).waitFor();
export const statText = (page, title) => panelNamed(page, title).locator(".value-text");

export function statOf(title, expr, calculation = "lastNotNull", more = {}) {
  const options = { reduceOptions: { calcs: [calculation] }, textMode: "value" };
  return panelOf("stat", title, expr, { options, fieldConfig: { defaults: { unit: "none" } }, ...more });
}

/** Saves up to 12 panels so that all are in view. Returns the path of the page. */
export function dashboardOf(panels, fields = {}) {
  const place = (panel, i) => ({ ...panel, id: i + 1, gridPos: { x: (i % 4) * 6, y: (i >> 2) * 5, w: 6, h: 5 } });
  return saveDashboard(strobe, { panels: panels.map(place), ...fields });
}

export async function expectTexts(locator, expected) {
  let shown;
  await until("the texts are shown", async () => {
    shown = await locator.allTextContents();
    return isDeepStrictEqual(shown, expected);
  }).catch(() => assert.deepEqual(shown, expected, `${locator}: ${JSON.stringify(shown)}`));
}

/** Runs axe on a dark phone and a light laptop. Pictures have the other 2 combinations too. */
export async function checkLayouts(page, name, ready) {
  const folder = process.env.STROBE_SCREENS;
  for (const viewport of [PHONE, LAPTOP]) {
    for (const colorScheme of folder ? ["dark", "light"] : [viewport === PHONE ? "dark" : "light"]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize(viewport);
      await page.locator('[aria-label="Zoom in"]').waitFor({ state: viewport === PHONE ? "detached" : "attached" });
      await untilFitsWidth(page);
      await checkAccessibility(page, ready);
      if (folder) await page.screenshot({ path: `${folder}/${name}-${viewport.width}-${colorScheme}.png` });
    }
  }
}
