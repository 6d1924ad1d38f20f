// Finds the static programs that `make test-cross` builds. ARCHS selects processors, such as ARCHS="armv7 riscv64".

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));
const EMULATORS = { armv7: "qemu-arm", aarch64: "qemu-aarch64", riscv64: "qemu-riscv64", x86_64: "qemu-x86_64" };

export const ARCHS = process.env.ARCHS?.match(/\S+/g) ?? Object.keys(EMULATORS);
for (const arch of ARCHS) assert.ok(arch in EMULATORS, `ARCHS has ${arch}; choose from ${Object.keys(EMULATORS)}`);

/** Returns the options of a test that needs this processor. */
export const onlyFor = (arch) => ({ skip: !ARCHS.includes(arch) && `ARCHS does not have ${arch}` });

export function staticProgram(arch, name) {
  const path = resolve(ROOT, process.env.CARGO_TARGET_DIR ?? "target", "static", arch, name);
  assert.ok(existsSync(path), `${path} is missing; run \`make test-cross\``);
  return path;
}

/** Returns the command that runs a static program: under qemu-user, unless it is for this machine. */
export function commandFor(arch, name) {
  const path = staticProgram(arch, name);
  return arch === "x86_64" && process.arch === "x64" ? [path] : [EMULATORS[arch], path];
}

/** Returns a number from a text such as /proc/meminfo or /proc/PID/status. */
export const kibibytesOf = (text, name) => Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(text)[1]);

export const residentKibibytes = (program) =>
  kibibytesOf(readFileSync(`/proc/${program.child.pid}/status`, "utf8"), "VmRSS");
