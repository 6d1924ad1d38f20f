// A state directory moves from this machine's server to the one for aarch64, under qemu-user, and back.

import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Program, temporaryDir, until } from "../../../viz/web/test/process-kit.mjs";
import { instant, post, range, result, values } from "../prometheus3/support/client.mjs";
import { floatSeries, minute, sequence } from "../prometheus3/support/float-data.mjs";
import { CASES, histogramSeries } from "../prometheus3/support/histogram-data.mjs";
import { write } from "../prometheus3/support/remote-write.mjs";
import { Agent } from "../small-devices/support/agent.mjs";
import { startBroker, storedSamples } from "../small-devices/support/queries.mjs";
import { logEntries } from "./support/logs.mjs";
import { commandFor, onlyFor, residentKibibytes } from "./support/programs.mjs";

/** With this, the ballast below makes the broker seal its samples. */
const SMALL_HEAD = "--set=broker.head_max=1MiB";
const LINE_COUNT = 500;
const QUERIES = [
  '{__name__=~"node_.+|odd|cancelling", batch!=""}',
  "sum by (batch, mode) (rate(node_cpu_seconds_total{batch!=''}[5m]))",
  "histogram_quantile(0.9, sum by (batch, le) (rate(request_seconds_bucket[5m])))",
  "quantile_over_time(0.5, node_load1{batch!=''}[10m])",
  "histogram_quantile(0.9, rate(latency[5m]))",
];
const LOG_QUERIES = ['{service_name="shop"}', '{service_name="shop"} |= "größe" | logfmt | number > 250'];

test("the server for aarch64 shares a state directory with this machine's", onlyFor("aarch64"), async (t) => {
  const [emulator, path] = commandFor("aarch64", "unoptimized/strobe");
  const broker = await startBroker(t, [SMALL_HEAD]);
  const agent = await Agent.start(t, broker);

  // The list of hosts is saved only every 10 s, and on a clean stop.
  await broker.kill("SIGTERM");
  await broker.restart();
  await storeDocuments(broker, "first");
  await storeSealedAndUnsealed(broker, "first");
  await agent.sampleForAWhile();
  await agent.assertAllStored(broker);
  await agent.stop();

  // A server that is killed leaves its unsealed data in the WAL.
  const nativeAnswers = await answers(broker);
  await broker.kill();

  // It has the same addresses, so `broker` remains its client.
  const addresses = ["--listen", new URL(broker.url).host, "--broker-listen", broker.quic];
  const flags = ["--no-agent", "--default-rules=false", SMALL_HEAD, "--dir", broker.state, ...addresses];
  const foreign = new Program(emulator, [path, "up", ...flags]);
  t.after(() => foreign.kill());
  await foreign.waitUntil("the server for aarch64 is ready", () => foreign.output().includes("Strobe is ready"));
  await foreign.waitUntil("it does the alerting", () => broker.command("rules", "list").catch(() => null));

  await t.test("it gives the same answers", async () => {
    assert.deepEqual(await answers(broker), nativeAnswers);
  });

  await t.test("it takes more data, also from an agent that was enrolled before", async (t) => {
    await storeDocuments(broker, "second");
    await storeSealedAndUnsealed(broker, "second");
    await agent.restart();
    await agent.sampleForAWhile();
    await agent.assertAllStored(broker);
    await agent.stop();
    t.diagnostic(`aarch64 server: ${residentKibibytes(foreign)} KiB resident, with ${emulator}'s own`);
  });

  await t.test("this machine's server then gives the same answers", async () => {
    const foreignAnswers = await answers(broker);
    assert.equal(foreignAnswers.logs[0].length, 4 * LINE_COUNT);
    await foreign.kill();
    await broker.restart();
    assert.deepEqual(await answers(broker), foreignAnswers);
  });
});

/** Imports a dashboard, and applies a rule file. */
async function storeDocuments(broker, name) {
  const dir = temporaryDir();
  const panels = [{ id: 1, type: "timeseries", title: "Größe", targets: [{ refId: "A", expr: "node_load1" }] }];
  writeFileSync(join(dir, "dashboard.json"), JSON.stringify({ uid: name, title: name, schemaVersion: 39, panels }));
  await broker.command("dashboards", "import", join(dir, "dashboard.json"));

  const groups = [{ name, rules: [{ alert: "HighLoad", expr: "node_load1 > 1e6" }] }];
  writeFileSync(join(dir, `${name}.yml`), JSON.stringify({ groups }));
  await broker.command("rules", "apply", join(dir, `${name}.yml`));
}

async function storeSealedAndUnsealed(broker, name) {
  await storeBatch(broker, `${name}-sealed`);
  await broker.command("logs", "compact");

  const segmentNames = () => readdirSync(join(broker.state, "store/segments"), { recursive: true });
  const before = segmentNames();
  let round = 0;
  await until("the samples are sealed", async () => {
    round += 1;
    const samples = sequence(1000, (at) => [minute(0) + at * 1000, Math.sin(at)]);
    await write(
      broker,
      sequence(20, (at) => ({ labels: { __name__: "ballast", id: `${name}-${round}-${at}` }, samples })),
    );
    return segmentNames().some((file) => file.endsWith(".seg") && !before.includes(file));
  });

  await storeBatch(broker, `${name}-unsealed`);
}

/** Pushes floats, native histograms and log lines, which have the label `batch`. */
async function storeBatch(broker, batch) {
  const series = [...floatSeries(), ...histogramSeries("latency", CASES.resets)];
  await write(
    broker,
    series.map((one) => ({ ...one, labels: { ...one.labels, batch } })),
  );
  assert.deepEqual(await values(broker, `count(node_load1{batch="${batch}"})`, instant(minute(10))), [5]);

  const startMs = Date.now() - LINE_COUNT;
  const lines = sequence(LINE_COUNT, (at) => [`${startMs + at}000000`, `number=${at} unit=größe`]);
  const body = JSON.stringify({ streams: [{ stream: { service_name: "shop", batch }, values: lines }] });
  const response = await post(broker, "/loki/api/v1/push", body, { "content-type": "application/json" });
  assert.equal(response.status, 204, response.body);
}

/** Returns what the server says of all that the test has stored. */
async function answers(broker) {
  const metrics = [];
  for (const query of QUERIES) metrics.push(await result(broker, query, range(minute(0), minute(55), 45_000)));
  const logs = [];
  for (const query of LOG_QUERIES) logs.push(await logEntries(broker, query));
  for (const found of [...metrics, ...logs]) assert.ok(found.length > 0, "a query has no result");

  return {
    metrics,
    logs,
    agentSamples: await storedSamples(broker, "device"),
    hostIds: (await broker.get("hosts")).map(({ id }) => id),
    dashboards: await broker.command("dashboards", "list"),
    dashboard: await broker.command("dashboards", "export", "first"),
    rules: await broker.command("rules", "show", "first.yml"),
  };
}
