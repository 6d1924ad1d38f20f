// The hook through which a panel gets its data.

import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { PanelData } from "../frame";
import { isContinuation, type LoadRequest, PanelLoader } from "./loader";
import { type PanelRequest, planPanel } from "./plan";
import type { PanelResult, QueryStats } from "./run";

export interface PanelDataOptions extends PanelRequest {
  /** While false, nothing is requested and the last result stays. */
  isEnabled?: boolean | undefined;
  /** Change it to fetch everything again. A live panel only moves `range`. */
  refreshKey?: unknown;
}

export interface PanelDataState {
  /** The newest result. It stays while the next one loads. */
  data: PanelData | undefined;
  /** `data` is not for the current queries and range. It stays false while a live panel keeps up. */
  isLoading: boolean;
  tookMs: number;
  stats: QueryStats;
}

const NO_STATS: QueryStats = { requests: 0, series: 0, points: 0, lines: 0, bytesRead: 0, samplesRead: 0 };
/** Any fixed time will do. */
const KEY_END_MS = 1e12;

/** Options are compared by content, so they need not keep their identity. */
export function usePanelData(options: PanelDataOptions): PanelDataState {
  const { panel, scope, range, widthPx, shiftMs, refreshKey, isEnabled = true } = options;
  const [shown, setShown] = useState<{ request: LoadRequest; result: PanelResult }>();
  const loader = useMemo(() => new PanelLoader((request, result) => setShown({ request, result })), []);

  const request = useMemo(() => {
    if (!isEnabled) return undefined;
    const plan = planPanel(options);

    // A query with `$__to` differs at every tick, so the key comes from a range of the same length at a fixed time.
    const usesTime = /\$\{?__(from|to)\b/.test(JSON.stringify(panel.targets ?? []));
    const fixed = { fromMs: KEY_END_MS - (range.toMs - range.fromMs), toMs: KEY_END_MS };
    const key = JSON.stringify({ ...(usesTime ? planPanel({ ...options, range: fixed }) : plan), range: null });
    return { plan, key, refreshKey };
  }, [isEnabled, panel, scope, range.fromMs, range.toMs, range.refreshedAtMs, widthPx, shiftMs, refreshKey]);

  useLayoutEffect(() => (request ? loader.load(request) : loader.stop()), [request]);
  useLayoutEffect(() => () => loader.stop(), []);

  return {
    data: shown?.result.data,
    isLoading: !shown || (request !== undefined && !isContinuation(shown.request, request)),
    tookMs: shown?.result.tookMs ?? 0,
    stats: shown?.result.stats ?? NO_STATS,
  };
}
