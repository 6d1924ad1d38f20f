// File systems that a drill can fill, freeze and break. They are unmounted with its mount namespace.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { appendFileSync, mkdirSync, openSync, rmSync, statfsSync, truncateSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { onExit, system } from "./system.mjs";

export const MIB = 1 << 20;
/** The default of `broker.free_min`. */
export const FREE_MIN_BYTES = 256 * MIB;
/** It leaves room for copies, which keep twice `free_min` free. */
const DISK_BYTES = 1024 * MIB;
const FILE_SYSTEMS = {
  ext4: { mkfsArgs: ["-m", "0"], mountOptions: "errors=remount-ro" },
  xfs: { mkfsArgs: [], mountOptions: "defaults" },
};

/** A tmpfs. Default rules cover only that of /run, so the drill's agents raise no alert for a broker's disk. */
export class MemoryDisk {
  constructor(path) {
    this.path = path;
    mkdirSync(path, { recursive: true });
    system("mount", "-t", "tmpfs", "-o", `size=${DISK_BYTES}`, "drill", path);
  }

  /** Shrinks the disk, since filling it would take up to 1 GiB of memory in each drill. */
  leaveFree(bytes) {
    const { blocks, bfree, bsize } = statfsSync(this.path);
    this.remount(`size=${(blocks - bfree) * bsize + bytes}`);
  }

  fill() {
    this.leaveFree(4 * MIB);
    const write = () => writeFileSync(join(this.path, "filler"), Buffer.alloc(16 * MIB));
    assert.throws(write, { code: "ENOSPC" });
  }

  free() {
    rmSync(join(this.path, "filler"), { force: true });
    this.remount(`size=${DISK_BYTES}`);
  }

  remount(options) {
    system("mount", "-o", `remount,${options}`, this.path);
  }
}

/** A file system on a loop device, which the kernel detaches when the drill ends. */
export class LoopDisk {
  /** @param {keyof FILE_SYSTEMS} type */
  constructor(path, type = "ext4") {
    this.path = path;
    this.type = type;
    const image = `${path}.img`;
    mkdirSync(path);
    writeFileSync(image, "");
    truncateSync(image, DISK_BYTES);
    const { mkfsArgs, mountOptions } = FILE_SYSTEMS[type];
    system(`mkfs.${type}`, "-q", ...mkfsArgs, image);
    system("mount", "-o", `loop,${mountOptions}`, image, path);

    // While it is open, the device outlasts `unmount`.
    this.device = system("findmnt", "--noheadings", "--output=SOURCE", path).trim();
    openSync(this.device, "r");

    // The device keeps the image open. Without a name, it does not stay behind with the logs.
    rmSync(image);
  }

  /** Allocates without writing, so the sparse image stays small. */
  fill() {
    const filler = join(this.path, "filler");
    mkdirSync(filler);

    // Pending writes and deletions would give blocks back later.
    system("sync", "--file-system", this.path);
    const { bavail, bsize } = statfsSync(this.path);
    system("fallocate", "-l", String(bavail * bsize - MIB), join(filler, "large"));

    // Each directory takes one block at once, so these use up the very last.
    const takeBlocks = () => {
      for (let index = 0; ; index++) mkdirSync(join(filler, String(index)));
    };
    assert.throws(takeBlocks, { code: "ENOSPC" });
  }

  free() {
    rmSync(join(this.path, "filler"), { recursive: true });
  }

  /** Blocks every write until `thaw`. */
  freeze() {
    // It fails harmlessly if the drill has thawed the disk already.
    onExit(() => spawnSync("fsfreeze", ["--unfreeze", this.path]));
    system("fsfreeze", "--freeze", this.path);
  }

  thaw() {
    system("fsfreeze", "--unfreeze", this.path);
  }

  remount(options) {
    system("mount", "-o", `remount,${options}`, this.path);
  }

  mount(mode = "rw") {
    system("mount", "-o", `${mode},${FILE_SYSTEMS[this.type].mountOptions}`, this.device, this.path);
  }

  unmount() {
    system("umount", this.path);
  }

  /** Makes ext4 handle an error as it would a corrupt block: it aborts its journal, and refuses all writes. */
  causeError() {
    writeFileSync(`/sys/fs/ext4/${basename(this.device)}/trigger_fs_error`, "drill");
    assert.throws(() => writeFileSync(join(this.path, "probe"), ""), { code: "EROFS" });
  }

  /** After an error, ext4 cannot be remounted writable. */
  repair() {
    this.unmount();

    // 1 means that errors were corrected.
    const { status, stdout } = spawnSync("e2fsck", ["-p", this.device], { encoding: "utf8" });
    assert.ok(status === 0 || status === 1, stdout);
    this.mount();
  }

  /** Shuts XFS down, and returns the lines that the kernel has logged for that, without those of other devices. */
  shutDown() {
    const readLines = () => system("sh", "-c", 'dmesg | grep -F "XFS ($0)"', basename(this.device)).split("\n");
    const earlier = new Set(readLines());
    system("xfs_io", "-x", "-c", "shutdown", this.path);
    assert.throws(() => writeFileSync(join(this.path, "probe"), ""), { code: "EIO" });

    const added = readLines().filter((line) => !earlier.has(line));
    return added.map((line) => `${line.replace(/^\[.*?\] /, "")}\n`).join("");
  }

  /** Makes the superblock read-only while the mount stays `rw`, as older kernels do after an error. */
  protectSuperblock() {
    const other = `${this.path}-bound`;
    mkdirSync(other);
    system("mount", "--bind", this.path, other);
    system("mount", "-o", "remount,ro", other);
    system("umount", other);
  }
}

/** An /etc/fstab that only the drill's mount namespace sees. It begins empty. */
export class Fstab {
  #file;

  constructor(dir) {
    this.#file = join(dir, "fstab");
    writeFileSync(this.#file, "");
    system("mount", "--bind", this.#file, "/etc/fstab");
  }

  /** @param {LoopDisk} disk */
  add({ device, path, type }, options = "defaults") {
    appendFileSync(this.#file, `${device} ${path} ${type} ${options} 0 2\n`);
  }
}
