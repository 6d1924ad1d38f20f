// Failures of a whole kernel, which no namespace can contain: its file handles run out, and its CPU is stuck.

import { setTimeout as sleep } from "node:timers/promises";
import { firing, resolved } from "../../drills/support/timeline.mjs";
import { ALERT_S, bootHost, GUEST, startStrobe } from "../support/host.mjs";

/** The kernel reports a soft lockup after 20 s. */
const STALL_S = 30;
const STALLS_MAX = 3;

const COLLECT_JOURNAL = `
  usermod -aG systemd-journal strobe
  echo 'logs.journal = true' >>/etc/strobe/agent.toml`;

/** The default limit is too high to reach. */
const LEAK_FILE_HANDLES = `
  sysctl fs.file-max=10000
  read -r allocated _ </proc/sys/fs/file-nr
  echo "for ((i = $allocated; i < 9500; i++)); do exec {fd}</dev/null; done; sleep infinity" >/run/leak
  systemd-run --unit=leak --property=LimitNOFILE=20000 bash /run/leak`;

/** @type {import("../../drills/table.mjs").Row} */
export const KERNEL_ROW = {
  name: "kernel",
  setups: ["qemu"],
  minutes: 16,
  async run(installation, step) {
    const machine = await bootHost(installation);
    await machine.run(COLLECT_JOURNAL);
    await startStrobe(installation, machine);

    await step("a process leaks file handles", () => machine.run(LEAK_FILE_HANDLES), {
      expect: [firing("FileHandlesExhausted", ALERT_S, GUEST)],
    });
    await step("it is stopped", () => machine.run("systemctl stop leak"), {
      expect: [resolved("FileHandlesExhausted", ALERT_S, GUEST)],
    });

    // The alert lasts for 30 minutes, so the drill ends before it resolves.
    await step("the hypervisor stalls the CPU", () => stallCpu(machine), {
      expect: [firing("SoftLockup", ALERT_S, GUEST)],
    });
  },
};

/** The CPU must be busy, because the kernel does not count the time in which it is idle. */
async function stallCpu(machine) {
  // RCU would report the stall first, and its stack dump resets the watchdog.
  await machine.run(`
    echo 1 >/sys/module/rcupdate/parameters/rcu_cpu_stall_suppress
    systemd-run --unit=busy sha256sum /dev/zero`);

  // The kernel does not notice every stall.
  for (let attempt = 0; attempt < STALLS_MAX; attempt++) {
    await sleep(5000);
    await machine.qemu.pauseDuring(() => sleep(STALL_S * 1000));
    const kernelLog = await machine.run("dmesg");
    if (kernelLog.includes("soft lockup")) return machine.run("systemctl stop busy");
  }
  throw new Error(`the kernel has reported none of ${STALLS_MAX} stalls`);
}
