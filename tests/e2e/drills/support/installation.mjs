// What a drill breaks: brokers, hosts and a scrape target, with the route from their alerts to the receiver.
// Queries to the brokers only serve to set a drill up. Its verdict comes from the receiver alone.

import { chmodSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { programPath, until } from "../../../../viz/web/test/process-kit.mjs";
import { values } from "../../prometheus3/support/client.mjs";
import { untilBalanced } from "../../prometheus3/support/servers.mjs";
import { Broker, quicAddress } from "./broker.mjs";
import { FakeClock } from "./clock.mjs";
import { Daemon } from "./daemon.mjs";
import { LoopDisk, MemoryDisk } from "./disks.mjs";
import { startNetwork } from "./network.mjs";
import { QUEUE_RULES, QueueService } from "./queue.mjs";
import { Receiver } from "./receiver.mjs";
import { alertmanagerYml, startAlertmanager } from "./routing.mjs";
import { asUser, system } from "./system.mjs";

/**
 * @typedef {object} Options
 * @property {string[]} [args] More flags for each broker.
 * @property {"ext4"} [disk] Puts the brokers on loop devices instead of tmpfs.
 * @property {boolean} [hasFakeClock] Gives each broker a `clock`.
 * @property {boolean} [hasQueue] Scrapes the `queue` service, and applies its owner's rules.
 * @property {object[]} [scrapeConfigs] More entries for `scrape_configs` in prometheus.yml.
 * @property {"none"} [router] Starts without any routing, whatever the setup.
 * @property {(installation: Installation) => unknown} [prepare] Runs before the brokers start.
 */

export class Installation {
  /** @type {Broker[]} */
  brokers = [];
  queue = new QueueService();
  /** Flags that `prepare` adds for each broker. */
  extraArgs = [];

  #options;
  #timeline;

  constructor(dir, options, timeline) {
    this.dir = dir;
    this.#options = options;
    this.#timeline = timeline;
    this.router = options.router;
    this.receiver = new Receiver(5001, timeline);
  }

  async start() {
    startNetwork();
    await this.#options.prepare?.(this);
    if (this.#options.hasQueue) await this.queue.start();
    const routingArgs = await this.#startRouting();
    await this.#startBrokers([...routingArgs, ...(this.#options.args ?? []), ...this.extraArgs]);

    // Applied before the first scrape, `absent` would rightly fire.
    if (this.#options.hasQueue) {
      await this.untilStored("queue_length");
      await this.applyRules("queue", QUEUE_RULES);
    }
  }

  /**
   * Starts an agent, and returns it once its data arrives. It shares `clock` with a broker, if that is given.
   * Without `user`, it runs as root.
   */
  async startHost(name, { args = [], clock, user } = {}) {
    const [broker] = this.brokers;
    const token = await broker.command("token", "create");
    const state = new MemoryDisk(join(this.dir, name)).path;
    const program = user ? this.#agentAs(user, state) : [programPath("strobe-agent")];
    const command = [...program, "--broker", broker.quic, "--token", token, "--dir", state];
    const host = this.startDaemon(name, [...command, "--instance", name, ...args], clock?.env);
    await this.untilStored(`up{instance="${name}"} == 1`);
    return host;
  }

  startDaemon(name, command, env) {
    return new Daemon({ dir: this.dir, name, command, env }).start();
  }

  applyRules(name, rules) {
    return this.brokers[0].command("rules", "apply", this.#writeYaml(`${name}.yml`, { groups: [{ name, rules }] }));
  }

  /** Returns the cluster's `leader` and `followers`, as they are now. */
  async roles() {
    const id = await until("a broker leads", async () => (await this.brokers[0].get("cluster")).leader);
    const leader = this.brokers.find((broker) => broker.id === String(id));
    return { leader, followers: this.brokers.filter((broker) => broker !== leader) };
  }

  untilStored(expression) {
    const [broker] = this.brokers;
    return broker.waitUntil(`${expression} is stored`, async () => (await values(broker, expression)).length > 0);
  }

  /** The build's directory may be closed to the user, so the program is mounted where it can be reached. */
  #agentAs(user, state) {
    const path = join(this.dir, "strobe-agent");
    writeFileSync(path, "");
    system("mount", "--bind", programPath("strobe-agent"), path);
    system("chown", user, state);
    chmodSync(state, 0o700);
    chmodSync(this.dir, 0o755);
    return asUser(user, path);
  }

  /** Returns the brokers' flags. */
  async #startRouting() {
    const backup = new Receiver(5002, this.#timeline);
    await Promise.all([this.receiver.start(), backup.start()]);
    const routes = this.#writeYaml("alertmanager.yml", alertmanagerYml(this.receiver, backup));

    const { hasQueue, scrapeConfigs = [] } = this.#options;
    const prometheus = { scrape_configs: hasQueue ? [this.queue.scrapeConfig, ...scrapeConfigs] : scrapeConfigs };
    if (this.router === "alertmanager") {
      this.alertmanager = await startAlertmanager(this.dir, routes);
      prometheus.alerting = { alertmanagers: [{ static_configs: [{ targets: [this.alertmanager.address] }] }] };
    }

    const args = ["--prometheus-config", this.#writeYaml("prometheus.yml", prometheus)];
    return this.router === "strobe" ? [...args, "--alertmanager-config", routes] : args;
  }

  async #startBrokers(args) {
    const { brokers: count, disk, hasFakeClock } = this.#options;
    const seeds = Array.from({ length: count }, (_, index) => quicAddress(index));
    const clusterArgs = count > 1 && ["--seeds", seeds.join(), "--cluster-secret", this.#createSecret()];
    const Disk = disk === "ext4" ? LoopDisk : MemoryDisk;

    this.brokers = seeds.map((name, index) =>
      new Broker({
        dir: this.dir,
        index,
        disk: new Disk(join(this.dir, `disk-${index + 1}`)),
        clock: hasFakeClock ? new FakeClock(join(this.dir, `clock-${index + 1}`), this.#timeline) : undefined,
        args: clusterArgs ? [...args, ...clusterArgs, "--broker-name", name] : args,
      }).start(),
    );
    for (const broker of this.brokers) {
      await broker.waitUntil(`${broker.name} is ready`, async () => (await fetch(`${broker.url}/-/ready`)).ok);
      await broker.waitUntil("alerting runs", () => broker.command("alerts", "list").then(() => true));
    }
    if (count === 1) return;

    await untilBalanced(this.brokers);
    for (const broker of this.brokers) broker.id = String((await broker.get("cluster")).broker);
  }

  #createSecret() {
    const path = join(this.dir, "secret");
    system(programPath("strobe"), "cluster", "secret", path);

    // With a user, every request would need credentials.
    rmSync(join(path, "admin-password"));
    return path;
  }

  /** JSON is YAML too. */
  #writeYaml(name, content) {
    const path = join(this.dir, name);
    writeFileSync(path, JSON.stringify(content, null, 1));
    return path;
  }
}
