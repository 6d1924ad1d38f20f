// A replica stops, or falls behind its primary.

import { MariaDb, Postgres, Redis } from "../support/databases.mjs";
import { firingFor, OTHER_S, resolvedFor, watchDatabases } from "../support/found-services.mjs";

const MINUTE_S = 60;

/** @type {import("../table.mjs").Row[]} */
export const REPLICATION_ROWS = [
  {
    name: "replication-fails",
    setups: ["strobe-1"],
    minutes: 19,
    async run(installation, step) {
      const { dir } = installation;
      const primaries = [await Postgres.create(dir), await MariaDb.create(dir), await Redis.create(dir)];
      const [postgres, mariaDb, redis] = primaries;
      const stopping = [await refusedPostgres(postgres), await divergedMariaDb(mariaDb), await refusedRedis(redis)];
      const lagging = [await pausedPostgres(postgres), await lockedMariaDb(mariaDb)];
      const cases = [...stopping, ...lagging];

      // The grants are the last writes. A lag that counted from them would be reported within this step.
      await watchDatabases(installation, [...primaries, ...cases.map(({ replica }) => replica)]);
      await step("the primaries are idle", () => {}, { lastsS: 7 * MINUTE_S });

      const fail = async () => {
        for (const primary of primaries) primary.startApplication();
        await Promise.all(cases.map((replication) => replication.fail()));
      };
      await step("writes begin, three replicas stop, and two replay nothing", fail, {
        expect: [
          ...stopping.map(({ replica }) => firingFor(replica, "ReplicationStopped", OTHER_S, "has stopped")),
          ...lagging.map(({ replica }) => firingFor(replica, "ReplicationLagging", OTHER_S, "falling further behind")),
        ],
      });
      await step("all catch up", () => Promise.all(cases.map((replication) => replication.repair())), {
        expect: [
          ...stopping.map(({ replica }) => resolvedFor(replica, "ReplicationStopped")),
          ...lagging.map(({ replica }) => resolvedFor(replica, "ReplicationLagging")),
        ],
      });
    },
  },
];

async function refusedPostgres(primary) {
  const disconnect = "select pg_terminate_backend(pid) from pg_stat_replication where usename = 'replica_5433'";
  return {
    replica: await primary.createReplica(5433),
    fail: () => primary.query(`alter role replica_5433 nologin; ${disconnect}`),
    repair: () => primary.query("alter role replica_5433 login"),
  };
}

/** A row that was written to the replica collides with the primary's. */
async function divergedMariaDb(primary) {
  const replica = await primary.createReplica(3307);
  return {
    replica,
    async fail() {
      for (const server of [replica, primary]) await server.query("insert shop.orders values (2, 0, '')");
    },
    repair: () => replica.query("delete from shop.orders where id = 2; start slave"),
  };
}

async function refusedRedis(primary) {
  return {
    replica: await primary.createReplica(6380),
    fail: () => primary.query("acl setuser replica off\nclient kill type replica"),
    repair: () => primary.query("acl setuser replica on"),
  };
}

async function pausedPostgres(primary) {
  const replica = await primary.createReplica(5434);
  return {
    replica,
    fail: () => replica.query("select pg_wal_replay_pause()"),
    repair: () => replica.query("select pg_wal_replay_resume()"),
  };
}

/** A report on the replica holds a table that the replay needs. */
async function lockedMariaDb(primary) {
  const replica = await primary.createReplica(3308);
  let report;
  return {
    replica,
    fail() {
      report = replica.openSession("lock tables shop.orders read;");
    },
    repair: () => report.kill(),
  };
}
