// Starts Strobe and Prometheus on loopback. `scripts/setup test` unpacks Prometheus 3; version 2 is on the PATH.

import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { freeAddress, killAll, Program, temporaryDir, until } from "../../../../viz/web/test/process-kit.mjs";
import { startStrobe } from "../../../../viz/web/test/strobe-kit.mjs";

export * from "../../../../viz/web/test/process-kit.mjs";
export const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "strobe");

const FEATURES = {
  2: "native-histograms",
  3: "native-histograms,promql-experimental-functions,promql-duration-expr",
};
/** Slower than the defaults, so that a loaded machine causes no elections. */
const CLUSTER_TIMING = ["--set=broker.cluster_heartbeat=1s", "--set=broker.cluster_election=3s"];
/** Rebalancing ends when each broker is within 5 % of its share of the 256 shards. */
const fairShardsMax = (brokerCount) => Math.ceil((256 / brokerCount) * 1.05);

const brokers = [];

/** Stops every program, including brokers that are not ready yet. */
export const stopAll = () =>
  Promise.allSettled(brokers.splice(0).map(async (broker) => (await broker).stop())).then(killAll);

/** Starts `strobe up`, with PromQL 3 unless `options` has its own `env`. */
export function startBroker(args = [], options = {}) {
  const broker = startStrobe({
    args: ["--no-agent", "--default-rules=false", ...args],
    env: { STROBE_PROMQL: "3" },
    ...options,
  });
  brokers.push(broker);
  return broker;
}

/** Returns the brokers once each owns its share of the shards. */
export async function startCluster(args = [], options = {}, size = 2) {
  const cluster = await Promise.all(
    Array.from({ length: size }, () => startBroker([...CLUSTER_TIMING, ...args], options)),
  );
  const [first, ...others] = cluster;
  await first.command("cluster", "init");
  for (const other of others) {
    await other.command("cluster", "join", first.quic, "--token", (await first.command("cluster", "token")).trim());
  }
  await untilBalanced(cluster);
  return cluster;
}

/** Waits until every broker sees all members up, each with its share of the shards. */
export async function untilBalanced(cluster) {
  const hasShare = (member) => !member.down && member.shards > 0 && member.shards <= fairShardsMax(cluster.length);
  for (const broker of cluster) {
    await until("the shards are balanced", async () => {
      const { members } = await broker.get("cluster").catch(() => ({}));
      return members?.length === cluster.length && members.every(hasShare);
    });
  }
}

export function prometheusPath(name, version) {
  if (version === 2) return name;
  const path = join(CACHE, "prometheus-forky/usr/bin", name);
  assert.ok(existsSync(path), `${path} is missing; run \`scripts/setup test\``);
  return path;
}

/** `config` gets the listen address, and returns prometheus.yml as an object. `span` must cover all samples. */
export async function startPrometheus({ version = 3, data = temporaryDir(), config = () => ({}), span = "2d" } = {}) {
  const address = await freeAddress("tcp");
  const file = join(temporaryDir(), "prometheus.yml");
  writeFileSync(file, JSON.stringify(config(address)));
  const program = new Program(prometheusPath("prometheus", version), [
    `--config.file=${file}`,
    `--storage.tsdb.path=${data}`,
    `--web.listen-address=${address}`,
    `--enable-feature=${FEATURES[version]}`,
    // Without compaction, blocks do not change while a test reads them.
    `--storage.tsdb.min-block-duration=${span}`,
    `--storage.tsdb.max-block-duration=${span}`,
    "--scrape.discovery-reload-interval=100ms",
    "--web.enable-admin-api",
    "--web.enable-remote-write-receiver",
  ]);
  try {
    await program.waitUntil("Prometheus is ready", () => program.output().includes("Server is ready"));
  } catch (error) {
    // A test beside this one may have taken the port meanwhile.
    if (/in use/.test(error.message)) return startPrometheus({ version, data, config, span });
    throw error;
  }
  return { url: `http://${address}`, data, output: () => program.output(), stop: () => program.kill() };
}
