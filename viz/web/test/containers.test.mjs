// From a container's series to its logs.

import assert from "node:assert/strict";
import test from "node:test";
import { load } from "./load.mjs";

const { logSelectors } = await load("app/log-links");
const { subjectOf } = await load("charts/subject");

const searches = (expr, ...series) => logSelectors(subjectOf(series, [{ language: "promql", expr }]).labels);

test("a container's name leads to its file, then to the journal, then to its host", () => {
  assert.deepEqual(searches("container_memory_rss", { instance: "a", name: "db" }).slice(0, 3), [
    '{instance="a", container="db"}',
    '{instance="a", input="journal"} | container_name="db"',
    '{instance="a"}',
  ]);
});

test("a name that only the query has is found too", () => {
  assert.equal(searches('sum(strobe_container_restarts_total{name=~"db|web"})', {})[0], '{container=~"db|web"}');
});

test("the name of anything else is not taken for a container's", () => {
  assert.equal(searches("node_systemd_unit_state", { instance: "a", name: "cron.service" })[0], '{instance="a"}');
});

test("a pod's series lead to its logs, whatever their name", () => {
  const pod = { instance: "a", namespace: "shop", pod: "cart", name: "0f3a" };
  const first = (labels) => searches("container_memory_rss", labels)[0];
  assert.equal(first({ ...pod, container: "app" }), '{namespace="shop", pod="cart", container="app"}');
  assert.equal(first({ ...pod, container: "POD" }), '{namespace="shop", pod="cart"}');
  assert.equal(first(pod), '{namespace="shop", pod="cart"}');
});
