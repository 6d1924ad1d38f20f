// Keeps the fleet and its filtered, sorted and grouped hosts current without holding up a frame.
//
// With 10,000 hosts, parsing an update, applying it, sorting, and rendering the new order each take tens of
// milliseconds. So a large fleet does them in separate frames, except when the user has changed the view.

import { untracked } from "@preact/signals";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { postJson } from "../../api/client";
import { live } from "../../api/live";
import { useQuery } from "../../api/query";
import type { LiveMessage } from "../../api/types/live";
import { type HostGroup, selectGroups } from "./selection";
import { FLEET_SUBSCRIPTION, type FleetStore, type Inventory, TREND_STEP_MS } from "./store";
import type { FleetView } from "./view";

const SMALL_FLEET_MAX = 2000;
/** As in the live stream. The history of more hosts would be megabytes. */
const HISTORY_HOSTS_MAX = 500;
/** Long enough for a frame to be drawn in between. */
const PAUSE_MS = 120;

/** Feeds the store from the live stream. At most one message waits, even if a hidden tab delays the timer. */
export function useLiveFleet(store: FleetStore): void {
  useLayoutEffect(() => {
    let waiting: LiveMessage | null = null;
    let timer = 0;
    const apply = () => {
      clearTimeout(timer);
      if (waiting) store.receive(waiting);
      waiting = null;
    };
    return live.watch(FLEET_SUBSCRIPTION, (message) => {
      apply();
      waiting = message;
      if (store.size > SMALL_FLEET_MAX) timer = window.setTimeout(apply, PAUSE_MS);
      else apply();
    });
  }, []);
}

/** A rate needs 2 samples, so hosts with a long interval get a history with a longer step. */
export function useSlowHistory(store: FleetStore, { hosts }: Inventory): void {
  const all = hosts && hosts.size <= HISTORY_HOSTS_MAX ? [...hosts] : [];
  const slow = all.filter(([, { interval_ms }]) => (interval_ms ?? 0) > TREND_STEP_MS);
  const stepMs = Math.max(0, ...slow.map(([, { interval_ms }]) => interval_ms!));

  const load = async (signal: AbortSignal) => {
    const history = FLEET_SUBSCRIPTION.history!;
    const pixels = Math.floor((history.pixels * TREND_STEP_MS) / stepMs);
    const { data } = await postJson("/api/strobe/v1/history", { ...history, pixels }, signal);
    store.setSlowHistory(new Set(slow.map(([id]) => id)), data);
  };
  useQuery(load, [stepMs, slow.length], { isEnabled: slow.length > 0 && store.size > 0 });
}

export function useGroups(store: FleetStore, inventory: Inventory, view: FleetView): HostGroup[] {
  const version = store.orderVersion.value;
  const isLarge = store.size > SMALL_FLEET_MAX;

  // Each poll makes a new inventory, which must not move a row that is in use either.
  const applied = useRef(inventory);
  if (applied.current.hosts === null || !store.isInUse()) applied.current = inventory;

  const select = () => untracked(() => selectGroups(store.active(inventory), inventory, view));
  const immediate = useMemo(select, [view, isLarge || version, isLarge ? inventory.hosts === null : applied.current]);

  const [deferred, setDeferred] = useState<{ replaces: HostGroup[]; groups: HostGroup[] } | null>(null);
  useEffect(() => {
    if (!isLarge) return undefined;
    let timer = window.setTimeout(() => {
      const groups = select();
      timer = window.setTimeout(() => setDeferred({ replaces: immediate, groups }), PAUSE_MS);
    }, PAUSE_MS);
    return () => clearTimeout(timer);
  }, [version, applied.current, immediate]);

  return deferred?.replaces === immediate ? deferred.groups : immediate;
}
