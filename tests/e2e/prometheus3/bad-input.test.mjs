// A bad point costs only itself, and the response says why in the way of its protocol.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { instant, post, values } from "./support/client.mjs";
import { minute } from "./support/float-data.mjs";
import { histogramOf } from "./support/histogram-data.mjs";
import {
  counter,
  explicit,
  exponential,
  exponentialFields,
  gauge,
  OTLP_PATH,
  point,
  service,
  tryExport,
} from "./support/otlp.mjs";
import { encode, postWrite, snappy, tryWrite } from "./support/remote-write.mjs";
import { startBroker, stopAll } from "./support/servers.mjs";

const WHEN = instant(minute(1));
const good = (attributes) => point(minute(1), { asInt: "1" }, attributes);
const native = (fields) =>
  exponential("bad", [point(minute(1), { ...exponentialFields(histogramOf([3])), ...fields })]);

let strobe;
before(async () => {
  strobe = await startBroker();
});
after(stopAll);

for (const [job, metric, reason] of [
  ["no time", gauge("bad", [{ asInt: "1" }]), /older than/],
  ["a future time", gauge("bad", [point(minute(600), { asInt: "1" })]), /ahead/],
  ["no name", gauge("", [good()]), /name/],
  ["a word as its value", gauge("bad", [point(minute(1), { asDouble: "many" })]), /must be a number/],
  ["no temporality", counter("bad", [good()], 0), /aggregationTemporality/],
  ["a long label", gauge("bad", [good({ text: "x".repeat(5000) })]), /longer than/],
  ["a reserved label", gauge("bad", [good({ __bucket__: "sum" })]), /reserved/],
  ["falling bounds", explicit("bad", [point(minute(1), { explicitBounds: [2, 1] })]), /ascend/],
  ["a wrong count", native({ count: 9 }), /add up/],
  ["too low a scale", native({ scale: -9 }), /scale/],
  ["buckets and a long label", native({ attributes: good({ text: "x".repeat(5000) }).attributes }), /longer than/],
]) {
  test(`OTLP: a point with ${job} is rejected alone`, async () => {
    const partial = await tryExport(strobe, service(job), [gauge("first", [good()]), metric, gauge("last", [good()])]);
    assert.deepEqual(await values(strobe, `{job="${job}"}`, WHEN), [1, 1]);
    assert.match(partial.errorMessage, reason);
    assert.equal(partial.rejectedDataPoints, "1");
  });
}

test("OTLP: a malformed request gets 400 in its own encoding", async () => {
  for (const type of ["application/json", "application/x-protobuf"]) {
    const { status, headers, body } = await post(strobe, OTLP_PATH, "\n{cut", { "content-type": type });
    assert.equal(status, 400, body);
    assert.equal(headers["content-type"].split(";")[0], type);
  }
});

test("OTLP: another content type gets 415", async () => {
  assert.equal((await post(strobe, OTLP_PATH, "up 1", { "content-type": "text/plain" })).status, 415);
});

for (const version of [1, 2]) {
  test(`remote-write ${version}.0: an invalid histogram is rejected alone`, async () => {
    const histograms = [
      [minute(0), histogramOf([3, 5])],
      [minute(1), { ...histogramOf([3]), count: 9 }],
    ];
    const series = [
      { labels: { __name__: `wait${version}` }, histograms },
      { labels: { __name__: `level${version}` }, samples: [[minute(1), 7]] },
    ];
    const { status, headers, body } = await tryWrite(strobe, series, version);
    assert.equal(status, 400);
    assert.match(body, /add up/);
    assert.deepEqual(await values(strobe, `histogram_count(wait${version}) + level${version}`, WHEN), [9]);

    if (version === 1) return;
    for (const kind of ["histograms", "samples"])
      assert.equal(headers[`x-prometheus-remote-write-${kind}-written`], "1", `${kind} written`);
  });
}

test("remote-write 2.0: a message of version 1.0 gets 400", async () => {
  const message = encode([{ labels: { __name__: "level" }, samples: [[minute(1), 1]] }], 1);
  assert.equal((await postWrite(strobe, snappy(message), 2, "snappy")).status, 400);
});
