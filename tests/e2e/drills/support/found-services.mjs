// An agent that finds the services of a drill, and the notifications that are expected about them.
// Finding is safe here: in the drill's namespaces, the agent sees only the servers that the drill has started.

import { result } from "../../prometheus3/support/client.mjs";
import { Redis } from "./databases.mjs";
import { firing, resolved } from "./timeline.mjs";

/** The limits are 3 and 10 minutes with the default route, which waits for 30 s. */
export const URGENT_S = 150;
export const OTHER_S = 570;
/** A window of up to 2 minutes, `keep_firing_for`, and a reading and an evaluation. */
const RESOLVED_S = 360;
const HOST = "shop-1";

/** Like the packaged agent, it is not root. */
export const startFindingAgent = (installation) =>
  installation.startHost(HOST, { user: "nobody", args: ["--find-services=true"] });

/**
 * Starts the agent, runs the grants that it shows, and waits until it reads all `servers`.
 * Those in `withheld` get no grant or password, and it waits until the agent says so.
 */
export async function watchDatabases(installation, servers, withheld = []) {
  await startFindingAgent(installation);

  const grants = new Map();
  for (const server of [...servers.filter((server) => !(server instanceof Redis)), ...withheld]) {
    const { service, command } = await untilUnreadable(installation, server);
    server.service ??= service;
    grants.set(server, command.split("'")[1]);
  }

  // A replica gets its grant from its primary.
  for (const server of servers) {
    if (grants.has(server) && !server.primary) await server.query(grants.get(server));
  }
  for (const { service } of servers) {
    const labels = `{service="${service}"}`;
    await installation.untilStored(`strobe_service_down${labels} == 0 unless on () strobe_service_unreadable${labels}`);
  }
}

/** Expects an alert whose summary names the service, its host and each of `causes`. */
export const firingFor = ({ service }, name, withinS, ...causes) => ({
  ...firing(name, withinS, { instance: HOST, service }),
  says: [`${service} on ${HOST}`, ...causes],
});

export const resolvedFor = ({ service }, name) => resolved(name, RESOLVED_S, { instance: HOST, service });

function untilUnreadable({ brokers: [broker] }, server) {
  const isAbout = ({ service, command }) =>
    server.service ? service === server.service : command.includes(server.socket);
  return broker.waitUntil(`the agent shows a command for ${server.name}`, async () => {
    const series = await result(broker, "strobe_service_unreadable");
    return series.map(({ metric }) => metric).find(isAbout);
  });
}
