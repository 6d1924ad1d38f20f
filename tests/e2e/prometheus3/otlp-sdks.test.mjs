// OpenTelemetry's real SDKs send metrics and logs to one endpoint: Python's in gzipped protobuf, JavaScript's in JSON.

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { instant, lines, postForm, values } from "./support/client.mjs";
import { assertSameData } from "./support/compare.mjs";
import { histogramOf } from "./support/histogram-data.mjs";
import { write } from "./support/remote-write.mjs";
import { CACHE, Program, startBroker, startPrometheus, stopAll, until } from "./support/servers.mjs";

const SDKS = [
  {
    name: "python",
    program: join(CACHE, "python/bin/python"),
    script: "shop.py",
    compression: "gzip",
    paths: { cumulative: "", delta: "/api/v1/otlp" },
  },
  {
    name: "javascript",
    program: process.execPath,
    script: "shop.mjs",
    compression: "none",
    paths: { cumulative: "/otlp", delta: "" },
  },
];
const FLOATS = [
  "shop_load_ratio{} 900",
  "shop_orders_total{code=200,http_method=GET,paid=true} 10",
  "shop_size_bytes_bucket{le=+Inf} 5",
  "shop_size_bytes_bucket{le=0} 1",
  "shop_size_bytes_bucket{le=50} 4",
  "shop_size_bytes_bucket{le=5} 3",
  "shop_size_bytes_count{} 5",
  "shop_size_bytes_sum{} 930.703",
  "shop_stock{} -15",
];
const WAITS = histogramOf([0, 0.003, 0.7, 30, 900], { schema: 3 });

let strobe;
let prometheus;
before(async () => {
  [strobe, prometheus] = await Promise.all([startBroker(), startPrometheus()]);
});
after(stopAll);

for (const sdk of SDKS) {
  for (const [temporality, path] of Object.entries(sdk.paths)) {
    test(`${sdk.name}: ${temporality} metrics and logs arrive at ${path}/`, async () => {
      const job = `${sdk.name}-${temporality}`;
      assert.equal(await runShop(sdk, { job, endpoint: strobe.url + path, temporality }), "");

      const when = instant(Date.now() + 1000);
      const target = `job="${job}",instance="web-1"`;
      const floats = `{__name__=~"shop_.*",le=~"|0|5|50|.Inf",${target}}`;
      assert.deepEqual(await lines(strobe, floats, when, ["job", "instance"]), FLOATS);
      assert.deepEqual(await values(strobe, `target_info{${target},host_name="rack-7"}`, when), [1]);

      const labels = { __name__: "wait_seconds", job, instance: "web-1" };
      await write(prometheus, [{ labels, histograms: [[Date.now() - 120_000, WAITS]] }]);
      await assertSameData({ strobe, prometheus }, [`wait_seconds{${target}}`], [when]);

      await until("the log line is stored", async () => {
        const { body } = await postForm(strobe, "/loki/api/v1/query_range", { query: `{service_name="${job}"}` });
        return body.includes("order placed");
      });
    });
  }
}

function runShop({ program, script, compression }, { job, endpoint, temporality }) {
  const env = {
    OTEL_EXPORTER_OTLP_ENDPOINT: endpoint,
    OTEL_EXPORTER_OTLP_COMPRESSION: compression,
    OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE: temporality,
    OTEL_RESOURCE_ATTRIBUTES: `service.name=${job},service.instance.id=web-1,host.name=rack-7`,
    no_proxy: "127.0.0.1",
  };
  return new Program(program, [fileURLToPath(new URL(`support/${script}`, import.meta.url))], { env }).succeeded();
}
