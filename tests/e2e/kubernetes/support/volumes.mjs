// Prepares a pod's volumes as directories, with the layout, owners and modes that a kubelet gives them.
import assert from "node:assert/strict";
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync } from "node:fs";
import { ACCOUNT_DIR } from "./api-server.mjs";
import { installed, kubectl, NAMESPACE } from "./helm.mjs";
import { run, WORK, write } from "./system.mjs";

/** Returns the container's `volumeMounts`, each with its `source` directory. */
export function prepareMounts(podName, spec) {
  const mounts = spec.containers[0].volumeMounts.map((mount) => {
    const volume = spec.volumes.find(({ name }) => name === mount.name);
    const source = volume ? prepareVolume(volume, spec) : prepareClaim(`${mount.name}-${podName}`, spec);
    return { ...mount, source };
  });
  if (spec.automountServiceAccountToken === false) return mounts;

  const files = {
    token: kubectl("create", "token", spec.serviceAccountName),
    "ca.crt": readFileSync(`${WORK}/ca.crt`, "utf8"),
    namespace: NAMESPACE,
  };
  return [...mounts, { mountPath: ACCOUNT_DIR, readOnly: true, source: project(files, { defaultMode: 0o640 }, spec) }];
}

export const claimPath = (name) => `${WORK}/claims/${name}`;

/** The directory that stands for a node's `/` in hostPath volumes. */
export const nodeRoot = (name) => `${WORK}/nodes/${name}`;

function prepareVolume({ name, configMap, secret, hostPath, emptyDir }, spec) {
  if (configMap) return project(installed("configmap", configMap.name).data, configMap, spec);
  if (secret) {
    const encoded = Object.entries(installed("secret", secret.secretName).data);
    return project(Object.fromEntries(encoded.map(([key, value]) => [key, atob(value)])), secret, spec);
  }
  if (hostPath) {
    const root = nodeRoot(spec.nodeName);
    const isNewNode = mkdirSync(root, { recursive: true });
    if (isNewNode) for (const path of ["/proc", "/sys"]) run("mount", "--mkdir", "-o", "bind,ro", path, root + path);
    if (hostPath.type === "DirectoryOrCreate") mkdirSync(root + hostPath.path, { recursive: true });
    return root + hostPath.path;
  }
  assert.ok(emptyDir, `the volume ${name} has an unsupported type`);
  return newDirectory(0o777);
}

/** A new claim looks like an empty ext4 file system. */
function prepareClaim(name, { securityContext }) {
  const path = claimPath(name);
  mkdirSync(`${path}/lost+found`, { recursive: true, mode: 0o700 });
  chownSync(path, 0, securityContext.fsGroup ?? 0);
  chmodSync(path, 0o2775);
  return path;
}

/** Each file is a symbolic link into `..data`. */
function project(files, { items, defaultMode }, { securityContext }) {
  const directory = newDirectory(0o755);
  for (const { key, path } of items ?? Object.keys(files).map((key) => ({ key, path: key }))) {
    chownSync(write(`${directory}/..data/${path}`, files[key], defaultMode), 0, securityContext.fsGroup ?? 0);
    symlinkSync(`..data/${path}`, `${directory}/${path}`);
  }
  return directory;
}

function newDirectory(mode) {
  const path = mkdtempSync(`${WORK}/volume-`);
  chmodSync(path, mode);
  return path;
}
