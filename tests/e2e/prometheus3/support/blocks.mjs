// Writes TSDB blocks with promtool, and imports them.

import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sequence } from "./float-data.mjs";
import { Program, programPath, prometheusPath, temporaryDir } from "./servers.mjs";

export const BLOCK_SAMPLES = 240;

/** Writes a block for each of the whole hours, with one series `level` that counts up. Returns their directory. */
export async function writeBlocks(hoursMs, version = 3) {
  const dir = temporaryDir();
  const input = join(temporaryDir(), "samples.txt");
  const lines = hoursMs.flatMap((hourMs) =>
    sequence(BLOCK_SAMPLES, (at) => `level{job="tank"} ${at} ${hourMs / 1000 + at * 15 + 1}\n`),
  );
  writeFileSync(input, `${lines.join("")}# EOF\n`);
  const args = ["tsdb", "create-blocks-from", "openmetrics", input, dir];
  await new Program(prometheusPath("promtool", version), args).succeeded();
  return dir;
}

/** Returns the blocks' names in the order of their creation. */
export const blockNames = (dir) =>
  readdirSync(dir)
    .filter((name) => /^\w{26}$/.test(name))
    .sort();

const resumeCache = temporaryDir();

/** Imports through the state directory if the broker has one, and otherwise over HTTP. */
export function launchImport(broker, dir, ...flags) {
  const target = broker.state ? ["--dir", broker.state] : ["--url", broker.url];
  return new Program(programPath("strobe"), ["import", "prometheus", dir, ...target, ...flags], {
    env: { XDG_CACHE_HOME: resumeCache },
  });
}
