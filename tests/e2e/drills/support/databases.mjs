// PostgreSQL, MariaDB and Redis, each on a tmpfs of its own and as a user other than the agent's.
// Ports are fixed, because a drill has its own network.

import { chmodSync, readdirSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { Program } from "../../../../viz/web/test/process-kit.mjs";
import { Daemon } from "./daemon.mjs";
import { MemoryDisk } from "./disks.mjs";
import { asUser } from "./system.mjs";

export const CONNECTIONS_MAX = 40;
/** A server without an account of its own runs as this uid plus its port. */
const UID_BASE = 20_000;
const QUERY_INTERVAL_MS = 2000;
const WRITE_INTERVAL_MS = 500;
const POSTGRES_VERSIONS = "/usr/lib/postgresql";

class Database {
  /** Its label `service`. @type {string} */
  service;
  /** The server that it replicates. @type {Database | undefined} */
  primary;
  /** @type {Daemon} */
  daemon;

  constructor(dir, program, port) {
    this.port = port;
    this.name = `${program}-${port}`;
    this.drillDir = dir;
    this.disk = new MemoryDisk(join(dir, this.name));
    this.path = this.disk.path;
    chmodSync(dir, 0o755);
  }

  /** Starts it for the first time, or again after `kill` or `stop`. */
  async start() {
    this.daemon = new Daemon({ dir: this.drillDir, name: this.name, command: this.serverCommand() }).start();
    await this.daemon.waitUntil(`${this.name} answers`, () => this.ping().then(() => true));
    return this;
  }

  kill() {
    return this.daemon.kill();
  }

  stop() {
    return this.daemon.kill("SIGTERM");
  }

  /** Runs a statement, by default as the administrator, and returns its output. */
  async query(statement, client) {
    const session = this.openSession(statement, client);
    session.child.stdin.end();
    return (await session.succeeded()).trim();
  }

  /** Returns a client that runs the statements, and then keeps its connection until it is killed. */
  openSession(statements, client = {}) {
    const [path, ...args] = this.clientCommand(client);
    const session = new Program(path, args, { stdin: "pipe" });

    // A client that is refused ends without reading.
    session.child.stdin.on("error", () => {});
    session.child.stdin.write(`${statements}\n`);
    return session;
  }
}

/** A database with the table `orders`, and the users `app`, `deploy` and `backup`. */
class SqlDatabase extends Database {
  ping() {
    return this.query("select 1");
  }

  /** Updates an order regularly. Like a web application, it does not wait for one query before it sends the next. */
  startApplication() {
    const update = () => this.query("update orders set total = total + 1 where id = 1", { user: "app" });
    setInterval(() => update().catch(() => {}), QUERY_INTERVAL_MS);
  }

  /** Returns idle sessions of the application. Those above the server's limit are refused. */
  openPool(size) {
    return Array.from({ length: size }, () => this.openSession("select 1;", { user: "app" }));
  }
}

export class Postgres extends SqlDatabase {
  static async create(dir, port = 5432) {
    const server = new Postgres(dir, port);
    const flags = ["--no-sync", "--no-locale", "--auth-local=peer", "--auth-host=trust"];
    await run(asUser("postgres", postgresProgram("initdb"), ...flags, server.dataPath));
    await server.start();
    await server.query(`
      create table orders (id int primary key, total int, note text);
      insert into orders values (1, 0, '');
      create role app login; create role deploy login; create role backup login;
      grant all on orders to app, deploy, backup`);
    return server;
  }

  constructor(dir, port) {
    super(dir, "postgres", port);
    this.service = port === 5432 ? "postgres" : `postgres:${port}`;
    this.dataPath = join(this.path, "data");
  }

  /** The replica logs in as `replica_PORT`. */
  async createReplica(port) {
    const replica = new Postgres(this.drillDir, port);
    replica.primary = this;
    await this.query(`create role replica_${port} login replication`);
    const flags = ["--no-sync", "--write-recovery-conf", "--checkpoint=fast", `--pgdata=${replica.dataPath}`];
    await run(asUser("postgres", postgresProgram("pg_basebackup"), this.#address(`replica_${port}`), ...flags));
    return replica.start();
  }

  /** SIGTERM would wait for all clients. SIGINT is what `pg_ctl stop` sends. */
  stop() {
    return this.daemon.kill("SIGINT");
  }

  /** Starts pg_dump, whose output is not read until the returned function is called. That waits for its end. */
  async startDump() {
    await this.query("insert into orders select id, 0, repeat('x', 100) from generate_series(2, 100000) id");
    const dump = new Program(postgresProgram("pg_dump"), [this.#address("backup")]);
    dump.child.stdout.pause();
    return () => {
      dump.child.stdout.resume();
      return dump.succeeded();
    };
  }

  async countSessions(user) {
    return Number(await this.query(`select count(*) from pg_stat_activity where usename = '${user}'`));
  }

  /** A killed server would leave its shared memory on the machine, so that is in its own namespace and directory. */
  serverCommand() {
    const settings = [
      ["-D", this.dataPath, "-k", this.path, "-h", "127.0.0.1", "-p", String(this.port)],
      [`--max_connections=${CONNECTIONS_MAX}`, "--dynamic_shared_memory_type=mmap"],
    ].flat();
    return ["unshare", "--ipc", ...asUser("postgres", postgresProgram("postgres"), ...settings)];
  }

  clientCommand({ user = "postgres", application = "psql" }) {
    const address = `${this.#address(user)}?application_name=${application}`;
    return [postgresProgram("psql"), address, "-XAtq", "--set=ON_ERROR_STOP=1"];
  }

  #address(user) {
    return `--dbname=postgres://${user}@127.0.0.1:${this.port}/postgres`;
  }
}

/** Its `service` is known only after `watchDatabases`: an agent that is not root cannot see the port of each. */
export class MariaDb extends SqlDatabase {
  static async create(dir, port = 3306) {
    const server = new MariaDb(dir, port);
    await server.#install();
    await server.query(`
      create database shop;
      create table shop.orders (id int primary key, total int, note text);
      insert shop.orders values (1, 0, '');
      create user app@localhost, deploy@localhost, backup@localhost, replica@'127.0.0.1';
      grant all on shop.* to app@localhost, deploy@localhost, backup@localhost;
      grant replication slave on *.* to replica@'127.0.0.1'`);
    return server;
  }

  constructor(dir, port) {
    super(dir, "mariadb", port);
    this.socket = join(this.path, "socket");
  }

  async createReplica(port) {
    const replica = new MariaDb(this.drillDir, port);
    replica.primary = this;
    await replica.#install();
    await replica.query(`
      change master to master_host = '127.0.0.1', master_port = ${this.port}, master_user = 'replica';
      start slave`);
    await replica.daemon.waitUntil("it has caught up", () => replica.query("select 1 from shop.orders"));
    return replica;
  }

  /** Holds a snapshot and the table's metadata lock, as `mariadb-dump --single-transaction` does. */
  startDump() {
    const statements = "start transaction with consistent snapshot; select * from orders;";
    const dump = this.openSession(statements, { user: "backup" });
    return () => {
      dump.child.stdin.end();
      return dump.succeeded();
    };
  }

  async countSessions(user) {
    return Number(await this.query(`select count(*) from information_schema.processlist where user = '${user}'`));
  }

  serverCommand() {
    const settings = [
      [`--socket=${this.socket}`, "--bind-address=127.0.0.1", `--port=${this.port}`, "--skip-name-resolve"],
      [`--max-connections=${CONNECTIONS_MAX}`, `--server-id=${this.port}`, "--log-bin=binlog"],
    ].flat();
    return asUser(UID_BASE + this.port, "mariadbd", ...this.#storageFlags(), ...settings);
  }

  clientCommand({ user = "root" }) {
    const database = user === "root" ? [] : ["shop"];
    return ["mariadb", "--no-defaults", `--socket=${this.socket}`, `--user=${user}`, "-Nn", ...database];
  }

  async #install() {
    const flags = [...this.#storageFlags(), "--skip-test-db", "--auth-root-socket-user=root"];
    await run(asUser(UID_BASE + this.port, "mariadb-install-db", ...flags));
    await this.start();
  }

  /** Native AIO has a limit for the whole machine, which the servers of concurrent drills would reach. */
  #storageFlags() {
    const paths = [`--datadir=${this.path}/data`, `--tmpdir=${this.path}`];
    return ["--no-defaults", ...paths, "--innodb-log-file-size=4M", "--innodb-use-native-aio=0"];
  }
}

export class Redis extends Database {
  #settings;

  /** @param {Record<string, string>} [settings] More lines for redis.conf. */
  static create(dir, port = 6379, settings = {}) {
    return new Redis(dir, port, settings).start();
  }

  constructor(dir, port, settings) {
    super(dir, "redis", port);
    this.service = port === 6379 ? "redis-server" : `redis-server:${port}`;
    this.#settings = { port: String(port), bind: "127.0.0.1", dir: this.path, save: "", ...settings };
  }

  /** The replica logs in as `replica`. */
  async createReplica(port) {
    await this.query("acl setuser replica on nopass +@all");
    const settings = { replicaof: `127.0.0.1 ${this.port}`, masteruser: "replica", masterauth: "any" };
    return Object.assign(await Redis.create(this.drillDir, port, settings), { primary: this });
  }

  /** redis-cli succeeds whatever the reply is. */
  async ping() {
    const reply = await this.query("ping");
    if (!/PONG|NOAUTH/.test(reply)) throw new Error(reply);
  }

  /** Writes 20 kB of new keys a second. */
  startApplication() {
    const socket = connect(this.port, "127.0.0.1").resume();
    let count = 0;
    setInterval(() => socket.write(`set key:${count++} ${"x".repeat(10_000)}\r\n`), WRITE_INTERVAL_MS);
  }

  serverCommand() {
    const flags = Object.entries(this.#settings).flatMap(([name, value]) => [`--${name}`, ...value.split(" ")]);
    return asUser(UID_BASE + this.port, "redis-server", ...flags);
  }

  clientCommand() {
    return ["redis-cli", "-h", "127.0.0.1", "-p", String(this.port)];
  }
}

const run = ([path, ...args]) => new Program(path, args, { cwd: "/" }).succeeded();

/** Debian keeps the server's programs out of PATH. */
const postgresProgram = (name) => join(POSTGRES_VERSIONS, readdirSync(POSTGRES_VERSIONS).at(-1), "bin", name);
