// A wall clock that libfaketime shows to some programs. The machine's clock and monotonic clocks are not affected.

import assert from "node:assert/strict";
import { existsSync, readdirSync, renameSync, writeFileSync } from "node:fs";

/** A fast clock gains this much each second, which is well below the 45 s that a broker takes for a step. */
const GAIN_S = 14;

/** On a fast clock, an evaluation has only a second, so it may truly overrun its interval. */
export const FAST_CLOCK_ALERTS = ["StrobeRuleGroupSlow"];

export class FakeClock {
  #file;
  #timeline;
  #offsetS = 0;
  #timer;

  constructor(file, timeline) {
    this.#file = file;
    this.#timeline = timeline;
    this.step(0);
    this.env = {
      LD_PRELOAD: findLibrary(),
      FAKETIME_TIMESTAMP_FILE: file,
      FAKETIME_CACHE_DURATION: "1",
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
      FAKETIME_DONT_FAKE_UTIME: "1",
    };
  }

  step(seconds) {
    this.#offsetS += seconds;

    // A program must never read half of the file.
    writeFileSync(`${this.#file}.new`, `${this.#offsetS < 0 ? "" : "+"}${this.#offsetS}\n`);
    renameSync(`${this.#file}.new`, this.#file);
  }

  /** Runs 15 times as fast until `slowDown`, for rules that wait a quarter of an hour or more. */
  speedUp() {
    this.#timer = setInterval(() => {
      this.step(GAIN_S);
      this.#timeline.skippedS += GAIN_S;
    }, 1000);
  }

  slowDown() {
    clearInterval(this.#timer);
  }
}

/** Returns the build for programs with threads. */
function findLibrary() {
  const folders = ["/usr/lib64", "/usr/lib", ...readdirSync("/usr/lib").map((name) => `/usr/lib/${name}`)];
  const library = folders.map((folder) => `${folder}/faketime/libfaketimeMT.so.1`).find(existsSync);
  assert.ok(library, "libfaketime is missing; run `scripts/setup test`");
  return library;
}
