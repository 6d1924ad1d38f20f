// What the host page needs for its Services section. It loads this apart from its own code.

import { now } from "../../api/clock";
import type { ListedMachine } from "../../api/generated";
import { withoutPort } from "../../app/log-links";
import { escapeRegex } from "../../ui/logs/highlight";
import type { Service } from "./listing";
import { loadServices } from "./load";

export { ServiceTable } from "./table";

/** Includes the exporters that run on the host. A lost host has the services of its last report. */
export async function loadHostServices(info: ListedMachine, signal: AbortSignal): Promise<Service[]> {
  const machine = withoutPort(info.instance);
  const pattern = `(${escapeRegex(machine)}|127[.].*|localhost|.::1.)(:[0-9]+)?`;
  const atMs = (info.state === "lost" && info.last_seen_ms) || now();
  const services = await loadServices({ instances: `instance=~${JSON.stringify(pattern)}`, atMs }, signal);
  return services.filter(({ host }) => host === machine || host === info.instance);
}
