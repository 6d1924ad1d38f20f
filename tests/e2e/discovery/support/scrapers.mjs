// Starts Strobe and Prometheus with the same file, and compares the targets that they discover.

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import {
  CACHE,
  freeAddress,
  Program,
  startBroker,
  TimeoutError,
  temporaryDir,
  until,
} from "../../prometheus3/support/servers.mjs";

export { freeAddress, Program, stopAll, temporaryDir, until } from "../../prometheus3/support/servers.mjs";

assert.ok(process.env.STROBE_TEST_GROUP, "start these tests with tests/e2e/discovery/run");

/** Every secret in these tests contains this word. */
export const SECRET = "hunter2";
const REFRESH_INTERVAL_MS = 1000;
/** Prometheus added these after 3.9, so the versions that the tests run lack them. */
const NEWER_LABELS = /^__meta_(docker_container_image(_id)?|ec2_default_ipv6_address)$/;

/** Returns the path of a program that `scripts/setup test` installs. */
export function installed(path) {
  assert.ok(existsSync(join(CACHE, path)), `${join(CACHE, path)} is missing; run \`scripts/setup test\``);
  return join(CACHE, path);
}

/** Starts an HTTP server on loopback that records its requests. `answer` returns `{ status, headers, body }`. */
export async function startStandIn(answer) {
  const requests = [];
  const server = createServer(async (incoming, response) => {
    const body = await text(incoming).catch(() => "");
    const url = new URL(incoming.url, `http://${incoming.headers.host}`);
    const request = { method: incoming.method, url, headers: incoming.headers, body };
    requests.push(request);

    const reply = await answer(request);
    response.writeHead(reply.status ?? 200, reply.headers).end(reply.body);
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  server.on("connection", (socket) => socket.unref());
  const address = `127.0.0.1:${server.address().port}`;
  return { address, url: `http://${address}`, requests };
}

export const jsonReply = (value, headers) => ({
  headers: { "content-type": "application/json", ...headers },
  body: JSON.stringify(value),
});

/** Writes a prometheus.yml. `jobsByKind` is like `{ docker: { JOB_NAME: SETTINGS } }`. */
export async function writeConfig(jobsByKind) {
  const exporter = await startStandIn(() => ({ headers: { "content-type": "text/plain; version=0.0.4" } }));
  const relabeling = [
    // Of targets with equal labels, Prometheus keeps an arbitrary one. These two rules keep them distinct.
    { action: "labelmap", regex: "__meta_(.+_(id|port_[a-z_]+))" },
    { source_labels: ["__address__"], target_label: "instance" },
    // The discovered addresses are made up, and must not be scraped.
    { target_label: "__address__", replacement: exporter.address },
  ];
  const jobs = Object.entries(jobsByKind).flatMap(([kind, settingsByJob]) =>
    Object.entries(settingsByJob).map(([name, settings]) => ({
      job_name: name,
      [`${kind}_sd_configs`]: [{ refresh_interval: `${REFRESH_INTERVAL_MS}ms`, ...settings }],
      relabel_configs: relabeling,
    })),
  );

  const file = join(temporaryDir(), "prometheus.yml");
  writeFileSync(file, JSON.stringify({ global: { scrape_interval: "1h" }, scrape_configs: jobs }, null, 1));
  return file;
}

export const startStrobe = (file, env = {}) => startBroker(["--prometheus-config", file], { env });

/** Starts both programs. `prometheus` is a path in the cache of `scripts/setup`. */
export async function startScrapers(file, { prometheus = "prometheus-forky/usr/bin/prometheus", env } = {}) {
  const address = await freeAddress("tcp");
  const args = [`--config.file=${file}`, `--storage.tsdb.path=${temporaryDir()}`, `--web.listen-address=${address}`];
  const program = new Program(installed(prometheus), args, { env });
  await program.waitUntil("Prometheus is ready", () => program.output().includes("Server is ready"));
  return { prometheus: { url: `http://${address}` }, strobe: await startStrobe(file, env) };
}

/** Returns the discovered labels of each job's targets, in a fixed order. */
export async function targetsOf(scraper) {
  const response = await fetch(`${scraper.url}/api/v1/targets`, { headers: { connection: "close" } });
  const { activeTargets } = (await response.json()).data;
  const lines = activeTargets.map(({ discoveredLabels }) => {
    const compared = Object.entries(discoveredLabels).filter(([name]) => !NEWER_LABELS.test(name));
    return JSON.stringify(compared.sort());
  });

  const jobs = {};
  for (const line of lines.sort()) {
    const labels = Object.fromEntries(JSON.parse(line));
    jobs[labels.job] ??= [];
    jobs[labels.job].push(labels);
  }
  return jobs;
}

/** Waits until both functions return equal values. A timeout shows the difference. */
async function untilEqual(actual, expected) {
  try {
    await until("the values are equal", async () => isDeepStrictEqual(await actual(), await expected()));
  } catch (error) {
    if (!(error instanceof TimeoutError)) throw error;
    assert.deepEqual(await actual(), await expected());
  }
}

/** Waits until the jobs that have targets are those of `counts`, with these numbers of targets. */
export function untilTargetCounts(scraper, counts) {
  const currentCounts = async () => {
    const jobs = Object.entries(await targetsOf(scraper));
    return Object.fromEntries(jobs.map(([name, targets]) => [name, targets.length]));
  };
  return untilEqual(currentCounts, () => counts);
}

/**
 * Waits until Prometheus has these numbers of targets, and then until Strobe has the same targets.
 * A test's last change must alter a number, or the comparison could pass before either program has seen it.
 */
export async function assertSameTargets({ prometheus, strobe }, counts) {
  await untilTargetCounts(prometheus, counts);
  await untilEqual(
    () => targetsOf(strobe),
    () => targetsOf(prometheus),
  );
}

/** Checks that the targets stay through several failed refreshes after `stopServer`. */
export async function assertTargetsStay(strobe, stopServer) {
  const before = await targetsOf(strobe);
  assert.notDeepEqual(before, {});

  await stopServer();
  for (let round = 0; round < 6; round++) {
    await sleep(REFRESH_INTERVAL_MS);
    assert.deepEqual(await targetsOf(strobe), before);
  }
}

export async function assertNoSecret(strobe) {
  for (const path of ["/api/v1/targets", "/api/v1/status/config", "/api/strobe/v1/targets"]) {
    const response = await fetch(strobe.url + path, { headers: { connection: "close" } });
    assert.equal(response.status, 200, path);
    assert.doesNotMatch(await response.text(), new RegExp(SECRET), path);
  }
  assert.doesNotMatch(strobe.output(), new RegExp(SECRET));
}
