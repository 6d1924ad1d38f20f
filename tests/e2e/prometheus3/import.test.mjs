// Strobe imports what Prometheus 2 and 3 have written, and then gives the same results.

import assert from "node:assert/strict";
import { cpSync, statSync } from "node:fs";
import { join } from "node:path";
import { afterEach, test } from "node:test";
import { blockNames, launchImport, writeBlocks } from "./support/blocks.mjs";
import { instant, postForm, range, result } from "./support/client.mjs";
import { assertSameData } from "./support/compare.mjs";
import { floatSeries, HOUR_MS, minute, START_MS } from "./support/float-data.mjs";
import { CASES, CUSTOM_CASES, histogramSeries, REMOTE_WRITE_CASES } from "./support/histogram-data.mjs";
import { write } from "./support/remote-write.mjs";
import { startBroker, startPrometheus, stopAll, temporaryDir } from "./support/servers.mjs";

const FLOATS = '{__name__=~"node_.*|odd|temperature|stepped|irregular"}';
const NEWER_CASES = { ...CASES, ...REMOTE_WRITE_CASES, ...CUSTOM_CASES };

afterEach(stopAll);

for (const [version, cases] of [
  // Prometheus 2.42 fails to take a snapshot of gauge histograms.
  [2, { ...CASES, float_counts: REMOTE_WRITE_CASES.float_counts }],
  [3, NEWER_CASES],
]) {
  test(`a snapshot of Prometheus ${version} gives equal results, also when it is imported twice`, async () => {
    const dir = await writeSnapshot(version, cases);
    await deleteSome(version, dir);
    const [strobe, prometheus] = await Promise.all([startBroker(), startPrometheus({ data: copyOf(dir) })]);

    for (const target of [strobe, { url: strobe.url }]) {
      assert.match(await launchImport(target, dir).succeeded(), /Imported \d+ samples/);
      const when = instant(minute(55));
      assert.deepEqual(await rawSamples(strobe, when), await rawSamples(prometheus, when));
      const queries = [
        "node_load1",
        "count_over_time(stepped[1h])",
        "histogram_quantile(0.9003, sum(rate(wait_resets[5m])))",
        ...Object.keys(cases).map((kind) => `wait_${kind}`),
      ];
      await assertSameData({ strobe, prometheus }, queries, [range(minute(0), minute(35), 30_000)]);
    }
  });

  test(`the blocks of promtool ${version} give equal results`, async () => {
    const dir = await writeBlocks(
      [30, 9, 2].map((hours) => START_MS - hours * HOUR_MS),
      version,
    );
    const [strobe, prometheus] = await Promise.all([startBroker(), startPrometheus({ version, data: dir })]);
    assert.match(await launchImport(strobe, dir).succeeded(), /import a snapshot/);
    await assertSameData({ strobe, prometheus }, ["level[2d]"], [instant(START_MS)]);
  });
}

async function writeSnapshot(version, cases) {
  const prometheus = await startPrometheus({ version });
  const histograms = Object.entries(cases).flatMap(([kind, shape]) => histogramSeries(`wait_${kind}`, shape));
  // The changes between these intervals take every width that a chunk has for them.
  const samples = [0, 1, 2, 8195, 8196, 70_000, 500_000, 3e6, 3e6 + 1].map((ms) => [START_MS + ms, Math.tan(ms)]);
  const floats = floatSeries().filter(({ labels }) => version === 3 || !labels.__name__.includes("."));
  await write(prometheus, [...floats, { labels: { __name__: "irregular" }, samples }, ...histograms], version - 1);

  const { status, body } = await postForm(prometheus, "/api/v1/admin/tsdb/snapshot");
  assert.equal(status, 200, body);
  await prometheus.stop();
  return join(prometheus.data, "snapshots", JSON.parse(body).data.name);
}

/** A snapshot omits what was deleted from the head, so tombstones need a server that runs on the block. */
async function deleteSome(version, data) {
  const prometheus = await startPrometheus({ version, data });
  for (const fields of [
    { "match[]": 'stepped{instance="beta"}' },
    { "match[]": '{__name__=~"node_load1|wait_plain"}', start: minute(5) / 1000, end: minute(12) / 1000 },
  ]) {
    assert.equal((await postForm(prometheus, "/api/v1/admin/tsdb/delete_series", fields)).status, 204);
  }
  await prometheus.stop();
  assert.ok(statSync(join(data, blockNames(data)[0], "tombstones")).size > 9, "the block has no tombstones");
}

function copyOf(dir) {
  const copy = temporaryDir();
  cpSync(dir, copy, { recursive: true });
  return copy;
}

/** Returns the floats by series, for an exact comparison. Go and Rust may print the same float differently. */
async function rawSamples(server, when) {
  const series = await result(server, `${FLOATS}[1h]`, when);
  assert.ok(series.length > 0, `${server.url} has no floats`);
  return new Map(
    series.map((it) => [String(Object.entries(it.metric).sort()), it.values.flat().map(Number).join(" ")]),
  );
}
