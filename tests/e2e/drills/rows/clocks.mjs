// A broker's wall clock steps. Nothing has changed for the services, so nothing may be sent.

import { drainQueue, jamQueue } from "../support/queue.mjs";

const HOUR_S = 3600;
/** Alerts are held for 90 s after a step, so a wrong notification could still come after that. */
const QUIET_S = 130;
const OPTIONS = { hasQueue: true, hasFakeClock: true };

/** @type {import("../table.mjs").Row[]} */
export const CLOCK_ROWS = [
  {
    name: "clock-steps-forward",
    setups: ["strobe-1", "alertmanager-1"],
    quick: "strobe-1",
    minutes: 4,
    options: OPTIONS,
    run: (installation, step) => runSteps(installation, step, [HOUR_S]),
  },
  {
    name: "clock-steps-back",
    setups: ["strobe-1", "alertmanager-1"],
    minutes: 4,
    options: OPTIONS,
    run: (installation, step) => runSteps(installation, step, [-HOUR_S]),
  },
  {
    name: "clock-steps-and-returns",
    setups: ["strobe-1", "strobe-3"],
    minutes: 6,
    options: OPTIONS,
    run: (installation, step) => runSteps(installation, step, [HOUR_S, -HOUR_S]),
  },
];

/** In a cluster, only the leader's clock steps. */
async function runSteps(installation, step, stepsS) {
  const { brokers, queue } = installation;
  await installation.startHost("web-1");
  await jamQueue(step, queue);

  const { clock } = brokers.length > 1 ? (await installation.roles()).leader : brokers[0];
  for (const seconds of stepsS) {
    await step(`the clock steps by ${seconds} s`, () => clock.step(seconds), { lastsS: QUIET_S });
  }
  await drainQueue(step, queue);
}
