// The host page: alerts, a summary, charts, processes, containers, file systems and bursts, live or over a fixed window.
//
//   #/host/ID?range=5m&burst=MS      see app/time-selection.ts; `burst` opens the burst of that time
//   #/host/ID?lastWeek=1             adds the lines of a week earlier
//   #/host/ID?tab=logs               its logs; see pages/logs/console.tsx
//   #/host/instance:NAME             the host of that name, which may have a node_exporter in place of an agent

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { get } from "../../api/client";
import { useQuery } from "../../api/query";
import { hostLink, instanceOfId, link } from "../../app/links";
import { forgetTime, type PageProps, setQuery, useTitle } from "../../app/router";
import {
  currentWindow,
  fixedAt,
  parseTimeSelection,
  parseTimestamp,
  selectionKey,
  timeFields,
} from "../../app/time-selection";
import { backToLive, selectTime, TimeToolbar } from "../../app/time-toolbar";
import { rangeMs, type TimeWindow } from "../../app/time-window";
import { useStrobeMarks } from "../../charts/marks";
import { LinkButton, Switch } from "../../ui/button";
import { DialogOutlet } from "../../ui/dialog";
import { useAlertMarks } from "./alert-marks";
import { HostAlerts, useHostAlerts } from "./alerts";
import { BurstList, BurstPanel } from "./bursts";
import { HostFeed } from "./feed";
import { HardwareHeadlines } from "./hardware/section";
import { HostHeader } from "./header";
import { type MarkedMachine, markReplaced } from "./installations";
import { describeLastWeek, useLastWeek } from "./last-week";
import { HostLogs } from "./logs";
import { usePeaks } from "./peaks";
import { findScrapedHost } from "./scraped";
import { SectionLinks } from "./section-links";
import { HostSections, sectionTitles } from "./sections";
import { HostSilences } from "./silence";
import { HostSummary } from "./summary";
import { useHostUsage } from "./use-usage";

const INFO_REFRESH_MS = 5000;
/** The part of a lost host's window that comes after its last sample, so that the end of the lines is visible. */
const SHARE_AFTER_LAST_SAMPLE = 0.1;
/** The width of a chart that its axis and padding take. */
const AXIS_PX = 100;
/** For a page whose charts are all collapsed. */
const USUAL_CHART_PX = 600;
/** The alerts' marks come with their list. */
const EVENT_KINDS = ["burst", "configuration"] as const;
const NOT_FOUND = "Host not found. It may have been removed, or the link may be from another installation.";

interface MetricsProps {
  id: string;
  info: MarkedMachine | undefined;
  query: URLSearchParams;
  /** True while the page explains why it has no host. */
  isHidden: boolean;
}

export default function HostPage({ params, query }: PageProps): VNode {
  const id = params["id"]!;
  const tab = query.get("tab") === "logs" ? "logs" : "metrics";
  const { data, error } = useQuery((signal) => loadHost(id, signal), [], { everyMs: INFO_REFRESH_MS });
  const info = data?.id === id ? data : undefined;
  const notFound = instanceOfId(id) === null ? NOT_FOUND : `No agent or node_exporter is named ${instanceOfId(id)}.`;
  const problem = data === null ? notFound : data ? null : error;
  useTitle(info?.instance ?? "Host");

  // A name may turn out to be an agent's, whose page has live data.
  useLayoutEffect(() => {
    if (data?.id && data.id !== id) location.replace(hostLink(data.id, query));
  }, [data?.id]);
  const canChart = info !== undefined || instanceOfId(id) === null;

  return (
    <div class="page host-page">
      <HostHeader id={id} info={info} tab={tab} selection={parseTimeSelection(query)} />
      {problem && (
        <p class="note page-note" role="alert">
          {problem}
        </p>
      )}
      {tab === "logs" && info && <HostLogs instance={info.instance} />}
      {tab === "metrics" && canChart && <Metrics id={id} info={info} query={query} isHidden={problem !== null} />}
      <DialogOutlet />
    </div>
  );
}

function Metrics({ id, info, query, isHidden }: MetricsProps): VNode {
  const selection = parseTimeSelection(query);
  const burstMs = parseTimestamp(query.get("burst"));
  const week = query.has("lastWeek") ? "1" : null;
  const burstLink = (burst: number | null) => hostLink(id, { ...timeFields(selection), burst, lastWeek: week });

  const charts = useRef<HTMLDivElement>(null);
  const [feed] = useState(() => new HostFeed(id, selection));
  useLayoutEffect(() => feed.setHost(info), [info]);
  useLayoutEffect(() => {
    const width = charts.current?.querySelector(".plot")?.clientWidth ?? USUAL_CHART_PX;
    feed.start(selection, Math.max(100, width - AXIS_PX));
    return () => feed.stop();
  }, [selectionKey(selection)]);

  // A lost or retired host opens at its last minutes. This happens only once, so that "Back to live" works. Nobody
  // chose that time, so the next page does not get it.
  useLayoutEffect(() => {
    const isGone = info?.state === "lost" || info?.state === "retired";
    if (!isGone || !info.last_seen_ms || selection.fixed) return;
    const length = rangeMs(selection.range)!;
    const to = info.last_seen_ms + length * SHARE_AFTER_LAST_SAMPLE;
    selectTime(fixedAt(selection, { from: to - length, to }), "replace");
    forgetTime();
  }, [info !== undefined]);

  const alerts = useHostAlerts(info?.instance, selection);
  const marks = useAlertMarks(alerts.data?.history);
  const { from, to } = currentWindow(selection);
  const events = useStrobeMarks({ fromMs: from, toMs: to }, info && [info.instance], info ? EVENT_KINDS : []);
  const lastWeek = useLastWeek(id, selection, week !== null);
  const peaks = usePeaks(info, selection, feed);
  const usage = useHostUsage(info, selection);
  const cursorMs = useSignal<number | null>(null);
  const chartProps = {
    marks,
    events,
    subject: () => ({ labels: { instance: info ? [info.instance] : [] } }),
    onZoom: (window: TimeWindow) => selectTime(fixedAt(selection, window)),
    onReset: () => backToLive(selection),
    onCursor: (ms: number | null) => {
      cursorMs.value = ms;
    },
  };

  return (
    <>
      {info && <HostSilences host={info} />}
      {info && <HostAlerts instance={info.instance} query={alerts} />}
      <HardwareHeadlines query={usage.hardware} info={info} selection={selection} />
      <div hidden={isHidden}>
        <TimeToolbar selection={selection} shown={feed.window} cursorMs={cursorMs}>
          <Switch label="Last week" isOn={week !== null} onToggle={() => setQuery({ lastWeek: week ? null : "1" })} />
          {info && (
            <LinkButton href={link("/changes", { ...timeFields(selection), instance: info.instance })}>
              What changed?
            </LinkButton>
          )}
          <SectionLinks titles={sectionTitles(feed, usage)} />
        </TimeToolbar>
        {week && <p class="note last-week-note">{describeLastWeek(lastWeek)}</p>}
        <BurstPanel instance={info?.instance} atMs={burstMs} closeLink={burstLink(null)} />
        <div class="groups" ref={charts}>
          <HostSummary {...{ info, feed, peaks, usage }} alerts={alerts.data} />
          <HostSections {...{ info, usage, feed, peaks, selection }} lastWeek={lastWeek.charts} {...chartProps} />
        </div>
        {info && <BurstList instance={info.instance} linkTo={burstLink} />}
      </div>
    </>
  );
}

async function loadHost(id: string, signal: AbortSignal): Promise<MarkedMachine | null> {
  const hosts = await get("/api/strobe/v1/hosts", {}, signal);
  const instance = instanceOfId(id);
  if (instance === null) {
    const found = hosts.find((host) => host.id === id);
    return found ? markReplaced(found, hosts) : null;
  }

  // After a reinstallation, several agents have had the name.
  const agents = hosts.filter((host) => host.id && host.instance === instance);
  const [newest] = agents.sort((a, b) => (b.last_seen_ms ?? 0) - (a.last_seen_ms ?? 0));
  return newest ?? findScrapedHost(instance, signal);
}
