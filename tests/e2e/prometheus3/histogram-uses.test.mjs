// Native histograms in rules, and the uses that must give an error instead of an empty or wrong result.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { instant, query, result, values } from "./support/client.mjs";
import { minute } from "./support/float-data.mjs";
import { CASES, HISTOGRAM_TIMES, histogramOf, histogramSeries } from "./support/histogram-data.mjs";
import { write } from "./support/remote-write.mjs";
import { startBroker, stopAll, until } from "./support/servers.mjs";

const UNSUPPORTED = [
  "wait + wait",
  "wait > 1",
  "-wait",
  "wait or vector(1)",
  "abs(wait)",
  "scalar(wait)",
  "max(rate(wait[5m]))",
  "topk(1, wait)",
  "sum_over_time(wait[5m])",
  "resets(wait[5m])",
  "rate(wait[5m:1m])",
  "histogram_count(wait - wait)",
  "histogram_quantile(0.9, max(wait))",
  'histogram_sum(label_replace(wait, "a", "b", "", ""))',
];
const RULES = [
  { record: "live:mean", expr: "histogram_avg(sum(rate(live[30m])))" },
  { alert: "Slow", expr: "histogram_quantile(0.9, sum by (job) (rate(live[30m]))) > 5" },
  { record: "live:rate", expr: "sum(rate(live[30m]))" },
];

let strobe;
before(async () => {
  strobe = await startBroker([], { rules: { groups: [{ name: "live", interval: "1s", rules: RULES }] } });
  const histograms = [[1], [1, 6, 8]].map((seen, at) => [Date.now() - (2 - at) * 60_000, histogramOf(seen)]);
  await write(strobe, [
    ...histogramSeries("wait", CASES.plain),
    { labels: { __name__: "live" }, histograms },
    { labels: { __name__: "level", job: "shop" }, samples: [[minute(10), 1]] },
  ]);
});
after(stopAll);

for (const expression of UNSUPPORTED) {
  test(`${expression} gives an error`, async () => {
    for (const when of HISTOGRAM_TIMES) await assert.rejects(result(strobe, expression, when), /native histogram/);
  });
}

test("functions that ignore values see one sample for each histogram", async () => {
  const when = instant(minute(10) + 5000);
  assert.deepEqual(await values(strobe, "absent(wait)", when), []);
  assert.deepEqual(await values(strobe, "count(wait)", when), [2]);
  assert.deepEqual(await values(strobe, "count_over_time(wait[5m])", when), [10, 10]);
  assert.deepEqual(await values(strobe, 'timestamp(wait{instance="web-0"})', when), [minute(10) / 1000]);
});

test("a range selector gives an error", () =>
  assert.rejects(result(strobe, "wait[5m]", instant(minute(10))), /native histogram/));

test("a selector without a name leaves histograms out, with a warning", async () => {
  const { data, warnings } = await query(strobe, 'count({job="shop"})', instant(minute(10)));
  assert.equal(data.result[0].value[1], "1");
  assert.match(String(warnings), /native histograms/);
});

test("strobe query does not print a histogram as a number", () =>
  assert.rejects(strobe.command("query", "last_over_time(live[1h])"), /native histogram/));

test("rules record and alert on histogram functions", async () => {
  assert.equal(await until("the mean is recorded", async () => (await values(strobe, "round(live:mean, 0.01)"))[0]), 7);
  await until("the alert fires", async () => (await rule("Slow")).state === "firing");
});

test("a rule whose result is a histogram reports an error", async () => {
  assert.match(await until("the rule fails", async () => (await rule("live:rate")).lastError), /native histogram/);
  assert.deepEqual(await values(strobe, "live:rate"), []);
});

async function rule(name) {
  const { data } = await (await fetch(`${strobe.url}/api/v1/rules`, { headers: { connection: "close" } })).json();
  return data.groups.flatMap((group) => group.rules).find((it) => it.name === name);
}
