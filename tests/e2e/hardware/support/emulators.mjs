// Starts QEMU and OpenIPMI's simulator from the directory in which `scripts/setup hardware` unpacks them.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { Program } from "../../../../viz/web/test/process-kit.mjs";

export const CACHE = join(process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache"), "strobe");
const ROOT = join(CACHE, "emulators");
const TRIPLET = process.arch === "arm64" ? "aarch64-linux-gnu" : "x86_64-linux-gnu";

export const FIRMWARE_DIRS = [join(ROOT, "usr/share/seabios"), join(ROOT, "usr/share/qemu")];

export function startEmulator(name, args, options) {
  assert.ok(existsSync(ROOT), `${ROOT} is missing; run \`scripts/setup hardware\``);
  const libraries = join(ROOT, "usr/lib", TRIPLET);
  const env = {
    LD_LIBRARY_PATH: `${libraries}:${join(ROOT, "lib", TRIPLET)}`,
    QEMU_MODULE_DIR: join(libraries, "qemu"),
  };
  return new Program(join(ROOT, "usr/bin", name), args, { ...options, env });
}
