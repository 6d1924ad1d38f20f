// Confirms, in the dialog that adds a host, that its agent has begun to report.

import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { get } from "../../api/client";
import type { ListedMachine } from "../../api/generated";
import { type QueryResult, useQuery } from "../../api/query";
import { hostLink } from "../../app/links";
import { Hint, Notice } from "../../ui/status";

const POLL_MS = 2000;
const SHOWN_MAX = 5;

/** The hosts that have begun to report since the first call. */
export function useArrivals(): QueryResult<ListedMachine[]> {
  const known = useRef<ReadonlySet<unknown> | null>(null);
  const load = async (signal: AbortSignal) => {
    const hosts = await get("/api/strobe/v1/hosts", {}, signal);

    // An enrolled host has a token's certificate, but has not reported yet.
    known.current ??= new Set(hosts.filter(({ state }) => state !== "enrolled").map(({ id }) => id));
    return hosts.filter(({ id, state }) => state === "fresh" && !known.current!.has(id));
  };
  return useQuery(load, [], { everyMs: POLL_MS });
}

export function Arrivals({ query: { data: arrived = [], error } }: { query: QueryResult<ListedMachine[]> }): VNode {
  return (
    <div role="status" class="column">
      {arrived.slice(0, SHOWN_MAX).map(({ id, instance }) => (
        <Notice key={id} tone="good">
          {instance} is reporting. <a href={hostLink(id!)}>Open its page</a>
        </Notice>
      ))}
      {arrived.length === 0 && (
        <Hint>{error ? `Cannot check for the host: ${error}` : "Waiting for the host to report…"}</Hint>
      )}
    </div>
  );
}
