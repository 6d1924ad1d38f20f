// Remote-write from a real Prometheus 3, with zstd, and from an HA pair.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, test } from "node:test";
import { instant, values } from "./support/client.mjs";
import { assertSameData } from "./support/compare.mjs";
import { minute, sequence } from "./support/float-data.mjs";
import { CASES, histogramOf, histogramSeries } from "./support/histogram-data.mjs";
import { encode, postWrite, tryWrite } from "./support/remote-write.mjs";
import { startBroker, startPrometheus, stopAll, until } from "./support/servers.mjs";

const NATIVE = "prometheus_http_request_duration_seconds";

let strobe;
before(async () => {
  strobe = await startBroker(["--set=broker.ha_replica_label=__replica__", "--set=broker.ha_failover=10m"]);
});
after(stopAll);

for (const [version, message] of [
  [1, "prometheus.WriteRequest"],
  [2, "io.prometheus.write.v2.Request"],
]) {
  test(`Prometheus sends its own metrics by version ${version}.0 without a failure`, async (t) => {
    const prometheus = await startPrometheus({ config: (address) => selfScraping(address, message) });
    t.after(prometheus.stop);
    const job = `job="${message}"`;
    const metric = (name) => `prometheus_remote_storage_${name}_total{${job}}`;
    await until("histograms are sent", async () => (await values(prometheus, metric("histograms")))[0] > 0);

    // Samples are sent in order, so a later scrape shows that all up to this time have arrived.
    const when = instant(Date.now());
    await until("a later scrape arrives", async () => (await values(strobe, `timestamp(up{${job}})`))[0] > when.time);
    await assertSameData(
      { strobe, prometheus },
      [`{__name__=~"process_.*|.*_total",${job}}`, `${NATIVE}{${job}}`],
      [when],
    );
    for (const name of ["samples_failed", "histograms_failed"])
      assert.deepEqual(await values(prometheus, metric(name)), [0], prometheus.output());
  });

  test(`version ${version}.0 can be compressed with zstd`, async () => {
    const input = encode([{ labels: { __name__: `zstd${version}` }, samples: [[minute(1), 7]] }], version);
    const body = execFileSync("zstd", ["--stdout"], { input });
    assert.equal((await postWrite(strobe, body.subarray(0, 20), version, "zstd")).status, 400);
    assert.equal((await postWrite(strobe, body, version, "zstd")).status, 204);
    assert.deepEqual(await values(strobe, `zstd${version}`, instant(minute(1))), [7]);
  });

  test(`version ${version}.0 stores the histograms of one replica of an HA pair`, async () => {
    const cluster = `pair-${version}`;
    const send = (replica, observations) => {
      const labels = { __name__: "wait", cluster, __replica__: replica };
      return tryWrite(strobe, [{ labels, histograms: [[Date.now(), histogramOf(observations)]] }], version);
    };
    await until("the first replica is elected", async () => (await send("a", [3, 5])).status !== 503);
    const standby = await send("b", [70]);
    assert.equal(standby.status, 202, standby.body);
    // Without this header, the standby would count its samples as failed.
    if (version === 2) assert.equal(standby.headers["x-prometheus-remote-write-histograms-written"], "1");
    assert.deepEqual(await values(strobe, `histogram_sum(wait{cluster="${cluster}",__replica__=""})`), [8]);
  });
}

test("version 2.0 reports what was written", async () => {
  const floats = { labels: { __name__: "level" }, samples: sequence(3, (at) => [minute(at), at]) };
  const { headers } = await tryWrite(strobe, [floats, ...histogramSeries("counted", CASES.plain)], 2);
  const written = (kind) => headers[`x-prometheus-remote-write-${kind}-written`];
  assert.deepEqual(["samples", "histograms", "exemplars"].map(written), ["3", "80", "0"]);
});

function selfScraping(address, message) {
  return {
    scrape_configs: [{ job_name: message, scrape_interval: "1s", static_configs: [{ targets: [address] }] }],
    remote_write: [
      {
        url: `${strobe.url}/api/v1/write`,
        protobuf_message: message,
        send_native_histograms: true,
        queue_config: { max_shards: 1, batch_send_deadline: "100ms" },
      },
    ],
  };
}
