// From the series of strobe-kernel to the rows, heatmaps and notices of a host's page.

import assert from "node:assert/strict";
import test from "node:test";
import { load } from "./load.mjs";

const { joinRequests, joinWaits } = await load("pages/host/latency/workloads");
const { describeProblems } = await load("pages/host/latency/status");
const { bucketFrames } = await load("pages/host/latency/buckets");

const SHOP = { id: "/docker/1", name: "shop", image: "shop:1" };
const figure = (labels, value) => ({ labels, values: [value] });
const cause = (name, value, workload = SHOP) => figure({ ...workload, cause: name }, value);
const pair = (culprit, value) => figure({ ...SHOP, culprit }, value);
const backup = (culprit) => figure({ id: "/backup", name: "backup", culprit }, 1);
const causesOf = (series) => joinWaits(series)[0].causes.map(({ text, share }) => `${Math.round(share * 100)} ${text}`);

test("a wait is divided among its causes, largest first", () => {
  const causes = [cause("idle", 0.02), cause("own", 0.08), cause("throttled", 0.2), cause("neighbour", 0.7)];
  const pairs = [pair("1", 0.4), pair("2", 0.1), pair("3", 0.06)];
  assert.deepEqual(causesOf({ causes, pairs, names: [backup("1")] }), [
    "40 behind backup",
    "20 at its own CPU limit",
    "16 behind neighbours whose names are hidden",
    "14 behind neighbours outside the top pairs",
    "8 behind its own threads",
    "2 for an idle CPU to wake",
  ]);
});

test("a culprit with 2 numbers is one cause, which never exceeds the neighbours' total", () => {
  const causes = [cause("neighbour", 0.6), cause("own", 0.4)];
  const series = { causes, pairs: [pair("1", 0.5), pair("2", 0.5)], names: [backup("1"), backup("2")] };
  assert.deepEqual(causesOf(series), ["60 behind backup", "40 behind its own threads"]);
});

test("a restarted container is one row, and cgroups that share a name are not", () => {
  const pod = { namespace: "shop", pod: "cart", container: "app" };
  const workloads = [
    SHOP,
    { ...SHOP, id: "/docker/2" },
    { ...pod, name: "0f" },
    { ...pod, name: "3a" },
    { id: "/a/job", name: "job" },
    { id: "/b/job", name: "job" },
  ];
  const waits = joinWaits({ causes: workloads.map((labels) => cause("own", 1, labels)), pairs: [], names: [] });
  assert.deepEqual(
    waits.map(({ title, waited }) => `${title} ${waited}`),
    ["shop 2", "shop/cart/app 2", "job 1", "job 1"],
  );
});

test("hidden workloads do not inflate a share of the disk requests", () => {
  const series = { requests: [figure(SHOP, 50)], requestSeconds: [], hostRequests: [figure({}, 200)] };
  assert.equal(joinRequests(series)[0].share, 0.25);
});

test("buckets are sorted and separated, and a gap stays a gap", () => {
  const bucket = (le, ...values) => ({ labels: { le }, times: [10, 20], values });
  const steps = { start: 10, end: 20, step: 5 };
  const [{ fields }] = bucketFrames([bucket("+Inf", 9, 4), bucket("0.5", 7, 4), bucket("1e-06", 2, 0)], steps);
  assert.deepEqual(
    fields.map(({ values }) => values),
    [
      [10_000, 15_000, 20_000],
      [2, null, 0],
      [5, null, 4],
      [2, null, 0],
    ],
  );
  assert.deepEqual(bucketFrames([bucket("+Inf", 0, 0)], steps), []);
});

test("each problem of strobe-kernel has one notice", () => {
  const yes = [figure({}, 1)];
  const no = [figure({}, 0)];
  const healthy = { lastUp: yes, lowestUp: yes, lastAttached: yes, lowestAttached: yes, detaches: [], overflows: [] };
  assert.deepEqual(describeProblems(healthy), []);

  for (const [changes, expected] of [
    [{ lastUp: no, lowestUp: no, lastAttached: no, lowestAttached: no }, /is not answering/],
    [{ lowestUp: no, lowestAttached: no }, /did not answer/],
    [{ lastAttached: no, lowestAttached: no, detaches: yes }, /is detached/],
    [{ lowestAttached: no }, /was detached/],
    [{ overflows: [figure({ reason: "tasks" }, 1), figure({ reason: "pairs" }, 1)] }, /overflowed \(pairs, tasks\)/],
  ]) {
    const problems = describeProblems({ ...healthy, ...changes });
    assert.equal(problems.length, 1);
    assert.match(problems[0], expected);
  }
});
