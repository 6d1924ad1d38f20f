// The life of an installation on a real node: its start, logs, restarts and a lost volume. The tests run in order.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AdminSession, assertVoters, clusterStatus, podsOf, rolledOut, strobeIn } from "./support/brokers.mjs";
import { createSecret, helm, installed, kubectl, NAMESPACE } from "./support/helm.mjs";
import { KubernetesNode } from "./support/node.mjs";
import { object } from "./support/objects.mjs";
import { eventually, run } from "./support/system.mjs";
import { exporter, isReady, logLine, readyPod, SCRAPED, shellPod } from "./support/workloads.mjs";

const BROKERS = ["strobe-0", "strobe-1", "strobe-2"];
/** One series from the agent, and one that is scraped. */
const COLLECTED = '{__name__=~"node_load1|served"}';
const scrape = { interval: "5s" };

// With one volume, only one broker can start.
const node = await KubernetesNode.start({ volumeCount: 1 });
await node.addNamespace(NAMESPACE);
await node.addNamespace("shop");
createSecret();
helm("install", { scrape });

const labels = { "app.kubernetes.io/name": "shop", unlisted: "yes" };
await node.api.add(exporter("shop/web", "served 1", { labels, annotations: SCRAPED }));
await node.api.add(exporter("shop/not-annotated", "served 1"));
await readyPod("shop/web");

const shopLines = [];
let clusterId;
let admin;

test("a broker waits for its seeds, and can be stopped meanwhile", async () => {
  const running = () => podsOf("broker").filter(({ status }) => status.phase === "Running");
  await eventually(() => assert.equal(running().length, 1));
  await sleep(10_000);
  const [waiting] = running();
  assert.ok(!isReady(waiting));

  // The kubelet would kill it only after 60 s.
  kubectl("delete", "pod", waiting.metadata.name, "--timeout=40s");
});

test("three brokers form one cluster", async () => {
  await node.addVolumes(3);
  await rolledOut();
  clusterId = clusterStatus("strobe-0").cluster;
  await eventually(() => assertVoters(BROKERS, clusterId));
});

test("admin signs in at the Service, and every broker accepts the session", async () => {
  admin = await eventually(() => AdminSession.signIn());
  for (const pod of BROKERS) await admin.at(pod).query("1");
});

test("the agent enrols with nothing but its token", async () => {
  // The image has no shell, so this looks at the volume from the node.
  const volumes = `/var/lib/kubelet/pods/${podsOf("agent")[0].metadata.uid}/volumes`;
  assert.equal(run("ls", `${volumes}/kubernetes.io~secret/token`), "agent-token");
  await awaitNewSamples('node_load1{instance="node-1"}', 1);
});

test("the agent finds the socket of strobe-kernel's pod", async () => {
  helm("upgrade", { scrape, kernel: { enabled: true, extraArgs: ["--cpu-max=50"] } });
  await awaitNewSamples('strobe_cpu_wait_seconds_count{instance="node-1"}', 1);
  helm("upgrade", { scrape });
});

test("the kubelet, cAdvisor and the annotated pod are scraped", async () => {
  await eventually(async () => {
    assert.deepEqual(await admin.labels('up{node="node-1"} == 1', "job", "namespace", "pod"), [
      "cadvisor - -",
      "kubelet - -",
      "pods shop web",
    ]);
  });
});

test("logs get the listed pod labels and no others", async () => {
  await assertCollecting("first line");
  assert.deepEqual(await admin.lines('{unlisted="yes"}'), []);
});

test("logs of a pod that is deleted at once get its labels", async () => {
  const job = await node.api.add(shellPod("shop/job", "echo done; sleep inf", { labels: { app: "job" } }));
  await readyPod("shop/job");
  await node.api.remove(job);
  await eventually(async () => assert.deepEqual(await admin.lines('{app="job"}'), ["done"]));
});

test("a restarted agent keeps its identity and its log positions", async () => {
  kubectl("delete", "pod", podsOf("agent")[0].metadata.name);
  await assertCollecting("after the agent's restart");
  assert.equal((await admin.get("/api/strobe/v1/hosts")).length, 1);
});

test("pod 0 rejoins after losing its volume, and its data is recovered", async () => {
  const snapshot = await takeSnapshot();
  // Copying is asynchronous, and the doctor reports data that has had one copy for 10 s.
  await sleep(12_000);
  await eventually(() => assert.doesNotMatch(doctorReport(), /one-copy/));

  const { volumeName } = installed("pvc", "data-strobe-0").spec;
  kubectl("delete", "pvc/data-strobe-0", "pod/strobe-0");
  await assertRecovered(snapshot);
  assert.notEqual(installed("pvc", "data-strobe-0").spec.volumeName, volumeName);
  await assertCollecting("after the loss");
});

test("the cluster survives a restart of all brokers onto new addresses", async () => {
  const snapshot = await takeSnapshot();
  kubectl("delete", "pod", ...BROKERS);
  logShopLine("while the brokers start");
  await assertRecovered(snapshot);
  await assertCollecting("after the restart");
});

test("another agent enrols with the same token while a broker is unreachable", async () => {
  // The headless Service still lists its address.
  run("ip", "route", "add", "blackhole", installed("pod", "strobe-0").status.podIP);
  admin = admin.at("strobe-1");

  // There is only one node, so this is a copy of its agent with another name and state.
  const { spec } = installed("daemonset", "strobe-agent").spec.template;
  spec.containers[0].args = ["--instance=node-2"];
  spec.volumes.find(({ name }) => name === "state").hostPath.path += "-2";
  await node.api.add(object("Pod", `${NAMESPACE}/second-agent`, { spec }));
  await awaitNewSamples('node_load1{instance="node-2"}', 1);
});

/** The doctor's exit status is not 0 if it has any finding. */
function doctorReport() {
  try {
    return strobeIn("strobe-0", "cluster", "doctor");
  } catch (error) {
    assert.ok(error.stdout, error);
    return error.stdout;
  }
}

function logShopLine(line) {
  logLine("shop/web", line);
  shopLines.push(line);
  shopLines.sort();
}

async function awaitNewSamples(selector, seriesCount) {
  assert.ok(admin, "an earlier test failed to sign in");
  const query = `timestamp(${selector}) > ${Date.now() / 1000}`;
  await eventually(async () => assert.equal((await admin.query(query)).length, seriesCount, query), 120);
}

/** Asserts that samples arrive, and that each line so far is stored once, with its pod's label. */
async function assertCollecting(line) {
  logShopLine(line);
  await awaitNewSamples(COLLECTED, 2);
  const selector = '{namespace="shop", pod="web", container="app", app_kubernetes_io_name="shop"}';
  await eventually(async () => assert.deepEqual(await admin.lines(selector), shopLines));
}

/** Makes sure that each broker has data of its own, and returns what the cluster has stored until now. */
async function takeSnapshot() {
  const time = Date.now() / 1000;
  for (const pod of BROKERS) await admin.at(pod).push(`${pod} at ${time}`);
  await awaitNewSamples(COLLECTED, 2);
  const snapshot = await storedData(admin, time);
  assert.ok(snapshot.lines.includes(`strobe-0 at ${time}`));
  return snapshot;
}

async function storedData(session, time) {
  const series = await session.query(`${COLLECTED}[1h]`, time);
  const samples = Object.fromEntries(series.map(({ metric, values }) => [metric.job, values]));
  return { time, samples, lines: await session.lines('{job="pushed"}') };
}

async function assertRecovered(snapshot) {
  await rolledOut();
  await eventually(() => assertVoters(BROKERS, clusterId));
  for (const pod of BROKERS) {
    await eventually(async () => assert.deepEqual(await storedData(admin.at(pod), snapshot.time), snapshot));
  }
}
