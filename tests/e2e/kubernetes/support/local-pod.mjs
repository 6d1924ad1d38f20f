// Runs a pod template as a local process, in place of a kubelet and a container runtime.
//
// It applies the command, environment, mounts, user, capabilities, namespaces and probes. It ignores the image,
// resource limits and seccomp: the root file system has this machine's /usr and the programs under test.
import assert from "node:assert/strict";
import { existsSync, mkdtempSync } from "node:fs";
import { IN_CLUSTER_ENV } from "./api-server.mjs";
import { attach, detach, HOSTS_FILE } from "./network.mjs";
import { Daemon, eventually, request, run, WORK } from "./system.mjs";
import { prepareMounts } from "./volumes.mjs";

export class LocalPod {
  /** Starts a pod of a StatefulSet or DaemonSet. Each start gets a new address. */
  constructor(workload, name, nodeName = "node-1") {
    this.name = name;
    this.spec = { ...workload.spec.template.spec, nodeName };
    this.container = this.spec.containers[0];
    this.env = { PATH: "/programs:/usr/bin", ...IN_CLUSTER_ENV };
    const fields = { "metadata.name": name, "spec.nodeName": nodeName };
    for (const { name, value, valueFrom } of this.container.env ?? []) {
      this.env[name] = valueFrom ? fields[valueFrom.fieldRef.fieldPath] : this.#expand(value);
    }

    const command = [...this.container.command, ...(this.container.args ?? [])].map((word) => this.#expand(word));
    const script = [...this.#rootCommands(), ["exec", ...this.#confine(command)]].map(shellLine).join("\n");
    const launcher = ["unshare", "--mount", "--uts", "--fork", ...(this.spec.hostPID ? [] : ["--pid"])];
    if (!this.spec.hostNetwork) {
      this.ip = attach(name, workload.spec.serviceName);
      launcher.unshift("ip", "netns", "exec", name);
    }
    this.daemon = new Daemon(name, [...launcher, "sh", "-ec", script]);
  }

  /** Like a kubelet, this does not verify the certificate. */
  probe(kind) {
    const { scheme, port, path } = this.container[kind].httpGet;
    const { containerPort } = this.container.ports.find(({ name }) => name === port);
    return request(`${scheme.toLowerCase()}://${this.ip}:${containerPort}${path}`, { rejectUnauthorized: false });
  }

  async ready() {
    for (const kind of ["startupProbe", "readinessProbe"]) {
      await eventually(() => this.daemon.isRunning && this.probe(kind));
    }
    assert.ok(this.daemon.isRunning, `${this.name} has exited`);
    await this.probe("livenessProbe");
  }

  /** As `kubectl exec`. */
  exec(...command) {
    return run(
      "nsenter",
      `--target=${this.#pid()}`,
      "--mount",
      "--net",
      "--pid",
      "--root",
      "--wd",
      ...this.#confine(command),
    );
  }

  /** Fails if the process outlasts its grace period. */
  async stop(signal = "SIGTERM") {
    process.kill(this.#pid(), signal);
    const hasExited = () => assert.ok(!this.daemon.isRunning, `${this.name} ignores ${signal}`);
    await eventually(hasExited, this.spec.terminationGracePeriodSeconds);
    if (this.ip) detach(this.name);
  }

  #pid() {
    assert.ok(this.daemon.isRunning, `${this.name} has exited`);
    return Number(run("pgrep", "--parent", this.daemon.child.pid));
  }

  #expand(text) {
    return text.replace(/\$\((\w+)\)/g, (reference, name) => this.env[name] ?? reference);
  }

  /** The commands that build the container's root file system and enter it. */
  #rootCommands() {
    const root = mkdtempSync(`${WORK}/root-`);
    const system = ["/usr", "/bin", "/lib", "/lib64", "/dev", "/sys", "/etc/ssl/certs"].filter(existsSync);
    const mounts = [
      ...system.map((path) => ({ source: path, mountPath: path, readOnly: true })),
      { source: process.env.PROGRAM_DIR, mountPath: "/programs", readOnly: true },
      ...prepareMounts(this.name, this.spec),
    ];
    const bind = ({ source, mountPath, readOnly }) => [
      "mount",
      "--mkdir",
      "-o",
      readOnly ? "rbind,ro" : "rbind",
      source,
      root + mountPath,
    ];
    return [
      ["hostname", this.spec.hostNetwork ? this.spec.nodeName : this.name],
      ["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", root],
      ["cd", root],
      ...mounts.map(bind),
      ["mount", "--mkdir", "-t", "proc", "proc", "proc"],
      ["touch", "etc/hosts"],
      ["mount", "--bind", HOSTS_FILE, "etc/hosts"],
      // Without this, a name resolves only to its first address in /etc/hosts.
      ["sh", "-c", "echo multi on > etc/host.conf"],
      ["mkdir", "outside"],
      ["pivot_root", ".", "outside"],
      ["umount", "--lazy", "/outside"],
      ["mount", "-o", this.container.securityContext.readOnlyRootFilesystem ? "remount,ro" : "remount,rw", "/"],
    ];
  }

  /** Wraps a command, so that it has the container's user, capabilities and environment. */
  #confine(command) {
    const { runAsUser, runAsGroup, fsGroup } = this.spec.securityContext;
    const { capabilities, allowPrivilegeEscalation } = this.container.securityContext;
    const changes = [
      ...capabilities.drop.map((name) => `-${name}`),
      ...(capabilities.add ?? []).map((name) => `+${name}`),
    ];
    return [
      "setpriv",
      `--reuid=${runAsUser}`,
      `--regid=${runAsGroup}`,
      `--groups=${fsGroup ?? runAsGroup}`,
      "--inh-caps=-all",
      `--bounding-set=${changes.join().toLowerCase()}`,
      ...(allowPrivilegeEscalation === false ? ["--no-new-privs"] : []),
      "env",
      "-i",
      ...Object.entries(this.env).map(([name, value]) => `${name}=${value}`),
      ...command,
    ];
  }
}

function shellLine(words) {
  return words.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ");
}
