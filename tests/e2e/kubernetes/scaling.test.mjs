// Changes broker.replicas on a real node, as the manual describes. The tests run in order.
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertVoters, clusterStatus, install, rolledOut, strobeIn } from "./support/brokers.mjs";
import { helm } from "./support/helm.mjs";
import { KubernetesNode } from "./support/node.mjs";
import { eventually } from "./support/system.mjs";

const scrape = { kubelet: false, cadvisor: false, pods: false, podStates: false };
const admin = await install(await KubernetesNode.start(), { scrape, broker: { replicas: 1 } });
const clusterId = clusterStatus("strobe-0").cluster;

test("a single broker starts without scrape jobs", async () => {
  await admin.push("on pod 0");
  await assertCluster(["strobe-0"], ["on pod 0"]);
});

test("the agent reports containers if cAdvisor is not scraped", async () => {
  const query = 'container_memory_working_set_bytes{container="broker"}';
  await eventually(async () => assert.deepEqual(await admin.labels(query, "job", "pod"), ["node strobe-0"]));
});

test("two more brokers join while the first still has its old seeds", async () => {
  helm("upgrade", { scrape, broker: { replicas: 3 } });
  await rolledOut();
  await assertCluster(["strobe-0", "strobe-1", "strobe-2"], ["on pod 0"]);
});

test("one broker keeps all data after the others are drained", async () => {
  await admin.at("strobe-2").push("on pod 2");
  const pods = ["strobe-0", "strobe-1", "strobe-2"];
  while (pods.length > 1) {
    strobeIn("strobe-0", "cluster", "drain", clusterStatus(pods.pop()).broker);
    await eventually(() => assertVoters(pods, clusterId), 120);
  }

  helm("upgrade", { scrape, broker: { replicas: 1, allowScaleDown: true } });
  await rolledOut();
  await assertCluster(pods, ["on pod 0", "on pod 2"]);
});

async function assertCluster(pods, lines) {
  await eventually(() => assertVoters(pods, clusterId));
  await eventually(async () => assert.deepEqual(await admin.at(pods.at(-1)).lines('{job="pushed"}'), lines));
}
