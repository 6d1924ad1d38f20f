// Measures the memory that Strobe and Prometheus need to discover 10,000 pods on one API server:
//
//   STROBE_PROGRAMS=target/release scripts/test-kubernetes perf/kubernetes-memory.mjs
//
// Each program runs without jobs, with a job that drops every target, and with one that keeps a target for each pod.
// No scrape succeeds, so samples take next to no memory.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { ApiServer, KUBECONFIG } from "../tests/e2e/kubernetes/support/api-server.mjs";
import { container, object, pod } from "../tests/e2e/kubernetes/support/objects.mjs";
import { Scraper } from "../tests/e2e/kubernetes/support/scrapers.mjs";

const POD_COUNT = 10_000;
const NAMESPACE_COUNT = 20;
const WRITER_COUNT = 8;
// Go collects garbage at least every 2 minutes.
const SETTLE_MS = 150_000;
const CASES = [
  { name: "no jobs", jobs: [], active: 0, dropped: 0 },
  { name: "all dropped", jobs: [jobForPort("none")], active: 0, dropped: 2 * POD_COUNT },
  { name: "half active", jobs: [jobForPort("metrics")], active: POD_COUNT, dropped: POD_COUNT },
];

await createPods(await ApiServer.create());
const runs = CASES.flatMap((setup) =>
  ["strobe", "prometheus"].map((program) => {
    const scraper = new Scraper(program, { global: { scrape_interval: "1h" }, scrape_configs: setup.jobs });
    return { ...setup, program, scraper };
  }),
);
await sleep(SETTLE_MS);
console.table(runs.map(({ name, program, scraper }) => ({ name, program, ...memoryMiB(scraper.child.pid) })));

// Listing the targets takes memory, so they are checked afterwards.
for (const { name, program, scraper, active, dropped } of runs) {
  const { activeTargets, droppedTargets } = await scraper.targets();
  assert.equal(activeTargets.length, active, `${program}, ${name}: ${activeTargets.length} active targets`);
  assert.equal(droppedTargets.length, dropped, `${program}, ${name}: ${droppedTargets.length} dropped targets`);
}

function jobForPort(name) {
  return {
    job_name: "pods",
    kubernetes_sd_configs: [{ role: "pod", kubeconfig_file: KUBECONFIG }],
    relabel_configs: [
      { action: "keep", source_labels: ["__meta_kubernetes_pod_container_port_name"], regex: name },
      { target_label: "namespace", source_labels: ["__meta_kubernetes_namespace"] },
      { target_label: "pod", source_labels: ["__meta_kubernetes_pod_name"] },
    ],
  };
}

function memoryMiB(pid) {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const field = (name) => Math.round(status.match(`${name}:\\s+(\\d+)`)[1] / 1024);
  return { "resident MiB": field("VmRSS"), "anonymous MiB": field("RssAnon"), "peak MiB": field("VmHWM") };
}

async function createPods(api) {
  for (let index = 0; index < NAMESPACE_COUNT; index++) await api.add(object("Namespace", `team-${index}`));
  const first = await api.add(deploymentPod(0));
  console.log(`Creating ${POD_COUNT} pods of ${JSON.stringify(first).length} bytes of JSON each`);

  let next = 1;
  const writer = async () => {
    while (next < POD_COUNT) await api.add(deploymentPod(next++));
  };
  await Promise.all(Array.from({ length: WRITER_COUNT }, writer));
}

/** One of the 10 replicas of a Deployment, with an application and an exporter. */
function deploymentPod(index) {
  const hash = (text) => createHash("sha256").update(text).digest("hex");
  const deployment = Math.floor(index / 10);
  const app = `service-${deployment}`;
  const revision = hash(app).slice(0, 10);
  const id = `team-${deployment % NAMESPACE_COUNT}/${app}-${revision}-${index}`;
  const time = "2026-01-01T00:00:00Z";

  const containers = [
    container(app, { name: "http", containerPort: 8080 }),
    container("exporter", { name: "metrics", containerPort: 9102 }),
  ].map((base) => ({
    ...base,
    env: ["DATABASE", "CACHE", "QUEUE", "TRACES"].map((name) => ({ name, value: `${name}.${app}.test:4000` })),
    resources: { requests: { cpu: "100m", memory: "128Mi" }, limits: { memory: "256Mi" } },
    readinessProbe: { httpGet: { path: "/ready", port: base.ports[0].name } },
    volumeMounts: [{ name: "config", mountPath: "/etc/app" }],
  }));
  return pod(id, `10.8.${Math.floor(index / 250)}.${(index % 250) + 1}`, {
    labels: {
      "app.kubernetes.io/name": app,
      "app.kubernetes.io/instance": `${app}-production`,
      "app.kubernetes.io/version": "1.2",
      "app.kubernetes.io/managed-by": "Helm",
      "pod-template-hash": revision,
    },
    annotations: { "prometheus.io/scrape": "true", "prometheus.io/port": "9102", "checksum/config": hash(revision) },
    ownerReferences: [
      { apiVersion: "apps/v1", kind: "ReplicaSet", name: `${app}-${revision}`, uid: revision, controller: true },
    ],
    spec: { nodeName: `node-${index % 200}`, containers, volumes: [{ name: "config", configMap: { name: app } }] },
    status: {
      conditions: ["Initialized", "Ready", "ContainersReady", "PodScheduled"].map((type) => ({
        type,
        status: "True",
        lastTransitionTime: time,
      })),
      containerStatuses: containers.map(({ name, image }) => ({
        name,
        image,
        imageID: `${image}@sha256:${hash(image)}`,
        containerID: `containerd://${hash(id + name)}`,
        ready: true,
        state: { running: { startedAt: time } },
      })),
    },
  });
}
