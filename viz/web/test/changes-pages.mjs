// "What changed?" against a real Strobe: a fault is written among steady series, and the page must lead to it.
// With STROBE_SCREENS=FOLDER, it saves screenshots.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { checkAccessibility, launch, visitPage } from "./browser-kit.mjs";
import { clientOf, startStrobe } from "./strobe-kit.mjs";

const STEP_MS = 5000;
const to = Math.floor(Date.now() / 60_000) * 60_000 - 60_000;
const from = to - 120_000;
const range = `from_ms=${from}&to_ms=${to}`;
const ERROR_LINE = "level=error msg=<img src=x onerror=alert(1)> pool exhausted";
const ODD_HOST = 'db"(1)\\';

let strobe;
let kit;

/** 20 minutes of a series that is `usual(step)` before the range and `during(step)` in it. Null is no sample. */
function series(name, labels, usual, during = usual) {
  let total = 0;
  const samples = Array.from({ length: 241 }, (_, step) => {
    const ms = to - (240 - step) * STEP_MS;
    const value = ms > from ? during(step) : usual(step);
    total += (value * STEP_MS) / 1000;
    return value !== null && [ms, name.endsWith("_total") ? total : value];
  });
  return { labels: { __name__: name, job: "app", ...labels }, samples: samples.filter(Boolean) };
}

function logStream(labels, line, fromMs) {
  const times = Array.from({ length: (to - fromMs) / 1000 }, (_, second) => fromMs + second * 1000 + 500);
  return { stream: labels, values: times.map((ms) => [`${ms}000000`, line]) };
}

before(async () => {
  strobe = await startStrobe({});
  const web = { instance: "web-1", team: "shop" };
  const db = { instance: ODD_HOST, team: "bank" };
  const level = (value) => () => value;
  const noisy = (value) => (step) => value * (1 + 0.1 * Math.sin(step * step));
  await strobe.writeAll([
    series("http_errors_total", { ...web, code: "500" }, level(2), level(40)),
    series("http_errors_total", { ...web, code: "503" }, level(2), level(6)),
    series("http_requests_total", web, noisy(300)),
    series("backup_running", web, (step) => Number(step % 36 < 6)),
    series("cache_size_bytes", web, noisy(3e9), noisy(1.5e9)),
    series("worker_jobs_total", web, noisy(9), level(null)),
    series("pool_waiting", db, noisy(3), noisy(90)),
  ]);

  const streams = [
    logStream({ ...web, service_name: "checkout" }, "level=info msg=ok", to - 1_200_000),
    logStream({ ...web, service_name: "nginx" }, "level=info msg=ok", to - 1_200_000),
    logStream({ ...web, service_name: "checkout", pod: "b" }, ERROR_LINE, from),
    logStream({ ...db, service_name: "postgres" }, "level=error msg=deadlock", from),
  ];
  const headers = { "content-type": "application/json" };
  const pushed = await fetch(`${strobe.url}/loki/api/v1/push`, {
    method: "POST",
    headers,
    body: JSON.stringify({ streams }),
  });
  assert.equal(pushed.status, 204);
  kit = await launch();
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
});

const visit = (query, act, options) =>
  visitPage(kit.browser, `#/changes?${query}`, act, { at: strobe.url, ...options });
const rowsOf = (section, source) => section.locator(`.change[data-source=${source}]`);
const brief = ({ metric, kind, similar_count }) => `${metric} ${kind} ${similar_count}`;

test("the API ranks the faults, and leaves out what is steady or periodic", async () => {
  const { host, fleet } = await strobe.get(`changes?${range}&instance=web-1`);
  assert.deepEqual(host.series.map(brief), [
    "http_errors_total rose 1",
    "worker_jobs_total vanished 0",
    "cache_size_bytes fell 0",
  ]);
  assert.deepEqual([host.series[0].before, host.series[0].during, host.series[0].labels.code], [2, 40, "500"]);
  assert.deepEqual(
    host.logs.map((it) => [it.service_name, it.is_errors, it.example]),
    [["checkout", true, ERROR_LINE]],
  );
  assert.deepEqual(
    host.patterns.map((it) => [it.service_name, it.kind, it.level, it.example]),
    [["checkout", "appeared", "error", ERROR_LINE]],
  );
  assert.deepEqual(fleet.series.map(brief), ["pool_waiting rose 0"]);
  assert.equal(fleet.logs[0].instance, ODD_HOST);

  const ask = new URLSearchParams({ query: host.series[0].query, time: to / 1000 });
  const { data } = await (await fetch(`${strobe.url}/api/v1/query?${ask}`)).json();
  assert.equal(Number(data.result[0].value[1]), 40, "the query of a result gives its number");
});

test("a key that is limited by labels learns nothing of other hosts", async () => {
  const created = await strobe.command("key", "create", "shop", "--role", "viewer", "--only", 'team="shop"');
  const shop = clientOf(strobe.url, { authorization: `Bearer ${created.match(/strobe_\S+/)[0]}` });
  const report = await shop.get(`changes?${range}`);
  assert.equal(report.fleet.series[0].metric, "http_errors_total");
  assert.doesNotMatch(JSON.stringify(report), /pool_waiting|postgres|bank|db\\/);

  const { host } = await shop.get(`changes?${range}&instance=${encodeURIComponent(ODD_HOST)}`);
  assert.deepEqual([host.series_count, host.series, host.logs, host.patterns], [0, [], [], []]);
});

test("the page shows the API's numbers, and links to the queries behind them", () =>
  visit(`from=${from}&to=${to}&instance=web-1`, async (page) => {
    const { host } = await strobe.get(`changes?${range}&instance=web-1`);
    const section = page.getByRole("region", { name: "On web-1" });
    const first = rowsOf(section, "series").first();
    assert.equal(await first.locator(".before").textContent(), `${host.series[0].before}/s`);
    assert.equal(await first.locator(".during").textContent(), `${host.series[0].during}/s`);
    assert.deepEqual(
      await rowsOf(section, "series").locator(".change-name > b").allTextContents(),
      host.series.map((it) => it.metric),
    );
    assert.equal(await rowsOf(section, "stream").locator("code").textContent(), ERROR_LINE);
    assert.equal(await rowsOf(section, "pattern").locator("code").textContent(), host.patterns[0].pattern);

    const queryOf = async (row, name) =>
      new URLSearchParams((await row.getByRole("link", { name }).getAttribute("href")).replace(/.*?\?/, "")).get("q");
    assert.equal(await queryOf(first, /^Explore/), host.series[0].query);
    assert.equal(await queryOf(rowsOf(section, "stream"), /^Logs/), host.logs[0].query);

    await page.getByRole("link", { name: ODD_HOST }).first().click();
    await page
      .getByRole("region", { name: `On ${ODD_HOST}` })
      .locator("b", { hasText: "pool_waiting" })
      .waitFor();
  }));

test("the best changes come first whatever their kind, and similar series can be opened", () =>
  visit(
    `from=${from}&to=${to}&instance=web-1`,
    async (page) => {
      const { host } = await strobe.get(`changes?${range}&instance=web-1`);
      const section = page.getByRole("region", { name: "On web-1" });
      await section.waitFor();
      const unlisted = { series: [...host.series], stream: [...host.logs], pattern: [...host.patterns] };
      const sources = await section.locator(".change").evaluateAll((rows) => rows.map((row) => row.dataset.source));
      const scores = sources.map((source) => unlisted[source].shift().score);
      assert.deepEqual(
        scores,
        [...scores].sort((a, b) => b - a),
      );

      await section.getByRole("button", { name: "1 more series of this metric changed" }).click();
      const similar = rowsOf(section, "similar");
      await similar.getByText("code=503").waitFor();
      await checkAccessibility(page, "[data-source=similar]");
      await similar.getByRole("link", { name: /^Explore/ }).click();
      await page.waitForURL(/explore.*503/);
    },
    { axe: true },
  ));

test("a range that cannot be compared is explained", async () => {
  const act = (page) => page.getByText("longer than 7 days").waitFor();
  await visit(`from=1&to=${to}`, act, { tolerate: /status of 400/ });
  for (const bad of ["from_ms=5&to_ms=5", "from_ms=-9223372036854775808", "to_ms=-9223372036854775808"])
    await assert.rejects(strobe.get(`changes?${bad}`), / 400 /);
});

test("axe finds nothing and nothing sticks out", () => {
  const act = async (page) => {
    await page.getByRole("button", { name: /more series/ }).click();
    for (const colorScheme of ["light", "dark"])
      for (const width of [1280, 360]) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize({ width, height: 900 });
        await checkAccessibility(page, ".change");
        const folder = process.env.STROBE_SCREENS;
        if (folder) await page.screenshot({ path: `${folder}/changes-${colorScheme}-${width}.png`, fullPage: true });
      }
  };
  return visit(`from=${from}&to=${to}&instance=web-1`, act, { axe: true });
});

// This comes last, because its hosts would change what the other tests see.
test("a large fleet is compared by its main metrics, and says so", async () => {
  const load = (at) =>
    series(
      "node_load1",
      { instance: `node-${at}` },
      () => 1,
      () => (at === 77 ? 9 : 1),
    );
  for (let first = 0; first < 110; first += 10)
    await strobe.writeAll(Array.from({ length: 10 }, (_, at) => load(first + at)));

  const { fleet, warnings } = await strobe.get(`changes?${range}`);
  assert.deepEqual(
    fleet.series.map((it) => it.labels.instance),
    ["node-77"],
  );
  assert.match(warnings.join(), /only the main host metrics are compared/);
});
