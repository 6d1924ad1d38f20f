// The top of the host page: name, state, tabs, facts, labels and events. It stays visible while the page scrolls.

import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { now } from "../../api/clock";
import type { ListedMachine } from "../../api/generated";
import { useQuery } from "../../api/query";
import { hostLink, instanceOfId, link } from "../../app/links";
import { type TimeSelection, timeFields } from "../../app/time-selection";
import { Actions } from "../../ui/button";
import { ago, duration, format, moment } from "../../ui/format";
import { groupAndTags, StateBadge } from "../../ui/host-state";
import { Tabs } from "../../ui/tabs";
import { joinFacts } from "../../ui/text";
import { AlwaysOnButton } from "./always-on";
import { EditButton } from "./edit";
import { loadFacts } from "./facts";
import { type MarkedMachine, REPLACED_LABEL } from "./installations";
import { MachineLink } from "./machine-link";
import { canOfferHostChanges, RetireButton } from "./retire";
import { SilenceButton } from "./silence";

export type HostTab = "metrics" | "logs";

interface HostHeaderProps {
  id: string;
  info: MarkedMachine | undefined;
  tab: HostTab;
  selection: TimeSelection;
}

const FACTS_REFRESH_MS = 10_000;
const ADDRESSES_MAX = 3;
const LABELS_MAX = 12;

export function HostHeader({ id, info, tab, selection }: HostHeaderProps): VNode {
  const events = info?.events ?? [];
  const tabLink = (name: HostTab) => hostLink(id, { ...timeFields(selection), tab: name === "logs" ? name : null });
  const tabs = [
    { label: "Metrics", href: tabLink("metrics") },
    { label: "Logs", href: tabLink("logs") },
  ];

  // The time toolbar sticks below the header, whose height depends on how its facts wrap.
  const header = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const element = header.current!;
    const observer = new ResizeObserver(() =>
      element.parentElement?.style.setProperty("--host-head", `${element.offsetHeight}px`),
    );
    observer.observe(element);
    return () => observer.disconnect();
  }, []);

  return (
    <>
      <div class="host-head" data-tab={tab} ref={header}>
        <div class="host-title">
          <h1 tabIndex={-1} title={info?.instance}>
            {info?.instance ?? "Host"}
          </h1>
          {info && <StateBadge state={info.state} />}
          {info?.isReplaced && <span class="hint">{REPLACED_LABEL}</span>}
          {info && <Tabs label="Host" tabs={tabs} current={tabLink(tab)} />}
        </div>
        {info && (
          <Actions>
            <SilenceButton instance={info.instance} />
            {!isScraped(info) && canOfferHostChanges() && <EditButton machine={info} />}
            <AlwaysOnButton instance={info.instance} />
            {!isScraped(info) && canOfferHostChanges() && <RetireButton machine={info} />}
          </Actions>
        )}
        {info && <Labels info={info} />}
        {info && <Facts info={info} />}
      </div>
      <ul class="events" aria-label="Events" hidden={events.length === 0}>
        {events.map(({ name, at_ms, text }) => (
          <li key={name} data-event={name} title={moment(at_ms)}>
            {name === "departure" ? `Down since ${moment(at_ms)}: ${text}` : text}
          </li>
        ))}
      </ul>
    </>
  );
}

/** A fact that is unknown is left out. The charts report a broker that does not respond. */
function Facts({ info }: { info: ListedMachine }): VNode {
  const { kernel, version, interval_ms, last_seen_ms, state, instance } = info;
  const { data } = useQuery((signal) => loadFacts(info, signal), [instance, state], {
    everyMs: FACTS_REFRESH_MS,
    keepsData: true,
  });
  const isUp = state === "fresh";
  const known = [info.address ?? [], data?.ipAddresses ?? [], info.remote_address ?? []];
  const addresses = [...new Set(known.flat().filter(Boolean))];

  const facts = {
    "Last seen": !isUp && last_seen_ms && `${moment(last_seen_ms)}, ${ago(now() - last_seen_ms)}`,
    Uptime: isUp && data?.uptimeMs !== undefined && duration(data.uptimeMs),
    Cores: data?.cores,
    Memory: data?.memoryBytes && format(data.memoryBytes, "bytes"),
    OS: data?.os,
    Kernel: kernel?.replace(/^Linux /, ""),
    Address: abridged(addresses),
    MAC: abridged(data?.macAddresses ?? []),
    Agent: joinFacts(version, interval_ms && `every ${interval_ms / 1000} s`),
    Scraped: isScraped(info) && `job ${info.job}, no agent`,
    Note: info.note,
    Link: info.link && <MachineLink url={info.link} />,
  };
  return (
    <dl class="host-facts">
      {Object.entries(facts).map(([name, value]) =>
        value ? (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ) : null,
      )}
    </dl>
  );
}

/** Each leads to the hosts that share it. */
function Labels({ info }: { info: ListedMachine }): VNode {
  const all = [...Object.entries(info.labels ?? {}).map(([name, value]) => `${name}=${value}`), ...groupAndTags(info)];
  const omitted = all.slice(LABELS_MAX);
  return (
    <ul class="host-labels" aria-label="Labels">
      {all.slice(0, LABELS_MAX).map((text) => (
        <li key={text}>
          <a class="tag" data-tone="quiet" href={link("/", { q: text })} title={text}>
            {text}
          </a>
        </li>
      ))}
      {omitted.length > 0 && <li class="hint" title={omitted.join(", ")}>{`and ${omitted.length} more`}</li>}
    </ul>
  );
}

export function isScraped({ id }: ListedMachine): boolean {
  return instanceOfId(id ?? "") !== null;
}

function abridged(values: string[]): string {
  const more = values.length - ADDRESSES_MAX;
  return values.slice(0, ADDRESSES_MAX).join(", ") + (more > 0 ? ` and ${more} more` : "");
}
