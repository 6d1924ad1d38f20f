// The address to which an agent is to connect.

import { get } from "../../api/client";
import { useQuery } from "../../api/query";

interface BrokerAddress {
  /** As HOST:PORT, from other machines. */
  reachable: string;
  port: string;
  isLoopback: boolean;
}

const RETRY_MS = 3000;

/** That of the broker that answers. Undefined until it has. */
export function useBrokerAddress(): BrokerAddress | undefined {
  const { data } = useQuery((signal) => get("/api/strobe/v1/cluster", {}, signal), [], { retryMs: RETRY_MS });
  const listening = data?.members.find((member) => member.me)?.address;
  if (!listening) return undefined;

  const reachable = brokerAddress(listening, location.hostname);
  return { reachable, port: reachable.split(":").at(-1)!, isLoopback: /^(127\.|\[::1\])/.test(listening) };
}

/** A broker that listens on every interface is probably reachable under the name of this page. */
export function brokerAddress(listening: string, pageHost: string): string {
  const [, host = "", port = "7801"] = /^(.*):(\d+)$/.exec(listening) ?? [];
  return `${["", "0.0.0.0", "[::]"].includes(host) ? pageHost : host}:${port}`;
}
