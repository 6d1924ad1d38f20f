// Processes without service.instance.id, and the section `otlp` of prometheus.yml.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { instant, lines, query, range, values } from "./support/client.mjs";
import { minute } from "./support/float-data.mjs";
import { counter, DELTA, exportMetrics, gauge, point } from "./support/otlp.mjs";
import { startBroker, startCluster, stopAll } from "./support/servers.mjs";

let cluster;
before(async () => {
  cluster = await startCluster();
});
after(stopAll);

/** Exports a counter of the process `pid`, which began at the minute `from`. */
function send(broker, job, { pid, from = 0, at, value, temporality }) {
  const counted = point(minute(at), { startTimeUnixNano: `${minute(from)}000000`, asDouble: value });
  const resource = { "service.name": job, "host.name": "web-1", "process.pid": String(pid) };
  return exportMetrics(broker, resource, [counter("orders", [counted], temporality)]);
}
const seriesOf = (job, at) => lines(cluster[0], `orders_total{job="${job}"}`, instant(minute(at)), ["job"]);

test("two processes that run together are told apart, at whichever broker they export", async () => {
  for (const [job, brokers] of Object.entries({ same: [0, 0], apart: [0, 1] })) {
    for (const at of [1, 2, 3, 4]) {
      await send(cluster[brokers[0]], job, { pid: 1, at, value: 100 });
      await send(cluster[brokers[1]], job, { pid: 2, at: at + 0.5, value: 10 });
    }
    assert.deepEqual(await seriesOf(job, 5), ["orders_total{instance=web-1:2} 10", "orders_total{} 100"]);
    assert.deepEqual(
      await values(cluster[1], `sum(increase(orders_total{job="${job}"}[5m]))`, instant(minute(5))),
      [0],
    );
  }
});

test("a process that only shows later that it is still running is told apart too", async () => {
  await send(cluster[0], "late", { pid: 1, at: 1, value: 100 });
  await send(cluster[0], "late", { pid: 2, from: 1.1, at: 1.2, value: 10 });
  await send(cluster[0], "late", { pid: 1, at: 2, value: 100 });
  await send(cluster[0], "late", { pid: 2, from: 1.1, at: 2.2, value: 10 });
  assert.deepEqual(await seriesOf("late", 3), ["orders_total{instance=web-1:1} 100", "orders_total{} 10"]);
});

test("the series of a process that gets an instance end, unless the other process writes them", async () => {
  const sendRoutes = (pid, from, at, routes) => {
    const fields = { startTimeUnixNano: `${minute(from)}000000`, asDouble: 100 * pid + at };
    const counted = (route) => point(minute(at), fields, { route });
    const resource = { "service.name": "routes", "process.pid": String(pid) };
    return exportMetrics(cluster[0], resource, [counter("hits", routes.map(counted))]);
  };
  await sendRoutes(1, 0, 1, ["old", "both"]);
  await sendRoutes(2, 1.25, 1.5, ["new", "both"]);
  await sendRoutes(1, 0, 2, ["old", "both"]);

  const joined = 'hits_total * on (job, instance) group_left (process_pid) target_info{job="routes"}';
  const found = await query(cluster[0], `sum by (process_pid) (${joined})`, instant(minute(2)));
  const sums = found.data.result.map(({ metric, value }) => `${metric.process_pid}: ${value[1]}`);
  assert.deepEqual(sums.sort(), ["1: 204", "2: 403"]);
  assert.deepEqual(await values(cluster[0], "sum(hits_total)", instant(minute(2))), [607]);

  const warnings = async (at) => (await query(cluster[0], "sum(hits_total)", instant(minute(at)))).warnings ?? [];
  assert.match((await warnings(1.75)).join(), /processes of job "routes"/);
  await sendRoutes(2, 1.25, 7.5, ["new", "both"]);
  assert.deepEqual(await warnings(7.5), []);
});

test("gauges of two hosts at the same time are both stored, and the hosts' deltas still add up", async () => {
  const resource = (host) => ({ "service.name": "gauges", "host.name": host });
  for (const [host, asDouble] of Object.entries({ a: 5, b: 100 })) {
    const counted = point(minute(1), { startTimeUnixNano: `${minute(0)}000000`, asDouble });
    const metrics = [gauge("level", [point(minute(1), { asDouble })]), counter("orders", [counted], DELTA)];
    await exportMetrics(cluster[0], resource(host), metrics);
  }
  assert.deepEqual(await lines(cluster[0], "level", instant(minute(2)), ["job"]), [
    "level{instance=b} 100",
    "level{} 5",
  ]);
  assert.deepEqual(await values(cluster[0], 'sum(orders_total{job="gauges"})', instant(minute(2))), [105]);
});

test("a restarted process keeps its series, and deltas still add up", async () => {
  for (const pid of [1, 2, 3]) {
    await send(cluster[pid % 2], "restarted", { pid, from: pid, at: pid + 0.5, value: pid });
    await send(cluster[0], "deltas", { pid, from: pid / 10, at: 1 + pid / 10, value: 5, temporality: DELTA });
  }
  assert.deepEqual(await seriesOf("restarted", 4), ["orders_total{} 3"]);
  assert.deepEqual(await seriesOf("deltas", 4), ["orders_total{} 15"]);
});

test("processes that say nothing about themselves are told apart by their starts, with a warning for that time", async () => {
  const sendUnnamed = (broker, job, from, at) => {
    const counted = point(minute(at), { startTimeUnixNano: `${minute(0) + from}000000`, asDouble: from });
    return exportMetrics(broker, { "service.name": job }, [counter("visits", [counted])]);
  };
  for (const at of [21, 22, 23]) {
    await sendUnnamed(cluster[0], "twins", 1, at);
    await sendUnnamed(cluster[1], "twins", 2, at + 0.5);
    await sendUnnamed(cluster[at % 2], "reborn", at * 60_000 - 1000, at);
  }

  const warns = async (broker, expression, when) => {
    const { warnings = [] } = await query(broker, expression, when);
    assert.doesNotMatch(warnings.join(), /reborn/);
    return warnings.some((text) => /processes of job "twins"/.test(text));
  };
  for (const broker of cluster) {
    for (let tries = 0; !(await warns(broker, "sum(visits_total)", instant(minute(24)))); tries++) {
      assert.ok(tries < 100, "a broker never warns");
      await setTimeout(200);
    }
    for (const [expression, when, wanted] of [
      ["sum(increase(visits_total[5m]))", range(minute(20), minute(25), 60_000), true],
      ["visits_total offset 30m", instant(minute(53)), true],
      ["max_over_time(sum(visits_total)[40m:1m])", instant(minute(53)), true],
      ["visits_total", instant(minute(53)), false],
      ['visits_total{job="reborn"}', instant(minute(24)), false],
      ["orders_total", instant(minute(24)), false],
    ]) {
      assert.equal(await warns(broker, expression, when), wanted, expression);
    }
    assert.deepEqual(await values(broker, 'sum(visits_total{job="twins"})', instant(minute(24))), [3]);
  }
});

test("processes that differ in a promoted attribute keep their labels, and the others are told apart", async () => {
  const strobe = await startBroker([], { scraping: { otlp: { promote_resource_attributes: ["service.version"] } } });
  for (const at of [1, 2]) {
    for (const [pid, version] of ["a", "b", "b"].entries()) {
      const resource = { "service.name": "j", "service.version": version, "process.pid": String(pid) };
      const counted = point(minute(at) + pid, { startTimeUnixNano: `${minute(0)}000000`, asDouble: pid });
      await exportMetrics(strobe, resource, [counter("orders", [counted])]);
    }
  }
  assert.deepEqual(await lines(strobe, "orders_total", instant(minute(3)), ["job"]), [
    "orders_total{instance=2,service_version=b} 2",
    "orders_total{service_version=a} 0",
    "orders_total{service_version=b} 1",
  ]);
  await strobe.stop();
});

for (const [otlp, wanted] of [
  [
    { promote_resource_attributes: ["host.name"], keep_identifying_resource_attributes: true },
    ["disk_io_bytes_total{host_name=h,job=j} 1", "target_info{host_name=h,job=j,os_type=linux,service_name=j} 1"],
  ],
  [
    {
      promote_all_resource_attributes: true,
      ignore_resource_attributes: ["host.name", "service.name"],
      translation_strategy: "NoUTF8EscapingWithSuffixes",
    },
    ["disk.io_bytes_total{job=j,os.type=linux} 1", "target_info{host.name=h,job=j,os.type=linux} 1"],
  ],
  [
    { translation_strategy: "UnderscoreEscapingWithoutSuffixes" },
    ["disk_io{job=j} 1", "target_info{host_name=h,job=j,os_type=linux} 1"],
  ],
]) {
  test(`otlp: ${JSON.stringify(otlp)}`, async () => {
    const strobe = await startBroker([], { scraping: { otlp } });
    const metric = { ...counter("disk.io", [point(minute(1), { asDouble: 1 })]), unit: "By" };
    await exportMetrics(strobe, { "service.name": "j", "host.name": "h", "os.type": "linux" }, [metric]);
    assert.deepEqual(await lines(strobe, '{job="j"}', instant(minute(1))), wanted);
    await strobe.stop();
  });
}
