// A small fleet for tests and pictures: a real `strobe up`, and real agents that each read a generated /proc.

import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { startProcTree } from "./proc-tree.mjs";
import { Program, programPath } from "./process-kit.mjs";
import { startStrobe, until } from "./strobe-kit.mjs";

const HOSTS = {
  "db-primary": { cores: 16, busy: 0.93, memory: 0.88, rack: "r0" },
  "db-replica": { cores: 4, busy: 0.22, memory: 0.79, rack: "r1" },
  "web-01": { cores: 2, busy: 0.34, memory: 0.5, rack: "r0" },
  // 3 h 5 min 25 s. The broker rounds to the minute, and measures less if it reads the agent's hello late.
  "cache-01": { cores: 2, busy: 0.12, memory: 0.94, rack: "r2", clockOffset: "+11125" },
  "worker-11": { cores: 1, busy: 0.15, memory: 0.2, rack: "r1" },
  "worker-12": { cores: 1, busy: 0.4, memory: 0.3, rack: "r2" },
};
/** Its agent is stopped as soon as it has reported. */
const LOST_HOST = "worker-12";
const LOST_AFTER_MS = 60_000;

/** Returns the `strobe up`, with its `agents` by name. Rules are off, because alerts change the order of hosts. */
export async function startFleet() {
  const checks = ["--set", "broker.check_interval=1s", "--set", "broker.check_strikes=2"];
  const strobe = await startStrobe({ args: ["--no-agent", "--default-rules", "false", ...checks] });
  const agents = {};
  const stop = async () => {
    await Promise.all(Object.values(agents).map((agent) => agent.stop()));
    await strobe.stop();
  };
  const findHost = async (name) => (await strobe.get("hosts")).find((host) => host.instance === name);

  try {
    for (const [name, host] of Object.entries(HOSTS)) agents[name] = await startAgent(strobe, name, host);
    for (const [name, agent] of Object.entries(agents))
      await agent.waitUntil(`${name} reports`, async () => (await findHost(name))?.state === "fresh");
    await agents[LOST_HOST].kill("SIGTERM");
  } catch (error) {
    await stop();
    throw error;
  }

  const began = Date.now();
  const hasHistory = (ms) => sleep(Math.max(0, began + ms - Date.now()));
  const lostHost = async () => {
    await hasHistory(LOST_AFTER_MS);
    await until(`${LOST_HOST} is lost`, async () => (await findHost(LOST_HOST)).state === "lost");
    return findHost(LOST_HOST);
  };
  return { ...strobe, agents, stop, hasHistory, lostHost, addMachines: () => addMachines(strobe, findHost) };
}

/** Agents with the same `host.folder`, by default their name, are one host. Its counters begin at 0, as after a boot. */
export async function startAgent(strobe, name, host) {
  const dir = join(strobe.state, "..", host.folder ?? name);
  const token = (await strobe.command("token", "create")).trim();
  const flags = {
    broker: strobe.quic,
    token,
    instance: name,
    labels: `rack=${host.rack}`,
    dir: join(dir, "state"),
    procfs: join(dir, "proc"),
    sysfs: join(dir, "sys"),
    rootfs: dir,
  };
  const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
  const env = host.clockOffset ? shiftedClock(host.clockOffset) : {};

  mkdirSync(join(dir, "etc"), { recursive: true });
  writeFileSync(join(dir, "etc/os-release"), 'PRETTY_NAME="Debian GNU/Linux 12 (bookworm)"\n');
  const stopTree = startProcTree(flags.procfs, host);
  const agent = new Program(programPath("strobe-agent"), args, { env });
  return Object.assign(agent, { stop: () => agent.kill().finally(stopTree) });
}

/** The `faketime` command would stand between the agent and its signals, so it is only asked for its library. */
function shiftedClock(offset) {
  // It fails if a killed process with the same id has left its semaphore behind.
  const ask = "faketime -m now printenv LD_PRELOAD";
  const library = execFileSync("sh", ["-c", `${ask} || ${ask}`], { encoding: "utf8" });
  return { LD_PRELOAD: library.trim(), FAKETIME: offset, FAKETIME_DONT_FAKE_MONOTONIC: "1" };
}

/** Declares three machines without agents. The two checks of switch-1, which are returned, go to Strobe's own port. */
async function addMachines(strobe, findHost) {
  const { port } = new URL(strobe.url);
  const checks = { passing: `tcp:${port}`, failing: `http:${port}/no-such-page` };
  const checkFlags = Object.values(checks).flatMap((check) => ["--check", check]);
  await strobe.command("hosts", "add", "switch-1", "--address", "127.0.0.1", "--group", "net", ...checkFlags);
  await strobe.command("hosts", "add", "printer", "--tag", "floor-2");
  await strobe.command("hosts", "add", "old-mail");
  await strobe.command("hosts", "retire", "old-mail");

  await until("one check passes and one fails", async () => {
    const states = (await findHost("switch-1")).checks?.map((check) => check.state);
    return `${states?.sort()}` === "down,up";
  });
  return checks;
}
