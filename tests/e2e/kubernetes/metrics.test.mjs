// What the chart collects on a real node, and that nothing is counted twice. The tests run in order.
import assert from "node:assert/strict";
import { test } from "node:test";
import { applyConfigMap, install, mountedConfigMap, podsOf, rolledOut } from "./support/brokers.mjs";
import { helm, NAMESPACE } from "./support/helm.mjs";
import { KubernetesNode } from "./support/node.mjs";
import { eventually } from "./support/system.mjs";
import { exporter, readyPod, runInPod, SCRAPED, shellPod } from "./support/workloads.mjs";

const MIB = 1024 * 1024;
const STATE_METRICS = { labels: { "app.kubernetes.io/name": "kube-state-metrics" }, annotations: SCRAPED };

const node = await KubernetesNode.start();
await node.addNamespace("shop");
const scrape = { interval: "10s" };
// An upgrade of a single broker is quick. drills.test.mjs has the pods' states from three.
const broker = { replicas: 1, settings: { "broker.alerts.rules": "/etc/strobe/rules" }, ...mountedConfigMap("rules") };
const admin = await install(node, { scrape, broker }, () => applyRule(1));

// The shell keeps the string, and exits when the test tells it to.
const HOLD_MEMORY = "kept=$(head -c 50m /dev/zero | tr '\\0' x); until [ -e /tmp/exit ]; do sleep 1; done";
const cache = await node.api.add(shellPod("shop/cache", HOLD_MEMORY));
const web = await node.api.add(shellPod("shop/web", "sleep inf"));
const CACHE_MEMORY = 'container_memory_rss{pod="cache", container="app"}';

test("of the pods' mounts, only persistent volumes are watched", async () => {
  await eventually(async () => {
    const mounts = await admin.labels("node_filesystem_size_bytes", "mountpoint");
    const ofPods = mounts.filter((path) => /^\/(var\/lib\/kubelet\/pods|run\/containerd)\//.test(path));
    assert.equal(ofPods.length, 1, ofPods.join("\n"));
    assert.match(ofPods[0], /kubernetes.io~local-volume/);
  });
});

test("containers come only from cAdvisor while the kubelet is verified", async () => {
  await expectValues("strobe_kubelet_verified", [1]);
  await eventually(async () => assert.deepEqual(await admin.labels(CACHE_MEMORY, "job"), ["cadvisor"]), 90);
});

test("a restarted container's memory counts once", async () => {
  const query = `${CACHE_MEMORY} > ${45 * MIB}`;
  await expectValues(`count(${query})`, [1]);
  const [first] = await admin.labels(query, "name");
  runInPod("shop/cache", "touch /tmp/exit");

  // Without staleness markers, the first container's series would stay for 5 minutes.
  await eventually(async () => {
    const names = await admin.labels(CACHE_MEMORY, "name");
    assert.equal(names.length, 1);
    assert.notEqual(names[0], first);
  }, 90);
});

test("a pod's state and restarts are published", async () => {
  await expectLabels('kube_pod_status_phase{pod="cache"} == 1', ["job", "phase"], ["strobe-kubernetes Running"]);
  await expectValues('kube_pod_status_ready{pod="cache", condition="true"}', [1]);
  await expectValues('kube_pod_container_status_restarts_total{pod="cache"}', [1]);
  await expectLabels('kube_pod_container_status_last_terminated_reason{pod="cache"}', ["reason"], ["Completed"]);
});

test("a deleted pod's series end", async () => {
  await node.api.remove(cache);
  await expectValues('count({namespace="shop", pod="cache"})', []);
});

test("a changed ConfigMap of rules is loaded without a restart", async () => {
  await expectValues("rules_version", [1]);
  const [{ status }] = podsOf("broker");
  applyRule(2);
  await expectValues("rules_version", [2]);
  assert.deepEqual(podsOf("broker")[0].status.containerStatuses, status.containerStatuses);
});

test("a pod that no value names cannot forge its namespace", async () => {
  const impostor = await node.api.add(exporter("shop/impostor", stateOf(web, "forged"), STATE_METRICS));
  await expectLabels("kube_pod_info{exported_pod='web'}", ["namespace", "exported_namespace"], ["shop forged"]);
  assert.deepEqual(await admin.query('{namespace="forged"}'), []);
  await eventually(async () => assert.match(JSON.stringify(await admin.targets()), /scrape\.honorLabels/));
  await node.api.remove(impostor);
});

test("kube-state-metrics keeps its labels, and its pods are not published twice", async () => {
  await node.api.add(exporter(`${NAMESPACE}/state`, stateOf(web), STATE_METRICS));
  await readyPod(`${NAMESPACE}/state`);
  const names = ["__name__", "job", "namespace", "exported_namespace"];
  await expectLabels('{__name__=~"kube_pod_.+", pod="web"}', names, [
    "kube_pod_info pods shop -",
    "kube_pod_status_phase pods shop -",
  ]);
  await expectLabels('kube_pod_info{pod="strobe-0"}', ["job"], ["strobe-kubernetes"]);
});

test("one value gives kube-prometheus' names, and scrapes the API server", async () => {
  helm("upgrade", { broker, scrape: { ...scrape, kubePrometheus: true } });
  await rolledOut();
  await expectLabels(
    `up == 1 and timestamp(up) > ${Date.now() / 1000}`,
    ["job", "metrics_path"],
    [
      "apiserver -",
      "kube-state-metrics -",
      "kubelet /metrics",
      "kubelet /metrics/cadvisor",
      "node-exporter -",
      "strobe-kubernetes -",
    ],
  );
  await expectValues('group(apiserver_request_sli_duration_seconds_bucket{job="apiserver"})', [1]);
  await expectLabels('kubelet_node_name{metrics_path="/metrics"}', ["job", "node"], ["kubelet node-1"]);
});

test("the change of names leaves no host lost, and containers have one source", async () => {
  // As after a restart of Prometheus, the series of the old names are returned for 5 minutes more.
  const memory = `timestamp(container_memory_rss{pod="web", container="app"}) > ${Date.now() / 1000}`;
  await expectLabels(memory, ["job"], ["kubelet"]);
  assert.deepEqual(await admin.query('ALERTS{alertname="HostLost"}'), []);
});

function applyRule(version) {
  const rules = [{ record: "rules_version", expr: `vector(${version})` }];
  applyConfigMap("rules", "rules.yml", { groups: [{ name: "test", interval: "5s", rules }] });
}

/** What kube-state-metrics reports about a running pod. No registry of ours has the real program. */
function stateOf({ metadata }, namespace = metadata.namespace) {
  const labels = `namespace="${namespace}",pod="${metadata.name}",uid="${metadata.uid}"`;
  return `kube_pod_info{${labels},node="node-1"} 1\nkube_pod_status_phase{${labels},phase="Running"} 1`;
}

function expectValues(query, values) {
  return eventually(async () => assert.deepEqual(await admin.values(query), values), 90);
}

function expectLabels(query, names, lines) {
  return eventually(async () => assert.deepEqual(await admin.labels(query, ...names), lines), 90);
}
