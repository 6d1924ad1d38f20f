// Runs the system's tools, and undoes what would outlast a drill's namespaces.

import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";

/** Returns the program's output, and throws if it fails. */
export const system = (program, ...args) => execFileSync(program, args, { encoding: "utf8", stdio: "pipe" });

/** Returns the command for a Python script of this directory. These make the system calls that Node.js lacks. */
export const python = (script, ...args) => ["python3", fileURLToPath(new URL(script, import.meta.url)), ...args];

/** Returns the command that runs another as `user`, which is a name or a uid, in a group without rights. */
export const asUser = (user, ...command) => [
  "setpriv",
  `--reuid=${user}`,
  "--regid=65534",
  "--clear-groups",
  ...command,
];

/**
 * Runs `undo` when the drill ends, also on an error or a signal: process-kit.mjs turns those into an exit.
 * It runs before the programs are killed, because one that waits for a frozen disk cannot die.
 */
export function onExit(undo) {
  process.prependListener("exit", undo);
}
for (const signal of ["SIGHUP", "SIGQUIT"]) process.on(signal, () => process.exit(130));
