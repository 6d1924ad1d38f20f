// The webhook and the timeline of ../../drills, for brokers in pods.
import { Receiver } from "../../drills/support/receiver.mjs";
import { alertmanagerYml } from "../../drills/support/routing.mjs";
import { Timeline } from "../../drills/support/timeline.mjs";
import { NODE_IP } from "./api-server.mjs";
import { applyConfigMap, mountedConfigMap } from "./brokers.mjs";

/** The agent sees the real machine's disks and memory. Every other alert counts, also those about containers. */
const MACHINE_ALERTS = [
  "DiskFull",
  "DiskFullSoon",
  "DiskFailing",
  "MemoryExhausted",
  "SwapStorm",
  "RaidDegraded",
  "LinkLost",
  "MountUnresponsive",
  "RunDirectoryFull",
];

export class Notifications {
  /** The `broker` values that send all alerts to the webhook. */
  brokerValues = {
    settings: { "broker.alerts.alertmanager_config": "/etc/strobe/routes/alertmanager.yml" },
    ...mountedConfigMap("routes"),
  };

  #receiver;

  /** `allowed` names alerts that are true during the test, but that may or may not be sent. */
  constructor(allowed = []) {
    this.timeline = new Timeline([...MACHINE_ALERTS, ...allowed], { isEmulated: true });
    this.#receiver = new Receiver(9095, this.timeline, NODE_IP);
  }

  /** The release's namespace must exist. */
  async start() {
    applyConfigMap("routes", "alertmanager.yml", alertmanagerYml(this.#receiver, this.#receiver));
    await this.#receiver.start();
  }

  stop() {
    this.#receiver.stop();
  }
}
