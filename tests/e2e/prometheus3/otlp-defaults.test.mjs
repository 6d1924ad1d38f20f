// What a sender gets that has only its endpoint set. gRPC must fail with a hint, traces must not fail the shutdown of
// JavaScript's SDK, and descriptions must be kept.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { after, before, test } from "node:test";
import { post } from "./support/client.mjs";
import { counter, exportMetrics, JSON_TYPE, point, service } from "./support/otlp.mjs";
import { startBroker, stopAll, until } from "./support/servers.mjs";

const PROTOCOL_HINT = "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf";

let strobe;
before(async () => {
  strobe = await startBroker();
});
after(stopAll);

test("after an attempt at gRPC, the log and the status say what to set", async () => {
  // The exit code also depends on the machine, such as its free disk space.
  const status = () => strobe.command("status").catch((error) => error.stdout);
  assert.doesNotMatch(await status(), /gRPC/);

  await assert.rejects(once(connect(strobe.url), "close"));
  await until("the log has the hint", () => strobe.output().includes(PROTOCOL_HINT));
  await until("the status has the hint", async () => (await status()).includes(PROTOCOL_HINT));
});

for (const endpoint of ["", "/otlp", "/api/v1/otlp"]) {
  test(`chunked traces at ${endpoint}/ get a partial success that says what to set`, async () => {
    const traces = JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans: [{ name: "a" }, { name: "b" }] }] }] });
    const headers = { ...JSON_TYPE, "transfer-encoding": "chunked" };
    const { status, body } = await post(strobe, `${endpoint}/v1/traces`, traces, headers);
    assert.equal(status, 200, body);

    const { rejectedSpans, errorMessage } = JSON.parse(body).partialSuccess;
    assert.equal(Number(rejectedSpans), 2);
    assert.match(errorMessage, /OTEL_TRACES_EXPORTER=none/);
  });
}

test("a description and a unit are listed under the translated name", async () => {
  const metric = counter("disk.io", [point(Date.now(), { asInt: "3" })]);
  await exportMetrics(strobe, service("shop"), [{ ...metric, unit: "By", description: "Bytes moved" }]);

  const { data } = await (await fetch(`${strobe.url}/api/v1/metadata?metric=disk_io_bytes_total`)).json();
  assert.deepEqual(data, { disk_io_bytes_total: [{ type: "counter", unit: "bytes", help: "Bytes moved" }] });
});
