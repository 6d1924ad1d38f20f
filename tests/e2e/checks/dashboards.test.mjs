// A job must raise no alarm when only the dashboard to which it reports is down, and the leader is up.

import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  freeAddress,
  Program,
  programPath,
  startBroker,
  startCluster,
  stopAll,
  temporaryDir,
  until,
} from "../prometheus3/support/servers.mjs";
import { isDown, untilListed } from "./support/checks.mjs";
import { addJob } from "./support/jobs.mjs";
import { ping, urlAt } from "./support/pings.mjs";

/** The outage has to be noticed within the grace. */
const SCHEDULE = { every: "1s", grace: "12s" };
const OVERDUE_MS = 16_000;

after(stopAll);

describe("a job is excused", { concurrency: true }, () => {
  test("while a separate strobe-viz is down", async () => {
    const broker = await startBroker();
    const viz = await startViz(broker);
    const url = await reportOnce(broker, "excused", viz);

    await viz.kill("SIGTERM");
    await sleep(OVERDUE_MS);
    await assertExcusedUntilRestart(broker, viz, url);
  });

  test("while the follower that took its last report is down", async () => {
    const cluster = await startCluster([], {}, 3);
    const views = await Promise.all(cluster.map((broker) => broker.get("cluster")));
    const [follower, survivor] = cluster.filter((_, index) => views[index].leader !== views[index].broker);
    const url = await reportOnce(follower, "excused", follower);
    await reportOnce(survivor, "elsewhere", survivor);

    await follower.kill();
    await untilListed(survivor, "elsewhere", isDown);
    await assertExcusedUntilRestart(survivor, follower, url);
  });
});

async function reportOnce(broker, name, dashboard) {
  const url = urlAt(dashboard, await addJob(broker, name, SCHEDULE));
  assert.equal(await ping(url), 200);
  return url;
}

async function assertExcusedUntilRestart(broker, dashboard, url) {
  const { state, reason } = await untilListed(broker, "excused", (row) => row.reason);
  assert.equal(state, "up", reason);

  // The start of the next run must not withdraw the excuse.
  await dashboard.restart();
  await until("the start is stored", async () => (await ping(`${url}/start`)) === 200);
  await sleep(1000);
  assert.equal((await untilListed(broker, "excused")).state, "up");

  // The start may still fall into the outage, whose end is recorded up to a second late.
  assert.match((await untilListed(broker, "excused", isDown)).reason, /it started|did not run/);
}

async function startViz(broker) {
  const listen = await freeAddress("tcp");
  const url = `http://${listen}`;
  const token = (await broker.command("token", "create")).trim();
  const args = ["--broker", broker.quic, "--token", token, "--dir", temporaryDir(), "--listen", listen];

  let program;
  const start = () => {
    program = new Program(programPath("strobe-viz"), args);
    return until("strobe-viz is ready", async () => (await fetch(`${url}/-/ready`).catch(() => null))?.ok);
  };
  await start();
  return { url, kill: (signal) => program.kill(signal), restart: start };
}
