// Queries the Service without pause, and later checks that every answer was whole.
//
// The right answer for a time is the one that the cluster gives once it has settled. So the loop also covers the
// samples that arrive while a broker is down, which no snapshot from before could.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

/** The agent's samples and each target's. Targets are spread over the brokers, so a test needs several. */
const QUERY = 'count_over_time(up[1h]) or label_replace(count_over_time(node_load1[1h]), "of", "agent", "", "")';
/** An agent whose broker stops sends its last rows to another one within this time. */
const DELAY_S = 30;
const PAUSE_MS = 250;

export class QueryLoop {
  #admin;
  #answers = [];
  #isStopped = false;
  #ended;

  constructor(admin) {
    this.#admin = admin;
    this.#ended = this.#run();
  }

  async stop() {
    this.#isStopped = true;
    await this.#ended;
  }

  /** Throws if a query failed, or its answer differs from the present one. Returns a summary. */
  async assertWhole() {
    const problems = [];
    for (const { time, counts, warnings, error } of this.#answers) {
      const expected = await this.#ask(time);
      assert.ok(expected.counts?.length > 0, `no reference answer: ${expected.error}`);
      if (String(counts) === String(expected.counts)) continue;

      const askedAt = new Date((time + DELAY_S) * 1000).toISOString();
      const difference = `lacks ${expected.counts.filter((count) => !counts?.includes(count))}; warnings: ${warnings}`;
      problems.push(`${askedAt} ${error ?? difference}`);
    }

    const total = this.#answers.length;
    assert.ok(problems.length === 0, `${problems.length} of ${total} answers were not:\n${problems.join("\n")}`);
    return `${total} queries, ${this.#answers.filter(({ warnings }) => warnings.length > 0).length} with a warning`;
  }

  async #run() {
    while (!this.#isStopped) {
      this.#answers.push(await this.#ask(Date.now() / 1000 - DELAY_S));
      await sleep(PAUSE_MS);
    }
  }

  async #ask(time) {
    try {
      const { data, warnings = [] } = await this.#admin.get("/api/v1/query", { query: QUERY, time });
      const counts = data.result.map(({ metric, value }) => `${metric.of ?? metric.pod ?? metric.job}=${value[1]}`);
      return { time, counts: counts.sort(), warnings };
    } catch (error) {
      return { time, error: error.message };
    }
  }
}
