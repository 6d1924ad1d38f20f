// What a sender is told was stored, is stored.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { instant, lines, post, values } from "./support/client.mjs";
import { minute, sequence } from "./support/float-data.mjs";
import { deltaQueries, deltas, gauge, JSON_TYPE, OTLP_PATH, point, tryExport } from "./support/otlp.mjs";
import { startBroker, stopAll } from "./support/servers.mjs";

let strobe;
before(async () => {
  strobe = await startBroker();
});
after(stopAll);

const named = (job) => ({ attributes: [{ key: "service.name", value: { stringValue: job } }] });
const GZIP_JSON = { ...JSON_TYPE, "content-encoding": "gzip" };
const send = (resourceMetrics) => post(strobe, OTLP_PATH, gzipSync(JSON.stringify({ resourceMetrics })), GZIP_JSON);

test("a push to a page is refused, with the right path", async () => {
  for (const path of ["/", "/index.html", "/metrics", "/-/ready", "/push"]) {
    const { status, body } = await post(strobe, path, "data");
    assert.deepEqual([status, body.includes("/api/v1/write")], [405, true], path);
  }
  assert.equal((await post(strobe, "/-/healthy", "")).status, 200);
});

test("equal deltas of two scopes and 20 processes add up, and count once in a repeated request", async () => {
  const scopeMetrics = ["a", "b"].map((name) => ({ scope: { name }, metrics: deltas(1) }));
  const request = sequence(20, () => ({ resource: named("shared"), scopeMetrics }));
  for (const _ of [1, 2]) assert.equal((await send(request)).body, "{}");
  for (const total of deltaQueries("shared"))
    assert.deepEqual(await values(strobe, total, instant(minute(2))), [120], total);
});

test("processes that share a series in separate requests add up as deltas, and are told so otherwise", async () => {
  // A host name or a pid would give the second process a series of its own.
  const resource = (zone) => ({ "service.name": "apart", "cloud.availability_zone": zone });
  const level = (asDouble) => [gauge("level", [point(minute(1), { asDouble })])];
  for (const _ of [1, 2]) assert.equal(await tryExport(strobe, resource("a"), level(5)), undefined);
  assert.match((await tryExport(strobe, resource("b"), level(100))).errorMessage, /same series and time/);
  assert.deepEqual(await values(strobe, "level", instant(minute(1))), [5]);

  // These times are before the broker's start, as in a backlog.
  for (const zone of ["a", "b", "a"]) assert.equal(await tryExport(strobe, resource(zone), deltas(1)), undefined);
  for (const total of deltaQueries("apart"))
    assert.deepEqual(await values(strobe, total, instant(minute(2))), [6], total);
});

test("8,192 points with 30 attributes are an ordinary batch", async () => {
  const attributes = (at) => Object.fromEntries(sequence(30, (number) => [`k8s.attribute.${number}`, `value-${at}`]));
  const metrics = [
    gauge(
      "wide",
      sequence(8192, (at) => point(minute(1), { asDouble: 1 }, attributes(at))),
    ),
  ];
  assert.equal((await send([{ resource: named("wide"), scopeMetrics: [{ metrics }] }])).body, "{}");
  assert.deepEqual(await values(strobe, "sum(wide)", instant(minute(1))), [8192]);

  // A collision has the batch decoded again, and stored piece by piece.
  const later = sequence(8191, (at) => point(minute(2), { asDouble: 2 }, attributes(at)));
  const changed = point(minute(1), { asDouble: 7 }, attributes(8191));
  const second = [gauge("wide", [...later, changed])];
  const { body } = await send([{ resource: named("wide"), scopeMetrics: [{ metrics: second }] }]);
  assert.equal(JSON.parse(body).partialSuccess.rejectedDataPoints, "1");
  assert.deepEqual(await values(strobe, "sum(wide)", instant(minute(2))), [2 * 8191 + 1]);
});

test("Influx 3 tells the unit of a time by its size, and a line with endless tags costs only itself", async () => {
  const text = `a v=1 ${minute(1) / 1000}\nb v=2 ${minute(1)}000000\nc${",t=1".repeat(2000)} v=3`;
  assert.match((await post(strobe, "/api/v3/write_lp?db=d", text)).body, /too many tags/);
  assert.deepEqual(await lines(strobe, '{db="d"}', instant(minute(1))), ["a_v{db=d} 1", "b_v{db=d} 2"]);
});
