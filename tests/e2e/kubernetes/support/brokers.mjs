// Installs the chart on the real node, and uses its brokers as an administrator does.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createSecret, helm, installed, kubectl, NAMESPACE } from "./helm.mjs";
import { eventually, request, WORK, write } from "./system.mjs";
import { isReady } from "./workloads.mjs";

/** Installs the chart, and returns a session once all its pods are ready. `prepare` creates what they mount. */
export async function install(node, values, prepare = () => {}) {
  await node.addNamespace(NAMESPACE);
  createSecret();
  await prepare();
  helm("install", values);
  await rolledOut();
  return eventually(() => AdminSession.signIn());
}

/** Waits until every broker and agent runs the installed template and is ready. It does not block, as Helm would. */
export function rolledOut() {
  return eventually(() => {
    const { metadata, spec, status } = installed("statefulset", "strobe");
    assert.equal(status.observedGeneration, metadata.generation);
    const isCurrent = (pod) => pod.metadata.labels["controller-revision-hash"] === status.updateRevision;
    const states = podsOf("broker").map((pod) => Boolean(isCurrent(pod) && isReady(pod)));
    assert.deepEqual(states, Array(spec.replicas).fill(true), "not all brokers are up to date and ready");
    kubectl("rollout", "status", "daemonset/strobe-agent", "--timeout=1s");
  }, 420);
}

/** `component` is "broker", "agent" or "kernel". The pods are sorted by name. */
export function podsOf(component) {
  const selector = `--selector=app.kubernetes.io/component=${component}`;
  return JSON.parse(kubectl("get", "pods", selector, "--output=json")).items;
}

/** Runs `strobe` in a broker's pod. */
export function strobeIn(pod, ...args) {
  return kubectl("exec", pod, "--", "strobe", ...args);
}

export function clusterStatus(pod) {
  return JSON.parse(strobeIn(pod, "cluster", "status", "--json"));
}

/** Asserts that the brokers of these pods, and no others, are the live voters of the cluster. */
export function assertVoters(pods, clusterId) {
  for (const pod of pods) {
    const { cluster, members } = clusterStatus(pod);
    assert.equal(cluster, clusterId);
    const states = members.map(({ address, stage, down }) => `${address.split(".")[0]} ${down ? "down" : stage}`);
    assert.deepEqual(
      states.sort(),
      pods.map((name) => `${name} voter`),
    );
  }
}

/** A session of `admin`. It connects to the Service, and verifies the certificate for the Service's name. */
export class AdminSession {
  static async signIn() {
    const headers = { host: `strobe.${NAMESPACE}.svc:7800` };
    const session = new AdminSession(installed("service", "strobe").spec.clusterIP, headers);
    const password = readFileSync(`${WORK}/secret/admin-password`, "utf8").trim();
    const form = new URLSearchParams({ name: "admin", password }).toString();
    const response = await session.post("/api/strobe/v1/sign-in", "application/x-www-form-urlencoded", form);
    headers.cookie = response.headers["set-cookie"].map((cookie) => cookie.split(";")[0]).join("; ");
    return session;
  }

  constructor(ip, headers) {
    this.url = `https://${ip}:7800`;
    this.headers = headers;
    this.ca = readFileSync(`${WORK}/secret/authority.pem`);
  }

  /** The same session at one broker, until its pod is replaced. */
  at(pod) {
    return new AdminSession(installed("pod", pod).status.podIP, this.headers);
  }

  post(path, type, body) {
    const headers = { ...this.headers, "content-type": type };
    return request(this.url + path, { method: "POST", ca: this.ca, headers, body });
  }

  async get(path, parameters) {
    const url = `${this.url}${path}?${new URLSearchParams(parameters)}`;
    return (await request(url, { ca: this.ca, headers: this.headers })).json();
  }

  async query(query, time = Date.now() / 1000) {
    return (await this.get("/api/v1/query", { query, time })).data.result;
  }

  /** Returns the values of a query's series. */
  async values(query) {
    return (await this.query(query)).map(({ value }) => Number(value[1]));
  }

  /** Returns a line for each series of a query, sorted, with the values of these labels. A missing one is "-". */
  async labels(query, ...names) {
    return (await this.query(query)).map(({ metric }) => names.map((name) => metric[name] ?? "-").join(" ")).sort();
  }

  /** What the Targets page shows. */
  targets() {
    return this.get("/api/strobe/v1/targets");
  }

  /** Returns the matching log lines, sorted. */
  async lines(query) {
    const { data } = await this.get("/loki/api/v1/query_range", { query, limit: 1000 });
    return data.result.flatMap(({ values }) => values.map(([, line]) => line)).sort();
  }

  /** Stores a log line on the broker that gets the request, in the stream {job="pushed"}. */
  push(line) {
    const streams = [{ stream: { job: "pushed" }, values: [[`${Date.now()}000000`, line]] }];
    return this.post("/loki/api/v1/push", "application/json", JSON.stringify({ streams }));
  }
}

/** Creates or replaces a ConfigMap in the release's namespace, with one file. */
export function applyConfigMap(name, file, content) {
  const configMap = {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name },
    data: { [file]: JSON.stringify(content) },
  };
  kubectl("apply", "--filename", write(`${WORK}/configmap.json`, configMap));
}

/** The values that mount a ConfigMap at /etc/strobe/NAME, as the manual shows. */
export function mountedConfigMap(name) {
  return {
    extraVolumes: [{ name, configMap: { name } }],
    extraVolumeMounts: [{ name, mountPath: `/etc/strobe/${name}` }],
  };
}
