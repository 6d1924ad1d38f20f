// OTLP becomes the series that Prometheus 3 makes of it. Debian builds Prometheus without OTLP, so they are listed here.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { instant, lines } from "./support/client.mjs";
import { minute } from "./support/float-data.mjs";
import { counter, explicit, exportMetrics, gauge, point, service } from "./support/otlp.mjs";
import { startBroker, stopAll } from "./support/servers.mjs";

const NAMES = [
  [gauge, "disk..io-time", "ms", "disk_io_time_milliseconds"],
  [gauge, "2xx", "", "_2xx"],
  [gauge, "shop:stock", "{item}", "shop:stock"],
  [gauge, "wait.seconds.max", "s", "wait_seconds_max"],
  [gauge, "hit.ratio.now", "1", "hit_now_ratio"],
  [gauge, "belt", "m/s", "belt_meters_per_second"],
  [gauge, "calls", "{call}/m", "calls_per_minute"],
  [gauge, "ticks", "1/s", "ticks_per_second"],
  [gauge, "full", "%", "full_percent"],
  [gauge, "oven", "Cel", "oven_celsius"],
  [gauge, "harvest", "red.apples/tree", "harvest_red_apples_per_tree"],
  [counter, "visits", "1", "visits_total"],
  [counter, "total.sent", "By", "sent_bytes_total"],
  [counter, "read_total", "KiBy", "read_kibibytes_total"],
];
const WHEN = instant(minute(3));
const one = (attributes) => point(minute(1), { asInt: "1" }, attributes);

let strobe;
before(async () => {
  strobe = await startBroker();
});
after(stopAll);

test("names get their units and suffixes", () => {
  const metrics = NAMES.map(([kind, name, unit]) => ({ unit, ...kind(name, [one()]) }));
  return check(
    "names",
    metrics,
    NAMES.map((row) => `${row[3]}{} 1`),
  );
});

test("attributes become labels", () => {
  const cases = [
    [{ "9lives": "a", _private: "b", größe: "groß" }, "gr__e=groß,key_9lives=a,key_private=b"],
    [{ a_b: "2", "a.b": "1" }, "a_b=1;2"],
    [{ whole: -3, real: 0.25, flag: false, list: ["a", 1], empty: "" }, 'flag=false,list=["a",1],real=0.25,whole=-3'],
    [{ job: "own", instance: "own" }, ""],
  ];
  const points = cases.map(([attributes]) => one(attributes));
  const expected = cases.map(([, labels]) => `level{${labels}} 1`);
  return check("attributes", [gauge("level", points)], expected);
});

test("the resource becomes job, instance and target_info", async () => {
  const resource = { ...service("shop"), "service.namespace": "eu", "host.name": "rack-7" };
  await exportMetrics(strobe, resource, [gauge("level", [one(), point(minute(20), { asInt: "1" })])]);
  for (const when of [WHEN, instant(minute(20))]) {
    assert.deepEqual(await lines(strobe, '{job="eu/shop"}', when), [
      "level{instance=web-0,job=eu/shop} 1",
      "target_info{host_name=rack-7,instance=web-0,job=eu/shop} 1",
    ]);
  }
});

test("a summary becomes quantiles, a sum and a count", () => {
  const quantileValues = [0, 0.75].map((quantile) => ({ quantile, value: 1 + quantile }));
  const summary = { dataPoints: [point(minute(1), { count: "4", sum: 5.5, quantileValues })] };
  return check(
    "summary",
    [{ name: "gc", unit: "s", summary }],
    ["gc_seconds{quantile=0} 1", "gc_seconds{quantile=0.75} 1.75", "gc_seconds_sum{} 5.5", "gc_seconds_count{} 4"],
  );
});

test("explicit buckets become cumulative, and a missing sum stays missing", () => {
  const fields = { count: "6", explicitBounds: [-1, 1e-7], bucketCounts: ["1", "2", "3"] };
  return check(
    "buckets",
    [explicit("size", [point(minute(1), fields)])],
    ["size_bucket{le=-1} 1", "size_bucket{le=0.0000001} 3", "size_bucket{le=+Inf} 6", "size_count{} 6"],
  );
});

test("NaN and infinities are stored, and a point without a value ends its series", () => {
  const odd = ["NaN", "Infinity", "-Infinity"].map((asDouble, id) => point(minute(1), { asDouble }, { id }));
  const metrics = [gauge("odd", odd), gauge("ended", [one(), point(minute(2), { flags: 1 })])];
  return check("odd", metrics, ["odd{id=0} NaN", "odd{id=1} +Inf", "odd{id=2} -Inf"]);
});

test("--otlp-promote copies resource attributes to every series", async () => {
  const promoting = await startBroker(["--otlp-promote", "service.name,zone,absent"]);
  await exportMetrics(promoting, { ...service("shop"), zone: "a", other: "b" }, [
    gauge("level", [one(), one({ zone: "own" })]),
  ]);
  assert.deepEqual(await lines(promoting, '{job="shop"}', WHEN, ["job", "instance"]), [
    "level{service_name=shop,zone=a} 1",
    "level{service_name=shop,zone=own} 1",
    "target_info{other=b,zone=a} 1",
  ]);
});

async function check(job, metrics, expected) {
  await exportMetrics(strobe, service(job), metrics);
  assert.deepEqual(await lines(strobe, `{job="${job}",instance="web-0"}`, WHEN, ["job", "instance"]), expected.sort());
}
