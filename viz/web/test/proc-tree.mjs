// A folder that stands in for /proc, so that a real agent reports a host with a chosen size and load.

import { closeSync, constants, mkdirSync, openSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";

const UPDATE_MS = 200;
const BOOT_SECONDS = Math.floor(Date.now() / 1000) - 12.25 * 86_400;
const KIB_PER_GIB = 2 ** 20;
/** The columns of /proc/stat, as shares of the busy time. Idle time is the rest. */
const CPU_MODES = {
  user: 0.62,
  nice: 0.02,
  system: 0.26,
  idle: null,
  iowait: 0.02,
  irq: 0.01,
  softirq: 0.06,
  steal: 0.01,
};

/**
 * Keeps the files in `dir` current until the returned function is called. `busy` and `memory` are from 0 to 1, and may
 * be changed in `host` meanwhile.
 */
export function startProcTree(dir, host) {
  const began = performance.now();
  const descriptors = new Map();

  // The load swings by 5 %, so that consecutive values differ. `work` is its integral.
  const swingIntegral = (seconds) => seconds + 0.1 * Math.sin(seconds / 2);
  let seconds = 0;
  let work = 0;
  const update = () => {
    const before = seconds;
    seconds = (performance.now() - began) / 1000;
    work += host.busy * (swingIntegral(seconds) - swingIntegral(before));
    for (const [name, text] of Object.entries(files(host, seconds, work))) {
      if (!descriptors.has(name)) {
        mkdirSync(dirname(join(dir, name)), { recursive: true });
        descriptors.set(name, openSync(join(dir, name), constants.O_WRONLY | constants.O_CREAT));
      }

      // The agent keeps the files open and reads them at any moment. So they are overwritten, and keep their length.
      writeSync(descriptors.get(name), text, 0);
    }
  };

  update();
  const timer = setInterval(update, UPDATE_MS);
  return () => {
    clearInterval(timer);
    for (const descriptor of descriptors.values()) closeSync(descriptor);
  };
}

function files({ cores, busy, memory }, seconds, work) {
  const load = busy * (1 + 0.05 * Math.cos(seconds / 2));
  const fixed = (value) => String(Math.floor(value)).padStart(14, "0");
  const counters = (...rates) => rates.map((rate) => fixed(rate * work)).join(" ");
  const lines = (...all) => `${all.join("\n")}\n`;

  const ticks = (count) =>
    Object.values(CPU_MODES)
      .map((share) => fixed(100 * count * (share === null ? seconds - work : share * work)))
      .join(" ");
  const total = 4 * cores * KIB_PER_GIB;
  const available = total * (1 - memory);
  const kibibytes = {
    MemTotal: total,
    MemFree: available * 0.4,
    MemAvailable: available,
    Cached: available * 0.6,
    SwapTotal: 4 * KIB_PER_GIB,
    SwapFree: 3 * KIB_PER_GIB,
  };
  const disk = (name, scale) =>
    `8 0 ${name} ${counters(...[900, 0, 48e3, 90, 1500, 0, 80e3, 150, 0, 450, 500].map((rate) => rate * scale))}`;
  const link = (name, scale) =>
    `${name}: ${counters(...[19e6, 2e4, 0, 3, 0, 0, 0, 0, 12e6, 1e4, 0, 0, 0, 0, 0, 0].map((rate) => rate * scale))}`;
  const pressure = (share) => lines(`some avg10=0.00 avg60=0.00 avg300=0.00 total=${counters(share * 1e6)}`);

  return {
    stat: lines(
      `cpu  ${ticks(cores)} 0 0`,
      ...Array.from({ length: cores }, (_, core) => `cpu${core} ${ticks(1)} 0 0`),
      `intr ${counters(4300 * cores)}`,
      `ctxt ${counters(9000 * cores)}`,
      `btime ${BOOT_SECONDS}`,
      `procs_running ${fixed(1 + load * cores)}`,
      "procs_blocked 0",
    ),
    loadavg: lines(
      `${[load, busy, busy * 0.9].map((it) => (it * cores).toFixed(2).padStart(6, "0")).join(" ")} 1/96 99`,
    ),
    meminfo: lines(...Object.entries(kibibytes).map(([name, value]) => `${name}: ${fixed(value)} kB`)),
    diskstats: lines(disk("nvme0n1", 1), disk("sda", 0.4)),
    "1/mounts": lines("/dev/nvme0n1p2 / ext4 rw 0 0"),
    "net/dev": lines(link("lo", 0.1), link("eth0", 1), link("eth1", 0.25), link("ifb0", 0)),
    "pressure/cpu": pressure(0.2),
    "pressure/memory": pressure(0.01),
    "pressure/io": pressure(0.08),
  };
}
