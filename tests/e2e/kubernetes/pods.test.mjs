// Runs the chart's pods as local processes, through the life of an installation. The tests run in order.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { ApiServer, NODE_IP } from "./support/api-server.mjs";
import { AdminSession, assertVoters, clusterStatus, startBroker } from "./support/brokers.mjs";
import { createSecret, helm, installed } from "./support/helm.mjs";
import { LocalPod } from "./support/local-pod.mjs";
import { container, node, pod } from "./support/objects.mjs";
import { eventually, run } from "./support/system.mjs";
import { claimPath } from "./support/volumes.mjs";
import { logLine, serveApplication, serveKubelet } from "./support/workloads.mjs";

const api = await ApiServer.create();
helm("install", { scrape: { interval: "2s" } });
createSecret();

serveKubelet(api);
serveApplication(9102);
await api.add(node("node-1", [["InternalIP", NODE_IP]]));
await api.add(pod("default/not-annotated", NODE_IP));
const shop = await api.add(
  pod("default/shop", NODE_IP, {
    labels: { "app.kubernetes.io/name": "shop", unlisted: "yes" },
    annotations: { "prometheus.io/scrape": "true", "prometheus.io/port": "9102", "prometheus.io/path": "/stats" },
    spec: { containers: [container("app", { containerPort: 8080 }), container("sidecar")] },
  }),
);

// As in a real installation, the agent starts before any broker has a name.
let agent = startAgent("node-1");
const brokers = [];
const shopLines = [];
let clusterId;
let admin;

test("a broker waits for its seeds, and can be stopped meanwhile", async () => {
  const broker = startBroker(0);
  await sleep(5000);
  await assert.rejects(broker.probe("readinessProbe"));
  await broker.stop();
});

test("three brokers form one cluster", async () => {
  brokers.push(...[0, 1, 2].map(startBroker));
  for (const broker of brokers) await broker.ready();
  clusterId = clusterStatus(brokers[0]).cluster;
  await eventually(() => assertVoters(brokers, clusterId));
});

test("admin signs in at each broker under the Service's name", async () => {
  for (const broker of brokers) admin = await AdminSession.signIn(broker);
});

test("the agent enrols with nothing but its token", async () => {
  assert.equal(agent.exec("ls", "/etc/strobe/secret"), "agent-token");
  await awaitNewSamples('node_load1{instance="node-1"}', 1);
});

test("the agent finds the socket of strobe-kernel's pod", async () => {
  helm("upgrade", { scrape: { interval: "2s" }, kernel: { enabled: true, extraArgs: ["--cpu-max=50"] } });
  const kernel = new LocalPod(installed("daemonset", "strobe-kernel"), "kernel-1");
  await awaitNewSamples('strobe_cpu_wait_seconds_count{instance="node-1"}', 1);
  await kernel.stop();
});

test("the kubelet, cAdvisor and the annotated pod are scraped", async () => {
  await awaitNewSamples("served", 3);
  const series = await admin.query(brokers[0], 'served{node="node-1"}');
  assert.deepEqual(series.map(({ metric }) => `${metric.job} ${metric.pod ?? metric.instance} ${metric.path}`).sort(), [
    "cadvisor node-1 /metrics/cadvisor",
    "kubelet node-1 /metrics",
    "pods shop /stats",
  ]);
  assert.equal((await admin.get(brokers[0], "/api/v1/targets")).data.activeTargets.length, 3);
});

test("logs get the listed pod labels and no others", async () => {
  await assertCollecting("first line");
  assert.deepEqual(await admin.lines(brokers[0], '{unlisted="yes"}'), []);
});

test("logs of a pod that was just deleted get its labels", async () => {
  const job = await api.add(pod("default/job", NODE_IP, { labels: { app: "job" } }));
  await api.remove(job);
  logLine(job, "done");
  await eventually(async () => assert.deepEqual(await admin.lines(brokers[1], '{app="job"}'), ["done"]));
});

test("the cluster survives a rolling upgrade onto new addresses", async () => {
  const snapshot = await takeSnapshot();
  helm("upgrade", { scrape: { interval: "3s" } });
  for (const ordinal of [2, 1, 0]) {
    await brokers[ordinal].stop();
    logShopLine(`while pod ${ordinal} restarts`);
    brokers[ordinal] = startBroker(ordinal);
    await brokers[ordinal].ready();
  }
  await assertRecovered(snapshot);
  await assertCollecting("after the upgrade");
});

test("a restarted agent keeps its identity and its log positions", async () => {
  await agent.stop();
  agent = startAgent("node-1");
  await assertCollecting("after the agent's restart");
  assert.equal((await admin.get(brokers[0], "/api/strobe/v1/hosts")).length, 1);
});

test("pod 0 rejoins after losing its volume, and its data is recovered", async () => {
  const snapshot = await takeSnapshot();
  // Copying is asynchronous, and the doctor reports data that has had one copy for 10 s.
  await sleep(12_000);
  await eventually(() => assert.doesNotMatch(brokers[0].exec("sh", "-c", "strobe cluster doctor || true"), /one-copy/));

  await brokers[0].stop("SIGKILL");
  rmSync(claimPath("data-strobe-0"), { recursive: true });
  brokers[0] = startBroker(0);
  await brokers[0].ready();
  await assertRecovered(snapshot);
  await assertCollecting("after the loss");
});

test("the cluster survives a restart of all brokers onto new addresses", async () => {
  const snapshot = await takeSnapshot();
  await Promise.all(brokers.map((broker) => broker.stop()));
  logShopLine("while all brokers are down");
  for (const ordinal of [0, 1, 2]) brokers[ordinal] = startBroker(ordinal);
  for (const broker of brokers) await broker.ready();
  await assertRecovered(snapshot);
  await assertCollecting("after the restart");
});

test("another node enrols with the same token while a broker is unreachable", async () => {
  // The headless Service still lists its address.
  run("ip", "link", "set", brokers.shift().name, "down");
  startAgent("node-2");
  await awaitNewSamples("node_load1", 2);
});

function startAgent(nodeName) {
  return new LocalPod(installed("daemonset", "strobe-agent"), `agent-${nodeName}`, nodeName);
}

function logShopLine(line) {
  logLine(shop, line);
  shopLines.push(line);
  shopLines.sort();
}

async function awaitNewSamples(selector, seriesCount) {
  assert.ok(admin, "an earlier test failed to sign in");
  const query = `timestamp(${selector}) > ${Date.now() / 1000}`;
  await eventually(async () => assert.equal((await admin.query(brokers[0], query)).length, seriesCount, query));
}

/** Asserts that samples arrive, and that each line so far is stored once, with its pod's label. */
async function assertCollecting(line) {
  logShopLine(line);
  await awaitNewSamples('{__name__=~"node_load1|served"}', 4);
  const selector = '{namespace="default", pod="shop", container="app", app_kubernetes_io_name="shop"}';
  await eventually(async () => assert.deepEqual(await admin.lines(brokers[0], selector), shopLines));
}

/** Makes sure that each broker has data of its own, and returns what the cluster has stored until now. */
async function takeSnapshot() {
  const time = Date.now() / 1000;
  for (const broker of brokers) await admin.push(broker, `${broker.name} at ${time}`);
  await awaitNewSamples('{__name__=~"node_load1|served"}', 4);
  const snapshot = await storedData(brokers[0], time);
  assert.ok(snapshot.lines.includes(`strobe-0 at ${time}`));
  return snapshot;
}

async function storedData(broker, time) {
  const series = await admin.query(broker, '{__name__=~"node_load1|served"}[1h]', time);
  const samples = Object.fromEntries(series.map(({ metric, values }) => [metric.job, values]));
  return { time, samples, lines: await admin.lines(broker, '{job="pushed"}') };
}

async function assertRecovered(snapshot) {
  await eventually(() => assertVoters(brokers, clusterId));
  for (const broker of brokers) {
    await eventually(async () => assert.deepEqual(await storedData(broker, snapshot.time), snapshot));
  }
}
