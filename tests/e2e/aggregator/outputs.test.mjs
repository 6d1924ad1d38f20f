// Remote-write, InfluxDB and federation.

import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, test } from "node:test";
import { startStrobe } from "../../../viz/web/test/strobe-kit.mjs";
import {
  aggregatorFlag,
  doctor,
  get,
  lines,
  ownMetric,
  QUICK,
  result,
  sequence,
  startBroker,
  startCluster,
  startLineSink,
  startPrometheus,
  startPrometheusReceiver,
  stopAll,
  until,
  untilEqual,
  values,
  writeLines,
} from "./support.mjs";

afterEach(stopAll);

test("an agent's samples arrive relabeled, with external labels", async (t) => {
  const prometheus = await startPrometheusReceiver();
  const write_relabel_configs = [
    { source_labels: ["__name__"], regex: "node_load1|m_v", action: "keep" },
    { source_labels: ["site"], target_label: "copy" },
  ];
  const remote_write = [{ url: `${prometheus.url}/api/v1/write`, queue_config: QUICK, write_relabel_configs }];
  const strobe = await startStrobe({ scraping: { global: { external_labels: { site: "a" } }, remote_write } });
  t.after(strobe.stop);

  await writeLines(strobe, ["m v=1,w=1", "m,site=own v=2"]);
  await untilEqual(() => lines(prometheus, '{__name__=~"m_."}'), ["m_v{copy=a,site=a} 1", "m_v{copy=own,site=own} 2"]);
  const [sent] = await until("3 rows have come", async () => {
    const found = await result(prometheus, "node_load1[5m]");
    return found[0]?.values.length >= 3 && found;
  });
  const [stored] = await result(strobe, "node_load1[5m]");
  assert.deepEqual(sent.metric, { ...stored.metric, site: "a", copy: "a" });
  assert.deepEqual(sent.values, stored.values.slice(0, sent.values.length));
});

test("a reload adds outputs, a sample that Prometheus rejects costs only itself, and a loop is refused", async () => {
  const prometheus = await startPrometheusReceiver();
  const strobe = await startBroker([], { scraping: {} });
  await writeLines(strobe, ["before v=1", "m,at=0 v=1"]);
  const remote_write = [prometheus, strobe].map((it) => ({ url: `${it.url}/api/v1/write`, queue_config: QUICK }));
  writeFileSync(join(strobe.state, "../prometheus-config.yml"), JSON.stringify({ remote_write }));
  await strobe.command("alerts", "reload");
  await until(
    "both have started",
    async () => (await (await get(strobe, "/metrics")).text()).match(/output_gaps_total\{/g)?.length === 2,
  );

  await writeLines(
    strobe,
    sequence(100, (at) => `m,at=${at} v=2 ${Date.now() - (at === 40 ? 5 * 3_600_000 : 0)}`),
  );
  await untilEqual(() => values(prometheus, "sum(m_v)"), [198]);
  assert.deepEqual(await values(prometheus, "before_v"), []);
  await until("both are reported", async () => (await doctor(strobe)).match(/out of bounds|leads back/g)?.length === 2);
});

test("a request that is too large is split, and only a line that fits in none is dropped", async (t) => {
  const sink = Object.assign(await startLineSink(t), { bytesMax: 500 });
  const write_relabel_configs = [{ source_labels: ["__name__"], regex: "m_v", action: "keep" }];
  const strobe = await startBroker([
    aggregatorFlag({ influxdb: [{ url: sink.url, queue_config: QUICK, write_relabel_configs }] }),
  ]);
  await writeLines(
    strobe,
    sequence(200, (at) => `m,at=${at === 70 ? "x".repeat(500) : at} v=1`),
  );
  await untilEqual(() => sink.lines.length, 199);
  await until("the loss is reported", async () => /HTTP status 413/.test(await doctor(strobe)));
});

for (const isKept of [true, false]) {
  test(`samples that left the WAL in an outage are ${isKept ? "sent later" : "reported if the backlog is full"}`, async (t) => {
    const sink = await startLineSink(t, 401);
    const influxdb = [
      { name: "x", url: sink.url, queue_config: QUICK, authorization: { type: "Token", credentials: "t" } },
    ];
    const strobe = await startBroker([
      aggregatorFlag({ influxdb }),
      `--set=broker.output_backlog_max=${isKept ? "1GiB" : "0"}`,
    ]);
    const oldMs = Date.now() - 3_600_000;
    await writeLines(strobe, [`m,a=b\\ c v=1.5 ${oldMs}`]);
    await until("it is a finding", async () => (await values(strobe, 'strobe_finding{code="forwarding-failing"}'))[0]);
    assert.match(await doctor(strobe), /influxdb\/x is \d+ s behind: HTTP status 401/);

    // A start seals old samples.
    await strobe.kill("SIGTERM");
    await strobe.restart();
    await until("the file is released", () => ownMetric(strobe, isKept ? "output_backlog_bytes" : "output_gaps_total"));
    if (!isKept) return assert.match(await doctor(strobe), /output_backlog_max/);

    await strobe.kill("SIGKILL");
    sink.status = 204;
    await strobe.restart();
    await untilEqual(() => sink.lines.filter((it) => it.startsWith("m_v")), [`m_v,a=b\\ c value=1.5 ${oldMs}000000`]);
    assert.equal(sink.headers.authorization, "Token t");
    await untilEqual(() => readdirSync(join(strobe.state, "forwarding")).length, 1);
  });
}

test("a cluster federates each series once, and a drain waits for the outputs", async (t) => {
  const sink = await startLineSink(t, 503);
  const scraping = { global: { external_labels: { site: "a" } } };
  const [first, second] = await startCluster([aggregatorFlag({ influxdb: [{ url: sink.url, queue_config: QUICK }] })], {
    scraping,
  });
  const atMs = Date.now() - 1234;
  await writeLines(
    first,
    sequence(40, (at) => `m,instance=${at},job=a"\\b v=${at} ${atMs}`),
  );

  const job = {
    job_name: "f",
    scrape_interval: "1s",
    honor_labels: true,
    metrics_path: "/federate",
    params: { "match[]": ["m_v", '{instance="1"}'] },
    static_configs: [{ targets: [new URL(second.url).host] }],
  };
  const prometheus = await startPrometheus({ version: 2, config: () => ({ scrape_configs: [job] }) });
  await untilEqual(() => lines(prometheus, 'm_v{site="a"}', {}, ["site"]), await lines(first, "m_v"));
  assert.deepEqual(await values(prometheus, "max(timestamp(m_v))"), [atMs / 1000]);

  first.command("cluster", "drain", "2").catch(() => {});
  await until("the drain waits", async () =>
    /"leaving":"output influxdb/.test(JSON.stringify(await first.get("cluster"))),
  );
  sink.status = 204;
  await untilEqual(async () => (await first.get("cluster")).members.length, 1);
  await untilEqual(() => sink.lines.filter((it) => it.startsWith("m_v")).length, 40);
});

test("a drain is refused while a remote-write receiver is down", async (t) => {
  const sink = await startLineSink(t, 503);
  const [first] = await startCluster([], { scraping: { remote_write: [{ url: sink.url, queue_config: QUICK }] } });
  await writeLines(
    first,
    sequence(40, (at) => `m,instance=${at} v=1`),
  );
  await until("it has failed", () => ownMetric(first, "output_failures_total"));
  await assert.rejects(first.command("cluster", "drain", "2"), /out of order/);
});

test("federation warns of names that collide once they are escaped", async () => {
  const strobe = await startBroker();
  await writeLines(strobe, [
    "m,case=labels,a.b=1,a_b=2 v=1",
    "m,case=labels v=1",
    "a.b,case=names v=1",
    "a-b,case=names v=1",
  ]);
  for (const name of ["labels", "names"]) {
    const page = await (await get(strobe, `/federate?match[]={case="${name}"}`)).text();
    assert.match(
      page,
      /^# TYPE .*\n\w+{case="\w+",instance=""} 1 \d+\n# Warning: .*collide.*\nstrobe_federate_warnings 1\n$/,
    );
  }
});
