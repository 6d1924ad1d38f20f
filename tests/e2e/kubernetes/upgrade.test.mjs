// The drill of a healthy cluster: through its installation, a `helm upgrade` and the deletion of a broker's pod, it
// sends no notification, logs no error, and answers every query in full. The tests run in order.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { install, podsOf, rolledOut } from "./support/brokers.mjs";
import { helm, kubectl } from "./support/helm.mjs";
import { KubernetesNode } from "./support/node.mjs";
import { Notifications } from "./support/notifications.mjs";
import { QueryLoop } from "./support/query-loop.mjs";
import { eventually } from "./support/system.mjs";
import { exporter, SCRAPED } from "./support/workloads.mjs";

const SHOP_COUNT = 8;
/** HostLost and BrokerDown wait for 2 minutes. */
const QUIET_S = 150;

const node = await KubernetesNode.start();
await node.addNamespace("shop");
for (let index = 0; index < SHOP_COUNT; index++) {
  await node.api.add(exporter(`shop/web-${index}`, "served 1", { annotations: SCRAPED }));
}

const notifications = new Notifications();
const { timeline, brokerValues } = notifications;
const scrape = { interval: "10s" };
const admin = await install(node, { scrape, broker: brokerValues }, () => notifications.start());
after(() => notifications.stop());

test("every broker scrapes some target", async () => {
  await eventually(async () => assert.deepEqual(await admin.values("count(served)"), [SHOP_COUNT]));
  const { targets } = await admin.targets();
  assert.equal(new Set(targets.filter(({ state }) => state === "up").map(({ broker }) => broker)).size, 3);
});

test("the first installation logs no error", async () => {
  // The query loop also needs samples of this age.
  await sleep(35_000);
  const brokers = podsOf("broker");
  const agents = podsOf("agent");
  assert.ok(brokers.length > 0, "no broker pod is found");
  assert.ok(agents.length > 0, "no agent pod is found");
  const lines = [...brokers, ...agents].flatMap(({ metadata }) => kubectl("logs", metadata.name).split("\n"));
  assert.deepEqual(
    lines.filter((line) => /\berror\b/i.test(line.slice(0, 50))),
    [],
  );
});

test("every query during a helm upgrade is whole", async (t) => {
  const before = podsOf("broker").map(({ status }) => status.podIP);
  assert.ok(before.length > 0, "no broker pod is found");
  const podAnnotations = { upgraded: "yes" };
  const loop = await queryDuring(() =>
    helm("upgrade", { scrape, broker: { ...brokerValues, podAnnotations }, agent: { podAnnotations } }),
  );

  assert.ok(podsOf("broker").every(({ status }) => !before.includes(status.podIP)));
  t.diagnostic(await loop.assertWhole());
});

test("every query after a broker's pod is deleted is whole", async (t) => {
  const loop = await queryDuring(() => kubectl("delete", "pod", "strobe-1", "--wait=false"));
  t.diagnostic(await loop.assertWhole());
});

test("nothing was sent", async () => {
  await timeline.step("the cluster is left alone", () => {}, { lastsS: QUIET_S });
  assert.ok(!timeline.hasFailed, "see the lines with PROBLEM");
});

/** The queries go on until DNS has forgotten the last broker's old address. */
async function queryDuring(restart) {
  const loop = new QueryLoop(admin);
  try {
    restart();
    await rolledOut();
    await sleep(40_000);
  } finally {
    await loop.stop();
  }
  return loop;
}
