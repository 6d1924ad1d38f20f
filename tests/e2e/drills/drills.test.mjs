// Runs the selected drills concurrently, each as one test in its own process.

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { Program } from "../../../viz/web/test/process-kit.mjs";
import { BrokerBudget } from "./support/budget.mjs";

const PERFORM = fileURLToPath(new URL("perform.mjs", import.meta.url));
/** In its own PID namespace, a drill's agents see its mounts, and none of its processes can outlive it. */
const UNSHARE = ["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child=SIGTERM"];
/** An idle debug build takes up to 4 % of a core. On two cores, 80 of them starve each other into elections. */
const BROKERS_MAX = Number(process.env.STROBE_DRILL_BROKERS ?? 30);
/** A drill is killed after twice its usual time, but no sooner than this. */
const DRILL_MINUTES_MAX = 25;

const { values: flags, positionals: words } = parseArgs({
  options: { quick: { type: "boolean" }, list: { type: "boolean" }, table: { type: "string" } },
  allowPositionals: true,
});
const table = flags.table ? pathToFileURL(flags.table).href : new URL("table.mjs", import.meta.url).href;
const { SETUPS, TABLE } = await import(table);
const drills = selectDrills();
const budget = new BrokerBudget(BROKERS_MAX);

if (flags.list) {
  for (const { name } of drills) console.log(name);
} else {
  describe("drills", { concurrency: true }, () => {
    for (const drill of drills) test(drill.name, () => budget.run(SETUPS[drill.setup].brokers, () => perform(drill)));
  });
}

/** A setup among the arguments narrows the rows that are named, or all rows if none is. */
function selectDrills() {
  const all = TABLE.flatMap((row) => row.setups.map((setup) => ({ row, setup, name: `${row.name}/${setup}` })));
  const setups = words.filter((word) => word in SETUPS);
  const names = words.filter((word) => !(word in SETUPS));
  const isNamed = (drill, name) => name === drill.row.name || name === drill.name;

  const unknown = names.find((name) => !all.some((drill) => isNamed(drill, name)));
  if (unknown) throw new Error(`no drill is named ${unknown}; see --list`);

  const selected = all
    .filter((drill) => names.length === 0 || names.some((name) => isNamed(drill, name)))
    .filter((drill) => setups.length === 0 || setups.includes(drill.setup))
    .filter((drill) => !flags.quick || drill.row.quick === drill.setup);
  if (selected.length === 0) throw new Error("the arguments select no drill; see --list");

  // The longest start first, so that the run does not end with one of them alone.
  return selected.sort((first, second) => second.row.minutes - first.row.minutes);
}

async function perform({ row, setup, name }) {
  const dir = mkdtempSync(join(tmpdir(), `strobe-drill-${row.name}-${setup}-`));
  const logFile = join(dir, "drill.log");
  const command = [process.execPath, PERFORM, table, row.name, setup, dir];
  const program = new Program("unshare", [...UNSHARE, ...command], { logFile });

  // `unshare` ignores SIGTERM. When it is killed, the drill gets SIGTERM and cleans up.
  const timer = setTimeout(() => program.kill(), Math.max(DRILL_MINUTES_MAX, 2 * row.minutes) * 60_000);
  const { code } = await program.ended;
  clearTimeout(timer);

  const timeline = readFileSync(logFile, "utf8");
  console.log(`${name}: ${code === 0 ? "passed" : "FAILED"}\n${timeline}`);
  if (code !== 0) {
    const problems = timeline.split("\n").filter((line) => line.includes("PROBLEM"));
    throw new Error([`the logs are in ${dir}`, ...problems].join("\n"));
  }
  rmSync(dir, { recursive: true });
}
