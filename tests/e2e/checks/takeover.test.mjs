// After any change of the broker that runs the checks, their series are those of a broker that was never interrupted.

import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { result } from "../prometheus3/support/client.mjs";
import { startBroker, startCluster, stopAll, temporaryDir, until } from "../prometheus3/support/servers.mjs";
import { issue } from "./support/certificates.mjs";
import { addCheck, CHECK_TIMING, isDown, isUp, untilListed } from "./support/checks.mjs";
import { startRawSite, startSite } from "./support/sites.mjs";

after(stopAll);

const certificate = issue("server", "Shop");
/** Those whose values do not differ between two brokers. */
const COMPARED_VALUES = /^strobe_check_(down|info|strikes)$/;

async function seriesOf(broker) {
  const all = await result(broker, '{job="strobe-check"}');
  return all.map(({ metric, value }) => {
    const { origin: _, ...common } = metric;
    const labels = Object.entries(common).sort().join(" ");
    return COMPARED_VALUES.test(metric.__name__) ? `${labels} = ${value[1]}` : labels;
  });
}

async function untilSameSeries(broker, reference) {
  let difference;
  await until("the series are those of the reference", async () => {
    const [found, wanted] = await Promise.all([seriesOf(broker).catch(() => []), seriesOf(reference)]);
    const only = (lines, others) => lines.filter((line) => !others.includes(line));
    difference = { extra: only(found, wanted), missing: only(wanted, found) };
    return difference.extra.length + difference.missing.length === 0;
  }).catch((error) => {
    throw new Error(`${error.message}: ${JSON.stringify(difference, null, 1)}`);
  });
}

const untilAllEnded = (broker) =>
  until("no series is left", async () => (await result(broker, '{job="strobe-check"} != 0')).length === 0);

/** A site for each change that a check can have. */
async function startSites() {
  const site = await startSite(certificate);
  site.status = 503;
  const [url, switched, dead] = ["/", "/switched", "/status/500"].map((path) => site.url(path));
  const add = (broker, host, check, team) =>
    addCheck(broker, host, check, { pin: certificate.sha256, label: `team=${team}` });

  const addAll = async (broker) => {
    for (const [host, check] of Object.entries({ relabelled: url, removed: url, paused: url, dead, switched })) {
      await add(broker, host, check, "shop");
      await untilListed(broker, host, check === url ? isUp : isDown);
    }
    await broker.command("hosts", "add", "machine", "--group=old");

    // An idle follower reads the checks every 5 s.
    const count = 'count_over_time(strobe_check_strikes{instance="switched"}[1h]) > 7';
    await until("the checks have run for a while", async () => (await result(broker, count)).length > 0);
  };

  // All at once and at the first chance, so that they precede the new leader's first results.
  const editAll = (broker) =>
    Promise.all(
      [
        () => add(broker, "relabelled", url, "pay"),
        () => broker.command("checks", "remove", url, "--host=removed"),
        () => broker.command("checks", "remove", dead, "--host=dead"),
        () => broker.command("checks", "pause", url, "--host=paused"),
        () => broker.command("hosts", "add", "machine", "--group=new"),
      ].map((edit) =>
        // An edit whose answer was lost finds its check gone at the next attempt.
        until("the edit is taken", () =>
          edit().then(
            () => true,
            (error) => /no check/.test(error.message),
          ),
        ),
      ),
    );
  return { site, addAll, editAll };
}

const leaderOf = (cluster) =>
  until("a broker leads", async () => {
    const views = await Promise.all(cluster.map((broker) => broker.get("cluster")));
    return cluster[views.findIndex((view) => view.leader === view.broker)];
  });

describe("a check's old series end", { concurrency: true }, () => {
  const absences = {
    killed: async (leader, act) => {
      await leader.kill();
      await act();
      await leader.restart();
    },
    frozen: (leader, act) => leader.pauseDuring(act),
  };

  for (const [name, causeAbsence] of Object.entries(absences)) {
    describe(`if it changes while the leader is ${name}`, () => {
      let cluster;
      let reference;
      before(async () => {
        [cluster, reference] = await Promise.all([startCluster(CHECK_TIMING, {}, 3), startBroker(CHECK_TIMING)]);
      });

      test("also once the former leader is back", async () => {
        const { site, addAll, editAll } = await startSites();
        const leader = await leaderOf(cluster);
        const survivor = cluster.find((broker) => broker !== leader);
        await Promise.all([leader, reference].map(addAll));

        await causeAbsence(leader, async () => {
          site.status = 502;
          await Promise.all([survivor, reference].map(editAll));
        });
        await untilListed(reference, "switched", (row) => row.reason === "status 502");

        // Until then, an answer may lack the series in question.
        await untilListed(leader, "switched", (row) => row.reason === "status 502");
        for (const broker of [leader, survivor]) await untilSameSeries(broker, reference);
      });
    });
  }

  test("and a former leader that wakes up long after does not store what it had begun", async () => {
    const [cluster, silent, site] = await Promise.all([startCluster(CHECK_TIMING, {}, 3), startRawSite(), startSite()]);
    const leader = await leaderOf(cluster);
    const survivor = cluster.find((broker) => broker !== leader);
    const url = `http://127.0.0.1:${silent.port}/`;
    const hosts = Array.from({ length: 8 }, (_, index) => `removed-${index}`);
    for (const host of hosts) await addCheck(leader, host, url);
    await addCheck(leader, "clock", site.url());
    await until("every attempt has begun", () => silent.sockets.size === hosts.length);

    const untilMoreAttempts = (count) => {
      const wanted = site.requests.length + count;
      return until("the remaining check has run", () => site.requests.length >= wanted);
    };
    await leader.pauseDuring(async () => {
      await untilMoreAttempts(7);
      for (const host of hosts) await survivor.command("checks", "remove", url, `--host=${host}`);
      await untilMoreAttempts(3);
      for (const socket of silent.sockets) socket.destroy();
    });
    const wokenMs = Date.now();

    await untilMoreAttempts(5);
    const range = `${Date.now() - wokenMs + 1000}ms`;
    assert.deepEqual(await result(leader, `count_over_time(strobe_check_up{instance!="clock"}[${range}])`), []);
  });

  test("if its reason changes while a single broker restarts", async () => {
    const { site, addAll } = await startSites();
    const [broker, reference] = await Promise.all([startBroker(CHECK_TIMING), startBroker(CHECK_TIMING)]);
    await Promise.all([broker, reference].map(addAll));

    await broker.kill();
    site.status = 502;
    await broker.restart();
    await untilListed(reference, "switched", (row) => row.reason === "status 502");
    await untilSameSeries(broker, reference);
  });

  test("if a single broker has lost everything since the removal but the removal itself", async () => {
    const url = (await startSite()).url("/status/500");
    const broker = await startBroker(CHECK_TIMING);
    for (const host of ["site", "whole"]) await addCheck(broker, host, url);
    await broker.command("hosts", "add", "machine", "--address=127.0.0.1", "--check=tcp:1");
    await broker.command("checks", "add", "--every=1d", "backup");
    for (const host of ["site", "whole", "machine"]) await untilListed(broker, host, isDown);

    // A check is listed before its first samples are stored.
    const storedHosts = () => result(broker, "count by (instance) (count_over_time(strobe_check_info[1h]))");
    await until("every check has samples", async () => (await storedHosts()).length === 4);

    const store = join(broker.state, "store");
    const earlierStore = join(temporaryDir(), "store");
    await broker.pauseDuring(() => cpSync(store, earlierStore, { recursive: true }));
    await broker.command("checks", "remove", url, "--host=site");
    await broker.command("checks", "remove", "backup");
    for (const host of ["whole", "machine"]) await broker.command("hosts", "remove", host);

    // The first restart must not make the broker forget that these checks were its own.
    for (let restart = 0; restart < 2; restart++) {
      await broker.kill();
      rmSync(store, { recursive: true });
      cpSync(earlierStore, store, { recursive: true });
      await broker.restart();

      assert.equal((await storedHosts()).length, 4);
      await untilAllEnded(broker);
    }
  });
});

describe("a restart leaves a forwarded check alone", { concurrency: true }, () => {
  const courses = {
    "that has just moved to the sender": async (broker, url, addAtSender) => {
      await addCheck(broker, "shop", url);
      await untilListed(broker, "shop", isDown);
      await addAtSender();
      await broker.command("checks", "remove", url, "--host=shop");
    },
    "whose name has another check here": async (broker, url, addAtSender) => {
      await addCheck(broker, "shop", url.replace(/500$/, "200"));
      await addAtSender();
    },
  };

  for (const [name, arrange] of Object.entries(courses)) {
    test(name, async () => {
      const url = (await startSite()).url("/status/500");
      const broker = await startBroker(CHECK_TIMING);
      const sender = await startBroker(CHECK_TIMING, {
        scraping: { remote_write: [{ url: `${broker.url}/api/v1/write` }] },
      });
      await arrange(broker, url, async () => {
        await addCheck(sender, "shop", url);
        await untilListed(sender, "shop", isDown);
      });

      const check = `{check="${url}"}`;
      const untilForwardedAfter = (seconds) =>
        until(
          "a result is forwarded",
          async () => (await result(broker, `timestamp(strobe_check_up${check}) > ${seconds}`)).length,
        );
      await untilForwardedAfter(Date.now() / 1000 + 2);

      await broker.kill();
      const restartS = Date.now() / 1000;
      await broker.restart();
      await untilForwardedAfter(Date.now() / 1000 + 3);
      const range = `${Math.ceil(Date.now() / 1000 - restartS)}s`;
      assert.deepEqual(await result(broker, `min_over_time(strobe_check_down${check}[${range}]) == 0`), []);
      assert.deepEqual(await result(broker, `min_over_time(strobe_check_info${check}[${range}]) == 0`), []);
    });
  }
});

test("a removed name is gone at once, and can be used again", async () => {
  const url = (await startSite()).url();
  const [broker, seed] = await Promise.all([startBroker(CHECK_TIMING), startBroker()]);

  for (let round = 0; round < 2; round++) {
    await addCheck(broker, "shop", url);
    await untilListed(broker, "shop", isUp);
    await assert.rejects(broker.command("checks", "remove", url), /kept under the host "shop"; name that with --host/);
    await broker.command("checks", "remove", url, "--host=shop");
    await assert.rejects(broker.command("hosts", "remove", "shop"), /unknown machine/);

    await broker.command("hosts", "add", "shop", "--address=127.0.0.1");
    assert.match(await broker.command("hosts"), /shop/);
    await broker.command("hosts", "remove", "shop");
    assert.doesNotMatch(await broker.command("hosts"), /shop/);
  }

  // A broker with checks may not join.
  await seed.command("cluster", "init");
  await broker.command("cluster", "join", seed.quic, "--token", (await seed.command("cluster", "token")).trim());
});
