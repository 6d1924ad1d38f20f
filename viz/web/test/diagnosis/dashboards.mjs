// The dashboards that ship with Strobe.

import assert from "node:assert/strict";
import test from "node:test";
import { panelNamed, panelsDrawn } from "../dashboard-kit.mjs";
import {
  assertShows,
  button,
  checkLayouts,
  HOST,
  HOUR_MS,
  link,
  PAST_MS,
  promql,
  seriesOver,
  strobe,
  visit,
  writeContainers,
} from "./kit.mjs";

const HISTOGRAM = "http_server_request_duration_seconds";
const WINDOW = `from=${PAST_MS - HOUR_MS}&to=${PAST_MS}`;

const series = seriesOver({ toMs: PAST_MS, seconds: 3600, intervalS: 60 });
const statOf = (page, title) => panelNamed(page, title).locator(".value-text", { hasText: /\d/ }).textContent();

/** No panel has an error, or an option that is not supported. */
async function expectHealthy(page) {
  await panelsDrawn(page);
  const problems = page.locator(".panel-problem, .panel-unsupported, .panel-warning, .panel-failure");
  assert.deepEqual(await problems.evaluateAll((all) => all.map((one) => one.ariaLabel ?? one.title)), []);
}

function requestSeries(http_route, http_response_status_code, perSecond) {
  const labels = { job: "shop", http_route, http_response_status_code };
  const counter = (suffix, share, more) =>
    series(`${HISTOGRAM}_${suffix}`, { ...labels, ...more }, (second) => share * perSecond * (1000 + second));
  const buckets = Object.entries({ 0.1: 0.4, 0.5: 0.9, 2: 1, "+Inf": 1 });
  return [counter("count", 1), ...buckets.map(([le, share]) => counter("bucket", share, { le }))];
}

test("a dashboard of requests, errors and latency appears with its histogram, and can be copied", async () => {
  const act = async (page) => {
    await page.locator(".empty, .entry").first().waitFor();
    assert.equal(await page.getByText("Requests:").count(), 0);
    await strobe.writeAll([
      ...requestSeries("/cart", "200", 15),
      ...requestSeries("/cart", "404", 3),
      ...requestSeries("/pay", "503", 2),
      series("probe_http_duration_seconds", { job: "blackbox", phase: "connect" }, () => 0.01),
    ]);
    await page.reload();
    await link(page, `Requests: ${HISTOGRAM}`).click();
    await page.waitForURL(/#\/d\//);
    await page.goto(`${page.url().split("?")[0]}?${WINDOW}`);

    const rate = (suffix, matchers = "") => `rate(${HISTOGRAM}_${suffix}{${matchers}}[5m])`;
    const errors = `sum(${rate("count", 'http_response_status_code="503"')}) / sum(${rate("count")})`;
    assertShows(await statOf(page, "Requests"), await promql(`sum(${rate("count")})`, PAST_MS));
    assertShows(await statOf(page, "Errors"), await promql(errors, PAST_MS));
    const median = await promql(`histogram_quantile(0.5, sum by (le) (${rate("bucket")}))`, PAST_MS);
    assertShows(await statOf(page, "Median latency"), 1000 * median);
    await panelNamed(page, "Request rate").getByText("503").waitFor();
    await expectHealthy(page);
    await checkLayouts(page, "built-in-requests", ".panel-card .value-text");

    assert.equal(await button(page, "Edit").count(), 0);
    await button(page, "More").click();
    await button(page, "Save a copy").click();
    await button(page.getByRole("dialog"), "Save").click();
    await button(page, "Edit").waitFor();
  };
  await visit("#/dashboards", act, { axe: true });
});

test("so does one for an exponential histogram of OpenTelemetry, in milliseconds", async () => {
  const toMs = Math.floor(Date.now() / 1000) * 1000;
  const point = (count) => ({
    startTimeUnixNano: `${toMs - HOUR_MS}000000`,
    timeUnixNano: `${toMs - (50 - count) * 15_000}000000`,
    count: 60 * count,
    sum: 1000 * count,
    positive: { offset: 4, bucketCounts: [15 * count, 45 * count] },
  });
  const dataPoints = Array.from({ length: 50 }, (_, i) => point(i + 1));
  const metric = {
    name: "rpc.server.duration",
    unit: "ms",
    exponentialHistogram: { aggregationTemporality: 2, dataPoints },
  };
  const response = await fetch(`${strobe.url}/api/v1/otlp/v1/metrics`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ resourceMetrics: [{ scopeMetrics: [{ metrics: [metric] }] }] }),
  });
  assert.ok(response.ok, await response.text());

  const name = "rpc_server_duration_milliseconds";
  await visit("#/dashboards", async (page) => {
    const href = await link(page, `Requests: ${name}`).getAttribute("href");
    await page.goto(`${strobe.url}/${href}?from=${toMs - 600_000}&to=${toMs}`);
    assertShows(await statOf(page, "Requests"), await promql(`histogram_count(rate(${name}[5m]))`, toMs));
    const median = await statOf(page, "Median latency");
    assertShows(median, await promql(`histogram_quantile(0.5, rate(${name}[5m]))`, toMs));
    assert.match(median, /ms$/);
    await expectHealthy(page);
  });
});

test("the dashboard of hosts is there from the start, with the figures of the fleet table", async () => {
  const host = { instance: "plain-1" };
  const disk = { ...host, mountpoint: "/", fstype: "ext4" };
  await strobe.writeAll([
    series("node_memory_MemTotal_bytes", host, () => 1000),
    series("node_memory_MemAvailable_bytes", host, () => 400),
    series("node_cpu_seconds_total", { ...host, cpu: "0", mode: "user" }, (second) => 0.25 * second),
    series("node_cpu_seconds_total", { ...host, cpu: "0", mode: "idle" }, (second) => 0.75 * second),
    ...Object.entries({ size: 110, free: 30, avail: 20 }).map(([name, bytes]) =>
      series(`node_filesystem_${name}_bytes`, disk, () => bytes),
    ),
  ]);

  const act = async (page) => {
    await link(page.locator("main"), "Hosts").click();
    await panelNamed(page, "Memory used").getByText(HOST).waitFor();
    await expectHealthy(page);
    if (process.env.STROBE_SCREENS) await checkLayouts(page, "built-in-hosts", ".panel-card .value-text");

    await page.goto(`${strobe.url}/#/d/built-in:hosts?${WINDOW}&var-instance=plain-1`);
    await page.reload();
    for (const [title, share] of Object.entries({
      "Busiest CPU": 0.25,
      "Most memory used": 0.6,
      "Fullest file system": 0.8,
    }))
      assertShows(await statOf(page, title), share);
  };
  await visit("#/dashboards", act, { axe: true });
});

test("the dashboards of checks and of containers appear with their metrics", async () => {
  const probe = (instance, successAt) => [
    series("probe_success", { job: "blackbox", instance }, successAt),
    series("probe_duration_seconds", { job: "blackbox", instance }, () => 0.2),
  ];
  await strobe.writeAll([...probe("shop.example.org", () => 1), ...probe("mail.example.org", (s) => Number(s < 2700))]);
  await writeContainers();

  const act = async (page) => {
    await link(page.locator("main"), "Checks").waitFor();
    assert.equal(await link(page, "Probes").count(), 0);
    await link(page, "Containers").click();
    assertShows(await statOf(page, "Running"), await promql("count(container_last_seen)"));
    assertShows(await statOf(page, "Memory in use"), await promql("sum(container_memory_working_set_bytes)"));
    await panelNamed(page, "CPU throttling").getByText("api on web-1").waitFor();
    await expectHealthy(page);
    if (process.env.STROBE_SCREENS) await checkLayouts(page, "built-in-containers", ".panel-card .value-text");

    await page.goto(`${strobe.url}/#/d/built-in:probes?${WINDOW}`);
    assertShows(await statOf(page, "Down"), await promql("count(probe_success == 0)", PAST_MS));
    assertShows(await statOf(page, "Availability"), await promql("avg(avg_over_time(probe_success[1h]))", PAST_MS));
    await expectHealthy(page);
    if (process.env.STROBE_SCREENS) await checkLayouts(page, "built-in-probes", ".panel-card .value-text");
  };
  await visit("#/dashboards", act, { axe: true });
});
