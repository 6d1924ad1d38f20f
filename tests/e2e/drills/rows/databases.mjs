// A database dies, hangs, stops or is locked.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { MariaDb, Postgres, Redis } from "../support/databases.mjs";
import { firingFor, OTHER_S, resolvedFor, URGENT_S, watchDatabases } from "../support/found-services.mjs";

const MINUTE_S = 60;
/** A found server can fail once it has been read at an age of 10 minutes. */
const ESTABLISHED_S = 10 * MINUTE_S + 20;
/** The agent knows the signal only since Linux 6.15. */
const KILLED = /was killed|has ended unexpectedly/;
/** It is in the blocker's query, so no message may have it. */
const SECRET = "card-4111";

/** @type {import("../table.mjs").Row[]} */
export const DATABASE_ROWS = [
  {
    name: "database-dies",
    setups: ["strobe-1"],
    minutes: 18,
    async run(installation, step) {
      const { dir } = installation;
      const killed = [await Postgres.create(dir), await MariaDb.create(dir), await Redis.create(dir)];
      const suspended = [await Postgres.create(dir, 5433), await MariaDb.create(dir, 3307)];
      const postgres = await Postgres.create(dir, 5434);
      const redis = await Redis.create(dir, 6380, { "enable-debug-command": "local" });
      const failing = [...killed, ...suspended, postgres, redis];
      const establishedMs = performance.now() + ESTABLISHED_S * 1000;
      await watchDatabases(installation, failing);
      await step("the databases run for 10 minutes", () => sleep(establishedMs - performance.now()));

      let catalogLock;
      const fail = async () => {
        await Promise.all(killed.map((server) => server.kill()));
        for (const server of suspended) server.daemon.pause();

        // Every login reads this catalog.
        catalogLock = postgres.openSession("begin; lock pg_authid;");
        redis.openSession("debug sleep 3600");
      };
      await step("three are killed, two are suspended, and two hang", fail, {
        expect: [
          ...killed.map((server) => firingFor(server, "DatabaseDown", URGENT_S, KILLED)),
          ...suspended.map((server) => firingFor(server, "DatabaseDown", OTHER_S, "is suspended")),
          ...[postgres, redis].map((server) => firingFor(server, "DatabaseDown", OTHER_S, "does not respond")),
        ],
      });

      const repair = async () => {
        await Promise.all([catalogLock.kill(), redis.kill()]);
        for (const server of suspended) server.daemon.resume();
        await Promise.all([...killed, redis].map((server) => server.start()));
      };
      await step("all run again", repair, { expect: failing.map((server) => resolvedFor(server, "DatabaseDown")) });
    },
  },
  {
    name: "database-stops",
    setups: ["strobe-1"],
    minutes: 17,
    async run(installation, step, check) {
      const { dir } = installation;
      const restarted = await createOneOfEach(dir, 0);
      const stopped = await createOneOfEach(dir, 1);
      const shortLived = await createOneOfEach(dir, 2);
      const unreadable = await createOneOfEach(dir, 3, { requirepass: "sesame" });
      const establishedMs = performance.now() + ESTABLISHED_S * 1000;
      await watchDatabases(installation, [...restarted, ...stopped, ...shortLived], unreadable);

      await step("a test's servers are killed", () => Promise.all(shortLived.map((server) => server.kill())));
      await step("the others run for 10 minutes", () => sleep(establishedMs - performance.now()));

      const restart = async (server) => {
        await server.stop();
        await sleep(30_000);
        await server.start();
      };
      const end = () =>
        Promise.all([
          ...restarted.map(restart),
          ...stopped.map((server) => server.stop()),
          ...unreadable.map((server) => server.kill()),
        ]);
      await step("three restart in 30 s, three stop, and three that may not be read are killed", end, {
        lastsS: 4 * MINUTE_S,
      });
      await check("the agent reads the restarted ones, and no others", () =>
        installation.untilStored(`count(strobe_service_down == 0) == ${restarted.length}`).then(() => ""),
      );
    },
  },
  {
    name: "database-locked",
    setups: ["strobe-1"],
    minutes: 14,
    async run(installation, step, check) {
      const { dir } = installation;
      const postgres = await Postgres.create(dir);
      const rowLocked = await MariaDb.create(dir);
      const altered = await MariaDb.create(dir, 3307);
      const tableLocked = await MariaDb.create(dir, 3308);
      const mariaDbs = [rowLocked, altered, tableLocked];
      const servers = [postgres, ...mariaDbs];
      await watchDatabases(installation, servers);
      for (const server of servers) server.startApplication();

      let dumpEnds;
      const startDumps = async () => {
        dumpEnds = await Promise.all(servers.map((server) => server.startDump()));
      };
      await step("a nightly dump takes 4 minutes", startDumps, { lastsS: 4 * MINUTE_S });
      await check("the dumps have run until now, and succeed", async () => {
        for (const server of servers) assert.equal(await server.countSessions("backup"), 1, server.name);
        await Promise.all(dumpEnds.map((end) => end()));
      });

      // Except behind the row lock, whose waits time out, the queries also take all connections.
      let blockers;
      const lock = async () => {
        const client = { user: "deploy", application: "migration" };
        blockers = [
          postgres.openSession(`begin; lock orders; select '${SECRET}';`, client),
          rowLocked.openSession(`begin; update orders set note = '${SECRET}'; select '${SECRET}';`, client),
          altered.openSession(`begin; select '${SECRET}' from orders;`, client),
          tableLocked.openSession(`lock tables orders write; select '${SECRET}';`, client),
        ];
        for (const blocker of blockers)
          await blocker.waitUntil("it has its lock", () => blocker.output().includes(SECRET));
        altered.openSession("alter table shop.orders add paid bool;");
      };
      const locked = (server, ...causes) => ({
        ...firingFor(server, "DatabaseLocked", OTHER_S, "wait for a lock", "user deploy", ...causes),
        omits: SECRET,
      });
      // MariaDB tells who holds LOCK TABLES only with a plugin, and a guess would name the wrong user.
      const unnamed = { ...firingFor(tableLocked, "DatabaseLocked", OTHER_S, "wait for a lock"), omits: "the user" };
      await step("queries pile up behind a lock", lock, {
        expect: [locked(postgres, "application migration"), locked(rowLocked), locked(altered), unnamed],
        lastsS: 5 * MINUTE_S,
      });
      await step("the blockers end", () => Promise.all(blockers.map((blocker) => blocker.kill())), {
        expect: servers.map((server) => resolvedFor(server, "DatabaseLocked")),
      });
    },
  },
];

/** Their ports are `offset` above the defaults. Before Linux 6.15, only its Unix socket shows a clean stop of Redis. */
async function createOneOfEach(dir, offset, redisSettings) {
  const socket = { unixsocket: `${dir}/redis-${6379 + offset}/socket`, unixsocketperm: "777" };
  return [
    await Postgres.create(dir, 5432 + offset),
    await MariaDb.create(dir, 3306 + offset),
    await Redis.create(dir, 6379 + offset, { ...socket, ...redisSettings }),
  ];
}
