// The active silences of each host, for the fleet and the host page.

import { signal } from "@preact/signals";
import { get } from "../../api/client";
import type { ListedMachine, ListedSilence } from "../../api/generated";
import { useQuery } from "../../api/query";

interface ActiveSilences {
  json: string;
  of?(host: ListedMachine): ListedSilence[];
}

const REFRESH_MS = 10_000;
const SILENCES_MAX = 1000;

const active = signal<ActiveSilences>({ json: "[]" });

/** Keeps `silencesOf` current. A failure needs no message of its own: the pages report an unreachable broker. */
export function useActiveSilences(): void {
  useQuery(refresh, [], { everyMs: REFRESH_MS });
}

/** The silences that mute all alerts of the host, the one that lasts longest first. */
export function silencesOf(host: ListedMachine): ListedSilence[] {
  return active.value.of?.(host) ?? [];
}

async function refresh(abort: AbortSignal): Promise<void> {
  const { silences } = await get("/api/strobe/v1/silences", { state: ["active"], limit: SILENCES_MAX }, abort);

  // Every row of the fleet renders again when the signal is set.
  const json = JSON.stringify(silences);
  if (json === active.peek().json) return;

  // The code that matches labels is kept out of a page's first load.
  const { coveringSilences } = await import("./silence-cover");
  active.value = { json, of: (host) => coveringSilences(host, silences) };
}
