// The same native histograms and queries go to Strobe and to Prometheus 3, by each protocol.
// Debian builds Prometheus without OTLP, so it always gets remote-write 2.0.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { instant, range, values } from "./support/client.mjs";
import { assertSameData, compare } from "./support/compare.mjs";
import { minute, sequence } from "./support/float-data.mjs";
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

  test(`${protocol}: a fine schema is kept`, async () => {
    const name = `${protocol}_fine`;
    const series = (schema) => histogramSeries(name, (at) => ({ schema, factor: (at % 3) - 1 }));
    await write(prometheus, series(6), 2);
    await send(strobe, series(6));
    const quantiles = [0.5, 0.99].map((share) => `histogram_quantile(${share}, ${name})`);
    await assertSameData({ strobe, prometheus }, [name, ...quantiles], HISTOGRAM_TIMES);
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

const OPERANDS = ["h", "rate(h[5m])", "level", "mixed", "h offset 10s", '(h{instance="web-0"} or level)'];
const OPERATORS = ["+", "-", "*", "/", "%", "==", "!=", "> bool", "== bool", "and", "or", "unless"];
const WINDOWS = ["sum", "avg", "last", "count", "present", "absent", "max", "stddev", "ts_of_last"]
  .map((name) => `${name}_over_time`)
  .concat("changes", "resets", "idelta", "irate", "deriv");

test("every operator and function treats histograms as Prometheus does", async () => {
  const floats = (name, labels, value, from = 0, count = 40) => ({
    labels: { __name__: name, job: "shop", ...labels },
    samples: sequence(count, (at) => [minute((from + at) / 2), value(at)]),
  });
  const series = [
    ...histogramSeries("h", CASES.resets),
    ...histogramSeries("mixed", CASES.plain, 1),
    floats("mixed", { instance: "web-1" }, (at) => at),
    ...["web-0", "web-1"].map((instance) => floats("level", { instance }, (at) => 1 + (at % 4))),
    floats("target_info", { instance: "web-0", version: "1" }, () => 1),
    // These two live for a few minutes each.
    floats("target_info", { instance: "web-1", version: "1" }, () => 1, 4, 6),
    floats("target_info", { instance: "web-1", version: "2" }, () => 1, 24, 3),
    ...[0, 9, 9, 2].map((count, at) => floats("falling", { le: ["1", "2", "3", "+Inf"][at] }, () => count)),
  ];
  for (const server of [prometheus, strobe]) await write(server, series);

  const queries = [
    ...OPERANDS.flatMap((left) => [
      ...OPERATORS.flatMap((operator) => OPERANDS.slice(0, 4).map((right) => `${left} ${operator} ${right}`)),
      ...["* 0", "* -2", "/ 4", "+ 1", "> 1", "== bool 1"].map((rest) => `${left} ${rest}`),
      ...["-", "2 *", "2 /"].map((start) => `${start} ${left}`),
      ...["abs", "absent", "timestamp", "scalar", "hour", "info"].map((name) => `${name}(${left})`),
      ...["count", "group", "sum", "avg", "min", "stddev"].map((name) => `${name} by (job) (${left})`),
      ...["topk(1,", "quantile(0.5,", "limitk(5,", "limit_ratio(1,"].map((start) => `${start} ${left})`),
      ...WINDOWS.map((name) => `${name}((${left})[4m:1m])`),
      `label_replace(${left}, "pod", "$1", "instance", "web-(.)")`,
      `label_join(${left}, "both", "/", "job", "instance")`,
      `sum(${left} * on (instance) group_left (version) target_info) by (version)`,
      `histogram_quantile(0.9003, sum(target_info * on (instance) group_right (version) ${left}))`,
    ]),
    ...WINDOWS.flatMap((name) => [`${name}(h[3m])`, `${name}(mixed[3m])`]),
    // Unlike 3.9, Prometheus 3.5 has no result for a bound within the first bucket.
    ...["1, 3", "1.5, 2.5", "2, Inf"].map((bounds) => `histogram_fraction(${bounds}, falling)`),
    ...["quantile(NaN, level)", "topk(NaN, level)", "quantile_over_time(NaN, level[2m])", "round(level, NaN)"],
    ...["clamp(level, NaN, 3)", "limit_ratio(NaN, level)", "predict_linear(level[5m], NaN)"],
    "sort_by_label_desc(h, 'instance')",
    "histogram_count(rate(h[5m:1m]))",
    "count(count_values('v', h))",
    "h + on (job) h",
  ];
  const times = [instant(minute(10)), range(minute(1), minute(26), 150_000)];
  const faults = [];
  for (const expression of queries) {
    const outcomes = await compare({ strobe, prometheus }, expression, times);
    faults.push(...outcomes.flatMap((it) => it.data ?? []).slice(0, 1));
  }
  assert.deepEqual(faults, []);
  await assertSameData({ strobe, prometheus }, ["h[2m]", "mixed[2m]", "rate(h[2m])[3m:1m]"], times.slice(0, 1));
});

test("as in Prometheus 3.9, a count is not extrapolated below zero", async () => {
  await write(
    strobe,
    histogramSeries("young", (at) => ({ observations: at === 0 ? 1 : 8 }), 1),
  );
  assert.deepEqual(await values(strobe, "histogram_count(increase(young[5m]))", instant(minute(1))), [17]);
});
