// A drill's network, which has no interface that leads out of its namespace.

import { system } from "./system.mjs";

/** A target on 127.0.0.1 would stay with one broker even while that is down, so services get this address. */
export const SERVICE_IP = "192.0.2.1";

export function startNetwork() {
  system("ip", "link", "set", "lo", "up");
  system("ip", "address", "add", `${SERVICE_IP}/32`, "dev", "lo");
}

/** Cuts a broker off from the other brokers and the agents, which use UDP. It still reaches targets and receivers. */
export function partition(broker) {
  filter(`meta skgid ${broker.gid} meta l4proto udp drop; udp dport ${portOf(broker)} drop;`);
}

/** Cuts the links between one broker and some others. Agents still reach them all. */
export function breakLinks(broker, others) {
  const drop = (from, to) => `meta skgid ${from.gid} udp dport ${portOf(to)} drop;`;
  filter(others.flatMap((other) => [drop(broker, other), drop(other, broker)]).join(" "));
}

/** Lets only brokers reach this one. */
export function hideFromAgents(broker, brokers) {
  filter(`meta skgid != { ${brokers.map(({ gid }) => gid).join(", ")} } udp dport ${portOf(broker)} drop;`);
}

export function healPartition() {
  system("nft", "delete table ip drill");
}

const portOf = (broker) => broker.quic.split(":")[1];

function filter(rules) {
  system("nft", `table ip drill { chain output { type filter hook output priority 0; ${rules} }; }`);
}
