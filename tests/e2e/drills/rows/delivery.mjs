// Something fails between an alert and its receiver.

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../viz/web/test/process-kit.mjs";
import { drainQueue, jamQueue } from "../support/queue.mjs";
import { firing, resolved } from "../support/timeline.mjs";

/** Retries are at most a minute apart. */
const RETRY_S = 90;

/** @type {import("../table.mjs").Row[]} */
export const DELIVERY_ROWS = [
  {
    name: "receiver-404",
    setups: ["strobe-1", "alertmanager-1"],
    quick: "strobe-1",
    minutes: 2,
    options: { hasQueue: true },
    allowed: ["ChannelFailing"],
    async run({ queue, receiver }, step) {
      await jamQueue(step, queue);
      await step("the queue drains, and gets 404 for 15 s", () => refuse(receiver, 404, () => queue.drain()), {
        expect: [resolved("QueueTooLong", RETRY_S)],
      });
    },
  },
  {
    name: "receiver-500-and-429",
    setups: ["strobe-1", "alertmanager-1"],
    quick: "strobe-1",
    minutes: 3,
    options: { hasQueue: true },
    async run({ queue, receiver }, step) {
      await step("the queue jams, and gets 500 for 15 s", () => refuse(receiver, 500, () => queue.jam()), {
        expect: [firing("QueueTooLong", RETRY_S)],
      });
      await step("the queue drains, and gets 429 for 15 s", () => refuse(receiver, 429, () => queue.drain()), {
        expect: [resolved("QueueTooLong", RETRY_S)],
      });
    },
  },
  {
    name: "receiver-down",
    setups: ["strobe-1", "alertmanager-1"],
    minutes: 4,
    options: { hasQueue: true },
    async run({ queue, receiver, router }, step) {
      // Only Strobe reports a channel that fails. Its route leads to another webhook.
      const channelAlert = (expectation, withinS) =>
        router === "strobe" ? [expectation("ChannelFailing", withinS)] : [];
      const fail = () => {
        receiver.stop();
        queue.jam();
      };
      await step("the receiver stops, and the queue jams", fail, { expect: channelAlert(firing, 150), lastsS: 90 });
      await step("the receiver starts", () => receiver.start(), {
        expect: [firing("QueueTooLong", RETRY_S), ...channelAlert(resolved, RETRY_S)],
      });
      await drainQueue(step, queue);
    },
  },
  {
    name: "alertmanager-down",
    setups: ["alertmanager-1"],
    minutes: 3,
    options: { hasQueue: true },
    async run({ queue, alertmanager }, step) {
      await step("Alertmanager is killed, and the queue jams", () => alertmanager.kill().then(() => queue.jam()), {
        lastsS: 60,
      });
      await step("it starts", () => alertmanager.start(), { expect: [firing("QueueTooLong", RETRY_S)] });
      await drainQueue(step, queue);
    },
  },
  {
    name: "leader-dies-while-sending",
    setups: ["strobe-3"],
    minutes: 3,
    options: { hasQueue: true },
    async run(installation, step) {
      const { queue, receiver } = installation;
      const { leader } = await installation.roles();

      const killWhileSending = async () => {
        receiver.status = "hang";
        queue.jam();
        await until("the leader sends", () => receiver.undeliveredCount > 0);
        await leader.kill();
        receiver.status = 200;
      };
      await step("the queue jams, and the leader is killed while it sends that", killWhileSending, {
        expect: [firing("QueueTooLong", 45)],
      });
      await step("the broker starts", () => leader.start());
      await drainQueue(step, queue, 150);
    },
  },
];

/** Answers with `status`, until 15 s after the first attempt to send what `cause` brings about. */
async function refuse(receiver, status, cause) {
  const countBefore = receiver.undeliveredCount;
  receiver.status = status;
  cause();
  await until("a notification is refused", () => receiver.undeliveredCount > countBefore);
  await sleep(15_000);
  receiver.status = 200;
}
