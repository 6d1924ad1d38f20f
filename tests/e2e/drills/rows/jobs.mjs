// A cron job fails, does not run, or cannot report.

import assert from "node:assert/strict";
import { ping, pingUrlIn } from "../../checks/support/pings.mjs";
import { firing, resolved } from "../support/timeline.mjs";

/** The rule's minute, and room for four evaluations. */
const JOB_FAILING_S = 120;
const GRACE_S = 10;

/** @type {import("../table.mjs").Row[]} */
export const JOB_ROWS = [
  {
    name: "job-is-missed",
    setups: ["strobe-1", "alertmanager-1"],
    minutes: 4,
    async run({ brokers: [broker] }, step) {
      const backup = await addJob(broker, "backup", "--every=1m");
      const cleanup = await addJob(broker, "cleanup", "--cron=* * * * *", "--zone=Europe/Berlin");
      const jobs = [backup, cleanup];
      await step("one job runs only once, and another never", () => backup.report(), {
        expect: jobs.map((job) => firing("CheckFailing", 60 + GRACE_S + JOB_FAILING_S, job.labels)),
      });

      const runRegularly = () => jobs.map((job) => setInterval(job.report, 5000));
      await step("both run", runRegularly, { expect: jobs.map((job) => resolved("CheckFailing", 270, job.labels)) });
    },
  },
  {
    name: "job-fails",
    setups: ["strobe-1", "strobe-3"],
    minutes: 3,
    async run({ brokers: [broker] }, step) {
      const backup = await addJob(broker, "backup", "--every=1d", "--label=team=shop");
      const labels = { ...backup.labels, team: "shop" };
      await step("a job exits with 3", () => backup.report(3), {
        expect: [firing("CheckFailing", JOB_FAILING_S, labels)],
      });
      await step("its next run succeeds", () => backup.report(), { expect: [resolved("CheckFailing", 270, labels)] });
    },
  },
  {
    name: "job-fails-once",
    setups: ["strobe-1"],
    minutes: 4,
    async run({ brokers: [broker] }, step) {
      const backup = await addJob(broker, "backup", "--every=1d");
      const failAndSucceed = async () => {
        await backup.report(3);
        await backup.report();
      };
      await step("a job exits with 3, and its next run succeeds at once", failAndSucceed, {
        expect: [{ ...firing("CheckFailing", JOB_FAILING_S, backup.labels), says: ["exit code 3"] }],
      });
      await step("no other run fails", () => {}, { expect: [resolved("CheckFailing", 270, backup.labels)] });
    },
  },
  {
    name: "job-cannot-report",
    setups: ["strobe-1"],
    minutes: 5,
    async run({ brokers: [broker] }, step) {
      const backup = await addJob(broker, "backup", "--every=2m");
      await step("a job runs", () => backup.report(), { lastsS: 105 });
      await step("the broker is down during its next run", () => broker.kill(), { lastsS: 30 });
      await step("the broker returns", () => broker.start(), { lastsS: 105 });
      await step("the job runs again", () => backup.report());
    },
  },
];

async function addJob(broker, name, ...flags) {
  const url = pingUrlIn(await broker.command("checks", "add", name, `--grace=${GRACE_S}s`, ...flags));
  return {
    labels: { instance: name, check: `job:${name}` },
    report: async (exitCode = 0) => assert.equal(await ping(`${url}/${exitCode}`), 200),
  };
}
