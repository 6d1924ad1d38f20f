// Follows a link from a chart (app/log-links.ts): if its search finds nothing, this tries wider ones, and says so.

import { signal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { get } from "../../api/client";
import { useQuery } from "../../api/query";
import {
  containerQueries,
  isLoopback,
  logSelectors,
  SUBJECT_LABELS,
  targetsOf,
  withoutPort,
} from "../../app/log-links";
import { currentQuery, setQuery } from "../../app/router";
import type { TimeWindow } from "../../app/time-window";
import { duration } from "../../ui/format";
import { labelValues } from "../../ui/query-editor/lookups";
import { ALL_STREAMS } from "../../ui/query-editor/tokens";
import { Loading, Notice } from "../../ui/status";
import { loadPage } from "./requests";
import { selectorOf } from "./search";

interface LogSearch {
  query: string;
  window: TimeWindow;
}

/** A rate lags behind its cause by up to its window, which is usually 5 minutes. */
const MARGIN_MS = 300_000;

const widening = signal<{ first: LogSearch; found: LogSearch } | null>(null);

/** Stands in for the results while the URL has `widen`, and then replaces that by the search to show. */
export function Widener(first: LogSearch): VNode {
  const encoded = currentQuery().get("widen") ?? "";
  const { data: found, isLoading } = useQuery((abort) => findLines(first, encoded, abort), [first.query, encoded]);

  // After a failure the first search runs, and reports it.
  useLayoutEffect(() => {
    if (isLoading) return;
    widening.value = found ? { first, found } : null;
    setQuery({ widen: null, ...(found && { q: found.query, ...found.window }) });
  }, [isLoading]);
  return <Loading />;
}

/** Shown until the search or its time changes. */
export function WidenedNotice(shown: LogSearch): VNode | null {
  const { first, found } = widening.value ?? {};
  if (!first || found?.query !== shown.query || found.window.from !== shown.window.from) return null;
  return (
    <Notice tone="info" role="status">
      No lines match <code>{first.query}</code> in the selected time. The search was widened
      {found.query !== first.query && <> to {found.query === ALL_STREAMS ? "all logs" : <code>{found.query}</code>}</>}
      {found.window.from !== first.window.from && ` by ${duration(MARGIN_MS)} on each side`}.
    </Notice>
  );
}

/** Returns null if the first search has lines, or no other has. */
async function findLines(first: LogSearch, encodedLabels: string, abort: AbortSignal): Promise<LogSearch | null> {
  const hasLines = async (search: LogSearch) =>
    (await loadPage({ ...search, isOldestFirst: false, limit: 1 }, abort)).lines.length > 0;
  if (await hasLines(first)) return null;

  const parameters = new URLSearchParams(encodedLabels);
  const labels = Object.fromEntries(SUBJECT_LABELS.map((name) => [name, parameters.getAll(name)]));
  const instance = await machinesOf(targetsOf(labels, ["instance"]), abort);
  const machines = logSelectors({ instance }).slice(0, 1);
  const containers = containerQueries(labels, instance);
  const related = [
    ...new Set([first.query, ...containers, selectorOf(first.query), ...machines, ...logSelectors(labels)]),
  ];

  // The right host's lines from a little earlier say more than the rest of the fleet's.
  const windows = [first.window, { from: Math.max(0, first.window.from - MARGIN_MS), to: first.window.to + MARGIN_MS }];
  const searches = [related, [ALL_STREAMS]].flatMap((queries) =>
    windows.flatMap((window) => queries.map((query) => ({ query, window }))),
  );
  for (const search of searches.slice(1)) if (await hasLines(search)) return search;
  return null;
}

/** The names of the machines behind targets that are scraped by their address. */
async function machinesOf(instance: string[], abort: AbortSignal): Promise<string[]> {
  if (instance.length === 0) return [];
  const selector = logSelectors({ instance })[0]!;
  const [hosts, systems, scrapers] = await Promise.all([
    get("/api/strobe/v1/hosts", {}, abort),
    labelValues("promql", "nodename", `node_uname_info${selector}`),
    labelValues("promql", "agent_host", selector),
  ]);

  // Every machine has the loopback address, so it identifies none.
  const addresses = instance.filter((address) => !isLoopback(address)).map(withoutPort);
  const isTarget = (address: string | null | undefined) => addresses.includes(withoutPort(address ?? ""));
  const agents = hosts.filter((host) => isTarget(host.address) || isTarget(host.remote_address));
  return [...agents.map((host) => host.instance), ...systems, ...scrapers];
}
