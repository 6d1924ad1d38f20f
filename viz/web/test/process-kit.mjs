// Processes, waiting, free ports and temporary directories for all tests and benchmarks in JavaScript.
// STROBE_PROGRAMS names the folder of Strobe's programs, if that is not the debug build's.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, openSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

/** How long a test waits for any condition, like `WAIT_LIMIT` in Rust. */
export const WAIT_LIMIT_MS = 120_000;
const INTERVAL_MS_MIN = 100;
const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const PROGRAMS = resolve(ROOT, process.env.STROBE_PROGRAMS ?? join(process.env.CARGO_TARGET_DIR ?? "target", "debug"));

// A test that is cut short must leave nothing behind.
const running = new Set();
const directories = [];
process.on("exit", () => {
  for (const { child } of running) child.kill("SIGKILL");
  for (const dir of directories) rmSync(dir, { recursive: true, force: true, maxRetries: 5, retryDelay: 200 });
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));

/** A child process, which is signalled only by its own pid. `ended` resolves to its exit code and output. */
export class Program {
  #chunks = [];

  /**
   * @param {string} path
   * @param {string[]} args
   * @param {{ cwd?: string, env?: NodeJS.ProcessEnv, stdin?: "pipe", logFile?: string }} [options]
   *   `env` adds to the environment. With `logFile`, the output goes there instead of to `output`.
   */
  constructor(path, args, { cwd, env, stdin = "ignore", logFile } = {}) {
    const sink = logFile ? openSync(logFile, "a") : "pipe";
    this.child = spawn(path, args, {
      cwd,
      env: { ...process.env, STROBE_FIND_SERVICES: "false", ...env },
      stdio: [stdin, sink, sink],
    });
    for (const stream of [this.child.stdout, this.child.stderr]) stream?.on("data", (data) => this.#chunks.push(data));
    running.add(this);
    this.ended = once(this.child, "close")
      .then(([code]) => ({ code, output: this.output() }))
      .finally(() => running.delete(this));
  }

  get isRunning() {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  output() {
    return this.#chunks.join("");
  }

  /** Waits for the program to succeed, and returns its output. */
  async succeeded() {
    const { code, output } = await this.ended;
    assert.equal(code, 0, output);
    return output;
  }

  /** As `until`, but fails with the program's output if it ends first. */
  waitUntil = (what, probe) =>
    until(what, async () => {
      if (!this.isRunning) throw new Error(`${this.child.spawnfile} has ended: ${(await this.ended).output}`);
      return probe();
    });

  /** Sends the signal, and waits for the program to end. @param {NodeJS.Signals} [signal] */
  async kill(signal = "SIGKILL") {
    // Node.js would not wait for a child that has been unreferenced.
    this.child.ref();
    this.child.kill(signal);
    await this.ended;
  }

  /** Freezes the program while `act` runs. @param {() => Promise<unknown>} act */
  async pauseDuring(act) {
    this.child.kill("SIGSTOP");
    try {
      await act();
    } finally {
      this.child.kill("SIGCONT");
    }
  }
}

export const killAll = () => Promise.allSettled([...running].map((program) => program.kill()));

/** @param {string} name One of Strobe's programs. */
export const programPath = (name) => join(PROGRAMS, name);

/** Tells a timeout of `until` from an error of its probe. */
export class TimeoutError extends Error {}

/**
 * Returns what `probe` gives once that is truthy. The pause between probes doubles from 100 ms up to `intervalMsMax`.
 * @type {<T>(what: string, probe: () => T, options?: { timeoutMs?: number, intervalMsMax?: number })
 *   => Promise<Awaited<T>>}
 */
export async function until(what, probe, { timeoutMs = WAIT_LIMIT_MS, intervalMsMax = INTERVAL_MS_MIN } = {}) {
  const deadlineMs = performance.now() + timeoutMs;
  for (let intervalMs = INTERVAL_MS_MIN; ; intervalMs = Math.min(2 * intervalMs, intervalMsMax)) {
    const found = await probe();
    if (found) return found;
    if (performance.now() > deadlineMs) throw new TimeoutError(`timed out waiting until ${what}`);
    await sleep(intervalMs);
  }
}

/** Returns a loopback address with a port that is free now. @param {"tcp" | "udp"} protocol */
export async function freeAddress(protocol) {
  const socket = protocol === "tcp" ? createServer().listen(0, "127.0.0.1") : createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const { port } = socket.address();
  await once(socket.close(), "close");
  return `127.0.0.1:${port}`;
}

/** Creates a directory that is removed when this process exits. @returns {string} */
export function temporaryDir() {
  directories.push(mkdtempSync(join(tmpdir(), "strobe-")));
  return directories.at(-1);
}
