// File systems that a drill can fill, freeze and make read-only. They are unmounted with its mount namespace.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, statfsSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onExit, system } from "./system.mjs";

export const MIB = 1 << 20;
/** The default of `broker.free_min`. */
export const FREE_MIN_BYTES = 256 * MIB;
/** It leaves room for copies, which keep twice `free_min` free. */
const DISK_BYTES = 1024 * MIB;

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

/** ext4 on a loop device, which the kernel detaches when it is unmounted. */
export class LoopDisk {
  constructor(path) {
    this.path = path;
    const image = `${path}.img`;
    mkdirSync(path);
    writeFileSync(image, "");
    truncateSync(image, DISK_BYTES);
    system("mkfs.ext4", "-q", "-m", "0", image);
    system("mount", "-o", "loop", image, path);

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

  /** Makes the superblock read-only while the mount stays `rw`, as the kernel does after an error. */
  protectSuperblock() {
    const other = `${this.path}-bound`;
    mkdirSync(other);
    system("mount", "--bind", this.path, other);
    system("mount", "-o", "remount,ro", other);
    system("umount", other);
  }

  /** Makes this the only entry of /etc/fstab, within the drill's mount namespace. */
  listInFstab() {
    const device = system("findmnt", "--noheadings", "--output=SOURCE", this.path).trim();
    const fstab = `${this.path}.fstab`;
    writeFileSync(fstab, `${device} ${this.path} ext4 defaults 0 2\n`);
    system("mount", "--bind", fstab, "/etc/fstab");
  }
}
