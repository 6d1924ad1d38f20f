// Turns a fault into a row that judges what the notification and "What changed?" give as its cause.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { query, range } from "../../prometheus3/support/client.mjs";
import { CauseHost, HOST } from "./cause-host.mjs";

/** Strobe compares with the time until 3 minutes before an alert, and the agent reads processes every 30 s. */
const CALM_S = 240;
const LEAD_MS = 3 * 60_000;
const BEST_ROW_COUNT = 3;

/**
 * @typedef {object} CauseDrill
 * @property {string} name
 * @property {(host: CauseHost) => unknown} [prepare] Runs before the agent starts. Its result is `prepared` below.
 * @property {(host: CauseHost, prepared: any, step: Function) => unknown} [prelude] Runs just before the fault.
 * @property {string} title What the fault is.
 * @property {(host: CauseHost, prepared: any) => unknown} fault
 * @property {import("./timeline.mjs").Expectation} alert
 * @property {RegExp} cause Must match a finding, or a line of a job's output.
 * @property {RegExp} [effects] Matches other findings that are due to the fault. Any further one blames an innocent.
 * @property {RegExp} [change] Must match one of the best rows, as `describeRows` writes them. The default is `cause`.
 * @property {string[]} [allowed] As for any row.
 * @property {{message?: string, changes?: string}} [knownMisses] Why Strobe does not find the cause there. Such a miss is
 *   printed, and does not fail the drill. Naming an innocent always does.
 */

/** @type {(drill: CauseDrill) => import("../table.mjs").Row} */
export const causeRow = (drill) => ({
  name: drill.name,
  setups: ["strobe-1"],
  minutes: 8,
  allowed: drill.allowed,
  async run(installation, step, check) {
    const host = new CauseHost(installation);
    await host.startBystanders();
    const prepared = await drill.prepare?.(host);
    await host.startAgent();

    await step("the host runs normally", () => {}, { lastsS: CALM_S });
    await drill.prelude?.(host, prepared, step);
    await step(drill.title, () => drill.fault(host, prepared), { expect: [drill.alert] });

    const isExpected = ({ alert }) => alert.status === "firing" && alert.labels.alertname === drill.alert.name;
    const delivery = installation.receiver.deliveries.findLast(isExpected);
    assert.ok(delivery, "there is no message to judge");
    const { message, changes } = drill.knownMisses ?? {};
    await check("the message names the cause", () => unlessKnown(message, () => checkCause(drill, delivery.cause)));
    await check("it names no innocent", () => checkInnocents(drill, delivery.cause));
    await check('"What changed?" has the cause in its best rows', () =>
      unlessKnown(changes, () => checkChanges(drill, host, delivery)),
    );
  },
});

async function unlessKnown(knownMiss, probe) {
  try {
    return await probe();
  } catch (error) {
    if (!knownMiss || !(error instanceof assert.AssertionError)) throw error;
    return `NO, because ${knownMiss}: ${error.message}`;
  }
}

function checkCause(drill, { findings = [], jobOutput = [] } = {}) {
  const lines = [...findings, ...jobOutput];
  const isNamed = lines.some((line) => drill.cause.test(line));
  assert.ok(isNamed, listed(lines));
  return listed(lines);
}

function checkInnocents({ cause, effects }, { findings = [] } = {}) {
  const innocents = findings.filter((finding) => !cause.test(finding) && !effects?.test(finding));
  assert.ok(innocents.length === 0, listed(innocents));
}

async function checkChanges(drill, host, { alert, cause }) {
  const link = new URLSearchParams(cause?.changesURL.split("?")[1]);
  const fromMs = Number(link.get("from") ?? Date.parse(alert.startsAt) - LEAD_MS);
  const toMs = Number(link.get("to") ?? Date.now());
  const report = await host.broker.get(`changes?from_ms=${fromMs}&to_ms=${toMs}&instance=${HOST}`);
  await saveEvidence(host, { alert, cause, report });

  const rows = describeRows(report.host);
  const rank = rows.findIndex((row) => (drill.change ?? drill.cause).test(row)) + 1;
  const details = `row ${rank || "none"} of ${rows.length}${listed(rows.slice(0, BEST_ROW_COUNT))}`;
  assert.ok(rank >= 1 && rank <= BEST_ROW_COUNT, details);
  return details;
}

/** Returns one line for each series, log stream and pattern, best first. */
function describeRows({ series, logs, patterns }) {
  const selector = ({ metric, labels: { instance: _instance, job: _job, ...labels } }) => {
    const pairs = Object.entries(labels).map((pair) => pair.join("="));
    return `${metric}{${pairs.join(",")}}`;
  };
  const rows = [
    ...series.map((row) => ({ ...row, text: selector(row) })),
    ...logs.map((row) => ({ ...row, text: `log of ${row.service_name}: ${row.example}` })),
    ...patterns.map((row) => ({ ...row, text: `pattern of ${row.service_name}: ${row.pattern}` })),
  ];
  rows.sort((first, second) => second.score - first.score);
  return rows.map(({ score, kind, text }) => `${score.toFixed(4)} ${kind} ${text}`);
}

/** The broker's disk ends with the drill, so what explains a miss is kept with the logs. */
async function saveEvidence({ broker, installation }, evidence) {
  const sinceStart = range(Math.round(performance.timeOrigin), Date.now(), 15_000);
  const services = await query(broker, '{__name__=~"strobe_service_.*"}', sinceStart);
  writeFileSync(join(installation.dir, "evidence.json"), JSON.stringify({ ...evidence, services }));
}

const listed = (lines) => lines.map((line) => `\n${" ".repeat(24)}${line}`).join("") || "nothing";
