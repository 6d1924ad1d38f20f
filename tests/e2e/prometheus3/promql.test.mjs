// The same floats and queries go to Strobe with PromQL 3 and to Prometheus 3.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { instant, range, result } from "./support/client.mjs";
import { compare } from "./support/compare.mjs";
import { floatSeries, minute } from "./support/float-data.mjs";
import { KNOWN_DIFFERENCES, NEW_QUERIES, NEWER_QUERIES, sharedQueries } from "./support/queries.mjs";
import { write } from "./support/remote-write.mjs";
import { startBroker, startPrometheus, stopAll } from "./support/servers.mjs";

const TIMES = [
  instant(minute(17)),
  instant(minute(34) + 500),
  range(minute(0), minute(60), 120_000),
  range(minute(28), minute(42), 47_300),
];

let strobe;
let prometheus;
before(async () => {
  [strobe, prometheus] = await Promise.all([startBroker(), startPrometheus()]);
  for (const server of [strobe, prometheus]) await write(server, floatSeries());
});
after(stopAll);

test("responses equal those of Prometheus 3", async (t) => {
  const known = Object.values(KNOWN_DIFFERENCES).flat();
  const outcomes = new Map();
  for (const expression of [...sharedQueries(), ...NEW_QUERIES]) {
    outcomes.set(expression, await compare({ strobe, prometheus }, expression, TIMES));
  }

  for (const part of ["data", "annotations"]) {
    await t.test(`in their ${part}`, () => {
      const checked = [...outcomes].filter(([expression]) => !known.includes(expression));
      const faults = checked.flatMap(([, byTime]) => byTime.find((it) => it[part])?.[part] ?? []);
      assert.ok(faults.length === 0, faults.join("\n"));
    });
  }

  const all = [...outcomes.values()].flat();
  const equalCount = all.filter((it) => !it.data).length;
  const percent = (100 * equalCount) / all.length;
  t.diagnostic(`${equalCount} of ${all.length} results are equal (${percent.toFixed(1)} %)`);
  assert.ok(percent >= 98, "known differences count towards the 2 % that may differ");
  assert.ok(all.filter((it) => it.hasData).length > all.length / 2, "most results are empty");
});

for (const [expression, equivalent] of Object.entries(NEWER_QUERIES)) {
  test(`${expression} equals its older equivalent`, async () => {
    const when = range(minute(5), minute(50), 60_000);
    const expected = await result(prometheus, equivalent, when);
    assert.ok(expected.length > 0, "Prometheus has no result");
    assert.deepEqual(await result(strobe, expression, when), expected);
  });
}
