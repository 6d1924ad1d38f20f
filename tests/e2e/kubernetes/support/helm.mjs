// Installs the chart as the manual describes, and reads back what the API server has stored.
import { fileURLToPath } from "node:url";
import { run, WORK, write } from "./system.mjs";

export const NAMESPACE = "monitoring";
export const CHART = fileURLToPath(new URL("../../../../packaging/helm/strobe", import.meta.url));
/** The images of ./build-images. */
export const IMAGES = [
  "--set=broker.image.repository=localhost/strobe,broker.image.tag=test",
  "agent.image.repository=localhost/strobe-agent,agent.image.tag=test",
].join();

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
