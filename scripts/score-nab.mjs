#!/usr/bin/env node
// Rates `strobe score` on the Numenta Anomaly Benchmark, whose series and labels are Numenta's.
//
//   scripts/score-nab.mjs NAB_CHECKOUT [STROBE]
//
// Points are those of the benchmark's standard profile: 0 for never raising an alarm, 100 for one at the start of
// each labelled window and none elsewhere.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const THRESHOLDS = [0.33, 0.36, 0.4, 0.42, 0.44, 0.48, 0.56];
const FALSE_ALARM_COST = 0.11;

/** What an alarm is worth at a distance from a window's end, in window lengths: near 1 early, -1 long after. */
const worth = (distance) => (distance > 3 ? -1 : -Math.tanh(2.5 * distance));

function scoreSeries(strobe, path, labelled) {
  const table = execFileSync(strobe, ["score", path], { encoding: "utf8", maxBuffer: 1 << 26 });
  const rows = table
    .trim()
    .split("\n")
    .slice(1)
    .map((line) => line.split(","));
  const rowAt = (time) => rows.findIndex((row) => time.startsWith(row[0]));
  const windows = labelled.map(([from, to]) => ({ first: rowAt(from), last: rowAt(to) }));
  return { scores: rows.map((row) => Number(row.at(-1))), windows };
}

function rawPoints({ scores, windows }, threshold) {
  // A detector may learn from the beginning of a series without being judged.
  const judgedFrom = Math.min(Math.floor(0.15 * scores.length), 750);
  const alarms = [...scores.keys()].filter((row) => judgedFrom <= row && threshold <= scores[row]);

  let points = 0;
  for (const { first, last } of windows) {
    const earliest = alarms.find((row) => first <= row && row <= last);
    points += earliest === undefined ? -1 : worth((earliest - last - 1) / (last - first + 1)) / worth(-1);
  }
  for (const row of alarms) {
    const window = windows.findLast(({ first }) => first <= row);
    if (window && row <= window.last) continue;
    points += FALSE_ALARM_COST * (window ? worth((row - window.last) / (window.last - window.first)) : -1);
  }
  return points;
}

const [checkout, strobe = "target/release/strobe"] = process.argv.slice(2);
if (!checkout) {
  console.error("usage: scripts/score-nab.mjs NAB_CHECKOUT [STROBE]; the checkout is of github.com/numenta/NAB");
  process.exit(2);
}

const labels = JSON.parse(readFileSync(join(checkout, "labels/combined_windows.json"), "utf8"));
const all = Object.entries(labels).map(([name, windows]) => scoreSeries(strobe, join(checkout, "data", name), windows));
const windowCount = all.flatMap(({ windows }) => windows).length;

console.log(`${all.length} series, ${windowCount} labelled windows\nthreshold  points`);
for (const threshold of THRESHOLDS) {
  const raw = all.reduce((sum, series) => sum + rawPoints(series, threshold), 0);
  console.log(`${threshold.toFixed(2)}       ${((50 * (raw + windowCount)) / windowCount).toFixed(1)}`);
}
