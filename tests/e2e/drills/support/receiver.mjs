// A webhook that passes on what a person would read: which alerts have started, resolved, or were only repeated.

import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";

export class Receiver {
  /** The HTTP status of its responses, or "hang" for none. Only a notification that gets 200 is delivered. */
  status = 200;
  undeliveredCount = 0;
  /** Each alert that has started or resolved, with its entry of `strobe.causes`. @type {{ alert, cause }[]} */
  deliveries = [];

  #host;
  #port;
  #timeline;
  #server = createServer((request, response) => this.#respond(request, response));
  #statusByAlert = new Map();

  constructor(port, timeline, host = "127.0.0.1") {
    this.#host = host;
    this.#port = port;
    this.#timeline = timeline;
    this.url = `http://${host}:${port}/`;
  }

  async start() {
    await once(this.#server.listen(this.#port, this.#host), "listening");
  }

  stop() {
    this.#server.close().closeAllConnections();
  }

  async #respond(request, response) {
    // The sender may be killed in the middle of its request.
    const notification = await json(request).catch(() => null);
    if (!notification) return;

    if (this.status === 200) this.#deliver(notification);
    else this.undeliveredCount++;
    if (this.status !== "hang") response.writeHead(this.status).end();
  }

  #deliver({ alerts, strobe }) {
    const keyOf = (alert) => JSON.stringify(Object.entries(alert.labels).sort());
    const changed = alerts.filter((alert) => this.#statusByAlert.get(keyOf(alert)) !== alert.status);
    for (const alert of changed) {
      this.#statusByAlert.set(keyOf(alert), alert.status);
      this.deliveries.push({ alert, cause: strobe?.causes?.[alert.fingerprint] });
      this.#timeline.record(alert.status, alert.labels, alert.annotations);
    }

    // A group's notification lists its unchanged alerts too, and after a crash Strobe marks what it may have sent.
    if (changed.length > 0 || strobe?.mayBeRepeat) return;
    for (const alert of alerts) this.#timeline.record("repeated", alert.labels);
  }
}
