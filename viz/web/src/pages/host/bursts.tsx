// The flight recorder's bursts: a list of the last 24 hours, and a panel with the charts of one burst.

import type { VNode } from "preact";
import { get } from "../../api/client";
import { useQuery } from "../../api/query";
import { moment, percent } from "../../ui/format";
import { Notice } from "../../ui/status";

export interface BurstPanelProps {
  instance: string | undefined;
  /** The time of the open burst. */
  atMs: number | null;
  closeLink: string;
}

const REFRESH_MS = 30_000;
const SHOWN_MAX = 50;
export const REASONS: Record<string, string> = {
  cpu_pressure: "CPU pressure",
  io_pressure: "I/O pressure",
  memory_pressure: "Memory pressure",
  anomaly: "Anomaly",
  out_of_memory: "Out of memory",
  signal: "Requested on the host",
  request: "Requested",
};

/** After a failed request, the list stays as it was. */
export function BurstList({ instance, linkTo }: { instance: string; linkTo(atMs: number): string }): VNode | null {
  const load = (signal: AbortSignal) => get("/api/strobe/v1/bursts", { host: instance }, signal);
  const { data: bursts } = useQuery(load, [instance], { everyMs: REFRESH_MS });
  if (!bursts?.length) return null;

  return (
    <section class="bursts" aria-labelledby="bursts-title">
      <h2 id="bursts-title">Bursts</h2>
      <p class="explain">Recordings at 100 samples per second around unusual events in the last 24 hours.</p>
      <ul class="burst-list">
        {bursts.slice(0, SHOWN_MAX).map(({ at_ms, reason, processes: [busiest] }) => (
          <li key={at_ms}>
            <a href={linkTo(at_ms)}>
              <span class="burst-when">{moment(at_ms)}</span>
              <span class="burst-why">{REASONS[reason] ?? reason}</span>
              <span class="burst-who">{busiest && `${busiest.comm} ${percent(busiest.cpus)}`}</span>
            </a>
          </li>
        ))}
      </ul>
    </section>
  );
}

export function BurstPanel({ instance, atMs, closeLink }: BurstPanelProps): VNode {
  const { data: module, error } = useQuery(() => import("./open-burst"), [], { isEnabled: atMs !== null });
  if (error) return <Notice tone="alarm">The burst could not be loaded. Reload to try again.</Notice>;
  return (
    <section class="burst" aria-labelledby="burst-title" hidden={atMs === null || !module}>
      {atMs !== null && module && <module.OpenBurst key={atMs} instance={instance} atMs={atMs} closeLink={closeLink} />}
    </section>
  );
}
