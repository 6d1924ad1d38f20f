// The static agents of each processor, under qemu-user, with a broker of this machine.

import assert from "node:assert/strict";
import { appendFileSync, readFileSync, statfsSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { Program, programPath, temporaryDir, until } from "../../../viz/web/test/process-kit.mjs";
import { values } from "../prometheus3/support/client.mjs";
import { Agent, nowS } from "../small-devices/support/agent.mjs";
import { latestValue, startBroker } from "../small-devices/support/queries.mjs";
import { linesOf, untilLine } from "./support/logs.mjs";
import { ARCHS, commandFor, kibibytesOf, residentKibibytes } from "./support/programs.mjs";

const FOUR_GIB = 2 ** 32;
const ALL_LOGS = '{instance="device"}';
/** These fields of `struct timex` do not change while a test runs, and lie at its start, middle and end. */
const STEADY_TIMEX = ["loop_time_constant", "tick_seconds", "sync_status", "pps_shift_seconds", "tai_offset_seconds"];

for (const arch of ARCHS) {
  for (const kind of ["small", "default"]) {
    describe(`the ${kind} agent for ${arch}`, { concurrency: true }, () => {
      const start = async (t, args = []) => {
        const command = commandFor(arch, `strobe-agent-${kind}`);
        const broker = await startBroker(t);
        return { broker, agent: await Agent.start(t, broker, { command, args }), command };
      };

      test("enrols, and sends the values that this machine has", async (t) => {
        const { broker, agent, command } = await start(t);
        await agent.sampleForAWhile();
        const stored = await agent.assertAllStored(broker);
        for (const { timeS, value } of stored) assert.ok(Math.abs(timeS - value) < 2, `${value} is at ${timeS}`);
        await assertHostValues(broker, agent.instance);

        const emulator = command.length > 1 ? `, with ${command[0]}'s own` : "";
        const bytes = statSync(command.at(-1)).size;
        t.diagnostic(`${arch} ${kind}: ${bytes} bytes; ${residentKibibytes(agent.program)} KiB resident${emulator}`);
      });

      for (const args of [[], ["--send-interval", "5s"]]) {
        test(["spools without a broker, and resumes after a restart", ...args].join(" "), async (t) => {
          const { broker, agent } = await start(t, args);
          await agent.assertAllStored(broker);

          await broker.kill();
          await agent.sampleForAWhile();
          await agent.stop();
          await agent.restart();
          await agent.untilLogged("frames from a previous run");
          await agent.sampleForAWhile();

          await broker.restart();
          await agent.assertAllStored(broker);
        });
      }

      if (kind === "small") return;

      test("sends a log file, and resumes it after an outage and a restart", async (t) => {
        const file = join(temporaryDir(), "app.log");
        writeFileSync(file, "first\nGrüße, 世界\n");
        const { broker, agent } = await start(t, ["--logs", file]);
        await untilLine(broker, ALL_LOGS, "世界");

        await broker.kill();
        appendFileSync(file, "without a broker\n");
        await agent.stop();
        appendFileSync(file, "without an agent\n");
        await broker.restart();
        await agent.restart();

        const lines = linesOf(await untilLine(broker, ALL_LOGS, "without an agent"));
        assert.deepEqual(lines, ["first", "Grüße, 世界", "without a broker", "without an agent"]);
      });

      test("follows and resumes a log file beyond 4 GiB", async (t) => {
        // The text at both ends shows that the sparse file is not binary.
        const file = join(temporaryDir(), "large.log");
        const oldLines = "an old line\n".repeat(10_000);
        writeFileSync(file, oldLines);
        truncateSync(file, FOUR_GIB);
        appendFileSync(file, oldLines);
        const { broker, agent } = await start(t, ["--logs", file, "--logs-from", "end"]);
        await agent.untilLogged("large.log was found");

        appendFileSync(file, "beyond 4 GiB\n");
        await untilLine(broker, ALL_LOGS, "beyond 4 GiB");
        await agent.stop();
        appendFileSync(file, "without an agent\n");
        await agent.restart();

        const lines = linesOf(await untilLine(broker, ALL_LOGS, "without an agent"));
        assert.deepEqual(lines, ["beyond 4 GiB", "without an agent"]);
      });
    });
  }
}

/** Compares values that would overflow 32 bits, or that depend on the layout of a C struct. */
async function assertHostValues(broker, instance) {
  const memoryBytes = kibibytesOf(readFileSync("/proc/meminfo", "utf8"), "MemTotal") * 1024;
  assert.equal(await latestValue(broker, instance, "node_memory_MemTotal_bytes"), memoryBytes);
  assert.ok(Math.abs((await latestValue(broker, instance, "node_time_seconds")) - nowS()) < 60);

  const { blocks, bsize } = statfsSync("/");
  assert.ok(blocks * bsize > FOUR_GIB, "this test needs a root file system of more than 4 GiB");
  const rootSize = async () => (await values(broker, 'node_filesystem_size_bytes{mountpoint="/"}'))[0];
  assert.equal(await until("the root file system is reported", rootSize), blocks * bsize);

  const native = await new Program(programPath("strobe-agent"), ["--once"]).succeeded();
  for (const name of STEADY_TIMEX.map((field) => `node_timex_${field}`)) {
    const expected = Number(new RegExp(`^${name} (\\S+)`, "m").exec(native)[1]);
    assert.equal(await latestValue(broker, instance, name), expected, name);
  }
}
