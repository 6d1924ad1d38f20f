// Starts a broker, and reads what it has stored of one host.

import { startStrobe } from "../../../../viz/web/test/strobe-kit.mjs";
import { result, values } from "../../prometheus3/support/client.mjs";

/** Samples are looked for this far on both sides of now, so that those with a wrong time are found too. */
const SEARCH_HOURS = 3;

/** Starts `strobe up` without an agent of its own. It is stopped when test `t` ends. */
export async function startBroker(t, args = []) {
  const broker = await startStrobe({ args: ["--no-agent", "--default-rules=false", ...args] });
  t.after(broker.stop);
  return broker;
}

/** Returns the samples of a host's `node_time_seconds`: `timeS` is the stored time, and `value` the agent's clock. */
export async function storedSamples(broker, instance) {
  const expression = `node_time_seconds{instance="${instance}"}[${2 * SEARCH_HOURS}h]`;
  const series = await result(broker, expression, { time: Date.now() / 1000 + SEARCH_HOURS * 3600 });
  return series.flatMap(({ values }) => values.map(([timeS, value]) => ({ timeS, value: Number(value) })));
}

/** Returns the newest value of a host's metric, if there is one. */
export const latestValue = async (broker, instance, name) =>
  (await values(broker, `${name}{instance="${instance}"}`))[0];

export const hostState = async (broker, instance) =>
  (await broker.get("hosts")).find((host) => host.instance === instance)?.state;

/** Returns how many frames the broker has recorded as lost since its start. */
export async function lostFrames(broker) {
  const text = await (await fetch(`${broker.url}/metrics`, { headers: { connection: "close" } })).text();
  const counts = [...text.matchAll(/^strobe_broker_frames_lost_total\S* (\S+)/gm)];
  return counts.reduce((sum, [, count]) => sum + Number(count), 0);
}
