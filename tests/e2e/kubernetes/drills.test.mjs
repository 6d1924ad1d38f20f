// The drills of a cluster with the chart's defaults. docs/alerts/drills.md lists them for operators.
//
// Most of a drill is waiting for rules, so everything breaks at once. Each failure must send its one notification,
// and resolve after the repair. Nothing else may be sent.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { firing, resolved } from "../drills/support/timeline.mjs";
import { install } from "./support/brokers.mjs";
import { KubernetesNode, NODE_NAME } from "./support/node.mjs";
import { Notifications } from "./support/notifications.mjs";
import { object } from "./support/objects.mjs";
import { eventually, run } from "./support/system.mjs";
import { shellPod } from "./support/workloads.mjs";

/** Each is the rule's `for`, the time until its condition holds, and 2 evaluations. */
const FIRES_WITHIN_S = {
  PodCrashLooping: 600,
  PodCannotStart: 480,
  PodPending: 780,
  JobFailed: 240,
  KubeletUnverified: 360,
};
/** The rules keep firing for 3 minutes. */
const RESOLVES_WITHIN_S = 360;

const limits = { memory: "20Mi" };
const FAILURES = [
  { alert: "PodCrashLooping", item: shellPod("shop/crashes", "exit 1") },
  {
    alert: "PodCrashLooping",
    item: shellPod("shop/leaks", "tail /dev/zero", { container: { resources: { limits } } }),
  },
  { alert: "PodCrashLooping", item: failingInitContainer("shop/migrates") },
  // The kubelet asks the node's own loopback address for it, where no registry listens.
  { alert: "PodCannotStart", item: shellPod("shop/no-image", "true", { container: { image: "localhost/missing:1" } }) },
  { alert: "PodPending", item: shellPod("shop/no-node", "true", { spec: { nodeSelector: { pool: "missing" } } }) },
  { alert: "JobFailed", item: job("shop/fails", "exit 1") },
];
const HARMLESS = [
  shellPod("shop/healthy", "sleep inf"),
  job("shop/succeeds", "true"),
  shellPod("shop/crashes-once", "[ -e /state/ran ] && sleep inf; touch /state/ran; exit 1", {
    container: { volumeMounts: [{ name: "state", mountPath: "/state" }] },
    spec: { volumes: [{ name: "state", emptyDir: {} }] },
  }),
];

const node = await KubernetesNode.start({ certificate: "self-signed" });
await node.addNamespace("shop");
const notifications = new Notifications();
const { timeline, brokerValues } = notifications;
const admin = await install(node, { broker: brokerValues }, () => notifications.start());
after(() => notifications.stop());

test("pods in trouble and a self-signed kubelet each send one alert", async () => {
  const create = async () => {
    for (const item of [...FAILURES.map(({ item }) => item), ...HARMLESS]) await node.api.add(item);
  };
  await timeline.step("the pods and jobs are created", create, { expect: alerts(firing) });
  assert.ok(!timeline.hasFailed, "see the lines with PROBLEM");
});

test("the alert on the OOM loop names the reason", async () => {
  const { data } = await admin.get("/api/v1/alerts");
  const alert = data.alerts.find(({ labels }) => labels.alertname === "PodCrashLooping" && labels.pod === "leaks");
  assert.match(JSON.stringify(alert), /OOMKilled/);
});

test("one of three brokers publishes each pod", async () => {
  assert.deepEqual(await admin.values('count(kube_pod_info{pod="healthy"})'), [1]);
});

test("the kubelet's targets name the value that skips verification", async () => {
  const { targets } = await admin.targets();
  for (const job of ["kubelet", "cadvisor"]) {
    assert.match(targets.find(({ pool }) => pool === job).error, /scrape\.kubeletInsecureSkipVerify/);
  }
});

test("the agent reports the containers meanwhile", async () => {
  assert.deepEqual(await containerSources(), ["node"]);
});

test("all alerts resolve after the repair", async () => {
  timeline.hasFailed = false;
  const repair = async () => {
    for (const { item } of FAILURES) run("kubectl", "--namespace=shop", "delete", item.kind, item.metadata.name);
    await node.restartKubelet("signed");
  };
  const title = "they are deleted, and the kubelet gets a signed certificate";
  await timeline.step(title, repair, { expect: alerts(resolved) });
  assert.ok(!timeline.hasFailed, "see the lines with PROBLEM");
});

test("cAdvisor takes over the containers from the agent", async () => {
  await eventually(async () => assert.deepEqual(await containerSources(), ["cadvisor"]), 120);
});

/** Returns the expected notifications. `status` is `firing` or `resolved`. */
function alerts(status) {
  const expect = (name, labels) => status(name, status === firing ? FIRES_WITHIN_S[name] : RESOLVES_WITHIN_S, labels);
  const ofObjects = FAILURES.map(({ alert, item: { kind, metadata } }) =>
    expect(alert, { namespace: metadata.namespace, [kind === "Job" ? "job_name" : "pod"]: metadata.name }),
  );
  return [...ofObjects, expect("KubeletUnverified", { instance: NODE_NAME })];
}

function containerSources() {
  return admin.labels('container_memory_working_set_bytes{pod="healthy", container="app"}', "job");
}

function failingInitContainer(id) {
  const [failing] = shellPod(id, "exit 1", { container: { name: "init" } }).spec.containers;
  return shellPod(id, "sleep inf", { spec: { initContainers: [failing] } });
}

function job(id, script) {
  const { spec } = shellPod(id, script, { spec: { restartPolicy: "Never" } });
  return object("Job", id, { spec: { backoffLimit: 1, template: { spec } } });
}
