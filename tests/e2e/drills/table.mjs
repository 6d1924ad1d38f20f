// The table of drills. docs/alerts/drills.md lists the same rows for operators.

import { CAUSE_ROWS } from "./rows/causes.mjs";
import { CERTIFICATE_ROWS } from "./rows/certificates.mjs";
import { CLOCK_ROWS } from "./rows/clocks.mjs";
import { CLUSTER_ROWS } from "./rows/cluster.mjs";
import { DATABASE_ROWS } from "./rows/databases.mjs";
import { DELIVERY_ROWS } from "./rows/delivery.mjs";
import { HOST_ROWS } from "./rows/hosts.mjs";
import { JOB_ROWS } from "./rows/jobs.mjs";
import { LIMIT_ROWS } from "./rows/limits.mjs";
import { MOUNT_ROWS } from "./rows/mounts.mjs";
import { NETWORK_ROWS } from "./rows/networks.mjs";
import { REPLICATION_ROWS } from "./rows/replication.mjs";
import { SERVICE_ROWS } from "./rows/services.mjs";
import { STORAGE_ROWS } from "./rows/storage.mjs";
import { WEB_SERVER_ROWS } from "./rows/web-servers.mjs";

/**
 * @typedef {object} Row
 * @property {string} name
 * @property {(keyof SETUPS)[]} setups
 * @property {keyof SETUPS} [quick] The setup that `--quick` runs.
 * @property {number} minutes Roughly how long it takes. It only determines the order.
 * @property {import("./support/installation.mjs").Options} [options]
 * @property {string[]} [allowed] Alerts that are true during this failure, but that may or may not be sent.
 * @property {string[]} [strict] Alerts that fail this drill if unexpected, although others put them down to the machine.
 * @property {(
 *   installation: import("./support/installation.mjs").Installation,
 *   step: import("./support/timeline.mjs").Timeline["step"],
 *   check: import("./support/timeline.mjs").Timeline["check"],
 * ) => Promise<void>} run
 */

/** Who routes the alerts, and how many brokers there are. */
export const SETUPS = {
  "strobe-1": { router: "strobe", brokers: 1 },
  "strobe-3": { router: "strobe", brokers: 3 },
  "alertmanager-1": { router: "alertmanager", brokers: 1 },
  "alertmanager-3": { router: "alertmanager", brokers: 3 },
};

/** @type {Row[]} */
export const TABLE = [
  ...STORAGE_ROWS,
  ...CLUSTER_ROWS,
  ...CLOCK_ROWS,
  ...DELIVERY_ROWS,
  ...HOST_ROWS,
  ...MOUNT_ROWS,
  ...NETWORK_ROWS,
  ...SERVICE_ROWS,
  ...DATABASE_ROWS,
  ...REPLICATION_ROWS,
  ...LIMIT_ROWS,
  ...WEB_SERVER_ROWS,
  ...CERTIFICATE_ROWS,
  ...JOB_ROWS,
  ...CAUSE_ROWS,
];
