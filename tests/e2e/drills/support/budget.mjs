// Limits how many brokers run at once, so that the drills do not starve each other of CPU.

import { setTimeout as sleep } from "node:timers/promises";

/** A start takes far more CPU than waiting does, so starts are spread out. */
const START_GAP_MS_PER_BROKER = 1000;

export class BrokerBudget {
  #brokersMax;
  #brokersRunning = 0;
  #lastAdmission = Promise.resolve();

  constructor(brokersMax) {
    this.#brokersMax = brokersMax;
  }

  /** Runs `drill` once there is room for its brokers. Drills start in the order of the calls. */
  async run(brokers, drill) {
    const admission = this.#lastAdmission.then(() => this.#admit(brokers));
    this.#lastAdmission = admission.then(() => sleep(brokers * START_GAP_MS_PER_BROKER));
    await admission;
    try {
      await drill();
    } finally {
      this.#brokersRunning -= brokers;
    }
  }

  async #admit(brokers) {
    while (this.#brokersRunning > 0 && this.#brokersRunning + brokers > this.#brokersMax) await sleep(500);
    this.#brokersRunning += brokers;
  }
}
