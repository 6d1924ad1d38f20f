// With --prometheus-version 3, Strobe builds the targets and stores the series that Prometheus 3 does.

import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";
import { seededRandom } from "../../../viz/web/test/random.mjs";
import { lines, values } from "./support/client.mjs";
import { sequence } from "./support/float-data.mjs";
import { startBroker, startPrometheus, stopAll, temporaryDir, until } from "./support/servers.mjs";

after(stopAll);

function fileWith(name, content) {
  const path = join(temporaryDir(), name);
  writeFileSync(path, JSON.stringify(content));
  return path;
}

const startStrobe = (config, args = []) =>
  startBroker(["--prometheus-version=3", `--prometheus-config=${fileWith("prometheus.yml", config)}`, ...args], {
    env: {},
  });
const startBoth = (config) => Promise.all([startPrometheus({ config: () => config }), startStrobe(config)]);

/** Each job takes another combination. The addresses are never scraped, as the interval is a year. */
function generatedJob(number) {
  const { pick } = seededRandom(number + 1);
  const rules = [
    { source_labels: ["note"], regex: "a.b", target_label: "matched", replacement: "yes" },
    { source_labels: ["k8s.zone"], target_label: "zone.name" },
    { source_labels: ["note"], regex: "a.*", action: "drop" },
    { regex: "k8s\\.(.+)", action: "labelmap", replacement: "from.$1" },
    { source_labels: ["__address__"], target_label: "__param_target" },
    { source_labels: ["__param_module"], target_label: "module" },
    { regex: "__param_.*", action: "labeldrop" },
    { target_label: "__scheme__", replacement: "https" },
    { target_label: "__address__", replacement: "127.0.0.2" },
    { source_labels: ["note"], target_label: "1st" },
  ];
  const labels = [
    { note: "a\nb" },
    { "k8s.zone": "eu" },
    { __param_module: "own" },
    { instance: "given" },
    { job: "other" },
    {},
  ];
  const group = {
    targets: [pick(["127.0.0.3", "127.0.0.3:80", "127.0.0.3:9", "[::1]", "localhost"])],
    labels: { ...pick(labels), ...pick(labels) },
  };
  return {
    job_name: `job-${number}`,
    scrape_interval: "1y",
    scheme: pick(["http", "https"]),
    metrics_path: pick(["/metrics", "/a b", "probe"]),
    params: pick([{}, { module: ["first", "second"] }]),
    relabel_configs: sequence(pick([0, 1, 2, 3]), () => pick(rules)),
    ...pick([{ static_configs: [group] }, { file_sd_configs: [{ files: [fileWith("targets.json", [group])] }] }]),
  };
}

test("generated jobs have the same targets", async () => {
  const jobs = sequence(300, generatedJob);
  const servers = await startBoth({ scrape_configs: jobs });
  const targetsOf = async (server) => {
    let data;
    await until("all targets are discovered", async () => {
      ({ data } = await (await fetch(`${server.url}/api/v1/targets`)).json());
      return data.activeTargets.length + data.droppedTargets.length === jobs.length;
    });
    return Object.fromEntries(
      data.activeTargets.map(({ scrapePool, scrapeUrl, labels }) => [scrapePool, { scrapeUrl, labels }]),
    );
  };
  const [expected, found] = await Promise.all(servers.map(targetsOf));
  assert.ok(Object.keys(expected).length > 200);
  assert.deepEqual(found, expected);
});

const EXPOSITION = `# TYPE wait histogram
wait_bucket{le="0.50"} 1
wait_bucket{le="1"} 2
wait_bucket{le="1000000"} 3
wait_bucket{le="+Inf"} 3
# TYPE size summary
size{quantile="1"} 4
# TYPE level gauge
level{le="1"} 5
{"http.requests","k8s.zone"="eu"} 6
`;

test("bounds and names are stored the same, also by an agent", async (context) => {
  const target = createServer((_, response) =>
    response.setHeader("content-type", "text/plain; version=1.0.0").end(EXPOSITION),
  );
  await once(target.listen(0, "127.0.0.1"), "listening");
  context.after(() => target.close().closeAllConnections());
  const address = `127.0.0.1:${target.address().port}`;

  const job = { job_name: "shop", scrape_interval: "1s", static_configs: [{ targets: [address] }] };
  const servers = await startBoth({ scrape_configs: [job] });
  const args = ["--prometheus-version=3", `--set=agent.scrape.shop=http://${address}/metrics interval=1s`];
  const withAgent = await startBroker([], { args });
  const stored = async (server) => {
    await until("it is scraped", async () => (await values(server, "level")).length > 0);
    return lines(server, '{job="shop",__name__!~"up|scrape_.*|strobe_scrape_target_info"}', {}, ["agent_host"]);
  };
  const [expected, ...found] = await Promise.all([...servers, withAgent].map(stored));
  assert.ok(expected.some((line) => line.includes("le=1.0")));
  assert.deepEqual(found, [expected, expected]);
});

test("native histograms are scraped in protobuf", async () => {
  // A Prometheus has such a histogram for each of its routes.
  const target = await startPrometheus();
  for (const _ of sequence(20, Number)) await values(target, "vector(1)");
  const job = (job_name, more) => ({
    job_name,
    scrape_interval: "1s",
    static_configs: [{ targets: [new URL(target.url).host] }],
    metric_relabel_configs: [
      { action: "labelkeep", regex: "__name__|job|handler|le|quantile" },
      { source_labels: ["handler"], regex: "/api/v1/query", action: "keep" },
    ],
    ...more,
  });
  const jobs = [job("native"), job("both", { always_scrape_classic_histograms: true })];
  const servers = await Promise.all([
    startPrometheus({ config: () => ({ scrape_configs: jobs }) }),
    startStrobe({ global: { scrape_native_histograms: true }, scrape_configs: jobs }),
  ]);

  const name = "prometheus_http_request_duration_seconds";
  for (const server of servers)
    await until("both jobs are scraped", async () => (await values(server, `histogram_count(${name})`)).length === 2);
  for (const expression of [
    `histogram_sum(${name})`,
    `round(histogram_quantile(0.9, ${name}) * 1e9)`,
    `{__name__=~"${name}_.+"}`,
    "scrape_samples_post_metric_relabeling",
  ]) {
    const [expected, found] = await Promise.all(servers.map((server) => lines(server, expression)));
    assert.ok(expected.length > 0, expression);
    assert.deepEqual(found, expected, expression);
  }

  await target.stop();
  await until(
    "the histograms go stale",
    async () => (await values(servers[1], `histogram_count(${name})`)).length === 0,
  );
});
