// The pod network: a network namespace for each pod on one bridge, and a shared hosts file in place of DNS.
import assert from "node:assert/strict";
import { installed, NAMESPACE } from "./helm.mjs";
import { run, WORK, write } from "./system.mjs";

const LOCALHOST = "127.0.0.1 localhost\n";
export const HOSTS_FILE = write(`${WORK}/hosts`, LOCALHOST);

const records = new Map();
let nextAddress = 10;

/** Creates the pod's network namespace and its names under its headless Service, if any. Returns its address. */
export function attach(pod, serviceName) {
  const ip = `10.77.0.${nextAddress++}`;
  run("ip", "netns", "add", pod);
  run("ip", "link", "add", "name", pod, "type", "veth", "peer", "name", "eth0", "netns", pod);
  run("ip", "link", "set", pod, "master", "pods", "up");
  run("ip", "-n", pod, "address", "add", `${ip}/24`, "dev", "eth0");
  for (const link of ["lo", "eth0"]) run("ip", "-n", pod, "link", "set", link, "up");
  if (!serviceName) return ip;

  const { spec } = installed("service", serviceName);
  assert.equal(spec.clusterIP, "None", "only a headless Service gives pods names");
  assert.ok(spec.publishNotReadyAddresses, "a pod that is not ready would have no name");
  const domain = `${serviceName}.${NAMESPACE}.svc.cluster.local`;
  records.set(pod, `${ip} ${pod}.${domain} ${domain}\n`);
  publish();
  return ip;
}

export function detach(pod) {
  run("ip", "link", "delete", pod);
  run("ip", "netns", "delete", pod);
  records.delete(pod);
  publish();
}

function publish() {
  write(HOSTS_FILE, LOCALHOST + [...records.values()].join(""));
}
