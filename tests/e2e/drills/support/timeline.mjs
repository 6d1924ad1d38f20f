// Compares what the receiver gets with what a drill expects, and prints both as they happen.
//
// A drill is a sequence of steps. A notification must be expected by the step in which it arrives, so a resolution
// before the repair fails the drill, as does any other alert. A drill continues after a problem, to show what follows.

import { setTimeout as sleep } from "node:timers/promises";

/** A step lasts for one more evaluation after its last notification, in which a flapping alert would show. */
const SETTLE_S = 15;
/** Heartbeat is repeated every 10 s, so one that has not come for this long has stopped. */
const HEARTBEAT_GAP_S_MAX = 45;
/** Agents see the real machine, whose state is not the drill's. These count only in a drill that expects them. */
const MACHINE_ALERTS = new RegExp(
  "^(Disk(Full|FullSoon|Failing|Errors|WornOut)|Memory(Exhausted|Errors)|SwapStorm|Raid(Degraded|Failed)|" +
    "FlashWornOut|LinkErrors|BondDegraded|Overheating|(Fan|PowerSupply|SystemdUnit)Failed|Undervoltage|" +
    "LinkLost|MountUnresponsive|FilesystemNotMounted|RunDirectoryFull|FileHandlesExhausted|HardwareNotWatched|Container.*)$",
);

/**
 * @typedef {object} Expectation
 * @property {string} status
 * @property {string} name
 * @property {number} withinS
 * @property {Record<string, string>} labels
 * @property {(string | RegExp)[]} [says] What its summary must contain.
 * @property {RegExp} [resolution] What its annotation `resolution` must match.
 * @property {string} [omits] What no label or annotation may contain.
 */

/** Expects one notification, at most `withinS` after the step's action. @returns {Expectation} */
export const firing = (name, withinS, labels = {}) => ({ status: "firing", name, withinS, labels });
/** @type {typeof firing} */
export const resolved = (name, withinS, labels = {}) => ({ status: "resolved", name, withinS, labels });

export class Timeline {
  hasFailed = false;
  /** How far a fast clock has run ahead. Deadlines are in the broker's time. */
  skippedS = 0;

  #allowed;
  #isEmulated;
  #strict;
  /** @type {Expectation[]} What all steps so far have expected. */
  #expected = [];
  /** @type {Expectation[]} What the current step still waits for. */
  #pending = [];
  #actedS = 0;
  #heartbeatS = Number.NEGATIVE_INFINITY;

  /**
   * With `isEmulated`, the agents see only a machine that the drill controls, so every alert counts.
   * Otherwise, `strict` names the alerts about the machine that count.
   */
  constructor(allowed, { isEmulated = false, strict = [] } = {}) {
    this.#strict = strict;
    this.#allowed = allowed;
    this.#isEmulated = isEmulated;
  }

  /**
   * Runs `act`, and waits for the notifications. All times count from the end of `act`.
   *
   * @param {string} title
   * @param {() => unknown} act
   * @param {{ expect?: Expectation[], lastsS?: number, heartbeatStopsS?: number, heartbeatBeatsS?: number }} outcome
   *   `lastsS` is the step's minimum length. The others are deadlines for Heartbeat to stop, or to arrive.
   */
  async step(title, act, { expect = [], lastsS = 0, heartbeatStopsS, heartbeatBeatsS } = {}) {
    this.#print(title);
    this.#expected.push(...expect);
    this.#pending = [...expect];
    this.#actedS = Number.POSITIVE_INFINITY;
    await act();
    this.#actedS = this.#nowS();

    if (heartbeatBeatsS) await this.#expectHeartbeat(heartbeatBeatsS);
    await this.#waitUntil(() => this.#pending.every(({ withinS }) => this.#elapsedS() > withinS));
    for (const { status, name, labels, withinS } of this.#pending.splice(0)) {
      this.fail(`missing after ${withinS} s: ${describe(status, name, labels)}`);
    }

    const silenceEndS = heartbeatStopsS ? heartbeatStopsS + HEARTBEAT_GAP_S_MAX : 0;
    const endS = Math.max(this.#elapsedS() + SETTLE_S, lastsS, silenceEndS);
    await this.#waitUntil(() => this.#elapsedS() >= endS);
    if (heartbeatStopsS) this.#checkHeartbeatStopped(heartbeatStopsS);
  }

  /** Checks something other than notifications. `probe` throws if that is wrong, and may return a text to print. */
  async check(claim, probe) {
    try {
      const details = await probe();
      this.#print(`  ${claim}${details ? `: ${details}` : ""}`);
    } catch (error) {
      this.fail(`not true: ${claim}: ${error.message}`);
    }
  }

  /** Judges an alert that was delivered. `status` is firing, resolved or repeated. */
  record(status, { alertname: name, ...labels }, annotations = {}) {
    if (name === "Heartbeat") {
      if (status !== "resolved") this.#heartbeatS = this.#nowS();
      return;
    }

    const text = describe(status, name, labels);
    const isAbout = (expectation) =>
      expectation.name === name && Object.entries(expectation.labels).every(([key, value]) => labels[key] === value);
    const index = this.#pending.findIndex((expectation) => expectation.status === status && isAbout(expectation));
    if (index >= 0) {
      const [expectation] = this.#pending.splice(index, 1);
      const { withinS } = expectation;
      const timing = `after ${Math.round(this.#elapsedS())} s of ${withinS}`;
      if (this.#elapsedS() > withinS) this.fail(`late: ${text} ${timing}`);
      else this.#print(`  ${text} ${timing}`);
      if (expectation.says) this.#checkMessage(expectation, labels, annotations);
      if (expectation.resolution) this.#checkResolution(expectation, annotations);
    } else if (this.#allowed.includes(name)) {
      this.#print(`  ${text} (allowed)`);
    } else if (this.#mayBeAboutMachine(name) && !this.#expected.some(isAbout)) {
      this.#print(`  ${text} (about the test machine)`);
    } else {
      this.fail(`unexpected: ${text}`);
    }
  }

  fail(problem) {
    this.hasFailed = true;
    this.#print(`  PROBLEM ${problem}`);
  }

  #checkMessage({ says, omits }, labels, annotations) {
    const { summary = "" } = annotations;
    this.#print(`    "${summary}"`);

    for (const part of says) {
      const isSaid = part instanceof RegExp ? part.test(summary) : summary.includes(part);
      if (!isSaid) this.fail(`the summary lacks "${part}": ${summary}`);
    }
    if (omits && JSON.stringify([labels, annotations]).includes(omits)) this.fail(`the alert reveals "${omits}"`);
  }

  #checkResolution(expectation, { resolution = "" }) {
    if (expectation.resolution.test(resolution)) this.#print(`    "${resolution}"`);
    else this.fail(`the resolution lacks ${expectation.resolution}: "${resolution}"`);
  }

  #mayBeAboutMachine(name) {
    return !this.#isEmulated && MACHINE_ALERTS.test(name) && !this.#strict.includes(name);
  }

  async #expectHeartbeat(withinS) {
    const hasArrived = () => this.#heartbeatS > this.#actedS;
    await this.#waitUntil(() => hasArrived() || this.#elapsedS() > withinS);
    if (hasArrived()) this.#print(`  Heartbeat after ${Math.round(this.#elapsedS())} s of ${withinS}`);
    else this.fail(`missing after ${withinS} s: Heartbeat`);
  }

  #checkHeartbeatStopped(withinS) {
    const lastS = Math.round(this.#heartbeatS - this.#actedS);
    if (lastS > withinS) this.fail(`Heartbeat must stop within ${withinS} s, but arrived after ${lastS} s`);
    else this.#print(`  the last Heartbeat came after ${lastS} s of ${withinS}`);
  }

  async #waitUntil(isDone) {
    while (!isDone()) await sleep(500);
  }

  #nowS() {
    return performance.now() / 1000 + this.skippedS;
  }

  #elapsedS() {
    return Math.max(0, this.#nowS() - this.#actedS);
  }

  /** The time of day finds the place in the programs' logs. */
  #print(text) {
    console.log(`  ${new Date().toISOString().slice(11, 19)} ${this.#nowS().toFixed(0).padStart(5)} s  ${text}`);
  }
}

function describe(status, name, { severity: _severity, ...labels }) {
  const pairs = Object.entries(labels).map((pair) => pair.join("="));
  return `${status} ${name}{${pairs.join(",")}}`;
}
