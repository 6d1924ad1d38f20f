// Measures the speed and the memory of `strobe import prometheus`:
//
//   STROBE_PROGRAMS=target/release node perf/import.mjs [HOSTS] [HOURS]
//
// Each host has 500 series with a sample every 15 s, so the default of 50 hosts and 12 hours has 72 million samples.
// promtool writes the blocks once, into ~/.cache/strobe/import-blocks. `scripts/setup test` unpacks it.
import assert from "node:assert/strict";
import { appendFileSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { blockNames, launchImport } from "../tests/e2e/prometheus3/support/blocks.mjs";
import { instant, values } from "../tests/e2e/prometheus3/support/client.mjs";
import { HOUR_MS, sequence } from "../tests/e2e/prometheus3/support/float-data.mjs";
import { CACHE, Program, prometheusPath, startBroker, stopAll } from "../tests/e2e/prometheus3/support/servers.mjs";
import { seededRandom } from "../viz/web/test/random.mjs";

const SERIES_PER_HOST = 500;
const INTERVAL_MS = 15_000;
const BLOCK_MS = 2 * HOUR_MS;
/** From a value to the next, as in node_exporter: constants, rare events, bytes, CPU seconds and memory. */
const KINDS = [
  (value) => value,
  (value, random) => value + Number(random.below(50) === 0),
  (value, random) => value + random.below(1e6),
  (value, random) => Math.round(value * 100 + random.below(1500)) / 100,
  (value, random) => Math.abs(value + (random.below(201) - 100) * 4096),
];

const [hostCount = 50, hours = 12] = process.argv.slice(2).map(Number);
assert.ok(hostCount >= 1 && hours > 0 && hours % 2 === 0, "usage: import.mjs [HOSTS] [HOURS, an even number]");
const dir = join(CACHE, "import-blocks", `${hostCount}-hosts-${hours}h`);
if (!existsSync(dir)) await generateBlocks();
const blocks = blockNames(dir).map((name) => JSON.parse(readFileSync(join(dir, name, "meta.json"))));
const sampleCount = blocks.reduce((sum, block) => sum + block.stats.numSamples, 0);

// Cached blocks age, and must still be kept as raw samples.
const days = Math.ceil((Date.now() - blocks[0].minTime) / (24 * HOUR_MS)) + 1;
const strobe = await startBroker([`--set=broker.retention=${days}d`]);
try {
  console.table([await measure()]);
  const stored = `sum(count_over_time(node_metric_0[${hours + 2}h])) / count(node_metric_0)`;
  assert.deepEqual(await values(strobe, stored, instant(blocks.at(-1).maxTime)), [(hours * HOUR_MS) / INTERVAL_MS]);
} finally {
  await stopAll();
}

async function measure() {
  // The broker is this process's only child so far.
  const brokerPid = Number(readFileSync(`/proc/self/task/${process.pid}/children`, "utf8"));
  const startMs = performance.now();
  const command = launchImport(strobe, dir);

  // A process's peak cannot be read after its end.
  let commandMiB = 0;
  const timer = setInterval(() => {
    commandMiB = Math.max(commandMiB, peakMiB(command.child.pid));
  }, 20);
  command.child.on("exit", () => clearInterval(timer));
  await command.succeeded();

  const seconds = (performance.now() - startMs) / 1000;
  return {
    samples: sampleCount,
    seconds: Number(seconds.toFixed(1)),
    "samples/s": Math.round(sampleCount / seconds),
    "command peak MiB": commandMiB,
    "broker peak MiB": peakMiB(brokerPid),
  };
}

function peakMiB(pid) {
  return Math.round((readFileSync(`/proc/${pid}/status`, "utf8").match(/VmHWM:\s+(\d+)/)?.[1] ?? 0) / 1024);
}

/** promtool reads its whole input again for each block, so it gets one block's samples at a time. */
async function generateBlocks() {
  const partial = `${dir}.partial`;
  const input = join(partial, "samples.txt");
  rmSync(partial, { recursive: true, force: true });
  mkdirSync(partial, { recursive: true });

  const random = seededRandom(54);
  const hosts = sequence(hostCount, () => sequence(SERIES_PER_HOST, () => random.below(1e6)));
  const endMs = Math.floor(Date.now() / BLOCK_MS) * BLOCK_MS;
  for (let startMs = endMs - hours * HOUR_MS; startMs < endMs; startMs += BLOCK_MS) {
    console.log(`Writing the block from ${new Date(startMs).toISOString()}`);
    hosts.forEach((latest, host) => appendFileSync(input, hostLines({ host, latest, startMs, random })));
    appendFileSync(input, "# EOF\n");
    const args = ["tsdb", "create-blocks-from", "openmetrics", input, partial];
    await new Program(prometheusPath("promtool", 3), args).succeeded();
    rmSync(input);
  }
  renameSync(partial, dir);
}

/** Returns a host's samples for one block, and advances the values in `latest`. */
function hostLines({ host, latest, startMs, random }) {
  // Each target has its own phase, and some scrapes are a few milliseconds late.
  const offsetMs = () => 1 + ((host * 977) % 14_000) + (random.below(20) === 0 ? random.below(30) : 0);
  const times = sequence(BLOCK_MS / INTERVAL_MS, (at) => String((startMs + at * INTERVAL_MS + offsetMs()) / 1000));
  const lines = [];
  for (const time of times) {
    for (let index = 0; index < SERIES_PER_HOST; index++) {
      const metric = Math.floor(index / 4);
      latest[index] = KINDS[metric % KINDS.length](latest[index], random);
      lines.push(
        `node_metric_${metric}{device="d${index % 4}",instance="web-${host}:9100",job="node"} ${latest[index]} ${time}\n`,
      );
    }
  }
  return lines.join("");
}
