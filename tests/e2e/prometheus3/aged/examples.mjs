// Everyday requests that are easy to get wrong on rollups: Grafana's windows, old gauges, very long windows, and an alert.

import assert from "node:assert/strict";
import { test } from "node:test";
import { instant, query, range, values } from "../support/client.mjs";
import { sequence } from "../support/float-data.mjs";
import { write } from "../support/remote-write.mjs";
import { until } from "../support/servers.mjs";
import { LOOKBACK_MS } from "./cases.mjs";
import { describeFaults } from "./report.mjs";
import { DAY_MS, daysAgo, END_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "./timeline.mjs";
import { judge, pairPoints, relativeError } from "./verdict.mjs";

/** It is scraped every 15 s, and restarts every 6 hours. */
const COUNTER = 'requests_total{instance="web-0",code="200"}';
const GAUGE = 'queue_depth{instance="web-0"}';

export const RULES = {
  groups: [{ name: "aged", interval: "2s", rules: [{ alert: "Flapping", expr: "changes(config_version[14d]) > 3" }] }],
};

/** Declares the tests. `servers` resolves to `{ brokers, prometheus }`. */
export function testExamples(servers, tiers) {
  const queryBoth = async (expression, when) => {
    const { brokers, prometheus } = await servers();
    return { ours: await query(brokers.at(-1), expression, when), theirs: await query(prometheus, expression, when) };
  };
  const assertAnswered = async (testCase, pointCount) => {
    const verdict = judge({ family: {}, ...testCase }, await queryBoth(testCase.expression, testCase.when), tiers);
    assert.equal(verdict.expectedCount, pointCount, "the points of Prometheus");
    const faults = ["missing", "unequal", "warnings", "wrongInfos"].map((kind) => describeFaults([verdict], kind));
    assert.ok(faults.join("") === "", faults.filter(Boolean).join("\n"));
  };

  for (const days of [20, 100]) {
    test(`Grafana's $__rate_interval has every point ${days} days ago`, () => {
      const when = range(daysAgo(days + 1), daysAgo(days), 900 * SECOND_MS);
      return assertAnswered({ expression: `rate(${COUNTER}[915s])`, when, reachMs: 915 * SECOND_MS }, 97);
    });

    test(`a rate over 1 minute has every point at a step of 15 s ${days} days ago`, () => {
      const when = range(daysAgo(days), daysAgo(days) + HOUR_MS, 15 * SECOND_MS);
      return assertAnswered({ expression: `rate(${COUNTER}[1m])`, when, reachMs: MINUTE_MS }, 241);
    });
  }

  test("a range that begins 8 days ago, off the minute, is exact for its raw days", () => {
    const when = range(daysAgo(8) + 17_300, END_MS, 20 * MINUTE_MS);
    return assertAnswered({ expression: `rate(${COUNTER}[5m])`, when, reachMs: 5 * MINUTE_MS }, 576);
  });

  test("a gauge has every point on a day 120 days ago", () => {
    const when = range(daysAgo(120), daysAgo(119), DAY_MS / 1200);
    return assertAnswered({ expression: GAUGE, when, reachMs: LOOKBACK_MS }, 1201);
  });

  test("an increase over 180 days counts the restarts, and is marked as approximated", async () => {
    const { ours, theirs } = await queryBoth(`increase(${COUNTER}[180d])`, instant(END_MS));
    const [point] = pairPoints(ours, theirs);
    assert.ok(relativeError(point) <= 0.01, `Strobe has ${((100 * point.ours) / point.theirs).toFixed(1)} %`);
    assert.match(String(ours.infos), /approximated from 1-hour rollups/);
  });

  test("a count over 130 days includes the hour that was just written", async () => {
    const { brokers } = await servers();
    const nowMs = Date.now();
    const samples = sequence(3600, (index) => [nowMs - (3599 - index) * SECOND_MS, index]);
    await write(brokers[0], [{ labels: { __name__: "newest", job: "edge", instance: "edge-1" }, samples }]);
    for (const broker of brokers) {
      assert.deepEqual(await values(broker, "count_over_time(newest[130d])", instant(nowMs)), [3600]);
    }
  });

  test("an alert on the changes of 14 days fires", async () => {
    const { brokers } = await servers();
    const loadedMs = Date.now();
    const rule = await until("the rule is evaluated on the whole history", async () => {
      const rules = await Promise.all(brokers.map(alertRule));
      return rules.find((candidate) => Date.parse(candidate?.lastEvaluation) > loadedMs);
    });
    assert.equal(rule.state, "firing", rule.lastError);
    assert.equal(rule.health, "ok", rule.lastError);
    assert.equal(Number(rule.alerts[0].value), 12);
  });
}

async function alertRule(broker) {
  const response = await fetch(`${broker.url}/api/v1/rules`, { headers: { connection: "close" } });
  const { data } = await response.json();
  return data?.groups[0]?.rules[0];
}
