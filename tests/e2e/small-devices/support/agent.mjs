// An agent that can be stopped and started again. It remembers when it ran, so that a test can look for gaps.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Program, programPath, temporaryDir } from "../../../../viz/web/test/process-kit.mjs";
import { lostFrames, storedSamples } from "./queries.mjs";

/** A loaded machine may make an agent skip a tick or two. */
const GAP_MAX_S = 3.5;
/** The loss of this many seconds of samples is sure to be noticed. */
export const NOTICEABLE_S = 5;

export const nowS = () => Date.now() / 1000;

export class Agent {
  dir = temporaryDir();
  /** Each has `fromS`, and `toS` once it is stopped. */
  #runs = [];

  /** `command` is the program, after its emulator if it needs one. The agent is killed when test `t` ends. */
  static async start(t, broker, { instance = "device", command = [programPath("strobe-agent")], args = [] } = {}) {
    const token = (await broker.command("token", "create")).trim();
    const flags = ["--broker", broker.quic, "--token", token, "--instance", instance, ...args];
    const agent = new Agent(instance, [...command, ...flags]);
    t.after(() => agent.program.kill());
    await agent.restart();
    await agent.untilLogged("has frames up to");
    return agent;
  }

  constructor(instance, command) {
    this.instance = instance;
    this.command = command;
  }

  /** Starts the stopped agent, with `env` added to its environment. */
  async restart(env) {
    // The listener is there for its log line, which also comes without a broker.
    const [path, ...args] = this.command;
    this.program = new Program(path, [...args, "--dir", this.dir, "--listen", "127.0.0.1:0"], { env });
    await this.untilLogged("serving http");
    this.#runs.push({ fromS: nowS() });
  }

  /** Sends SIGTERM, and checks that the agent exits without an error. */
  async stop() {
    this.#runs.at(-1).toS = nowS();
    await this.program.kill("SIGTERM");
    await this.program.succeeded();
  }

  /** Lets the agent take so many samples that their loss would be noticed. */
  sampleForAWhile = () => sleep(NOTICEABLE_S * 1000);

  untilLogged = (text) =>
    this.program.waitUntil(`the agent logs "${text}"`, () => this.program.output().includes(text));

  /** Waits until the broker has the samples of all runs up to now, and checks that it has none twice. Returns them. */
  async assertAllStored(broker) {
    const runs = this.#runs.map((run) => ({ toS: nowS(), ...run }));
    let stored = [];
    const findGaps = () => runs.flatMap((run) => gapsOf(run, stored));
    try {
      await this.program.waitUntil("every sample is stored", async () => {
        stored = await storedSamples(broker, this.instance);
        return stored.at(-1)?.timeS >= runs.at(-1).fromS && findGaps().length === 0;
      });
    } catch (error) {
      assert.fail(`${error.message}; gaps: ${JSON.stringify(findGaps())}\n${this.program.output()}`);
    }

    assert.equal(new Set(stored.map(({ value }) => value)).size, stored.length, "a sample is stored twice");
    assert.equal(await lostFrames(broker), 0, "the broker has recorded a loss");
    return stored;
  }
}

/** Returns the parts of a run that lack samples. */
function gapsOf({ fromS, toS }, samples) {
  const inside = samples.map(({ timeS }) => timeS).filter((timeS) => timeS > fromS && timeS < toS);
  const edges = [fromS, ...inside, toS];
  const steps = edges.slice(1).map((timeS, at) => ({ fromS: edges[at], toS: timeS }));
  return steps.filter((step) => step.toS - step.fromS > GAP_MAX_S);
}
