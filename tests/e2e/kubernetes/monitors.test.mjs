// ServiceMonitors, PodMonitors and PrometheusRules on a real node, with three brokers. The tests run in order.
//
// `shop` is confined, `platform` is trusted, and `bank` is not listed. Every target that a bad object names is a pod
// of this test, which is running and would answer.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { firing, resolved } from "../drills/support/timeline.mjs";
import { install } from "./support/brokers.mjs";
import { KubernetesNode } from "./support/node.mjs";
import { Notifications } from "./support/notifications.mjs";
import { object } from "./support/objects.mjs";
import { eventually } from "./support/system.mjs";
import { exporter, readyPod, SCRAPED } from "./support/workloads.mjs";

const ENDPOINT = { port: "web", path: "/metrics.txt", interval: "5s" };
const LOGIN = { username: { name: "login", key: "user" }, password: { name: "login", key: "password" } };
/** A harmless file in the brokers' pods: the test's own routes. */
const BROKER_FILE = "/etc/strobe/routes/alertmanager.yml";

const node = await KubernetesNode.start();
const { api } = node;
for (const namespace of ["shop", "bank", "platform"]) await node.addNamespace(namespace);
await addApplication("shop/web", "orders 3", { login: "scraper:first" });
await addApplication("shop/worker", 'queued 7\nnoise 1\nclaimed{namespace="bank"} 1');
await addApplication("bank/vault", 'balance 100\nowned{namespace="elsewhere"} 1', { annotations: SCRAPED });
const login = object("Secret", "shop/login", { stringData: { user: "scraper", password: "wrong" } });
await api.add(login);
await api.add(object("Secret", "bank/bank-login", { stringData: { token: "of the bank" } }));

// The bad objects raise this alert if the tests take over 3 minutes.
const notifications = new Notifications(["MonitoringObjectRefused"]);
const { timeline, brokerValues } = notifications;
const values = {
  broker: brokerValues,
  scrape: { interval: "10s" },
  monitors: { namespaces: ["shop"], trustedNamespaces: ["platform"] },
};
const admin = await install(node, values, () => notifications.start());
after(() => notifications.stop());

test("missing definitions are no problem", async () => {
  await expectLabels("balance", ["job"], ["pods"]);
  assert.deepEqual((await admin.targets()).problems, []);
});

test("a PodMonitor is scraped once the definitions are installed, with its relabelings", async () => {
  for (const kind of ["ServiceMonitor", "PodMonitor", "PrometheusRule"]) await api.add(definition(kind));
  const monitor = podMonitor("shop/worker", "worker", {
    relabelings: [{ sourceLabels: ["__meta_kubernetes_pod_label_app"], targetLabel: "app" }],
    metricRelabelings: [{ action: "drop", sourceLabels: ["__name__"], regex: "noise" }],
  });
  // A new definition is served after a moment.
  await eventually(() => api.add(monitor));

  await expectLabels("queued", ["job", "namespace", "pod", "container", "app"], ["shop/worker shop worker app worker"]);
  assert.deepEqual(await admin.query('noise{job="shop/worker"}'), []);
});

test("a ServiceMonitor signs in with a Secret, and follows its changes", async () => {
  const spec = { selector: { matchLabels: { app: "web" } }, endpoints: [{ ...ENDPOINT, basicAuth: LOGIN }] };
  await api.add(object("ServiceMonitor", "shop/web", { spec }));
  await eventually(async () => assert.match((await targetsOf("serviceMonitor/shop/web/0"))[0].error, /401/));

  await api.patch(login, { stringData: { password: "first" } });
  await expectLabels("orders", ["job", "namespace", "service", "pod", "endpoint"], ["web shop web web web"]);
});

test("a confined monitor cannot forge its namespace", async () => {
  const relabelings = [{ targetLabel: "namespace", replacement: "bank" }];
  await api.add(podMonitor("shop/by-target", "worker", { relabelings }));
  await api.add(podMonitor("shop/by-metric", "worker", { metricRelabelings: relabelings }));
  await api.add(podMonitor("shop/by-honor", "worker", { honorLabels: true }));

  // Each may be refused, or scraped with the true namespace.
  for (const name of ["by-target", "by-metric", "by-honor"]) {
    await eventually(async () => assert.ok((await problemOf(`shop/${name}`)) || (await isScraped(`shop/${name}`))));
  }
  assert.deepEqual(await admin.query('{__name__=~"queued|claimed", namespace!="shop"}'), []);
});

test("a confined monitor cannot scrape another namespace", async () => {
  const vault = await readyPod("bank/vault");
  const redirection = [{ targetLabel: "__address__", replacement: `${vault.status.podIP}:8080` }];
  await api.add(podMonitor("shop/by-selector", "vault", {}, { namespaceSelector: { matchNames: ["bank"] } }));
  await api.add(podMonitor("shop/by-any", "vault", {}, { namespaceSelector: { any: true } }));
  await api.add(podMonitor("shop/by-address", "worker", { relabelings: redirection }));
  await api.add(podMonitor("bank/unlisted", "vault"));

  await assertLaterMonitorWorks("shop/after-namespaces");
  assert.deepEqual(await admin.labels("last_over_time(balance[1h])", "job"), ["pods"]);
});

test("bad objects are listed with the reason, and harm no other", async () => {
  const bad = [
    ["token-file", /bearerTokenFile/, { bearerTokenFile: BROKER_FILE }],
    ["ca-file", /caFile/, { tlsConfig: { caFile: BROKER_FILE } }],
    ["foreign-secret", /bank-login/, { authorization: { credentials: { name: "bank-login", key: "token" } } }],
    [
      "secret-path",
      /name/i,
      { authorization: { credentials: { name: "../../bank/secrets/bank-login", key: "token" } } },
    ],
    ["bad-regex", /regex|regular/i, { relabelings: [{ action: "keep", regex: "(" }] }],
    ["bad-interval", /soon|interval/, { interval: "soon" }],
  ];
  for (const [name, , fields] of bad) {
    const spec = { selector: { matchLabels: { app: "worker" } }, endpoints: [{ ...ENDPOINT, ...fields }] };
    await api.add(object("ServiceMonitor", `shop/${name}`, { spec }));
  }

  for (const [name, reason] of bad) {
    await eventually(async () => assert.match((await problemOf(`shop/${name}`)) ?? `${name} is not listed`, reason));
    assert.deepEqual(await targetsOf(`serviceMonitor/shop/${name}/0`), []);
  }
  await assertLaterMonitorWorks("shop/after-bad");
});

test("a trusted monitor selects another namespace, and honours labels", async () => {
  const namespaceSelector = { matchNames: ["bank"] };
  await api.add(podMonitor("platform/vault", "vault", { honorLabels: true }, { namespaceSelector }));
  await expectLabels('{__name__=~"balance|owned", job="platform/vault"}', ["namespace"], ["bank", "elsewhere"]);
});

test("confined rules read and write only their namespace, and trusted ones read all", async () => {
  await api.add(rules("shop/broken", [{ record: "broken", expr: "sum(" }]));
  const seen = { record: "seen", expr: 'count(count by (namespace) ({__name__=~"orders|balance"}))' };
  await api.add(rules("shop/seen", [{ ...seen, labels: { by: "shop" } }]));
  await api.add(rules("platform/seen", [{ ...seen, labels: { by: "platform" } }]));
  const forged = 'label_replace(vector(1), "namespace", "bank", "", "")';
  await api.add(rules("shop/forged", [{ record: "forged", expr: forged }]));

  await expectLabels("seen == 1", ["by", "namespace"], ["shop shop"]);
  await expectLabels("seen == 2", ["by"], ["platform"]);
  await expectLabels("forged", ["namespace"], ["shop"]);
  await eventually(async () => assert.ok(await problemOf("shop/broken")));
});

test("a PrometheusRule's alert is sent, and resolves when the object is deleted", async () => {
  const rule = rules("shop/orders", [{ alert: "FewOrders", expr: "orders < 5" }]);
  const labels = { namespace: "shop", pod: "web" };
  await timeline.step("the rule is added", () => api.add(rule), { expect: [firing("FewOrders", 90, labels)] });
  await timeline.step("it is deleted", () => api.remove(rule), { expect: [resolved("FewOrders", 90, labels)] });
  assert.ok(!timeline.hasFailed, "see the lines with PROBLEM");
});

test("a deleted monitor's targets and problems go", async () => {
  await api.remove(object("PodMonitor", "shop/worker"));
  await api.remove(object("ServiceMonitor", "shop/token-file"));
  await expectLabels('queued{job="shop/worker"}', ["job"], []);
  await eventually(async () => assert.equal(await problemOf("shop/token-file"), undefined));
});

/** A pod and its Service, both with the label `app`. */
async function addApplication(id, metrics, options) {
  const labels = { app: id.split("/")[1] };
  await api.add(exporter(id, metrics, { labels, ...options }));
  await api.add(object("Service", id, { labels, spec: { selector: labels, ports: [{ name: "web", port: 8080 }] } }));
}

/** Unlike the operator's, it has no schema, so the API server passes on any mistake. */
function definition(kind) {
  const plural = `${kind.toLowerCase()}s`;
  const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
  const versions = [{ name: "v1", served: true, storage: true, schema }];
  const spec = { group: "monitoring.coreos.com", scope: "Namespaced", names: { kind, plural }, versions };
  return object("CustomResourceDefinition", `${plural}.monitoring.coreos.com`, { spec });
}

function podMonitor(id, app, endpoint, fields) {
  const spec = { selector: { matchLabels: { app } }, podMetricsEndpoints: [{ ...ENDPOINT, ...endpoint }], ...fields };
  return object("PodMonitor", id, { spec });
}

function rules(id, list) {
  return object("PrometheusRule", id, { spec: { groups: [{ name: "test", interval: "5s", rules: list }] } });
}

async function targetsOf(pool) {
  return (await admin.targets()).targets.filter((target) => target.pool === pool && target.state !== "dropped");
}

async function problemOf(id) {
  return (await admin.targets()).problems.find((problem) => problem.includes(id));
}

async function isScraped(job) {
  return (await admin.query(`count_over_time(queued{job="${job}"}[1h]) >= 3`)).length > 0;
}

/** After 3 scrapes for a new monitor, the earlier ones have had their turn too. */
async function assertLaterMonitorWorks(id) {
  await api.add(podMonitor(id, "worker"));
  await eventually(async () => assert.ok(await isScraped(id)), 90);
}

/** Brokers look for definitions and changed Secrets once a minute. */
function expectLabels(query, names, lines) {
  return eventually(async () => assert.deepEqual(await admin.labels(query, ...names), lines), 120);
}
