// A file system of a monitored host fails, or is not mounted as fstab says.

import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { join } from "node:path";
import { Fstab, LoopDisk } from "../support/disks.mjs";
import { python } from "../support/system.mjs";
import { firing, resolved } from "../support/timeline.mjs";

const WEB_1 = { instance: "web-1" };
const MINUTE_S = 60;
const FUSE_SUPER_MAGIC = 0x65735546;
const labelsOf = ({ path }) => ({ ...WEB_1, mountpoint: path });

/** @type {import("../table.mjs").Row[]} */
export const MOUNT_ROWS = [
  {
    name: "mount-hangs",
    setups: ["strobe-1"],
    minutes: 21,
    strict: ["MountUnresponsive"],
    async run(installation, step) {
      await installation.startHost("web-1");
      const share = await mountFuse(installation, "share");
      await mountFuse(installation, "neighbour");

      // A brief error of the neighbour counts only if it worked 10 minutes earlier.
      await step("2 FUSE mounts are healthy", () => {}, { lastsS: 10 * MINUTE_S });
      await step("the server of one gets SIGSTOP", () => share.server.pause(), {
        expect: [firing("MountUnresponsive", 7 * MINUTE_S, labelsOf(share))],
        lastsS: 8 * MINUTE_S,
      });
      await step("it continues", () => share.server.resume(), {
        expect: [resolved("MountUnresponsive", 300, labelsOf(share))],
      });
    },
  },
  {
    name: "mount-hangs-at-start",
    setups: ["strobe-1"],
    minutes: 8,
    strict: ["MountUnresponsive"],
    async run(installation, step) {
      const share = await startFuse(installation, "share");
      await startFuse(installation, "neighbour");
      share.server.pause();

      await step("the agent starts while one of 2 FUSE mounts hangs", () => installation.startHost("web-1"), {
        expect: [firing("MountUnresponsive", 7 * MINUTE_S, labelsOf(share))],
      });
      await step("its server continues", () => share.server.resume(), {
        expect: [resolved("MountUnresponsive", 300, labelsOf(share))],
      });
    },
  },
  {
    name: "ext4-error",
    setups: ["strobe-1"],
    minutes: 8,
    async run(installation, step) {
      const disk = new LoopDisk(join(installation.dir, "data"));
      await installation.startHost("web-1");

      await step("an error makes a file system read-only", () => disk.causeError(), {
        expect: [firing("FilesystemReadOnly", 270, labelsOf(disk))],
      });
      await step("it is repaired", () => disk.repair(), {
        expect: [resolved("FilesystemReadOnly", 300, labelsOf(disk))],
      });
    },
  },
  {
    name: "xfs-shuts-down",
    setups: ["strobe-1"],
    minutes: 3,
    async run(installation, step) {
      const disk = new LoopDisk(join(installation.dir, "data"), "xfs");

      // The drill writes kern.log as a syslog daemon would. With --kmsg, the agent would see other drills' errors too.
      const kernelLog = join(installation.dir, "kern.log");
      writeFileSync(kernelLog, "");
      await installation.startHost("web-1", { args: ["--logs", kernelLog] });

      // The alert keeps firing for a day, so the drill ends without a repair.
      await step("XFS shuts down", () => appendFileSync(kernelLog, disk.shutDown()), {
        expect: [firing("FilesystemShutDown", 90, WEB_1)],
        lastsS: 2 * MINUTE_S,
      });
    },
  },
  {
    name: "not-mounted",
    setups: ["strobe-1"],
    minutes: 12,
    strict: ["FilesystemNotMounted"],
    async run(installation, step) {
      const fstab = new Fstab(installation.dir);
      for (const option of ["noauto", "nofail", "x-systemd.automount"]) {
        fstab.add(createUnmounted(installation, option), `defaults,${option}`);
      }
      fstab.add(new LoopDisk(join(installation.dir, "mounted")));
      const disk = createUnmounted(installation, "data");
      await installation.startHost("web-1");

      await step("fstab gains a file system that is not mounted", () => fstab.add(disk), {
        expect: [firing("FilesystemNotMounted", 7 * MINUTE_S, labelsOf(disk))],
      });
      await step("it is mounted", () => disk.mount(), {
        expect: [resolved("FilesystemNotMounted", 300, labelsOf(disk))],
      });
    },
  },
  {
    name: "mounted-read-only",
    setups: ["strobe-1"],
    minutes: 9,
    strict: ["FilesystemNotMounted"],
    async run(installation, step) {
      const disk = createUnmounted(installation, "data");
      new Fstab(installation.dir).add(disk);
      await installation.startHost("web-1");

      await step("a file system of fstab is not mounted yet", () => {}, { lastsS: MINUTE_S });
      await step("it is mounted read-only", () => disk.mount("ro"), {
        expect: [firing("FilesystemReadOnly", 270, labelsOf(disk))],
      });
      await step("it is remounted writable", () => disk.remount("rw"), {
        expect: [resolved("FilesystemReadOnly", 300, labelsOf(disk))],
      });
    },
  },
  {
    name: "backup-disk-protected",
    setups: ["strobe-1"],
    minutes: 8,
    async run(installation, step) {
      const [listed, unlisted] = ["listed", "unlisted"].map((name) => new LoopDisk(join(installation.dir, name)));
      new Fstab(installation.dir).add(listed, "ro");
      await installation.startHost("web-1");

      await step("2 backup disks are writable", () => {}, { lastsS: 2 * MINUTE_S });
      const protect = () => {
        listed.remount("ro");
        unlisted.remount("ro");
      };
      await step("they are remounted read-only", protect, { lastsS: 6 * MINUTE_S });
    },
  },
];

/** Returns the mount's `path` and `server`, once the agent has found it healthy. */
async function mountFuse(installation, name) {
  const mount = await startFuse(installation, name);
  await installation.untilStored(`node_filesystem_device_error{mountpoint="${mount.path}"} == 0`);
  return mount;
}

async function startFuse(installation, name) {
  const path = join(installation.dir, name);
  mkdirSync(path);
  const server = installation.startDaemon(name, python("fuse-server.py", path));
  await server.waitUntil(`${name} is mounted`, async () => (await statfs(path)).type === FUSE_SUPER_MAGIC);
  return { path, server };
}

function createUnmounted(installation, name) {
  const disk = new LoopDisk(join(installation.dir, name));
  disk.unmount();
  return disk;
}
