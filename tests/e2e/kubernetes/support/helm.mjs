// Installs the chart as the manual describes, and reads back what the API server has stored.
import { fileURLToPath } from "node:url";
import { run, WORK, write } from "./system.mjs";

export const NAMESPACE = "monitoring";
export const CHART = fileURLToPath(new URL("../../../../packaging/helm/strobe", import.meta.url));
export const IMAGES = "--set=broker.image.repository=images.test/strobe,agent.image.repository=images.test/agent";

/** `verb` is "install" or "upgrade". */
export function helm(verb, values = {}) {
  const file = write(`${WORK}/values.json`, values);
  return run("helm", verb, "strobe", CHART, "--namespace", NAMESPACE, "--create-namespace", IMAGES, "--values", file);
}

export function createSecret() {
  run("strobe", "cluster", "secret", "secret");
  kubectl("create", "secret", "generic", "strobe", "--from-file=secret");
}

export function kubectl(...args) {
  return run("kubectl", "--namespace", NAMESPACE, ...args);
}

export function installed(kind, name) {
  return JSON.parse(kubectl("get", kind, name, "--output=json"));
}
