// Compares what strobe-kernel measures with the kernel's own accounting. The machine may be busy with other tests,
// so each load has its own cgroups, and totals are compared after it has stopped. The tests run in order.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { after, test } from "node:test";
import { startGuardedStrobe } from "../../../viz/web/test/access-kit.mjs";
import { killAll, Program, programPath, WAIT_LIMIT_MS } from "../../../viz/web/test/process-kit.mjs";
import { result, values } from "../prometheus3/support/client.mjs";
import { burn, createDisk, diskRequests, Workload } from "./workloads.mjs";

// As in the packages, the two programs have different users and the same group.
const AGENT_UID = 64701;
const KERNEL_UID = 64702;
const GID = 64701;
const EX_CONFIG = 78;

// These users may be unable to enter the build directory.
execFileSync("install", ["-D", "-t", "/run/bin", programPath("strobe-agent"), programPath("strobe-kernel")]);
execFileSync("install", ["-d", `--owner=${AGENT_UID}`, "/run/strobe-agent"]);
execFileSync("install", ["-d", `--owner=${KERNEL_UID}`, "/run/strobe-kernel"]);

const device = createDisk();
const strobe = await startGuardedStrobe({ args: ["--no-agent"] });
const viewer = await createViewer("all");
const agent = await startAgent();
let kernel = startKernel();
await untilReported();
after(killAll);

const shop = new Workload("shop");
const backup = new Workload("backup", { weight: 2 });

test("two cgroups on one CPU name each other, and wait as long as schedstat says", async (t) => {
  const [shopS, backupS] = await burn(shop, backup);
  await untilReported();
  assertNear(t, "shop's wait", await waitedS(shop), shopS, 0.1);
  assertNear(t, "backup's wait", await waitedS(backup), backupS, 0.1);
  assert.equal((await culprits(shop))[0], backup.name);
  assert.equal((await culprits(backup))[0], shop.name);
  assert.ok((await causeShare(shop, "neighbour")) > 0.9);
  assert.equal(await causeShare(shop, "throttled"), 0);
  assert.ok((await sum(`strobe_culprit_cpu_wait_seconds_total{${backup.matcher}}`)) > shopS / 2);
  assert.ok((await sum("strobe_cpu_wait_seconds_sum")) > 0.9 * (shopS + backupS));
});

test("a cgroup's own CPU limit is told apart from its neighbours", async (t) => {
  const search = new Workload("search");
  const indexer = new Workload("indexer", { weight: 2 });
  const limited = new Workload("limited", { weight: 2, quotaUs: 5000 });
  const [searchS, , limitedS] = await burn(search, indexer, limited);
  await untilReported();
  assertNear(t, "search's wait", await waitedS(search), searchS, 0.1);
  assert.equal((await culprits(search))[0], indexer.name);
  assert.equal(await causeShare(search, "throttled"), 0);

  const totalS = await waitedS(limited);
  const share = await causeShare(limited, "throttled");
  assertNear(t, "limited's wait", totalS, limitedS, 0.1);
  assertNear(t, "limited's throttling", share * totalS, limited.throttledS, 0.1);
  assert.ok(share > 0.5, `throttling is only ${share} of the wait`);
});

test("a key with a label scope sees only the names of culprits within it", async () => {
  const both = await createViewer("both", `--only=name=~"${shop.name}|${backup.name}"`);
  assert.deepEqual(await culprits(shop, both), [backup.name]);

  const shopOnly = await createViewer("shop", `--only=name="${shop.name}"`);
  assert.deepEqual(await culprits(shop, shopOnly), []);
  const visible = JSON.stringify(await result(shopOnly, '{__name__=~".+"}'));
  assert.match(visible, /strobe_workload_cpu_wait_behind_seconds_total/);
  assert.doesNotMatch(visible, /backup/);
});

test("disk requests match /proc/diskstats, and are attributed to their cgroup", async (t) => {
  const measured = (op) => sum(`strobe_disk_request_seconds_count{device="${device}", op="${op}"}`);
  const measuredBefore = { read: await measured("read"), write: await measured("write"), flush: await measured("flush") };
  const expectedBefore = diskRequests(device);

  // A workload's count covers all disks, so dd must already be in the page cache.
  execFileSync("dd", ["--version"]);
  const reader = new Workload("reader");
  const writer = new Workload("writer");
  const write = `dd if=/dev/zero of=/dev/${device} bs=4k oflag=direct`;
  await Promise.all([
    reader.run(`dd if=/dev/${device} of=/dev/null bs=4k iflag=direct count=1000`),
    writer.run(`${write} count=600`),
  ]);
  await new Workload("database").run(`for _ in $(seq 50); do ${write} count=2 conv=fsync; done`);
  await untilReported();

  for (const [op, count] of Object.entries(diskRequests(device))) {
    assertNear(t, `${op} requests`, (await measured(op)) - measuredBefore[op], count - expectedBefore[op], 0.02);
  }
  assertNear(t, "reader's requests", await sum(`strobe_workload_disk_requests_total{${reader.matcher}}`), 1000, 0.02);
  assertNear(t, "writer's requests", await sum(`strobe_workload_disk_requests_total{${writer.matcher}}`), 600, 0.02);
});

test("counters continue across a restart of strobe-kernel", async (t) => {
  const beforeS = await waitedS(shop);
  await kernel.kill("SIGTERM");
  await kernel.succeeded();
  assert.ok(!existsSync("/run/strobe-kernel/socket"));

  // Let the agent find that the socket is gone.
  await untilTrue(`timestamp(node_load1) > ${Date.now() / 1000 + 2}`);

  kernel = startKernel();
  await untilReported();
  const [shopS] = await burn(shop, backup);
  await untilReported();
  assertNear(t, "shop's further wait", (await waitedS(shop)) - beforeS, shopS, 0.1);
  assert.equal((await culprits(shop))[0], backup.name);
  await assertNoCounterFell();
});

test("over its CPU budget it detaches, and says so", async () => {
  // After SIGKILL, the next process has to replace the socket.
  await kernel.kill();
  await untilTrue("strobe_kernel_up == 0");
  kernel = startKernel({ cpuMax: "0.0001" });
  await kernel.waitUntil("it logs that it has detached", () => /detach/i.test(kernel.output()));
  assert.match(kernel.output(), /--cpu-max/);
  await untilTrue("strobe_kernel_attached == 0 and strobe_kernel_up == 1 and strobe_kernel_detaches_total == 1");
  await assertNoCounterFell();
});

test("without a capability it exits, and names it", { timeout: WAIT_LIMIT_MS }, async () => {
  await kernel.kill();
  await assertRefusal(startKernel({ capabilities: "-all" }), /CAP_BPF/);
  await assertRefusal(startKernel({ capabilities: "-all,+perfmon" }), /CAP_BPF/);
  await assertRefusal(startKernel({ capabilities: "-all,+bpf" }), /CAP_PERFMON/);
});

test("without BTF it exits, and says so", { timeout: WAIT_LIMIT_MS }, async () => {
  execFileSync("mount", ["-t", "tmpfs", "tmpfs", "/sys/kernel/btf"]);
  await assertRefusal(startKernel(), /BTF/);
});

/** By default it has no CPU budget, because the other tests decide how often the probes run. */
function startKernel({ cpuMax = "100", capabilities = "-all,+bpf,+perfmon" } = {}) {
  return startAs(KERNEL_UID, capabilities, ["/run/bin/strobe-kernel", "--cpu-max", cpuMax]);
}

async function startAgent() {
  const token = (await strobe.command("token", "create")).trim();
  const flags = ["--broker", strobe.quic, "--token", token, "--dir=/run/strobe-agent", "--interval.kernel_latency=1s"];
  return startAs(AGENT_UID, "-all", ["/run/bin/strobe-agent", ...flags]);
}

function startAs(uid, capabilities, command) {
  const user = [`--reuid=${uid}`, `--regid=${GID}`, "--clear-groups", "--no-new-privs"];
  const sets = ["inh-caps", "ambient-caps", "bounding-set"].map((set) => `--${set}=${capabilities}`);
  return new Program("setpriv", [...user, ...sets, ...command], { cwd: "/" });
}

async function createViewer(name, ...flags) {
  const [key] = /strobe_\w{40,}/.exec(await strobe.command("key", "create", name, "--role=viewer", ...flags));
  return { url: strobe.url, key };
}

/** Waits for 3 more readings. The first may have been requested before now, and the last may be stored only in part. */
async function untilReported() {
  const startS = Date.now() / 1000;
  await kernel.waitUntil("the broker has new readings", async () => {
    assert.ok(agent.isRunning, agent.output());
    const [series] = await result(viewer, "strobe_cpu_wait_seconds_count[2m]");
    const counts = series?.values.filter(([timeS]) => timeS > startS).map(([, count]) => count);
    return new Set(counts).size >= 3;
  });
}

function untilTrue(expression) {
  return agent.waitUntil(expression, async () => (await result(viewer, expression)).length > 0);
}

async function sum(selector) {
  return (await values(viewer, `sum(${selector})`))[0] ?? 0;
}

function waitedS(workload) {
  return sum(`strobe_workload_cpu_wait_seconds_sum{${workload.matcher}}`);
}

async function causeShare(workload, cause) {
  const causeS = await sum(`strobe_workload_cpu_wait_by_cause_seconds_total{${workload.matcher}, cause="${cause}"}`);
  return causeS / (await waitedS(workload));
}

/** Returns the names of the workloads that `victim` waited behind, the longest wait first. */
async function culprits(victim, client = viewer) {
  const behind = `strobe_workload_cpu_wait_behind_seconds_total{${victim.matcher}}`;
  const named = await result(client, `sort_desc(${behind} * on (culprit) group_right strobe_culprit_info)`);
  return named.map(({ metric }) => metric.name);
}

function assertNear(t, what, measured, expected, tolerance) {
  const message = `${what}: ${measured.toPrecision(4)}, expected ${expected.toPrecision(4)}`;
  t.diagnostic(message);
  assert.ok(Math.abs(measured / expected - 1) <= tolerance, message);
}

async function assertNoCounterFell() {
  const names = "strobe_(cpu_wait|workload|culprit|disk_request|kernel)_.*(total|bucket|sum|count)";
  const counters = await result(viewer, `{__name__=~"${names}"}[1h]`);
  assert.ok(counters.length > 0);
  for (const series of counters) {
    const counts = series.values.map(([, count]) => Number(count));
    const hasFallen = counts.some((count, index) => count < counts[index - 1]);
    assert.ok(!hasFallen, `${JSON.stringify(series.metric)} fell: ${counts}`);
  }
}

async function assertRefusal(program, cause) {
  const { code, output } = await program.ended;
  assert.equal(code, EX_CONFIG, output);
  assert.match(output, cause);
}
