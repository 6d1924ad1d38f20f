// An import says beforehand what the retention will roll up or drop, and repeating it doubles no rollup.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, before, test } from "node:test";
import { BLOCK_SAMPLES, launchImport, writeBlocks } from "./support/blocks.mjs";
import { instant, values } from "./support/client.mjs";
import { HOUR_MS, START_MS } from "./support/float-data.mjs";
import { startBroker, stopAll, until } from "./support/servers.mjs";

const RETENTION = ["retention=1d", "minute_retention=3d", "hour_retention=6d"].map((it) => `--set=broker.${it}`);
/** One hour each that is dropped, rolled up to an hour, rolled up to minutes, and kept. */
const HOURS_MS = [192, 120, 60, 4].map((hours) => START_MS - hours * HOUR_MS);

let dir;
before(async () => {
  dir = await writeBlocks(HOURS_MS);
});
afterEach(stopAll);

test("without --yes, it prints the plan and imports nothing", async () => {
  const strobe = await startBroker(RETENTION);
  const plan = await launchImport(strobe, dir, "--dry-run", "--yes").succeeded();
  for (const fate of ["dropped", "rolled up to 1 hour", "rolled up to 1 minute", "kept as they are"]) {
    assert.match(plan, new RegExp(` ${BLOCK_SAMPLES} +${fate}`));
  }

  const { code, output } = await launchImport(strobe, dir).ended;
  assert.equal(code, 1);
  assert.match(output, /nothing was imported.*--yes/);
  assert.deepEqual(await byBlock(strobe, "count"), [0, 0, 0, 0]);
});

test("samples beyond the raw retention count once, however often they are imported", async () => {
  const strobe = await startBroker(RETENTION);
  const sum = (BLOCK_SAMPLES * (BLOCK_SAMPLES - 1)) / 2;
  const assertStoredOnce = async () => {
    assert.deepEqual(await byBlock(strobe, "count"), [0, BLOCK_SAMPLES, BLOCK_SAMPLES, BLOCK_SAMPLES]);
    assert.deepEqual(await byBlock(strobe, "sum"), [0, sum, sum, sum]);
  };
  // The second import reaches the hours only when a day is due, which depends on the time of day.
  for (const level of ["hour", "min"]) {
    const earlier = segments(strobe, level);
    await launchImport(strobe, dir, "--yes").succeeded();
    await assertStoredOnce();
    await strobe.kill("SIGTERM");
    await strobe.restart();
    await until("the samples are rolled up", () => segments(strobe, level).some((name) => !earlier.includes(name)));
    await assertStoredOnce();
  }
});

test("--end leaves out the later samples", async () => {
  const strobe = await startBroker(["--set=broker.retention=30d"]);
  await launchImport(strobe, dir, "--end", new Date(HOURS_MS[1] + HOUR_MS / 2).toISOString()).succeeded();
  assert.deepEqual(await byBlock(strobe, "count"), [BLOCK_SAMPLES, BLOCK_SAMPLES / 2, 0, 0]);
});

function segments(strobe, level) {
  return readdirSync(join(strobe.state, "store/segments")).filter(
    (name) => name.startsWith(level) && name.endsWith(".seg"),
  );
}

function byBlock(strobe, what) {
  const total = (hourMs) => values(strobe, `${what}_over_time(level[12h])`, instant(hourMs + 3 * HOUR_MS));
  return Promise.all(HOURS_MS.map(async (hourMs) => (await total(hourMs))[0] ?? 0));
}
