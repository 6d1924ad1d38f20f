// Makes the kernel kill processes at the memory limit of a control group that the drill creates.

import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { copyFileSync, existsSync, mkdirSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MIB } from "./disks.mjs";
import { system } from "./system.mjs";

/** Returns the lines that the kernel has logged for these kills, without those of the rest of the machine. */
export function causeOomKills(dir, count) {
  const name = `leak-${randomBytes(4).toString("hex")}`;
  const program = join(dir, name);
  copyFileSync("/bin/dd", program);

  const isVersion1 = existsSync("/sys/fs/cgroup/memory/memory.limit_in_bytes");
  const cgroup = join(isVersion1 ? "/sys/fs/cgroup/memory" : "/sys/fs/cgroup", `strobe-drill-${name}`);
  mkdirSync(cgroup);
  try {
    writeFileSync(join(cgroup, isVersion1 ? "memory.limit_in_bytes" : "memory.max"), String(16 * MIB));

    // With swap, the processes would survive.
    const swapLimit = join(cgroup, isVersion1 ? "memory.swappiness" : "memory.swap.max");
    if (existsSync(swapLimit)) writeFileSync(swapLimit, "0");

    const script = 'echo $$ >"$0/cgroup.procs" && exec "$1" if=/dev/zero of=/dev/null bs=64M count=1';
    for (let kill = 0; kill < count; kill++) spawnSync("sh", ["-c", script, cgroup, program]);
  } finally {
    rmdirSync(cgroup);
  }
  return system("sh", "-c", 'dmesg --notime | grep -F "($0)"', name);
}
