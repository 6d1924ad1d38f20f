// The wear of an eMMC, read from a fake sysfs.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Program, programPath, temporaryDir } from "../../../viz/web/test/process-kit.mjs";

/** Returns the agent's eMMC metrics for a sysfs whose `mmcblk0` has these files. */
async function wearMetrics(files) {
  const sysfs = temporaryDir();
  const device = join(sysfs, "block/mmcblk0/device");
  mkdirSync(device, { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(device, name), `${text}\n`);

  const output = await new Program(programPath("strobe-agent"), ["--once", "--sysfs", sysfs]).succeeded();
  return output.match(/^strobe_mmc_.*/gm)?.sort() ?? [];
}

test("an eMMC reports its wear and its reserved blocks", async () => {
  assert.deepEqual(await wearMetrics({ life_time: "0x09 0x02", pre_eol_info: "0x01" }), [
    'strobe_mmc_life_used_ratio{device="mmcblk0",type="a"} 0.8',
    'strobe_mmc_life_used_ratio{device="mmcblk0",type="b"} 0.1',
    'strobe_mmc_pre_eol_level{device="mmcblk0"} 0',
  ]);
});

test("an SD card, which has no estimate, reports nothing", async () => {
  assert.deepEqual(await wearMetrics({ type: "SD" }), []);
});
