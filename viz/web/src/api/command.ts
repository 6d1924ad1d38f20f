// The `strobe` commands that pages print.

import { account } from "./account";

/**
 * Returns a command that works in a shell on the broker's machine, where the program may not be on the PATH, and its
 * state may not be in the default folder. `args` must already be quoted for the shell.
 */
export function strobeCommand(args: string): string {
  const { program, flags } = account().command ?? { program: "strobe", flags: "" };
  return [program, args, flags].filter(Boolean).join(" ");
}
