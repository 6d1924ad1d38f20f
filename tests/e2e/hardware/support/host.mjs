// Installs Strobe in the guest as its packages do, with the shipped units and configuration.

import { copyFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { programPath, until } from "../../../../viz/web/test/process-kit.mjs";
import { system } from "../../drills/support/system.mjs";
import { values } from "../../prometheus3/support/client.mjs";
import { HOST_ADDRESS, Machine } from "./machine.mjs";

const PACKAGING = fileURLToPath(new URL("../../../../packaging", import.meta.url));

/** The labels of the guest's alerts. */
export const GUEST = { instance: "guest" };

/** The deadline of most hardware alerts. */
export const ALERT_S = 10 * 60;

/** Boots a machine that can reach the broker. Strobe is installed, but not started. */
export async function bootHost(installation, { hasArrayDisks = false } = {}) {
  const machine = await Machine.boot(installation.dir, { reachesHost: true, hasArrayDisks });
  for (const name of ["strobe-agent", "strobe-hardware"]) {
    system("strip", "-o", join(machine.share, name), programPath(name));
  }
  const files = ["strobe-agent.service", "strobe-hardware.service", "strobe.sysusers"].map((name) => `systemd/${name}`);
  for (const file of [...files, "config/agent.toml"]) {
    copyFileSync(join(PACKAGING, file), join(machine.share, basename(file)));
  }

  await machine.run(`
    cd /share
    install strobe-agent strobe-hardware /usr/bin/
    install -m 644 *.service /usr/lib/systemd/system/
    install -D -m 644 agent.toml /etc/strobe/agent.toml
    systemd-sysusers $PWD/strobe.sysusers`);
  return machine;
}

/** Installs strobe-kernel, but does not start it. */
export async function installKernelHelper(machine) {
  system("strip", "-o", join(machine.share, "strobe-kernel"), programPath("strobe-kernel"));
  for (const name of ["strobe-kernel.service", "strobe-kernel.sysusers"]) {
    copyFileSync(join(PACKAGING, "systemd", name), join(machine.share, name));
  }

  await machine.run(`
    cd /share
    install strobe-kernel /usr/bin/
    install -m 644 strobe-kernel.service /usr/lib/systemd/system/
    systemd-sysusers $PWD/strobe-kernel.sysusers`);
}

/** Starts the helper and the agent, and returns once the broker has their data. */
export async function startStrobe(installation, machine) {
  const [broker] = installation.brokers;
  const address = broker.quic.replace("127.0.0.1", HOST_ADDRESS);
  const token = await broker.command("token", "create");

  // The journal goes to the drill's logs, which are kept if it fails.
  await machine.run(`
    journalctl --follow --lines=0 --output=short-iso >/share/journal.log &
    sed -i -e 's|^# broker = .*|broker = "${address}"|' -e 's|^# token = .*|token = "${token}"|' /etc/strobe/agent.toml
    systemctl enable --now strobe-hardware strobe-agent
    timeout 300 sh -c 'until [ -e /run/strobe-hardware/report ]; do sleep 2; done'`);
  await untilStored(broker, "strobe_hardware_up == 1");
}

/** The installation's own wait is too short for a helper that reads once a minute. */
export async function untilStored(broker, expression) {
  const isStored = async () => (await values(broker, expression)).length > 0;
  await until(`${expression} is stored`, isStored, { timeoutMs: ALERT_S * 1000, intervalMsMax: 2000 });
}

/** Returns the kernel's name for a drive, as in the label `device`. That of an NVMe drive is its controller's. */
export async function deviceOf(machine, path) {
  return basename(await machine.run(`realpath ${path}`)).replace(/(?<=^nvme\d+)n\d+$/, "");
}
