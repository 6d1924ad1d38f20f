// What a prometheus.yml and its clients expect: the step of subqueries, many labels, lookback, and chunked requests.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { instant, post, range, result, values } from "./support/client.mjs";
import { assertSameData, compare } from "./support/compare.mjs";
import { minute, sequence } from "./support/float-data.mjs";
import { tryWrite, write } from "./support/remote-write.mjs";
import { startBroker, startCluster, startPrometheus, stopAll, until } from "./support/servers.mjs";

const GLOBAL = { evaluation_interval: "10s", scrape_interval: "1s" };
const labelsOf = (count, start) => Object.fromEntries(sequence(count, (at) => [`${start}_label_${at}`, "x"]));

let strobe;
let prometheus;
let exporter;
before(async () => {
  const own = Object.keys(labelsOf(8, "own")).map((name) => `${name}="x"`);
  exporter = createServer((_, response) => response.end(`narrow 1\nwide{${own}} 2\n`));
  await once(exporter.listen(0, "127.0.0.1"), "listening");
  const job = (count) => ({
    job_name: `has-${count}`,
    static_configs: [
      { targets: [`127.0.0.1:${exporter.address().port}`], labels: { team: "shop", ...labelsOf(count, "cloud") } },
    ],
  });
  [strobe, prometheus] = await Promise.all([
    startBroker([], { scraping: { global: GLOBAL, scrape_configs: [56, 130, 250, 300].map(job) } }),
    startPrometheus({ config: () => ({ global: GLOBAL }) }),
  ]);
  const samples = sequence(40, (at) => [minute(at / 4), 1]);
  for (const server of [prometheus, strobe]) await write(server, [{ labels: { __name__: "x" }, samples }]);
});
after(() => stopAll().then(() => exporter.close().closeAllConnections()));

test("a subquery without a step has the file's evaluation_interval", async () => {
  await assertSameData({ strobe, prometheus }, ["count_over_time((x == 1)[5m:])"], [instant(minute(8))]);
  assert.deepEqual(await values(strobe, "count_over_time((x == 1)[5m:])", instant(minute(8))), [30]);
});

test("lookback_delta gives Prometheus' results", async () => {
  const times = ["5s", "20m", "0"].flatMap((lookback_delta) =>
    [instant(minute(20)), range(minute(0), minute(40), 37_000)].map((when) => ({ ...when, lookback_delta })),
  );
  for (const expression of ["x", "sum(x)", "timestamp(x)", "count_over_time(x[5m:1m])"]) {
    const outcomes = await compare({ strobe, prometheus }, expression, times);
    assert.deepEqual(
      outcomes.flatMap((it) => it.data ?? []),
      [],
    );
  }
});

test("a target is scraped with up to 256 labels, and beyond them has up 0 and an error", async () => {
  const stateOf = async (job) => {
    const selectors = ["up", "narrow", "wide"].map((name) => `${name}{job="${job}", team="shop"}`);
    return Promise.all(selectors.map(async (selector) => (await values(strobe, selector))[0]));
  };
  await until("all have been scraped", async () => (await values(strobe, 'up{team="shop"}')).length === 4);
  assert.deepEqual(await stateOf("has-56"), [1, 1, 2]);
  assert.deepEqual(await stateOf("has-130"), [1, 1, 2]);
  assert.deepEqual(await stateOf("has-250"), [0, 1, undefined]);
  assert.deepEqual(await stateOf("has-300"), [0, undefined, undefined]);
  const listed = await strobe.command("targets").catch((error) => error.stdout);
  assert.equal(listed.match(/more than 256 labels/g).length, 2, listed);
});

test("series with 256 labels are read at every broker, also after a crash and after a restart", async () => {
  const cluster = await startCluster();
  const series = (count) =>
    sequence(20, (at) => ({
      labels: { __name__: "wide", instance: `web-${at}`, ...labelsOf(count - 2, "cloud") },
      samples: [[minute(1), 1]],
    }));
  await write(cluster[0], series(256));
  assert.match((await tryWrite(cluster[0], series(257))).body, /more than 256 labels/);

  for (const signal of ["SIGKILL", "SIGTERM"]) {
    await cluster[1].kill(signal);
    await cluster[1].restart();
    for (const broker of cluster) {
      const read = () => result(broker, "wide", instant(minute(2)));
      await until("all are read", async () => (await read()).length === 20);
      assert.equal(Object.keys((await read())[0].metric).length, 256);
    }
  }
});

test("every route takes a chunked body", async () => {
  const chunked = (path, body, type) =>
    post(strobe, path, body, { "content-type": `application/${type}`, "transfer-encoding": "chunked" });
  for (const [path, body] of [
    ["query", "query=1"],
    ["query_range", "query=1&start=0&end=1&step=1"],
    ["series", "match[]=x"],
  ]) {
    assert.equal((await chunked(`/api/v1/${path}`, body, "x-www-form-urlencoded")).status, 200, path);
  }
  assert.equal((await chunked("/api/v2/alerts", '[{"labels": {"alertname": "A"}}]', "json")).status, 200);

  // Only the end of a job's report is kept, so it may have any length.
  const [ping] = (await strobe.command("checks", "add", "--every=1h", "backup")).match(
    /\/api\/strobe\/v1\/ping\/[\w-]+/,
  );
  assert.equal((await chunked(ping, "x".repeat(20 << 20), "octet-stream")).status, 200);
});

test("a push for a Pushgateway gets advice", async () => {
  const { status, body } = await post(strobe, "/metrics/job/backup", "done 1\n");
  assert.equal(status, 404);
  assert.match(body, /Keep yours, and scrape it/);
});
