// Control groups with a known load, a disk for them, and the kernel's own accounting of both.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Program } from "../../../viz/web/test/process-kit.mjs";

const GROUP = process.env.STROBE_TEST_GROUP;
assert.ok(GROUP && process.pid === 1, "start this test with tests/e2e/kernel/run");

const read = (path) => readFileSync(path, "utf8");
const IS_V2 = existsSync("/sys/fs/cgroup/cgroup.controllers");
/** The test's group in each hierarchy. The first has the CPU controller. */
const PARENTS = (IS_V2 ? ["."] : ["cpu", "cpuacct", "blkio"]).map((mount) => `/sys/fs/cgroup/${mount}/${GROUP}`);
const SHARED_CPU = /^Cpus_allowed_list:.*?(\d+)$/m.exec(read("/proc/self/status"))[1];
const BURN_MS = 2000;

for (const parent of PARENTS) mkdirSync(parent, { recursive: true });
// The root group belongs to the machine. scripts/test-needs checks that it enables these controllers.
if (IS_V2) writeFileSync(`${PARENTS[0]}/cgroup.subtree_control`, "+cpu +io");
// On a busy machine, the other tests would otherwise be the true culprit.
setWeight(PARENTS[0], 40);

/** It is named like a systemd service, because this machine's other agents would report a container. */
export class Workload {
  /** `weight` is a multiple of the default. `quotaUs` limits its CPU time in each 100 ms. */
  constructor(name, { weight = 1, quotaUs } = {}) {
    this.name = `${name}.service`;
    this.matcher = `id="/${GROUP}/${this.name}"`;
    this.dirs = PARENTS.map((parent) => `${parent}/${this.name}`);
    for (const dir of this.dirs) mkdirSync(dir, { recursive: true });
    setWeight(this.dirs[0], weight);
    if (quotaUs) writeFileSync(`${this.dirs[0]}/${IS_V2 ? "cpu.max" : "cpu.cfs_quota_us"}`, String(quotaUs));
  }

  /** Returns a stopped shell in this group, which runs `script` after SIGCONT. */
  async prepare(script) {
    const shell = new Program("taskset", ["--cpu-list", SHARED_CPU, "sh", "-ec", `kill -STOP $$; ${script}`]);
    await untilStopped(shell);
    for (const dir of this.dirs) writeFileSync(`${dir}/cgroup.procs`, String(shell.child.pid));
    return shell;
  }

  async run(script) {
    const shell = await this.prepare(script);
    shell.child.kill("SIGCONT");
    await shell.succeeded();
  }

  get throttledS() {
    const [, time] = /^throttled_(?:usec|time) (\d+)/m.exec(read(`${this.dirs[0]}/cpu.stat`));
    return time / (IS_V2 ? 1e6 : 1e9);
  }
}

/** Runs a busy loop in each workload, all on one CPU. Returns the seconds that each waited, by /proc/PID/schedstat. */
export async function burn(...workloads) {
  const shells = await Promise.all(workloads.map((workload) => workload.prepare("while :; do :; done")));
  const waitedS = (shell) => read(`/proc/${shell.child.pid}/schedstat`).split(" ")[1] / 1e9;
  const beforeS = shells.map(waitedS);

  for (const shell of shells) shell.child.kill("SIGCONT");
  await sleep(BURN_MS);

  // They stay stopped until the test ends, since exiting would add a wait that schedstat can no longer show.
  for (const shell of shells) shell.child.kill("SIGSTOP");
  await Promise.all(shells.map(untilStopped));
  return shells.map((shell, index) => waitedS(shell) - beforeS[index]);
}

/** Returns the name of a new loop device of 8 MiB in memory. */
export function createDisk() {
  writeFileSync("/run/disk", Buffer.alloc(8 << 20));
  const path = execFileSync("losetup", ["--find", "--show", "/run/disk"], { encoding: "utf8" }).trim();

  // Linux defers the detaching of an open device, so it lasts exactly as long as this process.
  openSync(path, "r");
  execFileSync("losetup", ["--detach", path]);
  return basename(path);
}

/** Returns the completed requests by operation, from /proc/diskstats. */
export function diskRequests(device) {
  const fields = new RegExp(` ${device} (.*)`).exec(read("/proc/diskstats"))[1].split(" ").map(Number);
  return { read: fields[0], write: fields[4], flush: fields[15] };
}

function setWeight(dir, weight) {
  if (IS_V2) writeFileSync(`${dir}/cpu.weight`, String(weight * 100));
  else writeFileSync(`${dir}/cpu.shares`, String(weight * 1024));
}

function untilStopped(shell) {
  return shell.waitUntil("the shell has stopped", () => read(`/proc/${shell.child.pid}/stat`).includes(") T "));
}
