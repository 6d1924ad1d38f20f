// Debian's blackbox_exporter, which `scripts/setup test` installs.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { freeAddress, Program, temporaryDir } from "../../../../viz/web/test/process-kit.mjs";

export const BLACKBOX = "prometheus-blackbox-exporter";

/** `modules` is that section of blackbox.yml, as an object. */
export async function startBlackbox(modules) {
  const address = await freeAddress("tcp");
  const file = join(temporaryDir(), "blackbox.yml");
  writeFileSync(file, JSON.stringify({ modules }));
  const program = new Program(BLACKBOX, [`--config.file=${file}`, `--web.listen-address=${address}`]);
  try {
    await program.waitUntil("blackbox_exporter listens", () => program.output().includes("Listening on"));
  } catch (error) {
    // A test beside this one may have taken the port meanwhile.
    if (/in use/.test(error.message)) return startBlackbox(modules);
    throw error;
  }

  /** Runs a probe. Returns the values of its series without labels, by name. */
  const probe = async (module, target) => {
    const response = await fetch(`http://${address}/probe?${new URLSearchParams({ module, target })}`);
    const samples = [...(await response.text()).matchAll(/^(\w+) (\S+)$/gm)];
    return Object.fromEntries(samples.map(([, name, value]) => [name, Number(value)]));
  };
  return { address, probe };
}
