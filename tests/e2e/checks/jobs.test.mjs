// Checks that a job pings: what makes them up or down, and what their secret URL permits.

import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startGuardedStrobe } from "../../../viz/web/test/access-kit.mjs";
import { Program, until } from "../../../viz/web/test/process-kit.mjs";
import { isDown, isUp, untilListed } from "./support/checks.mjs";
import { clientWithKey } from "./support/client.mjs";
import { addJob } from "./support/jobs.mjs";
import { PING_URL, ping, pingUrlIn } from "./support/pings.mjs";
import { PRIVATE_TEXT } from "./support/sites.mjs";

const DAY_MS = 86_400_000;
const BURST = 30;

let strobe;
let operator;

before(async () => {
  strobe = await startGuardedStrobe({ args: ["--no-agent", "--log-level=debug"] });
  operator = await clientWithKey(strobe, "operator", "--role=operator");
});
after(() => strobe?.stop());

const rowOf = (name) => untilListed(strobe, name, () => true);
const reasonWhenDown = async (name) => (await untilListed(strobe, name, isDown)).reason;
const report = async (url, options) => assert.equal(await ping(url, options), 200);
const secretOf = (url) => url.split("/").at(-1);

describe("a job", { concurrency: true }, () => {
  test("is unknown until curl pings it", async () => {
    const url = pingUrlIn(await strobe.command("checks", "add", "--every", "1d", "--grace", "1h", "backup"));
    const added = await rowOf("backup");
    assert.equal(added.check, "job:backup");
    assert.equal(added.state, "unknown");
    assert.equal(added.job.last_run_ms, null);
    assert.deepEqual(await operator.query('strobe_check_up{instance="backup"}'), []);

    assert.equal((await new Program("curl", ["-qfsS", "--noproxy", "*", url]).succeeded()).trim(), "OK");
    const { job } = await untilListed(strobe, "backup", isUp);
    assert.equal(job.due_ms, job.last_run_ms + DAY_MS);
    const lastRun = 'strobe_check_last_run_timestamp_seconds{check="job:backup"}';
    const { value } = await until("the run is stored", async () => (await operator.query(lastRun))[0]);
    assert.ok(Math.abs(value[1] * 1000 - job.last_run_ms) < 1000);
  });

  test("is down if it has never run", async () => {
    await addJob(strobe, "never", { every: "2s", grace: "1s" });
    assert.match(await reasonWhenDown("never"), /has never run/);
  });

  test("is down once a run is later than its grace period", async () => {
    await report(await addJob(strobe, "missed", { every: "1s", grace: "4s" }));
    const { job } = await untilListed(strobe, "missed", (row) => isDown(row) && /did not run/.test(row.reason));
    assert.ok(Date.now() >= job.last_run_ms + 5000);
  });

  test("is down if it starts and does not finish", async () => {
    await report(`${await addJob(strobe, "hung", { every: "1d", grace: "2s" })}/start`);
    assert.match(await reasonWhenDown("hung"), /did not finish/);
  });

  test("lasts from its start to its end", async () => {
    const url = await addJob(strobe, "timed");
    const startMs = Date.now();
    await report(`${url}/start`);
    await untilListed(strobe, "timed", (row) => row.job.running_since_ms);
    await sleep(1100);
    await report(url);

    const row = await untilListed(strobe, "timed", (listed) => listed.duration_s);
    assert.ok(row.duration_s >= 1);
    assert.ok(row.duration_s <= (Date.now() - startMs) / 1000);
    assert.equal(row.job.running_since_ms, null);
  });

  for (const [suffix, reason] of Object.entries({
    fail: /reported a failure/,
    1: /exit code 1/,
    255: /exit code 255/,
  })) {
    test(`is down from /${suffix} until its next success`, async () => {
      const name = `failed-${suffix}`;
      const url = await addJob(strobe, name);
      await report(`${url}/${suffix}`);
      assert.match(await reasonWhenDown(name), reason);

      await report(`${url}/log`);
      await report(`${url}/start`);
      assert.equal((await untilListed(strobe, name, (row) => row.job.running_since_ms)).state, "down");
      await report(`${url}/0`);
      assert.equal((await untilListed(strobe, name, isUp)).reason, null);
    });
  }

  test("is due at the next time of its cron expression, in its zone", async () => {
    for (const [name, options, utcTime] of [
      ["cron-utc", {}, "T03:15:00"],
      ["cron-nepal", { zone: "Asia/Kathmandu" }, "T21:30:00"],
    ]) {
      const addedMs = Date.now();
      await addJob(strobe, name, { cron: "15 3 * * *", ...options });
      const row = await rowOf(name);
      assert.equal(row.options.cron, "15 3 * * *");
      assert.match(new Date(row.job.due_ms).toISOString(), new RegExp(utcTime));
      assert.ok(row.job.due_ms > addedMs);
      assert.ok(row.job.due_ms <= Date.now() + DAY_MS);
    }
  });

  test("restarts its clock when it is resumed", async () => {
    await addJob(strobe, "resumed");
    await strobe.command("checks", "pause", "job:resumed");
    assert.equal((await rowOf("resumed")).state, "paused");
    const resumedMs = Date.now();
    await strobe.command("checks", "resume", "job:resumed");
    await untilListed(strobe, "resumed", (row) => row.job.due_ms >= resumedMs + DAY_MS);
  });

  test("restarts its clock with a new schedule, and keeps its URL", async () => {
    const url = await addJob(strobe, "edited");
    const editedMs = Date.now();
    assert.doesNotMatch(await operator.add("edited", "job:edited", { every: "2d" }), PING_URL);
    await untilListed(strobe, "edited", (row) => row.job.due_ms >= editedMs + 2 * DAY_MS);
    await report(url);
  });

  test("needs a valid name and schedule", async () => {
    await addJob(strobe, "original");
    for (const fields of [
      {},
      { every: "0s" },
      { every: "367d" },
      { every: "1d", grace: "31d" },
      { every: "1d", cron: "* * * * *" },
      { every: "1d", text: "Welcome" },
      { every: "1d", check: "job:two words grace=1s" },
      { every: "1d", host: "original", replaces: "job:original" },
      { cron: "* * * *" },
      { cron: "61 * * * *" },
      { cron: "0 0 30 2 *" },
      { cron: "* * * * *", zone: "Mars/Olympus" },
    ]) {
      await assert.rejects(operator.add("refused", "job:refused", fields), /: 400 /, JSON.stringify(fields));
    }
  });
});

describe("a job's URL", { concurrency: true }, () => {
  const requests = {
    HEAD: { method: "HEAD" },
    "an empty POST": { method: "POST" },
    "a binary body of 1 MB": { method: "POST", body: Buffer.alloc(1_000_000, 0xff) },
    "a log that curl labels as a form": {
      method: "POST",
      headers: { "content-type": "application/x-www-form-urlencoded" },
      body: Buffer.from("100% done & secret=\xff\n", "latin1"),
    },
  };
  for (const [index, [name, request]] of Object.entries(requests).entries()) {
    test(`takes ${name}`, async () => {
      await report(await addJob(strobe, `request-${index}`), request);
      await untilListed(strobe, `request-${index}`, isUp);
    });
  }

  test("records no run for a mistyped suffix or secret", async () => {
    const url = await addJob(strobe, "mistyped");
    for (const suffix of ["256", "-1", "stop"]) assert.equal(await ping(`${url}/${suffix}`), 400, suffix);
    for (const mistyped of [url.slice(0, -1), `${url}0`]) assert.equal(await ping(mistyped), 404);
    assert.equal((await rowOf("mistyped")).job.last_run_ms, null);
  });

  test("is no API key", async () => {
    const headers = { authorization: `Bearer ${secretOf(await addJob(strobe, "keyless"))}` };
    assert.equal(await ping(`${strobe.url}/api/strobe/v1/checks`, { headers }), 401);
  });

  test("has its own rate limit", async () => {
    const busyUrl = await addJob(strobe, "busy");
    const quietUrl = await addJob(strobe, "quiet");
    const startMs = Date.now();
    let acceptedCount = 0;
    while (acceptedCount < 10 * BURST) {
      const status = await ping(busyUrl);
      if (status === 429) break;
      assert.equal(status, 200);
      acceptedCount++;
    }
    assert.ok(acceptedCount >= BURST, `${acceptedCount} were accepted`);
    assert.ok(acceptedCount <= BURST + 1 + (Date.now() - startMs) / 1000, `${acceptedCount} were accepted`);

    await report(quietUrl);
    await until("a ping is accepted again", async () => (await ping(busyUrl)) === 200);
  });

  test("can be replaced, which keeps the job's state", async () => {
    const oldUrl = await addJob(strobe, "replaced");
    await report(`${oldUrl}/7`);
    const newUrl = pingUrlIn(await strobe.command("checks", "new-url", "replaced"));
    assert.equal(await ping(oldUrl), 404);
    assert.match(await reasonWhenDown("replaced"), /exit code 7/);
    await report(newUrl);
    await untilListed(strobe, "replaced", isUp);
  });

  test("ends with its job, even if the name is used again", async () => {
    const url = await addJob(strobe, "removed");
    await report(`${url}/fail`);
    await reasonWhenDown("removed");
    await strobe.command("checks", "remove", "removed");
    assert.equal(await ping(url), 404);

    await addJob(strobe, "removed");
    assert.equal(await ping(url), 404);
    await untilListed(strobe, "removed", (row) => row.state === "unknown");
  });

  test("outlasts an edit of the job's machine", async () => {
    await strobe.command("hosts", "add", "db", "--address=127.0.0.1");
    const url = await addJob(strobe, "dump", { every: "1d", host: "db" });
    await strobe.command("hosts", "add", "db", "--address=127.0.0.1", "--tag=eu");
    await report(url);
    assert.equal((await untilListed(strobe, "db", isUp)).check, "job:dump");
  });
});

test("secrets are in no file, log, audit entry, list or label, and bodies only among the stored lines", async () => {
  const urls = [
    await addJob(strobe, "private"),
    pingUrlIn(await operator.change("checks/new-url", { check: "job:private" })),
    pingUrlIn(await operator.add("private-api", "private-api", { every: "1d" })),
  ];

  // Refused requests are the likeliest to be logged.
  for (const url of urls) {
    for (const suffix of ["", "/log", "/mistyped", "/too/long", "/fail"]) {
      for (const method of ["POST", "PUT"]) await ping(url + suffix, { method, body: PRIVATE_TEXT });
    }
  }
  await reasonWhenDown("private");

  const places = {
    audit: await strobe.command("audit"),
    checks: await strobe.command("checks", "--json"),
    hosts: JSON.stringify(await strobe.get("hosts")),
    labels: JSON.stringify(await operator.query('{__name__=~".+"}')),
  };
  assert.match(places.audit, /checks\/new-url/);
  await strobe.kill("SIGTERM");
  places.log = strobe.output();
  for (const name of readdirSync(strobe.state, { recursive: true })) {
    const path = join(strobe.state, name);
    if (statSync(path).isFile()) places[path] = readFileSync(path);
  }

  for (const [place, content] of Object.entries(places)) {
    const isLogStore = place.startsWith(join(strobe.state, "logs/"));
    for (const text of [...urls.map(secretOf), ...(isLogStore ? [] : [PRIVATE_TEXT])])
      assert.ok(!content.includes(text), `${place} has ${text}`);
  }
});
