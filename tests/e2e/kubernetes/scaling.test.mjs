// Changes broker.replicas in the order in which a StatefulSet does it. The tests run in order.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiServer } from "./support/api-server.mjs";
import { AdminSession, assertVoters, clusterStatus, startBroker } from "./support/brokers.mjs";
import { createSecret, helm } from "./support/helm.mjs";
import { eventually } from "./support/system.mjs";

await ApiServer.create();
const scrape = { kubelet: false, cadvisor: false, pods: false };
helm("install", { scrape, broker: { replicas: 1 } });
createSecret();

const brokers = [startBroker(0)];
let clusterId;
let admin;

test("a single broker starts without scrape jobs", async () => {
  await brokers[0].ready();
  clusterId = clusterStatus(brokers[0]).cluster;
  admin = await AdminSession.signIn(brokers[0]);
  await admin.push(brokers[0], "on pod 0");
});

test("two more brokers join while the first still has its old seeds", async () => {
  helm("upgrade", { scrape, broker: { replicas: 3 } });
  brokers.push(startBroker(1), startBroker(2));
  for (const broker of brokers) await broker.ready();
  await restartFirst();
  await assertCluster(["on pod 0"]);
});

test("one broker keeps all data after the others are drained", async () => {
  await admin.push(brokers[2], "on pod 2");
  const leaving = [brokers[2], brokers[1]];
  for (const broker of leaving) {
    brokers[0].exec("strobe", "cluster", "drain", clusterStatus(broker).broker);
    brokers.pop();
    await eventually(() => assertVoters(brokers, clusterId), 120);
  }

  helm("upgrade", { scrape, broker: { replicas: 1, allowScaleDown: true } });
  for (const broker of leaving) await broker.stop();
  await restartFirst();
  await assertCluster(["on pod 0", "on pod 2"]);
});

async function restartFirst() {
  await brokers[0].stop();
  brokers[0] = startBroker(0);
  await brokers[0].ready();
}

async function assertCluster(lines) {
  await eventually(() => assertVoters(brokers, clusterId));
  await eventually(async () => assert.deepEqual(await admin.lines(brokers.at(-1), '{job="pushed"}'), lines));
}
