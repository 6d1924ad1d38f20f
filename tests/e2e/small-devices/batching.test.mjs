// `agent.send_interval` and a long `broker.commit_interval`, which both hold samples back.
// These tests mostly wait, so they share a file and run at the same time.

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { freeAddress, Program, programPath, temporaryDir, until } from "../../../viz/web/test/process-kit.mjs";
import { values } from "../prometheus3/support/client.mjs";
import { startCluster } from "../prometheus3/support/servers.mjs";
import { Agent, NOTICEABLE_S, nowS } from "./support/agent.mjs";
import { hostState, latestValue, startBroker, storedSamples } from "./support/queries.mjs";

/** This is longer than the 4 s of silence after which an ordinary host has `up` 0. */
const SEND_INTERVAL_S = 8;
const BATCHING = { args: ["--send-interval", `${SEND_INTERVAL_S}s`] };
const RARE_COMMITS = ["--set=broker.commit_interval=15s"];

describe("held samples", { concurrency: true }, () => {
  describe("agent.send_interval", { concurrency: true }, () => {
    test("samples of every second arrive in batches, and the host is up until it is killed", async (t) => {
      const broker = await startBroker(t);
      const agent = await Agent.start(t, broker, BATCHING);
      await assertUpBetweenBatches([broker], agent);

      await agent.program.kill();
      await until("the host is down", async () => (await latestValue(broker, agent.instance, "up")) === 0);
      await until("the host is not fresh", async () => (await hostState(broker, agent.instance)) !== "fresh");
    });

    test("every broker of a cluster has the batches, and sees the host up", async (t) => {
      const brokers = await startCluster();
      for (const broker of brokers) t.after(broker.stop);
      await assertUpBetweenBatches(brokers, await Agent.start(t, brokers[0], BATCHING));
    });

    test("nothing is lost or doubled if the broker is killed between batches", async (t) => {
      const broker = await startBroker(t);
      const agent = await Agent.start(t, broker, BATCHING);
      await untilHeld(broker, agent);

      await broker.kill();
      await broker.restart();
      await agent.assertAllStored(broker);
    });

    test("nothing is lost or doubled if the agent is stopped between batches", async (t) => {
      const broker = await startBroker(t);
      const agent = await Agent.start(t, broker, BATCHING);
      await untilHeld(broker, agent);

      await agent.stop();
      await agent.restart();
      await agent.assertAllStored(broker);
    });

    test("an agent that is stopped after its broker has died spools what it holds", async (t) => {
      const broker = await startBroker(t);
      const agent = await Agent.start(t, broker, BATCHING);
      await untilHeld(broker, agent);

      await broker.kill();
      await agent.stop();
      await broker.restart();
      await agent.restart();
      await agent.assertAllStored(broker);
    });

    test("more than 1m is refused", async () => {
      assert.match(await refusal("--send-interval", "61s"), /send.interval.*1m/);
    });

    test("it is refused without a spool", async () => {
      assert.match(await refusal("--send-interval", "10s", "--spool-size", "0"), /send.interval.*needs a spool/);
    });
  });

  describe("broker.commit_interval", { concurrency: true }, () => {
    test("nothing is lost or doubled if the broker is killed between commits", async (t) => {
      const broker = await startBroker(t, RARE_COMMITS);
      const agent = await Agent.start(t, broker);
      await untilHeld(broker, agent);

      await broker.kill();
      await broker.restart();
      await agent.assertAllStored(broker);
    });

    test("a pushed sample is visible and durable once it is acknowledged, and waits for no interval", async (t) => {
      const broker = await startBroker(t, RARE_COMMITS);
      await untilHeld(broker, await Agent.start(t, broker));

      // If each push waited for the interval, these would take 5 minutes.
      const pushCount = 20;
      let pushed = 0;
      await until(`${pushCount} pushes are acknowledged`, async () => {
        pushed += 1;
        await broker.write({ __name__: "pushed", number: `${pushed}` }, [[Date.now(), 1]]);
        assert.deepEqual(await values(broker, "count(pushed)"), [pushed]);
        return pushed === pushCount;
      });

      await broker.kill();
      await broker.restart();
      assert.deepEqual(await values(broker, "count(pushed)"), [pushCount]);
    });
  });
});

/** Waits until the agent has samples of several seconds that the broker has not stored. */
async function untilHeld(broker, agent) {
  const connectedS = nowS();
  await agent.program.waitUntil("samples are held back", async () => {
    const askedS = nowS();
    const newestS = (await storedSamples(broker, agent.instance)).at(-1)?.timeS ?? connectedS;
    return askedS - newestS > NOTICEABLE_S;
  });
}

/** Watches the host from its first samples through two batches. */
async function assertUpBetweenBatches(brokers, agent) {
  const { instance } = agent;
  for (const broker of brokers) {
    await until("the host is up", async () => (await latestValue(broker, instance, "up")) === 1);
    await until("the host is fresh", async () => (await hostState(broker, instance)) === "fresh");
  }

  const counts = new Set();
  await agent.program.waitUntil("two batches arrive", async () => {
    for (const broker of brokers) {
      assert.equal(await latestValue(broker, instance, "up"), 1);
      assert.equal(await hostState(broker, instance), "fresh");
    }
    const count = (await storedSamples(brokers[0], instance)).length;
    counts.add(count);
    return count > 1.5 * SEND_INTERVAL_S;
  });
  assert.ok(counts.size <= SEND_INTERVAL_S, `samples arrived one by one: ${[...counts]}`);

  for (const broker of brokers) {
    const times = (await storedSamples(broker, instance)).map(({ timeS }) => timeS);
    const steps = times.slice(1).map((timeS, at) => timeS - times[at]);
    const medianS = steps.sort((first, second) => first - second)[steps.length >> 1];
    assert.ok(Math.abs(medianS - 1) < 0.2, `samples are not 1 s apart: ${times}`);
    assert.deepEqual(await values(broker, `min_over_time(up{instance="${instance}"}[10m])`), [1]);
  }
}

/** Returns the error of an agent that must not start with these flags. */
async function refusal(...flags) {
  const args = ["--dir", temporaryDir(), "--broker", await freeAddress("udp"), ...flags];
  const agent = new Program(programPath("strobe-agent"), args);
  await until("the agent exits", () => !agent.isRunning);
  const { code, output } = await agent.ended;
  assert.notEqual(code, 0, output);
  return output;
}
