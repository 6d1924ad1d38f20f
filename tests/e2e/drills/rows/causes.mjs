// A fault on a host with innocent bystanders. The message and "What changed?" must name its cause.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { totalmem } from "node:os";
import { join } from "node:path";
import { ping, pingUrlIn } from "../../checks/support/pings.mjs";
import { values } from "../../prometheus3/support/client.mjs";
import { causeRow } from "../support/cause-drill.mjs";
import { HOST } from "../support/cause-host.mjs";
import { CONNECTIONS_MAX, MariaDb, Postgres, Redis } from "../support/databases.mjs";
import { MIB } from "../support/disks.mjs";
import { URGENT_S } from "../support/found-services.mjs";
import { isolateCpu, isolateDisk, isolateMemory } from "../support/own-usage.mjs";
import { python, system } from "../support/system.mjs";
import { firing } from "../support/timeline.mjs";
import { SHOP_URL, startNginx, startVisits, visit } from "../support/web-server.mjs";

const ON_HOST = { instance: HOST };
const CHECK_FAILING = firing("CheckFailing", 195, ON_HOST);
const CPU_BUSY = '100 * (1 - avg(rate(node_cpu_seconds_total{mode="idle"}[1m])))';
const MEMORY_USED = "100 * (1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes)";

/** @type {import("../support/cause-drill.mjs").CauseDrill[]} */
const DRILLS = [
  {
    name: "cause-connections",
    async prepare(host) {
      const postgres = await startLoggingPostgres(host);

      // Like many applications, the shop does not log what its database has answered.
      const client = postgres.clientCommand({ user: "app" });
      await host.startCheckedShop("sh", "-c", '"$@" -c "select 1" 2>/dev/null', "sh", ...client);
      return postgres;
    },
    title: "a pool takes all connections of PostgreSQL",
    fault: (_host, postgres) => postgres.openPool(CONNECTIONS_MAX),
    alert: CHECK_FAILING,
    allowed: ["DatabaseConnectionsExhausted"],
    cause: /connection slots|too many clients/,
    effects: /^shop logged/,
    change: /connection slots|too many clients|pg_stat_activity_count|pg_stat_database_numbackends|service=psql\b/,
  },
  {
    name: "cause-cpu",
    prepare: isolateCpu,
    // On a loaded machine, the process gets only a part of a CPU.
    prelude: async (host) => host.addRule("CpuBusy", "cpu", (await levelOf(host, CPU_BUSY)) + 10, "1m"),
    title: "a process spins",
    fault: (host) => host.start("thumbnailer", "spin"),
    alert: firing("CpuBusy", 180, ON_HOST),
    cause: /thumbnailer/,
  },
  {
    name: "cause-disk-full",
    prepare: (host) => host.addDisk("exports"),
    title: "a process fills a disk",
    fault: (host, disk) => host.start("exporter", "append", join(disk.path, "export"), 16),
    alert: firing("DiskFull", 360, ON_HOST),
    cause: /\bexporter\b/,
  },
  {
    name: "cause-memory",
    prepare: isolateMemory,
    async prelude(host) {
      const above = (await levelOf(host, MEMORY_USED)) + (100 * 250 * MIB) / totalmem();
      await host.addRule("MemoryHigh", "memory", above, "1m");
    },
    title: "a process grows to 400 MiB, which is less than an idle one has",
    fault: (host) => host.start("session-cache", "grow", 5, 400),
    alert: firing("MemoryHigh", 210, ON_HOST),
    cause: /session-cache/,
  },
  {
    name: "cause-write-burst",
    prepare: isolateDisk,
    prelude: (host) => host.addRule("DiskWritesHigh", "disk-writes", 10, "30s"),
    title: "a process writes 40 MiB/s for 40 s, and exits",
    fault: (host) => host.start("importer", "overwrite", join(host.disk.path, "import"), 40, 40),
    alert: firing("DiskWritesHigh", 120, ON_HOST),
    // The alert resolves by itself.
    allowed: ["DiskWritesHigh"],
    cause: /importer/,
  },
  {
    name: "cause-new-error",
    async prepare(host) {
      const prices = join(host.scratch, "prices");
      writeFileSync(prices, "");
      await host.startCheckedShop("cat", prices);
      return prices;
    },
    async prelude(_host, prices, step) {
      await step("the shop's price list is missing, too briefly for an alert", () => rmSync(prices), { lastsS: 40 });
      await step("it is restored", () => writeFileSync(prices, ""), { lastsS: 60 });
    },
    title: "the shop fails with the same `msg` and another `error`",
    fault(_host, prices) {
      rmSync(prices);
      symlinkSync(prices, prices);
    },
    alert: CHECK_FAILING,
    cause: /Too many levels of symbolic links/,
  },
  {
    name: "cause-upstream",
    async prepare(host) {
      const shop = await host.startShop();
      await startNginx(host.installation, { hasErrorLog: true });
      startVisits(SHOP_URL, 500);
      return shop;
    },
    title: "the upstream of nginx crashes",
    fault: (_host, shop) => shop.kill(),
    alert: firing("RequestsFailing", URGENT_S, ON_HOST),
    cause: /^shop is no longer running/,
    effects: /^nginx logged/,
    change: /service=shop\b|connect\(\) failed/,
  },
  {
    name: "cause-job",
    knownMisses: { changes: "one line scores below the noise of a busy machine" },
    async prepare(host) {
      const added = await host.broker.command("checks", "add", "Büro Sicherung", "--every=1d", `--host=${HOST}`);
      const job = { url: pingUrlIn(added), folder: join(host.disk.path, "backups") };
      mkdirSync(job.folder);
      await runBackup(job);
      return job;
    },
    title: "a backup fails, because its folder is gone",
    fault(_host, job) {
      rmSync(job.folder, { recursive: true });
      return runBackup(job);
    },
    alert: { ...firing("CheckFailing", 120, ON_HOST), says: [`The job Büro Sicherung on ${HOST} is failing`] },
    cause: /office\.tar: Cannot open/,
  },

  // These four were written after the search was tuned, by someone who had not read it.
  {
    name: "cause-traceback",
    async prepare(host) {
      const settings = join(host.scratch, "settings.json");
      writeFileSync(settings, JSON.stringify({ currency: "EUR" }));
      const command = python("storefront.py", new URL(SHOP_URL).port, join(addLogFolder("shop"), "shop.log"), settings);
      await checkSite(host, host.installation.startDaemon("storefront", command));
      return settings;
    },
    title: "a release renames a setting, and a Python application logs tracebacks",
    fault: (_host, settings) => writeFileSync(settings, JSON.stringify({ default_currency: "EUR" })),
    alert: CHECK_FAILING,
    cause: /KeyError/,
    effects: /^shop logged/,
  },
  {
    name: "cause-redis-save",
    knownMisses: { message: "Redis logs it as a warning" },
    async prepare(host) {
      const settings = { save: "10 1", logfile: join(addLogFolder("redis"), "redis-server.log") };
      const redis = await Redis.create(host.installation.dir, 6379, settings);
      await host.startCheckedShop("sh", "-c", '"$@" set session 1 | grep -qx OK', "sh", ...redis.clientCommand());
      return redis;
    },
    title: "the folder of Redis is given to root, so it cannot save and refuses the shop's sessions",
    fault(_host, redis) {
      chownSync(redis.path, 0, 0);
      chmodSync(redis.path, 0o755);
    },
    alert: CHECK_FAILING,
    allowed: ["RedisCannotSave"],
    cause: /Failed opening the temp RDB file|Background saving error|cannot save/,
    effects: /^(shop|redis\S*) logged/,
    change: /Failed opening the temp RDB file|Background saving error|redis_rdb_last_bgsave_status/,
  },
  {
    name: "cause-password",
    async prepare(host) {
      const mariadb = await MariaDb.create(host.installation.dir);
      await mariadb.query("set password for app@localhost = password('spring')");
      const client = mariadb.clientCommand({ user: "app" });
      await host.startCheckedShop(...client, "--password=spring", "--execute=select total from orders");
      return mariadb;
    },
    title: "the shop's password is changed in MariaDB, but not in the shop",
    fault: (_host, mariadb) => mariadb.query("set password for app@localhost = password('summer')"),
    alert: CHECK_FAILING,
    cause: /Access denied/,
    change: /Access denied|aborted_connects|access_denied/,
  },
  {
    name: "cause-permissions",
    prepare: startStaticSite,
    title: "a release leaves a page that nginx may not read",
    fault: (_host, page) => chmodSync(page, 0o600),
    alert: CHECK_FAILING,
    cause: /Permission denied/,
  },
];

export const CAUSE_ROWS = DRILLS.map(causeRow);

const levelOf = async ({ broker }, expression) => Number((await values(broker, expression))[0]);

/** It logs where Debian's package does, and the agent has its grant. */
async function startLoggingPostgres({ installation }) {
  const logs = "/var/log/postgresql";
  system("install", "--directory", "--owner=postgres", logs);
  const postgres = await Postgres.create(installation.dir);
  await postgres.query(`
    create role root login in role pg_monitor;
    alter system set logging_collector = on;
    alter system set log_directory = '${logs}'`);
  await postgres.stop();
  return postgres.start();
}

/** Reports the exit code and the output, as the command of docs/alerts/jobs.md does. */
async function runBackup({ url, folder }) {
  const script = 'echo "Saving the documents"; tar -cf "$0/office.tar" -C /etc passwd 2>&1';
  const { status, stdout } = spawnSync("sh", ["-c", script, folder]);
  assert.equal(await ping(`${url}/${status}`, { method: "POST", body: stdout }), 200);
}

/** Any user may write to it. */
function addLogFolder(name) {
  const path = join("/var/log", name);
  system("install", "--directory", "--mode=777", path);
  return path;
}

/** Gives the server of SHOP_URL steady visitors and a check. */
async function checkSite({ broker }, server) {
  await server.waitUntil("the site answers", async () => (await visit(SHOP_URL)) === 200);
  startVisits(SHOP_URL, 2000);
  await broker.command("checks", "add", SHOP_URL, `--host=${HOST}`);
}

/** nginx serves one page, with its default logs. Returns the page's path. */
async function startStaticSite(host) {
  const logs = addLogFolder("nginx");
  const page = join(host.scratch, "index.html");
  const conf = join(host.scratch, "nginx.conf");
  const site = `listen ${new URL(SHOP_URL).host}; root ${host.scratch};`;
  chmodSync(host.installation.dir, 0o755);
  writeFileSync(page, "Welcome", { mode: 0o644 });
  writeFileSync(
    conf,
    `daemon off; user www-data; pid ${host.scratch}/nginx.pid; events {}
    http { access_log ${logs}/access.log; server { ${site} } }`,
  );
  await checkSite(host, host.installation.startDaemon("nginx", ["nginx", "-e", `${logs}/error.log`, "-c", conf]));
  return page;
}
