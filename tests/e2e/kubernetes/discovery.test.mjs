// Strobe and Prometheus read the same configuration and watch the same API server. The tests run in order.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { ACCOUNT_DIR, ADMIN_TOKEN, API_URL, ApiServer, KUBECONFIG } from "./support/api-server.mjs";
import { OBJECTS, objectsNamed } from "./support/discovery-objects.mjs";
import { object, runningAt } from "./support/objects.mjs";
import { Scraper } from "./support/scrapers.mjs";
import { eventually, write } from "./support/system.mjs";

const ROLES = ["node", "pod", "service", "endpoints", "endpointslice", "ingress"];
const JOBS = [
  ...ROLES.map((role) => job(role, { role })),
  ...ROLES.map((role) => job(`${role}-by-label`, { role, selectors: [{ role, label: "app in (web, db)" }] })),
  ...["pod", "endpoints", "endpointslice"].map((role) =>
    job(`${role}-with-node`, { role, namespaces: { names: ["shop"] }, attach_metadata: { node: true } }),
  ),
  job("by-field", { role: "pod", selectors: [{ role: "pod", field: "spec.nodeName=node-2" }] }),
  job("by-pod-label", { role: "endpoints", selectors: [{ role: "pod", label: "app=web" }] }),
  job("namespaces", { role: "service", namespaces: { names: ["batch", "default", "missing"] } }),
  job("own-namespace", { role: "service", namespaces: { own_namespace: true } }),
  job("kubeconfig", { role: "service", kubeconfig_file: KUBECONFIG }),
  job("api-server", {
    role: "node",
    api_server: API_URL,
    authorization: { credentials_file: `${ACCOUNT_DIR}/token` },
    tls_config: { ca_file: `${ACCOUNT_DIR}/ca.crt` },
  }),
];

const api = await ApiServer.create();
for (const item of OBJECTS) await api.add(item);
write(`${ACCOUNT_DIR}/token`, ADMIN_TOKEN);
write(`${ACCOUNT_DIR}/ca.crt`, api.ca);
write(`${ACCOUNT_DIR}/namespace`, "shop");

const config = { global: { scrape_interval: "1h" }, scrape_configs: JOBS };
const prometheus = new Scraper("prometheus", config);
const strobe = new Scraper("strobe", config);
const added = objectsNamed("added", "10.4.0.1");

test("all roles give the same targets and labels as Prometheus", async (t) => {
  await eventually(assertSameTargets);
  const { activeTargets, droppedTargets } = await strobe.targets();
  t.diagnostic(`${JOBS.length} jobs, ${activeTargets.length} active and ${droppedTargets.length} dropped targets`);
});

// Prometheus 2.53 lacks this setting.
test("namespace metadata is attached", async () => {
  const discovery = { role: "ingress", attach_metadata: { namespace: true } };
  const scraper = new Scraper("strobe", { ...config, scrape_configs: [job("ingress", discovery)] });
  await eventually(async () => {
    assert.equal((await scraper.targets()).activeTargets[0].labels.namespace_label_team, "sales");
  });
  await scraper.kill();
});

test("targets follow added, changed and deleted objects", async () => {
  await api.patch(object("Pod", "shop/no-ip"), { status: runningAt("10.2.0.7") });
  await api.patch(object("Pod", "shop/canary"), { metadata: { labels: { app: "unselected" } } });
  await api.patch(object("Node", "node-1"), { metadata: { labels: { zone: "a" } } });
  await api.patch(object("Service", "shop/public"), { metadata: { labels: { app: "web" } } });
  await api.patch(object("Service", "shop/web"), { metadata: { annotations: { "9-lives": null } } });
  await api.patch(object("Endpoints", "batch/no-service"), { subsets: null });
  await api.remove(object("Node", "named"));
  await api.remove(object("Pod", "batch/worker-7"));
  await api.remove(object("EndpointSlice", "shop/web-v6"));
  await api.remove(object("Ingress", "batch/queue"));
  for (const item of added) await api.add(item);

  await eventually(() => assertDiscovered("added"));
  await eventually(assertSameTargets);
});

test("targets stay while the API server is down", async () => {
  const before = await targetLines(strobe);
  await api.stop();
  for (let round = 0; round < 5; round++) {
    await sleep(2000);
    assert.deepEqual(await targetLines(strobe), before);
  }
  await assertSameTargets();
});

test("changes that no watch saw are found after a restart", async () => {
  // Neither program knows this port.
  await api.start(6444);
  // Endpoints go with their Service. The node stays, because Prometheus 2.53 panics if it misses a node's deletion.
  for (const item of added.filter(({ kind }) => !["Endpoints", "Node"].includes(kind))) await api.remove(item);
  for (const item of objectsNamed("missed", "10.4.0.2")) await api.add(item);
  await api.stop();
  await api.start();

  // Prometheus backs off for up to a minute, before its watch and again before its list.
  await eventually(() => assertDiscovered("missed"));
  await eventually(assertSameTargets, 180);
});

test("watches work again after the restart", async () => {
  for (const item of objectsNamed("later", "10.4.0.3")) await api.add(item);
  await eventually(() => assertDiscovered("later"));
  await eventually(assertSameTargets);
});

function job(name, discovery) {
  return {
    job_name: name,
    kubernetes_sd_configs: [discovery],
    relabel_configs: [
      { action: "drop", source_labels: ["__meta_kubernetes_namespace"], regex: "batch" },
      // Of targets with equal labels, Prometheus keeps an arbitrary one. This keeps them distinct, and within
      // Strobe's limit on a series' labels. The discovered labels are still compared in full.
      { action: "labelmap", regex: "__meta_kubernetes_(.+)" },
      { action: "labeldrop", regex: "[a-z]+_(label|annotation)present_.+" },
    ],
  };
}

async function assertDiscovered(name) {
  const { activeTargets } = await strobe.targets();
  for (const role of ROLES) {
    const isFound = activeTargets.some(({ labels }) => labels.job === role && labels[`${role}_name`] === name);
    assert.ok(isFound, `Strobe lacks the ${role} ${name}`);
  }
}

async function assertSameTargets() {
  const expected = await targetLines(prometheus);
  const actual = await targetLines(strobe);
  write(`${process.env.LOG_DIR}/targets-prometheus.json`, expected);
  write(`${process.env.LOG_DIR}/targets-strobe.json`, actual);

  for (const { job_name } of JOBS) assert.ok(expected[job_name], `Prometheus has no targets in ${job_name}`);
  const differing = Object.keys(expected).filter((name) => String(actual[name]) !== String(expected[name]));
  assert.deepEqual(differing, [], "these jobs differ: compare the two targets-*.json among the logs");
}

/** Returns each job's targets in a fixed order, each as a list of lines that suits `diff`. */
async function targetLines(scraper) {
  const { activeTargets, droppedTargets } = await scraper.targets();
  const lines = (prefix, labels) =>
    Object.entries(labels)
      .map(([name, value]) => `${prefix} ${name}=${value}`)
      .sort();
  const jobs = {};
  for (const { discoveredLabels, labels = {}, scrapeUrl = "dropped" } of [...activeTargets, ...droppedTargets]) {
    jobs[discoveredLabels.job] ??= [];
    jobs[discoveredLabels.job].push([scrapeUrl, ...lines("discovered", discoveredLabels), ...lines("final", labels)]);
  }
  return Object.fromEntries(
    Object.keys(jobs)
      .sort()
      .map((name) => [name, jobs[name].sort()]),
  );
}
