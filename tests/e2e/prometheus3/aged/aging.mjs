// Loads the history into brokers, and has their maintenance seal, roll up and expire it.
//
// A file expires as a whole, so the history is written in eras, and a restart seals each era into its own files:
//
//   121 days ago ── hours ── 90 days ago ── minutes, or spare raw samples ── 7 days ago ── raw ── 1 day ago ── head

import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { query } from "../support/client.mjs";
import { sequence } from "../support/float-data.mjs";
import { encode, postWrite, snappy } from "../support/remote-write.mjs";
import { startBroker, startCluster, until, untilBalanced } from "../support/servers.mjs";
import { DAY_MS, daysAgo, END_MS, HOUR_MS, MINUTE_RETENTION_DAYS, RAW_RETENTION_DAYS } from "./timeline.mjs";

/** Rolling up an era takes half a minute on an idle machine. */
const POLLING = { timeoutMs: 240_000, intervalMsMax: 200 };
/** So many instances reach every broker of a cluster. */
const MARKER_INSTANCES = 48;

/** Starts the brokers of a setup, and returns them once the history has aged. */
export async function startAgedBrokers({ brokerCount, args, tiers }, history, rules) {
  const brokers =
    brokerCount === 1 ? [await startBroker(args, { rules })] : await startCluster(args, { rules }, brokerCount);
  const writeEra = async (fromMs, toMs) => {
    const days = history.filter(({ endMs }) => endMs > fromMs && endMs <= toMs);
    for (const [index, { body }] of days.entries()) await send(brokers[index % brokerCount], body);
    await send(brokers[0], markers(toMs - 1));
  };

  // A broker rolls up what follows its newest rollup in one job an hour, which takes minutes for this history. But it
  // rolls up all that precedes it in a single job, along with the next window that is due. With the newest rollup
  // in the day before yesterday (UTC), an hour and a day are due after every restart. Just after midnight, yesterday
  // is not due yet, so the days are counted from an hour ago.
  const markerMs = Math.floor((END_MS - HOUR_MS) / DAY_MS) * DAY_MS - DAY_MS - 1;
  await writeFiles(brokers, "hour", () => send(brokers[0], markers(markerMs, "rollup_marker")));

  // Spare raw samples are rolled up too. Otherwise they might stay only because they cannot go yet.
  await writeFiles(brokers, "hour", () => writeEra(-Infinity, daysAgo(MINUTE_RETENTION_DAYS)));
  await writeFiles(brokers, "hour", () => writeEra(daysAgo(MINUTE_RETENTION_DAYS), daysAgo(RAW_RETENTION_DAYS)));
  await writeFiles(brokers, "raw", () => writeEra(daysAgo(RAW_RETENTION_DAYS), daysAgo(1)));
  await writeEra(daysAgo(1), END_MS);

  const hasExpired = (horizon) => horizon.rawFromMs >= tiers.rawFromMs && horizon.minutesFromMs >= tiers.minutesFromMs;
  await waitForStores(brokers, "the old files have expired", (broker) => hasExpired(horizonOf(broker)));

  // After a restart, answers rightly warn until each broker has compared its disk with its copy.
  for (const broker of brokers) {
    const hasStarted = async () => !(await query(broker, "count(era_marker)")).warnings?.length;
    await until("answers have no warning", hasStarted, POLLING);
  }
  return brokers;
}

/** Returns the times after which a broker has all raw samples, and at least minutes. */
export function horizonOf(broker) {
  const path = join(broker.state, "store/segments/horizon");
  if (!existsSync(path)) return { rawFromMs: -Infinity, minutesFromMs: -Infinity };
  const [rawMs, minutesMs] = readFileSync(path, "utf8").split(" ").map(Number);

  // Minutes may be dropped where spare raw samples stay.
  return { rawFromMs: rawMs - 1, minutesFromMs: Math.min(minutesMs, rawMs) - 1 };
}

/** Sends a request. Like Prometheus, it retries while a broker of the cluster is not connected yet. */
export async function send(server, body) {
  const isAccepted = async () => {
    const response = await postWrite(server, body, 1, "snappy");
    assert.ok([204, 503].includes(response.status), response.body);
    return response.status === 204;
  };
  await until("a write gets status 204 instead of 503", isAccepted, POLLING);
}

/** Returns a request that gives every broker a sample at `atMs`, so that its files end there. */
function markers(atMs, name = "era_marker") {
  const series = sequence(MARKER_INSTANCES, (index) => ({
    labels: { __name__: name, job: "markers", instance: `marker-${index}` },
    samples: [[atMs, 1]],
  }));
  return snappy(encode(series, 1));
}

/** All brokers stop together, so that none takes over the data of another. */
async function restart(brokers) {
  await Promise.all(brokers.map((broker) => broker.kill("SIGTERM")));
  await Promise.all(brokers.map((broker) => broker.restart()));
  if (brokers.length > 1) await untilBalanced(brokers);
}

/** Calls `write`, restarts the brokers, and waits until each has a new file of `level`. */
async function writeFiles(brokers, level, write) {
  const filesOfLevel = (broker) =>
    segmentNames(broker).filter((name) => name.startsWith(level) && name.endsWith(".seg"));
  const earlier = new Map(brokers.map((broker) => [broker, filesOfLevel(broker)]));
  await write();
  await restart(brokers);
  await waitForStores(brokers, `there is a new ${level} file`, (broker) =>
    filesOfLevel(broker).some((name) => !earlier.get(broker).includes(name)),
  );
}

async function waitForStores(brokers, what, isReady) {
  await until(what, () => brokers.every(isReady), POLLING).catch((error) => {
    const stores = brokers.map((broker) => `${JSON.stringify(horizonOf(broker))} ${segmentNames(broker)}`);
    assert.fail(`${error.message}:\n${stores.join("\n")}`);
  });
}

const segmentNames = (broker) => readdirSync(join(broker.state, "store/segments"));
