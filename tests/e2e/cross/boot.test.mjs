// The armv7 agents on a real 32-bit kernel, under qemu-system-arm.

import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../viz/web/test/process-kit.mjs";
import { result, values } from "../prometheus3/support/client.mjs";
import { latestValue, lostFrames, startBroker, storedSamples } from "../small-devices/support/queries.mjs";
import { enterNetworkNamespace, Guest } from "./support/guest.mjs";
import { linesOf, logEntries, untilLine } from "./support/logs.mjs";
import { ARCHS, kibibytesOf, onlyFor, staticProgram } from "./support/programs.mjs";

const KMSG = '{instance="guest", input="kmsg"}';
/** This many lines of 200 bytes are more than the 128 KiB of the kernel's buffer. */
const FLOOD_LINES = 1000;

if (ARCHS.includes("armv7")) enterNetworkNamespace();

test("the small agent on a machine with 64 MiB", onlyFor("armv7"), async (t) => {
  const agent = staticProgram("armv7", "strobe-agent-small");
  const [broker, guest] = await Promise.all([startBroker(t), Guest.boot(t, { agent, memoryMib: 64 })]);

  await t.test("enrols, and sends the guest's metrics", async (t) => {
    await guest.startAgent(broker);
    await untilSamples(broker, guest, 15);

    const memoryKib = kibibytesOf(await guest.run("cat /proc/meminfo"), "MemTotal");
    assert.equal(await latestValue(broker, "guest", "node_memory_MemTotal_bytes"), memoryKib * 1024);
    assert.equal(await latestValue(broker, "guest", "node_timex_tick_seconds"), 0.01);
    assert.equal(await latestValue(broker, "guest", "node_vmstat_oom_kill"), 0);
    assert.equal((await result(broker, "node_uname_info"))[0].metric.machine, "armv7l");
    assert.equal(await lostFrames(broker), 0);
    t.diagnostic(`small: ${await describeMemory(guest)}`);
  });

  // qemu-user has no sock_diag, so only a real kernel can show that its structs are read correctly.
  await t.test("reports a listening socket", async () => {
    await guest.run("httpd -p 127.0.0.1:8080 -h /bin");
    const queueLimit = async () => (await values(broker, 'strobe_tcp_listen_queue_limit{port="8080"}'))[0];
    assert.ok((await until("the socket is reported", queueLimit)) > 0);
  });

  await t.test("reads a clock after 2038", async () => {
    await guest.stopAgent();

    // BusyBox cannot set a later time, so the clock has to run past the limit.
    await guest.run(`date -s @${2 ** 31 - 1} && sleep 2`);
    const line = await guest.run("strobe-agent --once | grep ^node_time_seconds");
    assert.ok(Math.abs(line.split(" ")[1] - 2 ** 31) < 600, line);
  });
});

test("the default agent with --kmsg", onlyFor("armv7"), async (t) => {
  const agent = staticProgram("armv7", "strobe-agent-default");
  const [broker, guest] = await Promise.all([startBroker(t), Guest.boot(t, { agent, memoryMib: 128 })]);

  /** Writes a line to the kernel's log, and returns all entries once the broker has it. */
  const logAndWait = async (text) => {
    await guest.run(`echo "${text}" >/dev/kmsg`);
    return untilLine(broker, KMSG, text);
  };

  await t.test("sends the boot messages", async (t) => {
    await guest.startAgent(broker, "--kmsg");
    await untilSamples(broker, guest, 15);
    const entries = await logAndWait("after the first start");

    assert.equal(entries.find(({ line }) => line.startsWith("Booting Linux")).labels.service_name, "kernel");
    assert.equal(entries.find(({ line }) => line === "after the first start").labels.service_name, "kmsg");
    await assertEqualsDmesg(entries, guest);
    t.diagnostic(`default: ${await describeMemory(guest)}`);
  });

  await t.test("doubles and loses no line when it is restarted", async () => {
    await guest.stopAgent();
    await guest.run("echo while it is stopped >/dev/kmsg");
    await guest.startAgent(broker, "--kmsg");
    await assertEqualsDmesg(await logAndWait("after the second start"), guest);
  });

  await t.test("sends the kernel's report of an OOM kill", async () => {
    const group = "/sys/fs/cgroup/limited";
    await guest.run("echo +memory >/sys/fs/cgroup/cgroup.subtree_control");
    await guest.run(`mkdir ${group} && echo 4M >${group}/memory.max`);
    await guest.run(`! sh -c 'echo $$ >${group}/cgroup.procs; exec dd if=/dev/zero of=/dev/null bs=16M count=1'`);

    const entries = await logAndWait("after the OOM kill");
    const kills = entries.filter(({ line }) => /out of memory: Killed process \d+ \(dd\)/.test(line));
    assert.equal(kills.length, 1);
    assert.equal(kills[0].labels.service_name, "kernel");
    assert.equal(kills[0].labels.detected_level, "error");
  });

  await t.test("marks the lines that were overwritten while it was stopped", async () => {
    await guest.stopAgent();
    await guest.run(`for n in $(seq ${FLOOD_LINES}); do echo "flood $n ${"x".repeat(200)}" >/dev/kmsg; done`);
    await guest.startAgent(broker, "--kmsg");
    const floodLines = linesOf(await logAndWait("after the flood")).filter((line) => line.startsWith("flood "));

    const markers = await logEntries(broker, `${KMSG} | strobe_gap="true"`);
    assert.equal(markers.length, 1);
    const lostCount = Number(/(\d+) kernel messages were lost/.exec(markers[0].line)[1]);
    assert.equal(new Set(floodLines).size, floodLines.length, "a line is stored twice");
    assert.equal(lostCount + floodLines.length, FLOOD_LINES);
  });

  // Under qemu-user, a file beyond 4 GiB opens even without O_LARGEFILE.
  await t.test("also follows a log file beyond 4 GiB", async () => {
    const oldLines = "yes an old line | head -n 10000 >>/large.log";
    await guest.stopAgent();
    await guest.run(`${oldLines} && truncate -s ${2 ** 32} /large.log && ${oldLines}`);
    await guest.startAgent(broker, "--logs /large.log --logs-from end");
    await guest.run("until grep -q 'large.log was found' /agent.log; do sleep 1; done");

    await guest.run("echo beyond 4 GiB >>/large.log");
    assert.deepEqual(linesOf(await untilLine(broker, '{filename="/large.log"}', "beyond")), ["beyond 4 GiB"]);
  });
});

async function untilSamples(broker, guest, count) {
  await until(`${count} samples arrive`, async () => {
    await guest.run("kill -0 $agent || ! cat /agent.log");
    return (await storedSamples(broker, "guest")).length >= count;
  });
}

/** Checks that the broker has each line of the kernel's buffer as often as the buffer does. */
async function assertEqualsDmesg(entries, guest) {
  const normalize = (lines) =>
    lines
      .flatMap((text) => text.split("\n"))
      .map((line) => line.replace(/^\[ *\d+\.\d+\]/, "").trim())
      .filter(Boolean)
      .sort();
  assert.deepEqual(normalize(linesOf(entries)), normalize([await guest.run("dmesg")]));
}

async function describeMemory(guest) {
  const text = await guest.run("cat /proc/$agent/status /proc/meminfo");
  const names = ["VmRSS", "VmHWM", "RssAnon", "MemTotal", "MemAvailable"];
  return names.map((name) => `${name} ${kibibytesOf(text, name)} KiB`).join(", ");
}
