// Two clusters forward their aggregates to a third Strobe, as the manual shows.

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import {
  aggregatorFlag,
  doctor,
  fileWith,
  lines,
  Program,
  programPath,
  QUICK,
  sequence,
  startBroker,
  startCluster,
  stopAll,
  until,
  untilEqual,
  values,
  writeLines,
} from "./support.mjs";

afterEach(stopAll);

test("the global view has each site's aggregates, and nothing else", async () => {
  const central = await startBroker();
  const rule = { interval: "2s", delay: "5s", without: ["instance"] };
  const aggregations = [
    { ...rule, match: "web_requests", outputs: ["total"], drop_input: true },
    { ...rule, match: '{__name__=~"web_queue.*"}', outputs: ["count_series", "min", "max", "avg"] },
  ];
  const write_relabel_configs = [{ source_labels: ["__name__"], regex: ".+:2s_.+", action: "keep" }];
  const remote_write = [{ url: `${central.url}/api/v1/write`, queue_config: QUICK, write_relabel_configs }];
  const sites = await Promise.all(
    ["a", "b"].map((site) =>
      startCluster([aggregatorFlag({ aggregations })], {
        scraping: { global: { external_labels: { site } }, remote_write },
      }),
    ),
  );

  // Each counter rises by 5, restarts at 2 in the next window, and rises by 1.
  const startMs = Math.ceil(Date.now() / 2000) * 2000 + 2000;
  for (const [step, requests] of [100, 105, 2, 3].entries()) {
    const row = (at) => `web,instance=${at} requests=${requests},queue=${at} ${startMs + 1000 * (step + 1)}`;
    await Promise.all(sites.map((brokers, site) => writeLines(brokers[step % 2], sequence(20 + site * 11, row))));
  }

  const expected = Object.entries({ a: 20, b: 31 }).flatMap(([site, count]) => [
    `web_requests:2s_without_instance_total{site=${site}} ${8 * count}`,
    ...Object.entries({ count_series: count, min: 0, max: count - 1, avg: (count - 1) / 2 }).map(
      ([kind, value]) => `web_queue:2s_without_instance_${kind}{site=${site}} ${value}`,
    ),
  ]);
  await untilEqual(() => lines(central, '{site!=""}'), expected.sort());

  const [[broker]] = sites;
  assert.deepEqual(await values(broker, "count(web_queue)"), [20]);
  assert.deepEqual(await values(broker, "web_requests"), []);

  // What is too late to be aggregated is stored.
  await writeLines(broker, [`web,instance=late requests=9 ${startMs}`]);
  assert.deepEqual(await values(broker, "web_requests"), [9]);
  await until("it is reported", async () => /web_requests:2s_without_instance has skipped/.test(await doctor(broker)));
});

test("the input of a window that began before the start is stored, and colliding rules are reported", async () => {
  const colliding = [1, 2].map((a) => ({
    match: `m_v{a="${a}"}`,
    interval: "1s",
    delay: "1s",
    without: ["a"],
    outputs: ["total"],
  }));
  const beforeMs = Date.now();
  const strobe = await startBroker([
    aggregatorFlag({
      aggregations: [{ match: "early_v", interval: "1d", outputs: ["max"], drop_input: true }, ...colliding],
    }),
  ]);
  await writeLines(strobe, [`early v=7 ${beforeMs}`]);
  assert.deepEqual(await values(strobe, "early_v"), [7]);
  await until("it is reported", async () => {
    await writeLines(strobe, ["m,a=1 v=1", "m,a=2 v=2"]);
    return /same series as an earlier rule/.test(await doctor(strobe));
  });
});

test("config check reads the file by itself, and through the settings", async () => {
  const path = fileWith({ aggregations: [{ match: "m", interval: "1m" }] });
  for (const [args, env] of [
    [[path], {}],
    [[], { STROBE_AGGREGATOR_CONFIG: path }],
  ]) {
    assert.match(
      (await new Program(programPath("strobe"), ["config", "check", ...args], { env }).ended).output,
      /`outputs` is missing/,
    );
  }
});
