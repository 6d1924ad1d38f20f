// Deltas, native histograms and PromQL 3 on 2 brokers, each of which owns some of the series.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { instant, query, values } from "./support/client.mjs";
import { assertSameData } from "./support/compare.mjs";
import { floatSeries, minute, sequence } from "./support/float-data.mjs";
import { CASES, HISTOGRAM_TIMES, histogramQueries, histogramSeries } from "./support/histogram-data.mjs";
import { deltaQueries, deltas, exportMetrics, gauge, point, service, tryExport } from "./support/otlp.mjs";
import { write } from "./support/remote-write.mjs";
import { startCluster, startPrometheus, stopAll } from "./support/servers.mjs";

const INSTANCE_COUNT = 8;

let brokers;
let prometheus;
before(async () => {
  [brokers, prometheus] = await Promise.all([startCluster(), startPrometheus()]);
});
after(stopAll);

test("deltas that reach the brokers in turns make one total", async () => {
  // The repeated minute is a retry that reaches the other broker.
  for (const [turn, end] of [1, 2, 2, 3, 4].entries()) {
    await Promise.all(
      sequence(INSTANCE_COUNT, (at) => exportMetrics(brokers[turn % 2], service("turns", `web-${at}`), deltas(end))),
    );
  }
  for (const broker of brokers) {
    for (const total of deltaQueries("turns"))
      assert.deepEqual(await values(broker, total, instant(minute(5))), Array(INSTANCE_COUNT).fill(12), total);
  }
});

test("points that collide at different brokers are rejected", async () => {
  const level = (asDouble) => [gauge("level", [point(minute(1), { asDouble })])];
  for (const at of sequence(INSTANCE_COUNT, (at) => at)) {
    const resource = service("collide", `web-${at}`);
    for (const broker of brokers) await exportMetrics(broker, resource, level(5));
    const other = service("collide", `db-${at}`);
    await exportMetrics(brokers[0], other, level(5));
    assert.match((await tryExport(brokers[1], other, level(100))).errorMessage, /same series and time/);
  }
  assert.deepEqual(await values(brokers[1], "sum(level)", instant(minute(1))), [2 * INSTANCE_COUNT * 5]);
});

test("histograms that reach both brokers equal those of Prometheus", async () => {
  const series = histogramSeries("latency", CASES.resets, INSTANCE_COUNT);
  const part = (from, to) => series.map((it) => ({ ...it, histograms: it.histograms.slice(from, to) }));
  await write(prometheus, series);
  await write(brokers[0], part(0, 22), 1);
  await write(brokers[1], part(18, 40), 2);
  for (const strobe of brokers) {
    await assertSameData({ strobe, prometheus }, histogramQueries("latency"), HISTOGRAM_TIMES);
    const { data, infos } = await query(strobe, "max(latency)", instant(minute(10)));
    assert.deepEqual(data.result, []);
    assert.match(String(infos), /histogram/);
  }
});

test("windows are left-open on both brokers", async () => {
  for (const server of [prometheus, brokers[0]]) await write(server, floatSeries(), 2);
  const queries = ["node_load1", "count_over_time(stepped[1m])", "sum by (job) (rate(node_cpu_seconds_total[1m]))"];
  for (const strobe of brokers)
    await assertSameData({ strobe, prometheus }, queries, [instant(minute(17)), ...HISTOGRAM_TIMES]);
});
