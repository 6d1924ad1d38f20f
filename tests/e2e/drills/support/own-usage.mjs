// Makes a file of /proc count only what the drill uses, as LXCFS does for a container.
//
// No namespace separates these counters, and a threshold cannot hold while a compiler or another drill moves them.
// The numbers are still measured, and all other files of /proc show the whole machine.

import { openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { availableParallelism } from "node:os";
import { basename, join } from "node:path";
import { system } from "./system.mjs";

const REFRESH_MS = 200;
/** USER_HZ is 100. */
const TICK_MS = 10;

/** Each of these takes a host of cause-host.mjs, before its agent starts. */
export function isolateCpu(host) {
  const cpuCount = availableParallelism();
  let busyTicks = 0;
  replaceProcFile(host, "stat", (text) => {
    // A child's time is missing for a moment while its parent reaps it.
    busyTicks = Math.max(busyTicks, sumOverProcesses("stat", cpuTicksIn));
    const busy = Math.floor(busyTicks / cpuCount);
    const idle = Math.floor(performance.now() / TICK_MS) - busy;
    return text.replace(/^cpu(\d*) .*/gm, (_, number) => {
      const factor = number === "" ? cpuCount : 1;
      return `cpu${number} ${busy * factor} 0 0 ${idle * factor} 0 0 0 0 0 0`;
    });
  });
}

export function isolateMemory(host) {
  replaceProcFile(host, "meminfo", (text) => {
    const usedKib = sumOverProcesses("status", (status) => kibIn(status, "RssAnon"));
    return text.replace(/^MemAvailable:.*/m, `MemAvailable: ${kibIn(text, "MemTotal") - usedKib} kB`);
  });
}

/** The host's loop device becomes its only disk. It needs another name, because rules leave loop devices out. */
export function isolateDisk(host) {
  const name = ` ${basename(host.disk.device)} `;
  replaceProcFile(host, "diskstats", (text) => {
    const line = text.split("\n").find((candidate) => candidate.includes(name));
    return `${line.replace(name, " vda ")}\n`;
  });
}

function replaceProcFile(host, name, rewrite) {
  const [original, copy] = ["original", "copy"].map((kind) => join(host.scratch, `${name}.${kind}`));
  const copyFile = openSync(copy, "w");
  openSync(original, "w");
  system("mount", "--bind", `/proc/${name}`, original);

  // The agent may read at any time, so the file is never truncated. Spaces cover the end of a longer version.
  let length = 0;
  const refresh = () => {
    const text = rewrite(readFileSync(original, "utf8")).trimEnd();
    length = Math.max(length, text.length);
    writeSync(copyFile, `${text.padEnd(length)}\n`, 0);
  };
  refresh();
  system("mount", "--bind", copy, `/proc/${name}`);
  setInterval(refresh, REFRESH_MS);
}

/** The drill's PID namespace has only its own processes. */
function sumOverProcesses(file, amountIn) {
  let sum = 0;
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    try {
      sum += amountIn(readFileSync(`/proc/${pid}/${file}`, "utf8"));
    } catch (error) {
      if (error.code !== "ENOENT" && error.code !== "ESRCH") throw error;
    }
  }
  return sum;
}

/** Adds utime, stime, cutime and cstime of proc_pid_stat(5). */
function cpuTicksIn(stat) {
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0);
}

const kibIn = (text, field) => Number(new RegExp(`^${field}:\\s*(\\d+)`, "m").exec(text)?.[1] ?? 0);
