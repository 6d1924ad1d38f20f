// Starts Strobe and Prometheus on loopback. `scripts/setup test` unpacks Prometheus 3; version 2 is on the PATH.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { freeAddress, programPath } from "../../../viz/web/test/process-kit.mjs";
import { startStrobe, until } from "../../../viz/web/test/strobe-kit.mjs";

export { programPath, until };
export const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "strobe");

const FEATURES = {
  2: "native-histograms",
  3: "native-histograms,promql-experimental-functions,promql-duration-expr",
};
/** Slower than the defaults, so that a loaded machine causes no elections. */
const CLUSTER_TIMING = ["--set=broker.cluster_heartbeat=1s", "--set=broker.cluster_election=3s"];
/** Rebalancing ends when each broker is within 5 % of its share of the 256 shards. */
const fairShardsMax = (brokerCount) => Math.ceil((256 / brokerCount) * 1.05);

const root = mkdtempSync(join(tmpdir(), "strobe-prometheus3-"));
const brokers = [];
const programs = [];
process.on("exit", () => {
  for (const { child } of programs) child.kill("SIGKILL");
  rmSync(root, { recursive: true, force: true, maxRetries: 5 });
});

export const temporaryDir = () => mkdtempSync(join(root, "dir-"));

/** Stops everything that this module has started, including brokers that are not ready yet. */
export const stopAll = () =>
  Promise.allSettled([...brokers.splice(0), ...programs.splice(0)].map(async (it) => (await it).stop()));

/** Starts a program. `ended` resolves to its exit code and all its output. */
export function launch(path, args, env = {}) {
  const child = spawn(path, args, { env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "pipe"] });
  const chunks = [];
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => chunks.push(chunk));
  const output = () => chunks.join("");
  const ended = once(child, "close").then(([code]) => ({ code, output: output() }));
  const stop = () => {
    child.kill("SIGKILL");
    return ended;
  };
  programs.push({ child, stop });
  return { child, output, ended, stop };
}

/** Waits for a launched program to succeed, and returns its output. */
export async function outputOf(program) {
  const { code, output } = await program.ended;
  assert.equal(code, 0, output);
  return output;
}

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
  const { child, output, ended, stop } = launch(prometheusPath("prometheus", version), [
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
  await until("Prometheus is ready", () => child.exitCode !== null || output().includes("Server is ready"));
  if (child.exitCode === null) return { url: `http://${address}`, data, output, stop };

  // A test beside this one may have taken the port meanwhile.
  assert.match((await ended).output, /in use/);
  return startPrometheus({ version, data, config, span });
}
