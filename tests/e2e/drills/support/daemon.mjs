// A program that a drill can kill, pause and start again. Its output goes to a file in the drill's folder.

import { join } from "node:path";
import { Program } from "../../../../viz/web/test/process-kit.mjs";

export class Daemon {
  #launch;
  #program;

  /** @param {{ dir: string, name: string, command: string[], env?: NodeJS.ProcessEnv }} options */
  constructor({ dir, name, command: [path, ...args], env }) {
    this.name = name;
    this.#launch = () => new Program(path, args, { cwd: dir, env, logFile: join(dir, `${name}.log`) });
  }

  /** Does not wait for the program to be ready: whether it comes up shows at the receiver. */
  start() {
    this.#program = this.#launch();
    return this;
  }

  kill(signal) {
    return this.#program.kill(signal);
  }

  pause() {
    this.#program.child.kill("SIGSTOP");
  }

  resume() {
    this.#program.child.kill("SIGCONT");
  }

  /** For setting up. A probe that throws is tried again. */
  waitUntil(what, probe) {
    return this.#program.waitUntil(what, () => probe().catch(() => false));
  }
}
