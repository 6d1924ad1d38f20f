// A device without a real-time clock starts offline with a wrong time, which is corrected later.

import assert from "node:assert/strict";
import { existsSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { temporaryDir } from "../../../viz/web/test/process-kit.mjs";
import { Agent } from "./support/agent.mjs";
import { startBroker } from "./support/queries.mjs";

const ERROR_S = 2 * 3600;
/** A correction is in whole seconds, and is measured by a process that may be descheduled. */
const TOLERANCE_S = 2;
/** The build of libfaketime for programs with threads. */
const LIBRARY = ["/usr/lib/x86_64-linux-gnu", "/usr/lib/aarch64-linux-gnu", "/usr/lib64"]
  .map((dir) => join(dir, "faketime/libfaketimeMT.so.1"))
  .find(existsSync);

describe("rows that were spooled with a wrong clock get their true time", { concurrency: true }, () => {
  for (const [direction, offsetS] of Object.entries({ behind: -ERROR_S, ahead: ERROR_S })) {
    test(`2 h ${direction}, and corrected while the agent is stopped`, async (t) => {
      const { broker, agent } = await spoolWithWrongClock(t, offsetS);
      await agent.stop();

      await broker.restart();
      await agent.restart();
      await assertTrueTimes(broker, agent, offsetS);
    });

    test(`2 h ${direction}, and corrected before the agent is restarted`, async (t) => {
      const { broker, agent, clock } = await spoolWithWrongClock(t, offsetS);
      clock.set(0);
      await agent.sampleForAWhile();
      await agent.stop();

      await broker.restart();
      await agent.restart();
      await assertTrueTimes(broker, agent, offsetS);
    });

    test(`2 h ${direction}, and corrected while the agent keeps running`, async (t) => {
      const { broker, agent, clock } = await spoolWithWrongClock(t, offsetS);
      clock.set(0);
      await agent.sampleForAWhile();

      await broker.restart();
      await assertTrueTimes(broker, agent, offsetS);
    });
  }
});

/** Enrols an agent, stops its broker, and lets it take samples with a clock that is wrong by `offsetS`. */
async function spoolWithWrongClock(t, offsetS) {
  const broker = await startBroker(t);
  const agent = await Agent.start(t, broker);
  await agent.assertAllStored(broker);
  await agent.stop();
  await broker.kill();

  const clock = fakeClock(offsetS);
  await agent.restart(clock.env);
  await agent.sampleForAWhile();
  return { broker, agent, clock };
}

/** Returns the environment for a program whose wall clock is off by `offsetS`, and a function that changes that. */
function fakeClock(offsetS) {
  assert.ok(LIBRARY, "libfaketime is missing; run `scripts/setup test`");
  const file = join(temporaryDir(), "clock");
  const set = (seconds) => {
    // The program reads the file at any time, and must not see half of it.
    writeFileSync(`${file}.next`, seconds < 0 ? `${seconds}` : `+${seconds}`);
    renameSync(`${file}.next`, file);
  };
  set(offsetS);

  const env = {
    LD_PRELOAD: LIBRARY,
    FAKETIME_TIMESTAMP_FILE: file,
    FAKETIME_NO_CACHE: "1",
    FAKETIME_DONT_FAKE_MONOTONIC: "1",
    FAKETIME_DONT_FAKE_UTIME: "1",
    NO_FAKE_STAT: "1",
  };
  return { env, set };
}

/** A sample's value is what the agent's clock showed, so its true time follows from whether that clock was wrong. */
async function assertTrueTimes(broker, agent, offsetS) {
  const stored = await agent.assertAllStored(broker);
  const hadWrongClock = ({ value }) => Math.abs(value - Date.now() / 1000) > ERROR_S / 2;
  assert.ok(stored.filter(hadWrongClock).length >= 2, "libfaketime had no effect");

  for (const sample of stored) {
    const trueS = hadWrongClock(sample) ? sample.value - offsetS : sample.value;
    assert.ok(Math.abs(sample.timeS - trueS) < TOLERANCE_S, `the sample of ${trueS} is stored at ${sample.timeS}`);
  }
}
