// Strobe and Prometheus 3 get the same 120 days of samples and the same queries, after Strobe's old files have expired.
//
//   AGED_SETUP=NAME   runs one setup
//   AGED_QUERY=TEXT   runs the queries that contain TEXT, loads only their metrics, and skips the examples
//   AGED_SEED=TEXT    generates other samples and requests
//   AGED_ROUNDS=N     generates N times as many requests
//   AGED_SHOWN=N      lists N requests for each failure

import assert from "node:assert/strict";
import { statfsSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { query } from "../support/client.mjs";
import { startPrometheus, stopAll } from "../support/servers.mjs";
import { horizonOf, send, startAgedBrokers } from "./aging.mjs";
import { generateCases } from "./cases.mjs";
import { RULES, testExamples } from "./examples.mjs";
import { generateHistory } from "./history.mjs";
import { SEED } from "./random.mjs";
import { describeFaults, errorRows, errorTable, exceededBounds } from "./report.mjs";
import { daysAgo, MINUTE_RETENTION_DAYS, RAW_RETENTION_DAYS } from "./timeline.mjs";
import { judge } from "./verdict.mjs";

const { AGED_SETUP, AGED_QUERY = "", AGED_ROUNDS = 1, STROBE_ALL_SEEDS } = process.env;

const minutesFromMs = daysAgo(MINUTE_RETENTION_DAYS);
const DEFAULT = { args: [], tiers: { rawFromMs: minutesFromMs, minutesFromMs } };
const EXPLICIT = {
  args: [`--set=broker.retention=${RAW_RETENTION_DAYS}d`],
  tiers: { rawFromMs: daysAgo(RAW_RETENTION_DAYS), minutesFromMs },
};
/** These have each retention, each tier and each number of brokers. STROBE_ALL_SEEDS runs every combination. */
const USUAL_SETUPS = ["default-1", "explicit-3"];
const SETUPS = [
  { name: "default-1", brokerCount: 1, ...DEFAULT },
  { name: "explicit-1", brokerCount: 1, ...EXPLICIT },
  { name: "explicit-3", brokerCount: 3, ...EXPLICIT },
  { name: "default-3", brokerCount: 3, ...DEFAULT },
].filter(({ name }) => (AGED_SETUP ? name === AGED_SETUP : STROBE_ALL_SEEDS || USUAL_SETUPS.includes(name)));
assert.ok(SETUPS.length > 0, `no setup is named ${AGED_SETUP}`);

const cases = generateCases({ filter: AGED_QUERY, rounds: Number(AGED_ROUNDS) });
assert.ok(cases.length > 0, `no query contains ${AGED_QUERY}`);
const history = generateHistory((name) => !AGED_QUERY || cases.some(({ template }) => template.includes(name)));

// Aging mostly waits for the brokers' timers, so all setups age at once. Each suite reports its own failure.
const reference = queryPrometheus();
const aging = SETUPS.map((setup) => startAgedBrokers(setup, history, RULES));
for (const promise of [reference, ...aging]) promise.catch(() => {});
after(stopAll);

test("Prometheus has a result for every query", async (t) => {
  const { responses } = await reference;
  const answered = cases.filter((_, index) => responses[index].data.result.length > 0);
  const templatesOf = (some) => new Set(some.map(({ template }) => template));
  assert.deepEqual(templatesOf(answered), templatesOf(cases));

  const sampleCount = history.reduce((sum, day) => sum + day.sampleCount, 0);
  t.diagnostic(`seed ${SEED}: ${sampleCount} samples, ${templatesOf(cases).size} queries, ${cases.length} requests`);
});

for (const [index, { name, tiers }] of SETUPS.entries()) {
  describe(name, () => {
    let brokers;
    let verdicts;
    before(async () => {
      brokers = await aging[index];
      verdicts = await queryBrokers(brokers, tiers);
    });
    after(() => Promise.all((brokers ?? []).map((broker) => broker.stop())));

    const assertNone = (kind) => {
      const faults = describeFaults(verdicts, kind);
      assert.ok(faults === "", faults);
    };

    test("raw samples and minutes reach back as far as they should, and no further", () => {
      // With default settings, spare raw samples stay only while a quarter of the disk is free.
      const { bavail, blocks } = statfsSync(brokers[0].state);
      for (const horizon of brokers.map(horizonOf)) {
        const found = `${JSON.stringify(horizon)} instead of ${JSON.stringify(tiers)}`;
        assert.deepEqual(horizon, tiers, `${found}, with ${Math.floor((100 * bavail) / blocks)} % of the disk free`);
      }
    });

    test("no point of Prometheus is missing", (t) => {
      const total = (count) => verdicts.reduce((sum, verdict) => sum + verdict[count], 0);
      t.diagnostic(`Prometheus has ${total("expectedCount")} points, and ${total("exactCount")} must be exact`);
      assertNone("missing");
    });
    test("steps that read only raw samples equal those of Prometheus", () => {
      assert.ok(AGED_QUERY || verdicts.some(({ exactCount }) => exactCount > 0), "no step reads only raw samples");
      assertNone("unequal");
    });
    test("no response has an error or a warning", () => assertNone("warnings"));
    test("infos mention rollups if and only if a step reads them", () => assertNone("wrongInfos"));
    test("a maximum is never too low, and a minimum never too high", () => assertNone("onWrongSide"));

    test("errors on rollups are within their bounds", () => {
      const rows = errorRows(verdicts);
      console.log(`${name}\n${errorTable(rows)}`);
      assert.ok(AGED_QUERY || rows.some(({ family }) => family.name === "rate, increase"), "no rate was approximated");
      const exceeded = exceededBounds(rows);
      assert.ok(exceeded.length === 0, exceeded.join("\n"));
    });

    if (!AGED_QUERY) testExamples(async () => ({ brokers, prometheus: (await reference).prometheus }), tiers);
  });
}

async function queryPrometheus() {
  const loading = await startPrometheus({ span: "1y" });
  for (const { body } of history) await send(loading, body);

  // Prometheus keeps new chunks in a linked list for up to a minute, which makes queries slow. A restart maps them.
  await loading.stop();
  const prometheus = await startPrometheus({ span: "1y", data: loading.data });

  const responses = [];
  for (const { expression, when } of cases) {
    const response = await query(prometheus, expression, when);
    assert.equal(response.status, "success", `${expression}: ${response.error}`);
    responses.push(response);
  }
  return { prometheus, responses };
}

/** The brokers of a cluster take turns. */
async function queryBrokers(brokers, tiers) {
  const { responses } = await reference;
  const verdicts = [];
  for (const [index, testCase] of cases.entries()) {
    const ours = await query(brokers[index % brokers.length], testCase.expression, testCase.when);
    verdicts.push(judge(testCase, { ours, theirs: responses[index] }, tiers));
  }
  return verdicts;
}
