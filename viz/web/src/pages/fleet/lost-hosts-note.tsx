// Names the lost hosts above a list of the whole fleet, from which their rows disappear after 5 minutes.

import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { get } from "../../api/client";
import type { ListedMachine } from "../../api/generated";
import { useQuery } from "../../api/query";
import { hostLink, link } from "../../app/links";
import { counted } from "../../ui/format";
import { Notice } from "../../ui/status";
import { listScrapedHosts } from "../host/scraped";

const REFRESH_MS = 30_000;
const NAMED_MAX = 5;

/** `plural` is what the list has, such as "containers". A failure is left to the list, which fails too. */
export function LostHostsNote({ plural }: { plural: string }): VNode | null {
  const scraped = useRef<ListedMachine[] | undefined>(undefined);
  const load = async (signal: AbortSignal) => {
    const agents = await get("/api/strobe/v1/hosts", {}, signal);
    scraped.current = await listScrapedHosts(agents, scraped.current, signal);

    // A reinstalled host reports under the name of its lost entry.
    const all = [...agents, ...scraped.current];
    const reporting = new Set(all.filter(({ state }) => state === "fresh").map(({ instance }) => instance));
    return all.filter(({ state, instance }) => state === "lost" && !reporting.has(instance));
  };
  const { data: lost = [] } = useQuery(load, [], { everyMs: REFRESH_MS });
  if (lost.length === 0) return null;

  return (
    <Notice tone="warn">
      {`The ${plural} of ${counted(lost.length, "lost host")} are old or missing: `}
      {lost.slice(0, NAMED_MAX).map(({ id, instance }, index) => (
        <span key={id}>
          {index > 0 && ", "}
          <a href={hostLink(id!)}>{instance}</a>
        </span>
      ))}
      {lost.length > NAMED_MAX && (
        <>
          {" "}
          and <a href={link("/", { q: "lost" })}>{lost.length - NAMED_MAX} more</a>
        </>
      )}
      .
    </Notice>
  );
}
