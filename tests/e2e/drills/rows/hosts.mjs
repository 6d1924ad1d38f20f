// A monitored host fails.

import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FAST_CLOCK_ALERTS } from "../support/clock.mjs";
import { LoopDisk, MemoryDisk } from "../support/disks.mjs";
import { causeOomKills } from "../support/memory.mjs";
import { firing, resolved } from "../support/timeline.mjs";

const WEB_1 = { instance: "web-1" };
const MINUTE_S = 60;

/** @type {import("../table.mjs").Row[]} */
export const HOST_ROWS = [
  {
    name: "host-dies",
    setups: ["strobe-1", "alertmanager-1", "strobe-3"],
    minutes: 5,
    async run(installation, step) {
      const host = await installation.startHost("web-1");
      await step("web-1 is killed", () => host.kill(), { expect: [firing("HostLost", 180, WEB_1)] });
      await step("it starts", () => host.start(), { expect: [resolved("HostLost", 240, WEB_1)] });
    },
  },
  {
    name: "host-hangs",
    setups: ["strobe-1"],
    minutes: 5,
    async run(installation, step) {
      const host = await installation.startHost("web-1");
      await step("web-1 gets SIGSTOP", () => host.pause(), { expect: [firing("HostLost", 180, WEB_1)] });
      await step("it continues", () => host.resume(), { expect: [resolved("HostLost", 240, WEB_1)] });
    },
  },
  {
    name: "host-disk-full",
    setups: ["strobe-1"],
    minutes: 4,
    options: { hasFakeClock: true },
    allowed: FAST_CLOCK_ALERTS,
    async run(installation, step) {
      const [{ clock }] = installation.brokers;
      const disk = new LoopDisk(join(installation.dir, "data"));
      const labels = { ...WEB_1, mountpoint: disk.path };
      await installation.startHost("web-1", { clock });

      clock.speedUp();

      // A fast clock has too few samples for the rule's way of judging a mount that is under 15 minutes old.
      await step("a file system fills up", () => disk.fill(), {
        expect: [firing("DiskFull", 10 * MINUTE_S, labels)],
        lastsS: 18 * MINUTE_S,
      });
      await step("it becomes read-only", () => disk.remount("ro"), {
        expect: [firing("FilesystemReadOnly", 10 * MINUTE_S, labels)],
        lastsS: 25 * MINUTE_S,
      });

      const repair = () => {
        disk.remount("rw");
        disk.free();
      };
      await step("it is remounted, and space is freed", repair, {
        expect: ["DiskFull", "FilesystemReadOnly"].map((name) => resolved(name, 25 * MINUTE_S, labels)),
      });
    },
  },
  {
    name: "run-directory-full",
    setups: ["strobe-1"],
    minutes: 4,
    options: { hasFakeClock: true },
    allowed: FAST_CLOCK_ALERTS,
    async run(installation, step) {
      const [{ clock }] = installation.brokers;
      const disk = new MemoryDisk("/run");
      await installation.startHost("web-1", { clock });

      clock.speedUp();
      await step("/run fills up", () => disk.fill(), { expect: [firing("RunDirectoryFull", 12 * MINUTE_S, WEB_1)] });
      await step("space is freed", () => disk.free(), { expect: [resolved("RunDirectoryFull", 12 * MINUTE_S, WEB_1)] });
    },
  },
  {
    name: "host-returns-read-only",
    setups: ["strobe-1"],
    minutes: 7,
    options: { hasFakeClock: true },
    allowed: FAST_CLOCK_ALERTS,
    async run(installation, step) {
      const [{ clock }] = installation.brokers;
      const disk = new LoopDisk(join(installation.dir, "data"));
      const labels = { ...WEB_1, mountpoint: disk.path };
      disk.listInFstab();
      const host = await installation.startHost("web-1", { clock });

      await step("web-1 is switched off", () => host.kill(), { expect: [firing("HostLost", 180, WEB_1)] });
      await step("it stays off for 25 minutes", () => clock.speedUp(), { lastsS: 23 * MINUTE_S });
      clock.slowDown();

      const returnReadOnly = () => {
        disk.remount("ro");
        host.start();
      };
      await step("it returns with a read-only file system", returnReadOnly, {
        expect: [resolved("HostLost", 240, WEB_1), firing("FilesystemReadOnly", 270, labels)],
      });
      await step("that is remounted", () => disk.remount("rw"), {
        expect: [resolved("FilesystemReadOnly", 300, labels)],
      });
    },
  },
  {
    name: "superblock-read-only",
    setups: ["strobe-1", "alertmanager-1"],
    minutes: 5,
    async run(installation, step) {
      const disk = new LoopDisk(join(installation.dir, "data"));
      const labels = { ...WEB_1, mountpoint: disk.path };
      await installation.startHost("web-1");

      await step("a file system becomes read-only", () => disk.protectSuperblock(), {
        expect: [firing("FilesystemReadOnly", 270, labels)],
      });
      await step("it is remounted", () => disk.remount("rw"), {
        expect: [resolved("FilesystemReadOnly", 300, labels)],
      });
    },
  },
  {
    name: "memory-limit",
    setups: ["strobe-1"],
    minutes: 4,
    options: { hasFakeClock: true },
    allowed: FAST_CLOCK_ALERTS,
    async run(installation, step) {
      const [{ clock }] = installation.brokers;

      // The drill writes kern.log as a syslog daemon would. With --kmsg, the agent would see other tests' kills too.
      const kernelLog = join(installation.dir, "kern.log");
      writeFileSync(kernelLog, "");
      await installation.startHost("web-1", { clock, args: ["--logs", kernelLog] });

      const leak = () => appendFileSync(kernelLog, causeOomKills(installation.dir, 5));
      await step("5 processes are killed at their memory limit", leak, { expect: [firing("OomKills", 90, WEB_1)] });
      await step("no more are killed", () => clock.speedUp(), { expect: [resolved("OomKills", 45 * MINUTE_S, WEB_1)] });
    },
  },
  {
    name: "plugin-critical",
    setups: ["strobe-1"],
    minutes: 7,
    async run(installation, step) {
      const plugin = join(installation.dir, "check_backup");
      const setExitCode = (code) => writeFileSync(plugin, `echo "backup"; exit ${code}\n`);
      setExitCode(0);
      await installation.startHost("web-1", {
        args: ["--exec.backup", `interval=15s format=nagios /bin/sh ${plugin}`],
      });

      await step("a Nagios plugin is critical", () => setExitCode(2), {
        expect: [firing("CommandFailing", 375, WEB_1)],
      });
      await step("it is OK", () => setExitCode(0), { expect: [resolved("CommandFailing", 255, WEB_1)] });
    },
  },
];
