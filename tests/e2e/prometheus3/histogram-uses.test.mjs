// Native histograms in rules, and the uses that must give an error instead of an empty or wrong result.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { instant, query, values } from "./support/client.mjs";
import { minute } from "./support/float-data.mjs";
import { CASES, histogramOf, histogramSeries } from "./support/histogram-data.mjs";
import { write } from "./support/remote-write.mjs";
import { startBroker, stopAll, until } from "./support/servers.mjs";

const RULES = [
  { record: "live:mean", expr: "histogram_avg(sum(rate(live[30m])))" },
  { alert: "Slow", expr: "histogram_quantile(0.9, sum by (job) (rate(live[30m]))) > 5" },
  { record: "live:known", expr: "vector(3) and on () live" },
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

test("an operation that ignores histograms says so", async () => {
  for (const expression of ["wait > 1", "abs(wait)", "max(rate(wait[5m]))", "topk(1, wait)", "deriv(wait[5m])"]) {
    const { data, infos } = await query(strobe, expression, instant(minute(10)));
    assert.deepEqual(data.result, []);
    assert.match(String(infos), /histogram/, expression);
  }
});

test("functions that ignore values see one sample for each histogram", async () => {
  const when = instant(minute(10) + 5000);
  assert.deepEqual(await values(strobe, "absent(wait)", when), []);
  assert.deepEqual(await values(strobe, "count(wait)", when), [2]);
  assert.deepEqual(await values(strobe, "count_over_time(wait[5m])", when), [10, 10]);
  assert.deepEqual(await values(strobe, 'timestamp(wait{instance="web-0"})', when), [minute(10) / 1000]);
});

test("a selector without a name has histograms too, and strobe query prints its numbers", async () => {
  assert.deepEqual(await values(strobe, 'count({job="shop"})', instant(minute(10))), [3]);
  assert.match(await strobe.command("query", 'last_over_time({job="shop"}[2d])'), /level/);
});

test("histograms are joined within a function, beside a selector without a name", async () => {
  const expression = 'histogram_count(live + live) or last_over_time({job="shop"}[2d])';
  assert.match(await strobe.command("query", expression), /\b6\b/);
});

test("strobe query does not print a histogram as a number", () =>
  assert.rejects(strobe.command("query", "last_over_time(live[1h])"), /native histogram/));

test("rules record and alert on histogram functions", async () => {
  assert.equal(await until("the mean is recorded", async () => (await values(strobe, "round(live:mean, 0.01)"))[0]), 7);
  assert.equal(await until("floats are filtered by them", async () => (await values(strobe, "live:known"))[0]), 3);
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
