// The pods that Strobe monitors on the real node. All run BusyBox. An id is NAMESPACE/NAME.
import assert from "node:assert/strict";
import { BUSYBOX, object } from "./objects.mjs";
import { eventually, run } from "./system.mjs";

/** The annotations that make the chart scrape an `exporter`. */
export const SCRAPED = {
  "prometheus.io/scrape": "true",
  "prometheus.io/port": "8080",
  "prometheus.io/path": "/metrics.txt",
};

/** A pod whose container `app` runs the script. `container` and `spec` add fields. */
export function shellPod(id, script, { container, spec, ...metadata } = {}) {
  const app = { name: "app", image: BUSYBOX, command: ["sh", "-c", script], ...container };
  // As the first process, a shell ignores SIGTERM.
  return object("Pod", id, { ...metadata, spec: { containers: [app], terminationGracePeriodSeconds: 0, ...spec } });
}

/** A pod that serves `metrics` at /metrics.txt, on the port `web`. `login` is the USER:PASSWORD that it requires. */
export function exporter(id, metrics, { login, ...metadata } = {}) {
  const script = `mkdir /www; echo "$METRICS" >/www/metrics.txt; echo "$ACCESS" >/httpd.conf
    exec httpd -f -p 8080 -h /www -c /httpd.conf`;
  const env = [
    { name: "METRICS", value: metrics },
    { name: "ACCESS", value: login ? `/:${login}` : "" },
  ];
  return shellPod(id, script, { ...metadata, container: { env, ports: [{ name: "web", containerPort: 8080 }] } });
}

/** Returns the pod once it is ready. */
export function readyPod(id) {
  const [namespace, name] = id.split("/");
  return eventually(() => {
    const pod = JSON.parse(run("kubectl", "--namespace", namespace, "get", "pod", name, "--output=json"));
    assert.ok(isReady(pod), `${id} is not ready`);
    return pod;
  }, 120);
}

export function isReady({ metadata, status }) {
  const hasCondition = status.conditions?.some(({ type, status }) => type === "Ready" && status === "True");
  return hasCondition && !metadata.deletionTimestamp;
}

export function runInPod(id, script) {
  const [namespace, name] = id.split("/");
  return run("kubectl", "--namespace", namespace, "exec", name, "--", "sh", "-c", script);
}

/** Makes the container's first process print the line. */
export function logLine(id, line) {
  runInPod(id, `echo "${line}" >/proc/1/fd/1`);
}
