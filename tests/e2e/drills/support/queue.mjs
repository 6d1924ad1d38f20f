// A user's service, with that user's rules. Its queue gives a drill an alert that fires and resolves on demand.

import { once } from "node:events";
import { createServer } from "node:http";
import { tryWrite } from "../../prometheus3/support/remote-write.mjs";
import { SERVICE_IP } from "./network.mjs";
import { firing, resolved } from "./timeline.mjs";

const PORT = 9100;
const NORMAL_LENGTH = 3;
const JAMMED_LENGTH = 500;
/** A scrape, an evaluation and the route's wait take up to 30 s. The rest is for a loaded machine. */
export const QUEUE_ALERT_S = 75;

export const QUEUE_TOO_LONG = { alert: "QueueTooLong", expr: "queue_length > 100" };
/** The last two fire on missing data. They must stay quiet when Strobe is why it is missing. */
export const QUEUE_RULES = [
  QUEUE_TOO_LONG,
  { alert: "QueueMissing", expr: "absent(queue_length)" },
  { alert: "TooFewQueues", expr: "(count(queue_length) or vector(0)) < 1" },
];

export class QueueService {
  instance = `${SERVICE_IP}:${PORT}`;
  scrapeConfig = { job_name: "queue", scrape_interval: "10s", static_configs: [{ targets: [this.instance] }] };
  /** More lines for /metrics. */
  extraMetrics = "";

  #length = NORMAL_LENGTH;
  #server = createServer((_request, response) => {
    response.writeHead(200, { "content-type": "text/plain; version=0.0.4" });
    response.end(`queue_length ${this.#length}\n${this.extraMetrics}`);
  });

  async start() {
    await once(this.#server.listen(PORT, SERVICE_IP), "listening");
  }

  stop() {
    this.#server.close().closeAllConnections();
  }

  jam() {
    this.#length = JAMMED_LENGTH;
  }

  drain() {
    this.#length = NORMAL_LENGTH;
  }

  /** Remote-writes the length for all `instances` in one batch, to each broker in turn, as through a load balancer. */
  startPushing(brokers, instances) {
    let turn = 0;
    setInterval(() => {
      const samples = [[Date.now(), this.#length]];
      const labelsOf = (instance) => ({ __name__: "queue_length", job: "queue", instance });
      const batch = instances.map((instance) => ({ labels: labelsOf(instance), samples }));

      // The next batch supersedes one that fails.
      tryWrite(brokers[turn++ % brokers.length], batch).catch(() => {});
    }, 3000);
  }
}

/** The first step of a drill that needs an alert to be firing during its failure. */
export const jamQueue = (step, queue, outcome) =>
  step("the queue jams", () => queue.jam(), { expect: [firing("QueueTooLong", QUEUE_ALERT_S)], ...outcome });

/** The last step of such a drill. It shows that the alert was still firing, and that rules see new data. */
export const drainQueue = (step, queue, withinS = QUEUE_ALERT_S) =>
  step("the queue drains", () => queue.drain(), { expect: [resolved("QueueTooLong", withinS)] });
