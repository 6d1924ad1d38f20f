// Installs and upgrades the chart on a real API server. The tests run in order.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiServer } from "./support/api-server.mjs";
import { CHART, helm, IMAGES, installed, kubectl, NAMESPACE } from "./support/helm.mjs";
import { object } from "./support/objects.mjs";
import { run } from "./support/system.mjs";

const NAMESPACES = ["default", NAMESPACE, "shop", "platform", "bank"];

const api = await ApiServer.create();
const brokerTemplate = () => installed("statefulset", "strobe").spec.template;

test("the chart passes helm lint", () => {
  run("helm", "lint", "--strict", IMAGES, CHART);
});

test("invalid values are refused", () => {
  assert.throws(() => run("helm", "template", CHART), /set \w+.image.repository/);
  assert.throws(() => helm("install", { broker: { replicas: 2 } }), /replicas/);
  assert.throws(() => helm("install", { broker: { replicaCount: 3 } }), /replicaCount/);
  assert.throws(() => helm("install", { broker: { storage: { size: "50GB" } } }), /size/);
  assert.throws(() => helm("install", extraJob({ role: "pods" })), /unknown role pods/);
  assert.throws(() => helm("install", { monitors: { namespaces: ["a,b"] } }), /namespaces/);
  assert.throws(() => helm("install", { scrape: { honorLabels: [{ namespace: "shop", labels: {} }] } }), /labels/);
});

test("an installation without the Secret says how to create it", () => {
  assert.match(helm("install"), /strobe cluster secret/);
});

test("brokers get only the permissions that the default jobs need", () => {
  assert.deepEqual(permissions(), ["list,watch jobs", "list,watch nodes", "list,watch pods", "get nodes/metrics"]);
  assert.equal(kubectl("get", "roles", "--all-namespaces", "--selector=app.kubernetes.io/name=strobe"), "");
});

test("brokers may get Secrets only in the monitored namespaces, and list them nowhere", async () => {
  for (const name of ["shop", "platform", "bank"]) await api.add(object("Namespace", name));
  helm("upgrade", { monitors: { namespaces: ["shop"] } });
  assert.deepEqual(namespacesWhere("get", "secrets"), ["shop"]);
  assert.deepEqual(namespacesWhere("watch", "services"), ["shop"]);

  helm("upgrade", { monitors: { namespaces: ["shop", "platform"], trustedNamespaces: ["platform"] } });
  assert.deepEqual(namespacesWhere("get", "secrets"), ["shop", "platform"]);
  assert.deepEqual(namespacesWhere("list", "secrets"), []);
  assert.deepEqual(namespacesWhere("watch", "services"), NAMESPACES);
});

test("the API server is discovered with permissions in its namespace only", () => {
  helm("upgrade", { scrape: { kubePrometheus: true } });
  assert.deepEqual(namespacesWhere("watch", "endpointslices"), ["default"]);
  assert.deepEqual(namespacesWhere("get", "secrets"), []);
  helm("upgrade");
});

test("the values of an older chart still give the pods' states", () => {
  const scrape = { podStates: null, honorLabels: null, kubePrometheus: null };
  helm("upgrade", { scrape, monitors: null, agent: { kubeletPort: null } });
  assert.ok(brokerTemplate().spec.containers[0].args.includes("--set=broker.kubernetes.pod_states=true"));
  assert.equal(agentVariable("STROBE_KUBELET"), "[$(NODE_IP)]:10250");
  helm("upgrade");
});

test("a broker's pod meets the restricted Pod Security Standard", async () => {
  await api.add(object("Namespace", "strict", { labels: { "pod-security.kubernetes.io/enforce": "restricted" } }));
  const { spec } = brokerTemplate();
  spec.volumes.push({ name: "data", persistentVolumeClaim: { claimName: "data" } });
  await api.add(object("Pod", "strict/broker", { spec }));
});

test("an upgrade without changes restarts nothing", () => {
  const before = brokerTemplate();
  helm("upgrade");
  assert.deepEqual(brokerTemplate(), before);
});

test("a new job restarts the brokers and extends their permissions", () => {
  const before = brokerTemplate();
  helm("upgrade", extraJob({ role: "endpointslice", attach_metadata: { namespace: true } }));
  assert.notDeepEqual(brokerTemplate(), before);
  for (const resource of ["endpointslices", "services", "namespaces"]) {
    kubectl("auth", "can-i", "watch", resource, "--all-namespaces", `--as=system:serviceaccount:${NAMESPACE}:strobe`);
  }
});

test("optional values reach the pods", () => {
  const common = {
    extraEnv: [{ name: "TZ", value: "UTC" }],
    extraVolumes: [{ name: "extra", emptyDir: {} }],
    extraVolumeMounts: [{ name: "extra", mountPath: "/extra" }],
    podAnnotations: { team: "ops" },
    nodeSelector: { pool: "system" },
    tolerations: [{ key: "dedicated", operator: "Exists" }],
    priorityClassName: "monitoring",
  };
  const settings = { "broker.series_max": 2000000, "broker.size_max": "1GiB", "broker.alerts.send": false };
  helm("upgrade", {
    imagePullSecrets: [{ name: "images" }],
    broker: { ...common, settings, antiAffinity: "required", serviceAccountAnnotations: { team: "ops" } },
    agent: { ...common, extraArgs: ["--interval=5s"] },
    service: { type: "LoadBalancer", port: 443, annotations: { team: "ops" } },
    rbac: { extraRules: [{ nonResourceURLs: ["/metrics"], verbs: ["get"] }] },
  });

  const { args } = brokerTemplate().spec.containers[0];
  for (const [key, value] of Object.entries(settings)) {
    assert.deepEqual(
      args.filter((word) => word.includes(key)),
      [`--set=${key}=${value}`],
    );
  }
  for (const { spec } of [brokerTemplate(), installed("daemonset", "strobe-agent").spec.template]) {
    assert.deepEqual(spec.containers[0].env.at(-1), common.extraEnv[0]);
    assert.deepEqual(spec.containers[0].volumeMounts.at(-1), common.extraVolumeMounts[0]);
  }
});

test("the user's own job name and mount filter replace the chart's", () => {
  const filter = { name: "STROBE_FILESYSTEM_MOUNT_POINTS_EXCLUDE", value: "default" };
  helm("upgrade", { scrape: { kubePrometheus: true }, agent: { extraArgs: ["--job=own"], extraEnv: [filter] } });
  assert.deepEqual(agentContainer().args, ["--job=own"]);
  assert.equal(agentVariable(filter.name), filter.value);
});

test("the collector yields to a verified kubelet only if cAdvisor is scraped and the user has not forced it", () => {
  for (const [values, scraped] of [
    [{}, undefined],
    [{ scrape: { cadvisor: false } }, "false"],
    [{ agent: { extraArgs: ["--collector.container"] } }, "false"],
  ]) {
    helm("upgrade", values);
    assert.equal(agentVariable("STROBE_CONTAINERS"), "true");
    assert.equal(agentVariable("STROBE_KUBELET_SCRAPED"), scraped);
  }
});

test("without verification, agents collect containers exactly if cAdvisor is not scraped", () => {
  assert.deepEqual(agentWith({ cadvisor: true }), { byDefault: "false", add: undefined });
  assert.deepEqual(agentWith({ cadvisor: false }), { byDefault: "true", add: ["DAC_READ_SEARCH"] });
});

test("settings of other collectors leave the chart's choice in place", () => {
  const extraArgs = ["--no-collector.xfs", "--interval.container=10s"];
  const extraEnv = [{ name: "STROBE_COLLECTORS_ENABLE", value: "process,cgroup" }];
  assert.deepEqual(agentWith({ cadvisor: false, extraArgs, extraEnv }).add, ["DAC_READ_SEARCH"]);
});

test("the user's own choice of the container collector replaces the chart's", () => {
  const variable = (name) => ({ extraEnv: [{ name, value: "process, container" }] });
  for (const [isOn, values] of [
    [true, { extraArgs: ["--collector.container"] }],
    [true, { extraArgs: ["--no-collector.container=false"] }],
    [true, variable("STROBE_COLLECTORS_ENABLE")],
    [false, { extraArgs: ["--no-collector.xfs,container"] }],
    [false, { extraArgs: ["--collector.container=false"] }],
    [false, variable("STROBE_COLLECTORS_DISABLE")],
  ]) {
    const expected = { byDefault: String(!isOn), add: isOn ? ["DAC_READ_SEARCH"] : undefined };
    assert.deepEqual(agentWith({ cadvisor: isOn, ...values }), expected);
  }
});

test("strobe-kernel is off by default, and with the values of an older chart", () => {
  for (const values of [{}, { kernel: null }]) {
    helm("upgrade", values);
    assert.throws(() => installed("daemonset", "strobe-kernel"), /not found/);
  }
});

test("strobe-kernel gets two capabilities and the agents' placement, and leaves the agents unchanged", () => {
  const agent = { nodeSelector: { pool: "shop" } };
  helm("upgrade", { agent });
  const before = installed("daemonset", "strobe-agent").spec.template;
  helm("upgrade", { agent, kernel: { enabled: true, nodeSelector: { btf: "yes" }, extraArgs: ["--cpu-max=1"] } });
  assert.deepEqual(installed("daemonset", "strobe-agent").spec.template, before);

  const { spec } = installed("daemonset", "strobe-kernel").spec.template;
  assert.deepEqual(spec.containers[0].securityContext.capabilities, { drop: ["ALL"], add: ["BPF", "PERFMON"] });
  assert.deepEqual(spec.containers[0].args, ["--cpu-max=1"]);
  assert.deepEqual(spec.nodeSelector, { ...before.spec.nodeSelector, btf: "yes" });
  assert.deepEqual(spec.tolerations, before.spec.tolerations);
});

test("brokers that discover nothing get no permissions", () => {
  helm("upgrade", {
    logs: { enabled: false },
    scrape: { kubelet: false, cadvisor: false, pods: false, podStates: false },
  });
  assert.deepEqual(permissions(), []);
});

test("scaling down needs an override", () => {
  assert.throws(() => helm("upgrade", { broker: { replicas: 1 } }), /strobe cluster drain/);
  helm("upgrade", { broker: { replicas: 1, allowScaleDown: true } });
  assert.equal(installed("statefulset", "strobe").spec.replicas, 1);
});

function extraJob(discovery) {
  return { scrape: { extraConfigs: [{ job_name: "extra", kubernetes_sd_configs: [discovery] }] } };
}

/**
 * Returns the collector's default and the agent's added capabilities, when the kubelet's certificate plays no part.
 * Logs are off, because they need the same capability.
 */
function agentWith({ cadvisor, ...agent }) {
  helm("upgrade", { logs: { enabled: false }, scrape: { cadvisor, kubeletInsecureSkipVerify: true }, agent });
  assert.equal(agentVariable("STROBE_KUBELET"), undefined);
  return { byDefault: agentVariable("STROBE_CONTAINERS"), add: agentContainer().securityContext.capabilities.add };
}

function agentContainer() {
  return installed("daemonset", "strobe-agent").spec.template.spec.containers[0];
}

function agentVariable(name) {
  return agentContainer().env.find((variable) => variable.name === name)?.value;
}

/** Asks the API server in which of the test's namespaces the brokers may do this. */
function namespacesWhere(verb, resource) {
  const account = `--as=system:serviceaccount:${NAMESPACE}:strobe`;
  return NAMESPACES.filter((namespace) => {
    try {
      return run("kubectl", "auth", "can-i", verb, resource, `--namespace=${namespace}`, account) === "yes";
    } catch (error) {
      assert.match(error.stdout, /^no/, error);
      return false;
    }
  });
}

function permissions() {
  const rules = installed("clusterrole", `strobe:${NAMESPACE}`).rules ?? [];
  return rules.map(({ verbs, resources }) => `${verbs} ${resources}`);
}
