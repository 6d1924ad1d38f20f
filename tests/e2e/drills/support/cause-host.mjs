// The host of a drill about causes: a default agent that collects /var/log, and processes that are never to blame.

import { chmodSync, existsSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../../viz/web/test/process-kit.mjs";
import { LoopDisk, MemoryDisk } from "./disks.mjs";
import { python } from "./system.mjs";
import { APPLICATION_PORT, startVisits, visit } from "./web-server.mjs";

export const HOST = "shop-1";
const APPLICATION_URL = `http://127.0.0.1:${APPLICATION_PORT}/orders`;
const VISIT_INTERVAL_MS = 2000;

export class CauseHost {
  /** @param {import("./installation.mjs").Installation} installation */
  constructor(installation) {
    this.installation = installation;
    this.broker = installation.brokers[0];
    this.scratch = new MemoryDisk(join(installation.dir, "scratch")).path;
    this.disk = this.addDisk("data");

    // The mount hides the machine's own logs.
    chmodSync(new MemoryDisk("/var/log").path, 0o755);
  }

  /** It runs as root, because without systemd's control groups only root sees the I/O of other users. */
  startAgent() {
    return this.installation.startHost(HOST, { args: ["--find-services=true", "--logs", "/var/log/**/*.log"] });
  }

  /** Starts a steady writer, a steady error, a periodic burst of errors, and a large idle process. */
  async startBystanders() {
    const recording = join(this.disk.path, "recording");
    const loaded = join(this.scratch, "index-loaded");
    this.start("recorder", "overwrite", recording, 2);
    this.start("mailer", "complain", logOf("mailer"), 3, 1, "cannot deliver message {}: mailbox is unavailable");
    this.start("feed-sync", "complain", logOf("feed-sync"), 90, 25, "feed item {} has no valid price");
    this.start("search-index", "hold", 512, loaded);

    // The agent's first reading must find them at work, or they would look new.
    const paths = [recording, loaded, logOf("mailer"), logOf("feed-sync")];
    await until("the bystanders work", () => paths.every(existsSync));
  }

  /** Starts a process of workload.py. The kernel keeps 15 characters of its name. */
  start(name, habit, ...args) {
    return this.installation.startDaemon(name, python("workload.py", name, habit, ...args.map(String)));
  }

  /** Starts the application `shop`, whose requests fail when `command` does. */
  async startShop(...command) {
    const shop = this.start("shop", "serve", APPLICATION_PORT, logOf("shop"), ...command);
    await shop.waitUntil("the shop answers", async () => (await visit(APPLICATION_URL)) === 200);
    return shop;
  }

  /** The same, with steady visitors and a check of its URL. */
  async startCheckedShop(...command) {
    const shop = await this.startShop(...command);
    startVisits(APPLICATION_URL, VISIT_INTERVAL_MS);
    await this.broker.command("checks", "add", APPLICATION_URL, `--host=${HOST}`);
    return shop;
  }

  /** Its image is in memory, so that writing to it does not slow the machine's disk. */
  addDisk(name) {
    const { path } = new MemoryDisk(join(this.installation.dir, `${name}-image`));
    return new LoopDisk(join(path, name));
  }

  /** Adds a threshold rule. `strobe` refuses that until the quantity has a series. */
  addRule(name, quantity, above, duration) {
    const words = ["rules", "add", name, `--watch=${quantity}`, `--above=${above}`, `--for=${duration}`];
    return until(`${name} is added`, () => this.broker.command(...words).catch(() => false), { intervalMsMax: 5000 });
  }
}

const logOf = (service) => `/var/log/${service}/${service}.log`;
