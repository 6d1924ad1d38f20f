// One broker adds up OpenTelemetry's deltas. cluster.test.mjs sends them to two.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { instant, values } from "./support/client.mjs";
import { minute } from "./support/float-data.mjs";
import { deltaQueries, deltas, exportMetrics, service } from "./support/otlp.mjs";
import { startBroker, stopAll } from "./support/servers.mjs";

let strobe;
before(async () => {
  strobe = await startBroker();
});
after(stopAll);

for (const [job, ends] of Object.entries({
  ordered: [1, 2, 3, 4],
  retried: [1, 1, 2, 3, 2, 4, 4],
  late: [1, 3, 4, 2],
})) {
  test(`${job} deltas count once`, async () => {
    for (const end of ends) await exportMetrics(strobe, service(job), deltas(end));
    for (const total of deltaQueries(job))
      assert.deepEqual(await values(strobe, total, instant(minute(5))), [12], total);
  });
}

for (const [job, ends] of Object.entries({ "a restart": [4], "a retry after a restart": [3, 4] })) {
  test(`${job} does not change the increase`, async () => {
    for (const end of [1, 2, 3]) await exportMetrics(strobe, service(job), deltas(end));
    await strobe.kill();
    await strobe.restart();
    for (const end of ends) await exportMetrics(strobe, service(job), deltas(end));

    for (const increase of deltaQueries(job, (selector) => `increase(${selector}[4m])`)) {
      assert.deepEqual(await values(strobe, `round(${increase}, 0.01)`, instant(minute(4))), [12], increase);
    }
  });
}
