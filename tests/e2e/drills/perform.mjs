// Performs one row in one setup, and prints its timeline. Usage: perform.mjs TABLE_URL ROW SETUP DIR

import assert from "node:assert/strict";
import { networkInterfaces } from "node:os";
import { Installation } from "./support/installation.mjs";
import { Timeline } from "./support/timeline.mjs";

// A drill mounts file systems, replaces /etc/fstab and changes the firewall.
const isIsolated = process.pid === 1 && Object.keys(networkInterfaces()).length === 0;
assert.ok(isIsolated, "start drills with tests/e2e/drills/run");

const [table, name, setup, dir] = process.argv.slice(2);
const { SETUPS, TABLE } = await import(table);
const row = TABLE.find((candidate) => candidate.name === name);
const timeline = new Timeline(row.allowed ?? [], { isEmulated: SETUPS[setup].isEmulated, strict: row.strict });
const installation = new Installation(dir, { ...SETUPS[setup], ...row.options }, timeline);

try {
  await installation.start();
  await row.run(installation, timeline.step.bind(timeline), timeline.check.bind(timeline));
} catch (error) {
  timeline.fail(error.stack);
}
process.exit(timeline.hasFailed ? 1 : 0);
