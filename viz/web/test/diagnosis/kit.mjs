// The server, the browser and the functions that the tests of diagnosing a problem share.
//
// The agent of `HOST` has only just started, so its past is free: each test writes its own there.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after } from "node:test";
import { checkAccessibility, hostPath, launch, untilFitsWidth, visitPage } from "../browser-kit.mjs";
import { startStrobe, until } from "../strobe-kit.mjs";

export const HOST = "web-1";
export const MIB = 2 ** 20;
export const GIB = 2 ** 30;
export const MINUTE_MS = 60_000;
export const HOUR_MS = 3_600_000;
/** The end of the written past. It lies on a step of every chart of a day or less. */
export const PAST_MS = Math.floor(Date.now() / HOUR_MS) * HOUR_MS - HOUR_MS;
const UNITS = { "%": 0.01, B: 1, KiB: 1024, MiB: MIB, GiB: GIB, TiB: 2 ** 40 };

/** A node_exporter whose page a test sets. It fails while `page` is null. */
export const exporter = { page: () => "node_memory_MemTotal_bytes 1\n", address: "" };
const server = createServer((_, response) =>
  response.writeHead(exporter.page ? 200 : 503, { "content-type": "text/plain" }).end(exporter.page?.()),
);
await once(server.listen(0, "127.0.0.1"), "listening");
exporter.address = `127.0.0.1:${server.address().port}`;

const scraping = {
  global: { scrape_interval: "1s" },
  scrape_configs: [{ job_name: "nodes", static_configs: [{ targets: [exporter.address] }] }],
};
const args = ["--default-rules", "false", "--set", "broker.check_interval=1s", "--set", "broker.check_strikes=1"];
const env = { STROBE_INSTANCE: HOST, STROBE_CONTAINERS: "false" };
export const [strobe, kit] = await Promise.all([startStrobe({ args, scraping, env }), launch()]);
after(async () => {
  server.close().closeAllConnections();
  await Promise.all([kit.close(), strobe.stop()]);
});
await until("the host reports", async () => (await strobe.get("hosts")).some(({ state }) => state === "fresh"));

export const visit = (path, act, options) => visitPage(kit.browser, path, act, { at: strobe.url, ...options });
export const hostBetween = (fromMs, toMs) => hostPath(strobe.url, HOST, `from=${fromMs}&to=${toMs}`);
export const button = (scope, name) => scope.getByRole("button", { name, exact: true });
export const link = (scope, name) => scope.getByRole("link", { name, exact: true });

/** Returns a function that makes series of `HOST` up to `toMs`. Its `valueAt` takes the seconds since their start. */
export function seriesOver({ toMs, seconds, intervalS }) {
  const times = Array.from({ length: seconds / intervalS + 1 }, (_, i) => i * intervalS);
  return (name, labels, valueAt) => ({
    labels: { __name__: name, instance: HOST, job: "node", ...labels },
    samples: times.map((second) => [toMs + (second - seconds) * 1000, valueAt(second)]),
  });
}

let containersWritten;

/** Writes the last 10 minutes of 2 containers, once. `api` is throttled at its limit. */
export function writeContainers() {
  const series = seriesOver({ toMs: Date.now(), seconds: 600, intervalS: 1 });
  const container = (labels, { cores, quota, throttled }) => {
    const gauge = (name, value) => series(`container_${name}`, labels, () => value);
    const counter = (name, rate) => series(`container_cpu_${name}_total`, labels, (second) => rate * (1000 + second));
    return [
      gauge("last_seen", 1),
      gauge("memory_working_set_bytes", 300 * MIB),
      gauge("spec_memory_limit_bytes", quota && 512 * MIB),
      gauge("spec_cpu_quota", quota),
      gauge("spec_cpu_period", 100_000),
      counter("usage_seconds", cores),
      ...(quota ? [counter("cfs_periods", 10), counter("cfs_throttled_periods", 10 * throttled)] : []),
    ];
  };
  containersWritten ??= strobe.writeAll([
    ...container({ name: "api", image: "shop/api:4" }, { cores: 0.48, quota: 50_000, throttled: 0.4 }),
    ...container({ name: "db", image: "postgres:17", instance: "db-2" }, { cores: 2, quota: 0 }),
  ]);
  return containersWritten;
}

/** The only value of an instant query, or undefined if it has none. */
export async function promql(query, atMs = Date.now()) {
  const url = `${strobe.url}/api/v1/query?${new URLSearchParams({ query, time: atMs / 1000 })}`;
  const { data, error } = await (await fetch(url, { headers: { connection: "close" } })).json();
  assert.ok(data?.result.length <= 1, `${query}: ${error ?? "several series"}`);
  return data.result[0] && Number(data.result[0].value[1]);
}

/** Asserts that the first number of a text, such as `2.45 GiB`, is `expected` as far as it is printed. */
export function assertShows(text, expected, tolerance = 0.006) {
  const [, number, unit] = /(\d[\d.]*) ?(%|[KMGT]iB|B)?/.exec(text ?? "") ?? [];
  const shown = Number(number) * (UNITS[unit] ?? 1);
  assert.ok(Math.abs(shown - expected) <= tolerance * Math.abs(expected), `"${text}" is not ${expected}`);
}

/** Waits until a table has rows, and returns them as objects whose keys are the headings. The first is `name`. */
export async function readTable(table) {
  await table.locator("tbody th").first().waitFor();
  return table.evaluate(({ tHead, tBodies }) => {
    const headings = [...tHead.rows[0].cells].map((cell, i) => (i === 0 ? "name" : cell.textContent));
    const rows = [...tBodies[0].rows].filter(({ cells }) => cells.length === headings.length);
    return rows.map(({ cells }) => Object.fromEntries(headings.map((heading, i) => [heading, cells[i].innerText])));
  });
}

/** Waits until the first column of a table begins with `names`. */
export function expectFirstRows(table, names) {
  return until(`the table begins with ${names}`, async () => {
    const shown = (await readTable(table)).map(({ name }) => name);
    return `${shown.slice(0, names.length)}` === `${names}`;
  });
}

/** Runs axe on a dark phone and a light laptop. With STROBE_SCREENS=FOLDER, it saves all 4 combinations instead. */
export async function checkLayouts(page, name, ready) {
  const folder = process.env.STROBE_SCREENS;
  for (const [width, usual] of [
    [360, "dark"],
    [1280, "light"],
  ]) {
    for (const colorScheme of folder ? ["dark", "light"] : [usual]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 900 });
      await untilFitsWidth(page);
      await checkAccessibility(page, ready);
      if (folder) await savePicture(page, `${folder}/${name}-${width}-${colorScheme}.png`);
    }
  }
}

/** Charts are drawn when they come into view, and a tall window brings all of them. */
async function savePicture(page, path) {
  const size = page.viewportSize();
  await page.setViewportSize({ ...size, height: await page.evaluate(() => document.scrollingElement.scrollHeight) });
  await page.waitForTimeout(700);
  await page.screenshot({ path });
  await page.setViewportSize(size);
}
