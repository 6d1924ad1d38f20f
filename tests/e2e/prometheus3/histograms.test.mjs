// The same native histograms and queries go to Strobe and to Prometheus 3, by each protocol.
// Debian builds Prometheus without OTLP, so it always gets remote-write 2.0.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { instant, values } from "./support/client.mjs";
import { assertSameData } from "./support/compare.mjs";
import { minute } from "./support/float-data.mjs";
import {
  CASES,
  CUSTOM_CASES,
  HISTOGRAM_TIMES,
  histogramQueries,
  histogramSeries,
  REMOTE_WRITE_CASES,
} from "./support/histogram-data.mjs";
import { exportHistograms } from "./support/otlp.mjs";
import { write } from "./support/remote-write.mjs";
import { startBroker, startPrometheus, stopAll } from "./support/servers.mjs";

const PROTOCOLS = {
  write1: { cases: { ...CASES, ...REMOTE_WRITE_CASES }, send: (server, series) => write(server, series, 1) },
  write2: {
    cases: { ...CASES, ...REMOTE_WRITE_CASES, ...CUSTOM_CASES },
    send: (server, series) => write(server, series, 2),
  },
  otlp: { cases: CASES, send: exportHistograms },
};

let strobe;
let prometheus;
before(async () => {
  [strobe, prometheus] = await Promise.all([startBroker(), startPrometheus()]);
});
after(stopAll);

for (const [protocol, { cases, send }] of Object.entries(PROTOCOLS)) {
  for (const [kind, shape] of Object.entries(cases)) {
    test(`${protocol}, ${kind}: results equal those of Prometheus`, async () => {
      const name = `${protocol}_${kind}`;
      const series = histogramSeries(name, shape);
      await Promise.all([write(prometheus, series, 2), send(strobe, series)]);
      // Functions see only the stored buckets, so one protocol is enough for most of them.
      const queries = histogramQueries(name).slice(0, protocol === "write2" ? Infinity : 3);
      await assertSameData({ strobe, prometheus }, queries, HISTOGRAM_TIMES);
    });
  }

  test(`${protocol}: a finer schema is lowered to 3`, async () => {
    const name = `${protocol}_fine`;
    const series = (schema) => histogramSeries(name, (at) => ({ schema, factor: (at % 3) - 1 }));
    await write(prometheus, series(3), 2);
    await send(strobe, series(6));
    await assertSameData({ strobe, prometheus }, [name], HISTOGRAM_TIMES);
  });
}

test("modifiers, scaling and functions of the results equal those of Prometheus", async () => {
  for (const server of [prometheus, strobe]) await write(server, histogramSeries("wait", CASES.resets));
  const queries = [
    "wait offset 3m",
    `wait @ ${minute(4) / 1000}`,
    "avg without (instance) (wait)",
    "2 * sum(rate(wait[5m])) / 3",
    "histogram_sum(rate(wait[5m])) / histogram_count(rate(wait[5m]))",
    "sum(histogram_count(wait))",
    "max_over_time(histogram_avg(rate(wait[2m]))[5m:1m])",
    'histogram_count({__name__=~"wai."})',
    ...[-1, 2, NaN].map((quantile) => `histogram_quantile(${quantile}, wait)`),
    ...["2, 1", "-Inf, Inf", "NaN, 1"].map((bounds) => `histogram_fraction(${bounds}, wait)`),
  ];
  await assertSameData({ strobe, prometheus }, queries, HISTOGRAM_TIMES);
});

test("as in Prometheus 3.9, a count is not extrapolated below zero", async () => {
  await write(
    strobe,
    histogramSeries("young", (at) => ({ observations: at === 0 ? 1 : 8 }), 1),
  );
  assert.deepEqual(await values(strobe, "histogram_count(increase(young[5m]))", instant(minute(1))), [17]);
});
