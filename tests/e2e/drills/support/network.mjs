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
  const port = broker.quic.split(":")[1];
  const rules = `meta skgid ${broker.gid} meta l4proto udp drop; udp dport ${port} drop;`;
  system("nft", `table ip drill { chain output { type filter hook output priority 0; ${rules} }; }`);
}

export function healPartition() {
  system("nft", "delete table ip drill");
}
