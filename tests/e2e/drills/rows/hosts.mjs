// A monitored host fails.

import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FAST_CLOCK_ALERTS } from "../support/clock.mjs";
import { Fstab, LoopDisk, MemoryDisk } from "../support/disks.mjs";
import { causeOomKills } from "../support/memory.mjs";
import { firing, resolved } from "../support/timeline.mjs";

const WEB_1 = { instance: "web-1" };
const MINUTE_S = 60;
const MOUNTS_READ_WITHIN_MS = 40_000;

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
    name: "host-reboots",
    setups: ["strobe-1"],
    minutes: 14,
    async run(installation, step) {
      const { host, shutDown, boot } = await startOpenRcHost(installation);
      await step("web-1 takes 4 minutes to reboot", () => shutDown("reboot"), { lastsS: 4 * MINUTE_S });
      await step("it returns", boot, { lastsS: 3 * MINUTE_S });

      // The reboot must not excuse the next outage.
      await step("it is killed", () => host.kill(), { expect: [firing("HostLost", 180, WEB_1)] });
      await step("it starts", boot, { expect: [resolved("HostLost", 240, WEB_1)] });
    },
  },
  {
    name: "host-shuts-down",
    setups: ["strobe-1"],
    minutes: 20,
    async run(installation, step) {
      const { shutDown, boot } = await startOpenRcHost(installation);
      await step("web-1 shuts down", () => shutDown("shutdown"), { lastsS: 13 * MINUTE_S });
      await step("it stays off", () => {}, { expect: [firing("HostLost", 4 * MINUTE_S, WEB_1)] });
      await step("it starts", boot, { expect: [resolved("HostLost", 240, WEB_1)] });
    },
  },
  {
    name: "agent-stopped",
    setups: ["strobe-1"],
    minutes: 6,
    async run(installation, step) {
      const { host } = await startOpenRcHost(installation);
      await step("the agent gets SIGTERM, but web-1 keeps running", () => host.kill("SIGTERM"), {
        expect: [firing("HostLost", 180, WEB_1)],
      });
      await step("it starts", () => host.start(), { expect: [resolved("HostLost", 240, WEB_1)] });
    },
  },
  {
    name: "host-disk-full",
    setups: ["strobe-1"],
    minutes: 5,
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

      // The kernel signals no such error. The agent finds it by a timer that a fast clock does not speed up.
      const causeError = () => {
        clock.slowDown();
        disk.causeError();
        setTimeout(() => clock.speedUp(), MOUNTS_READ_WITHIN_MS);
      };
      await step("an error makes it read-only", causeError, {
        expect: [firing("FilesystemReadOnly", 10 * MINUTE_S, labels)],
        lastsS: 25 * MINUTE_S,
      });

      const repair = () => {
        disk.repair();
        disk.free();
      };
      await step("it is repaired, and space is freed", repair, {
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
      const [failing, unchecked] = ["failing", "unchecked"].map((name) => new LoopDisk(join(installation.dir, name)));
      const forBoth = (expectation, withinS) =>
        [failing, unchecked].map(({ path }) =>
          expectation("FilesystemReadOnly", withinS, { ...WEB_1, mountpoint: path }),
        );
      new Fstab(installation.dir).add(unchecked);
      const host = await installation.startHost("web-1", { clock });

      await step("web-1 is switched off", () => host.kill(), { expect: [firing("HostLost", 180, WEB_1)] });
      await step("it stays off for 25 minutes", () => clock.speedUp(), { lastsS: 23 * MINUTE_S });
      clock.slowDown();

      // One has an error during the boot. The other is left read-only, as after a failed check.
      const returnReadOnly = () => {
        failing.causeError();
        unchecked.unmount();
        unchecked.mount("ro");
        host.start();
      };
      await step("it returns with 2 read-only file systems", returnReadOnly, {
        expect: [resolved("HostLost", 240, WEB_1), ...forBoth(firing, 270)],
      });

      const repair = () => {
        failing.repair();
        unchecked.remount("rw");
      };
      await step("they are repaired", repair, { expect: forBoth(resolved, 300) });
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

/** Starts web-1 with a /run of its own, in which OpenRC's runlevel says whether the system is stopping. */
async function startOpenRcHost(installation) {
  const openRc = join(new MemoryDisk("/run").path, "openrc");
  mkdirSync(openRc);
  const enterRunlevel = (name) => writeFileSync(join(openRc, "softlevel"), name);
  enterRunlevel("default");
  const host = await installation.startHost("web-1");

  const shutDown = (runlevel) => {
    enterRunlevel(runlevel);
    return host.kill("SIGTERM");
  };
  const boot = () => {
    enterRunlevel("default");
    host.start();
  };
  return { host, shutDown, boot };
}
