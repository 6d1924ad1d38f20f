// A service runs out of connections, memory, disk space or descriptors.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { CONNECTIONS_MAX, MariaDb, Postgres, Redis } from "../support/databases.mjs";
import { firingFor, OTHER_S, resolvedFor, watchDatabases } from "../support/found-services.mjs";
import { python } from "../support/system.mjs";

const MINUTE_S = 60;
const POOL_SIZE = Math.round(0.7 * CONNECTIONS_MAX);
const DESCRIPTORS_MAX = 1000;

/** @type {import("../table.mjs").Row[]} */
export const LIMIT_ROWS = [
  {
    name: "service-at-limit",
    setups: ["strobe-1"],
    minutes: 15,
    async run(installation, step, check) {
      const { dir } = installation;
      const databases = [await Postgres.create(dir), await MariaDb.create(dir)];
      const cache = await Redis.create(dir, 6379, { maxmemory: "2mb", "maxmemory-policy": "allkeys-lru" });
      const queue = await Redis.create(dir, 6380, { maxmemory: "64mb" });
      const store = await Redis.create(dir, 6381, { save: "30 1" });
      const worker = startWorker(installation, "worker", 0.6);
      await watchDatabases(installation, [...databases, cache, queue, store]);

      const startLoad = () => {
        for (const database of databases) database.openPool(POOL_SIZE);
        for (const redis of [cache, queue, store]) redis.startApplication();
      };
      await step(
        "pools hold 70 % of the connections, a cache evicts, and a worker has 60 % of its descriptors",
        startLoad,
        {
          lastsS: 5 * MINUTE_S,
        },
      );
      await check("all of that is so", async () => {
        for (const database of databases) assert.equal(await database.countSessions("app"), POOL_SIZE, database.name);
        assert.match(await cache.query("info stats"), /evicted_keys:[1-9]/);
        await installation.untilStored(`strobe_service_open_fds{service="worker"} >= ${0.6 * DESCRIPTORS_MAX}`);
      });

      let leaked;
      const exhaust = async () => {
        leaked = databases.flatMap((database) => database.openPool(CONNECTIONS_MAX - POOL_SIZE));
        await queue.query("setrange import 70000000 x");
        store.disk.fill();
        worker.hold(0.95);
      };
      const faults = [
        ...databases.map((server) => ({
          server,
          alert: "DatabaseConnectionsExhausted",
          cause: "is out of connections",
        })),
        { server: queue, alert: "RedisOutOfMemory", cause: "refuses writes for lack of memory" },
        { server: store, alert: "RedisCannotSave", cause: "cannot save" },
        { server: worker, alert: "DescriptorsExhausted", cause: "of its file descriptors" },
      ];
      await step("connections and descriptors leak, and Redis runs out of memory and of disk space", exhaust, {
        expect: faults.map(({ server, alert, cause }) => firingFor(server, alert, OTHER_S, cause)),
      });
      await check("the servers refuse their clients", async () => {
        for (const database of databases)
          await assert.rejects(database.query("select 1", { user: "app" }), /connection/);
        assert.match(await queue.query("set probe 1"), /^OOM/);
        assert.match(await store.query("set probe 1"), /^MISCONF/);
      });

      const repair = async () => {
        await Promise.all(leaked.map((session) => session.kill()));
        await queue.query("del import");
        store.disk.free();
        worker.hold(0.6);
      };
      await step("all is freed", repair, { expect: faults.map(({ server, alert }) => resolvedFor(server, alert)) });
    },
  },
];

/** Starts a process of a kind that the agent does not know. `hold` sets the share of its descriptors that it uses. */
function startWorker(installation, service, share) {
  const countFile = join(installation.dir, `${service}-descriptors`);
  const hold = (share) => writeFileSync(countFile, String(Math.round(share * DESCRIPTORS_MAX)));
  hold(share);

  const command = python("descriptor-holder.py", service, countFile);
  installation.startDaemon(service, ["prlimit", `--nofile=${DESCRIPTORS_MAX}`, ...command]);
  return { service, hold };
}
