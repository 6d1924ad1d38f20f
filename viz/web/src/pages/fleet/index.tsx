// The fleet page: a card for each of a few hosts, a table with those that need attention first, or a heat map.
// view.ts describes its URL.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import { get } from "../../api/client";
import type { ListedCheck, ListedMachine } from "../../api/generated";
import { useQuery } from "../../api/query";
import { type PageProps, replaceQuery } from "../../app/router";
import { DialogOutlet } from "../../ui/dialog";
import { useActiveSilences } from "../host/silences";
import { AddHostButton } from "./add-host";
import { BrokerWarnings, useBrokerWarnings } from "./brokers";
import { HostCards } from "./cards";
import { CompareButton, FleetControls, useIsNarrow } from "./controls";
import { faultsByHost, useHardwareFaults } from "./hardware";
import { HeatMap } from "./heat-map";
import { Machines, selectMachines } from "./machines";
import { NextSteps } from "./next-steps";
import { NoHosts } from "./no-hosts";
import { useNotAlwaysOn } from "./not-always-on";
import { Problems } from "./problems";
import { useScrapedHosts } from "./scraped";
import { labelNames } from "./selection";
import { FleetStore } from "./store";
import { FleetTable, type FleetTableHandle } from "./table";
import { FleetHeading } from "./tabs";
import { Totals } from "./totals";
import { useGroups, useLiveFleet, useSlowHistory } from "./updates";
import { CARD_HOSTS_MAX, type FleetView, layoutOf, parseView, viewQuery } from "./view";

const HOSTS_REFRESH_MS = 15_000;
const CHECKS_REFRESH_MS = 10_000;
const DEFAULT_LABEL_COLUMNS = 2;

export default function FleetPage({ query }: PageProps): VNode {
  const view = useMemo(() => parseView(query), [query]);
  const show = (changes: Partial<FleetView>) => replaceQuery(viewQuery({ ...view, ...changes }));

  const table = useRef<FleetTableHandle>(null);
  const [store] = useState(() => new FleetStore(() => table.current?.isInUse() ?? false));
  useLiveFleet(store);

  // A failure needs no message of its own: the live stream reports a broker that is unreachable.
  const { data: hosts } = useQuery((signal) => get("/api/strobe/v1/hosts", {}, signal), [], {
    everyMs: HOSTS_REFRESH_MS,
  });
  const { data: checks } = useQuery((signal) => get("/api/strobe/v1/checks", {}, signal), [], {
    everyMs: CHECKS_REFRESH_MS,
  });
  const checksByHost = useMemo(() => byInstance(checks ?? []), [checks]);
  const scraped = useScrapedHosts(store, hosts);
  const allHosts = useMemo(() => hosts?.concat(scraped.data?.listed ?? []), [hosts, scraped.data]);
  const warnings = useBrokerWarnings();
  const isComplete = warnings.length === 0;
  const hardware = useHardwareFaults();
  const notAlwaysOn = useNotAlwaysOn();
  useActiveSilences();
  const inventory = useMemo(
    () => ({
      hosts: allHosts ? byId(allHosts) : null,
      isComplete,
      faults: faultsByHost(hardware.data ?? [], allHosts ?? []),
      notAlwaysOn,
    }),
    [allHosts, isComplete, hardware.data, notAlwaysOn],
  );
  useSlowHistory(store, inventory);
  const groups = useGroups(store, inventory, view);
  const active = useMemo(() => store.active(inventory), [groups]);
  const isSmall = active.length <= CARD_HOSTS_MAX;
  const layout = layoutOf(view, active.length);
  const machines = useMemo(
    () => selectMachines(hosts ?? [], checksByHost, view.filter),
    [hosts, checksByHost, view.filter],
  );

  const labels = useMemo(() => labelNames(allHosts ?? []), [allHosts]);
  const isNarrow = useIsNarrow();
  const columns = useMemo(
    () => view.columns ?? labels.slice(0, isNarrow ? 0 : DEFAULT_LABEL_COLUMNS),
    [view, labels, isNarrow],
  );
  const selected = useSignal<ReadonlySet<string>>(new Set());
  const isExplained = store.trouble.value !== null || (view.filter !== "" && machines.length > 0);
  const focusFirstHost = () =>
    table.current ? table.current.focusRow(0) : document.querySelector<HTMLElement>(".host-card .host")?.focus();

  return (
    <div class="page fleet-page">
      <div class="fleet-head">
        <FleetHeading path="/" />
        <Totals store={store} inventory={inventory} />
        <div class="actions">
          <CompareButton groups={groups} selected={selected} />
          <AddHostButton />
        </div>
      </div>
      <Problems store={store} inventory={inventory} machines={hosts} checks={checks} />
      {isSmall && allHosts && store.nowMs.peek() > 0 && <NextSteps hosts={allHosts} />}
      <FleetControls
        {...{ view, layout, labels, columns }}
        offersCards={isSmall}
        onChange={show}
        onEnterTable={focusFirstHost}
      />
      {store.trouble.value && <p class="note page-note" role="alert">{`No live data: ${store.trouble.value}.`}</p>}
      {scraped.error && !store.trouble.value && (
        <p class="note">{`Cannot load the hosts that have only a node_exporter: ${scraped.error}`}</p>
      )}
      {hardware.error && !store.trouble.value && (
        <p class="note">{`Cannot load the hardware faults, so they are old or missing: ${hardware.error}`}</p>
      )}
      <BrokerWarnings warnings={warnings} />
      {groups.length === 0 ? (
        !isExplained && (
          <NoHosts store={store} inventory={inventory} filter={view.filter} isLoading={scraped.isLoading} />
        )
      ) : view.heat ? (
        <HeatMap groups={groups} groupBy={view.groupBy} figure={view.heat} nowMs={store.nowMs} />
      ) : layout === "cards" ? (
        // The cards stay in the order of their names, since one that moves cannot be watched.
        <HostCards
          entries={active.filter((entry) => groups[0]!.entries.includes(entry))}
          allEntries={active}
          inventory={inventory}
          checksByHost={checksByHost}
          nowMs={store.nowMs}
        />
      ) : (
        <FleetTable
          {...{ groups, view, columns, inventory, checksByHost, selected, isNarrow }}
          handle={table}
          nowMs={store.nowMs}
          onSort={(sort) => show({ sort })}
          onLeave={() => document.getElementById("filter")?.focus()}
        />
      )}
      <Machines machines={machines} />
      <DialogOutlet />
    </div>
  );
}

function byId(hosts: ListedMachine[]): Map<string, ListedMachine> {
  const map = new Map<string, ListedMachine>();
  for (const host of hosts) if (host.id) map.set(host.id, host);
  return map;
}

function byInstance(checks: ListedCheck[]): Map<string, ListedCheck[]> {
  const map = new Map<string, ListedCheck[]>();
  for (const check of checks) {
    const ofHost = map.get(check.instance) ?? [];
    ofHost.push(check);
    map.set(check.instance, ofHost);
  }
  return map;
}
