// Measures the time from opening a dashboard's URL until its visible panels are drawn, at 1280 × 900.
//
//   STROBE_PROGRAMS=target/release node test/dashboard-speed.mjs FILE [URL]
//
// Without URL it starts a Strobe. It then stores the current values of that machine's node_* metrics over the last
// 24 hours, so that the panels draw full charts. Each run has a new browser context, with an empty cache.

import { readFileSync } from "node:fs";
import { launch } from "./browser-kit.mjs";
import { areVisiblePanelsDrawn } from "./dashboard-kit.mjs";
import { clientOf, startStrobe, until } from "./strobe-kit.mjs";

const RUN_COUNT = 7;
const HISTORY_MS = 24 * 3_600_000;
const HISTORY_STEP_MS = 15_000;
/** What the first screen of Node Exporter Full reads. */
const HISTORY_METRICS =
  "node_(cpu_seconds|memory|load|pressure|filesystem_(size|avail)|network_(receive|transmit)_bytes|time_s|boot|uname).*";

const [file, givenUrl] = process.argv.slice(2);
if (!file) throw new Error("Usage: node test/dashboard-speed.mjs FILE [URL]");

const strobe = givenUrl
  ? { url: givenUrl, ...clientOf(givenUrl) }
  : await startStrobe({ args: ["--default-rules", "false"] });
const chromium = await launch({ full: true });
try {
  const instance = givenUrl ? null : await storeHistory();
  const { uid } = await strobe.postJson("dashboards/import?overwrite=true", { text: readFileSync(file, "utf8") });
  const query = instance ? `?var-job=${instance}&var-node=${instance}` : "";

  const times = [];
  for (let run = 1; run <= RUN_COUNT; run += 1) {
    const { ms, panels, empty, failed } = await measure(`${strobe.url}/#/d/${uid}${query}`);
    console.log(`run ${run}: ${ms} ms, ${panels} panels drawn, ${empty} of them without data, ${failed} failed`);
    times.push(ms);
  }
  console.log(`median: ${times.sort((a, b) => a - b)[RUN_COUNT >> 1]} ms`);
} finally {
  await chromium.close();
  await strobe.stop?.();
}

async function measure(url) {
  const context = await chromium.browser.newContext({ viewport: { width: 1280, height: 900 } });
  const page = await context.newPage();

  // The page takes the time itself, after the frame that shows the last panel.
  await page.addInitScript(`window.drawnMs = new Promise((resolve) => {
    const check = () => (${areVisiblePanelsDrawn})() ? setTimeout(() => resolve(performance.now())) : requestAnimationFrame(check);
    requestAnimationFrame(check);
  })`);
  await page.goto(url, { waitUntil: "commit" });
  const ms = Math.round(await page.evaluate(() => window.drawnMs));

  const drawn = page.locator('.panel-card[data-state="drawn"]');
  const failed = await page.locator('.panel-card[data-state="failed"]').count();
  const result = {
    ms,
    failed,
    panels: await drawn.count(),
    empty: await drawn.filter({ hasText: /No data|N\/A/ }).count(),
  };
  await context.close();
  return result;
}

/** Returns the name of the job and instance that it stored. */
async function storeHistory() {
  const query = new URLSearchParams({ query: `{__name__=~"${HISTORY_METRICS}"}` });
  const series = await until("the agent has sent samples", async () => {
    const { result } = (await (await fetch(`${strobe.url}/api/v1/query?${query}`)).json()).data;
    return result.some(({ metric }) => metric.__name__ === "node_uname_info") && result;
  });

  const name = "history";
  const count = HISTORY_MS / HISTORY_STEP_MS;
  const endMs = Date.now();
  for (const { metric, value } of series) {
    // A counter grows at an uneven pace.
    const valueAt = (index) =>
      Number(value[1]) * (metric.__name__.endsWith("_total") ? (index + Math.sin(index / 40) * 20 + 20) / count : 1);
    const samples = Array.from({ length: count }, (_, index) => [
      endMs - (count - index) * HISTORY_STEP_MS,
      valueAt(index),
    ]);
    await strobe.write({ ...metric, job: name, instance: name }, samples);
  }
  return name;
}
