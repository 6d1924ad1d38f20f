// The summary on the first screen of a host's page: CPU, memory, disks, network and alerts, with the top consumer of each.
// A large figure is at the end of the time range, and the rest cover all of it. A silent host has no present ones.

import type { ComponentChildren, VNode } from "preact";
import { alertTone, recoveryText } from "../../api/alert-state";
import type { ListedMachine } from "../../api/generated";
import { alertsLink } from "../../app/links";
import { setQuery } from "../../app/router";
import { duration, format, percent } from "../../ui/format";
import { highest } from "../../ui/ranked/ranking";
import { joinFacts } from "../../ui/text";
import { type Severity, severity } from "../fleet/attention";
import type { HostAlertData } from "./alerts";
import { dfPercent } from "./df-percent";
import type { HostFeed } from "./feed";
import type { FilesystemUsage } from "./filesystem-usage";
import { fillingSeverity } from "./filesystems";
import { useMonthlyTraffic } from "./monthly-traffic";
import type { HostPeaks } from "./peaks";
import { sectionId, showSection } from "./section-links";
import { busiestDevice, cpuBusy, memoryUse, totalTraffic } from "./summary-figures";
import { type TopConsumer, topConsumers } from "./top-consumers";
import type { HostUsage } from "./use-usage";

interface SummaryProps {
  info: ListedMachine | undefined;
  feed: HostFeed;
  peaks: HostPeaks | undefined;
  usage: HostUsage;
  alerts: HostAlertData | undefined;
}

interface TileProps {
  name: string;
  value: string;
  level?: Severity;
  detail: string | null | undefined;
  /** Further lines of detail. */
  extra?: string | undefined;
  /** What is responsible. */
  children?: ComponentChildren;
}

export function HostSummary({ info, feed, peaks, usage, alerts }: SummaryProps): VNode {
  const month = useMonthlyTraffic(info);
  const traffic = totalTraffic(feed.dataOf("network").value);
  const top = topConsumers(usage, traffic ? traffic.received.mean + traffic.sent.mean : 0);
  const unknown = usage.process.data === null && !top.cpu && !feed.isEmpty.value ? <NoProcesses /> : null;
  const topDevice = (chartId: string): TopConsumer | undefined => {
    const device = busiestDevice(feed.dataOf(chartId).value);
    return device ? { title: device.name, amount: format(device.mean, "bytes/s") } : undefined;
  };

  const cpu = cpuBusy(feed.dataOf("cpu").value);
  const memory = memoryUse(feed.dataOf("memory").value);
  const memoryPeak = Math.max(memory?.used.max ?? 0, ...(peaks?.get("memory")?.get("Used")?.highs ?? []));
  const hasDisks = Boolean(feed.dataOf("disk-throughput").value?.lines.length);
  const bytes = (value: number) => format(value, "bytes");

  const present = feed.isSilent.value ? {} : { cpu, memory, traffic, list: usage.filesystems.data };
  const memoryShare = present.memory && present.memory.used.last / present.memory.total;
  const memoryUsed = present.memory ? `${bytes(present.memory.used.last)} used, ` : "";

  return (
    <section class="host-summary" aria-label="Summary">
      <Tile
        name="CPU"
        value={percent(present.cpu?.last)}
        level={severity(present.cpu?.last)}
        detail={cpu && `average ${percent(cpu.mean)}`}
      >
        {unknown ?? <Top consumer={top.cpu} />}
      </Tile>
      <Tile
        name="Memory"
        value={percent(memoryShare)}
        level={severity(memoryShare)}
        detail={memory && `${memoryUsed}peak ${bytes(memoryPeak)}`}
      >
        {unknown ?? <Top consumer={top.memory} />}
      </Tile>
      <DiskTile filesystems={present.list?.filesystems ?? []}>
        <Top consumer={top.disk ?? topDevice("disk-throughput")} idleText={hasDisks && "No disk I/O"} />
      </DiskTile>
      <Tile
        name="Network"
        value={present.traffic ? `${format(present.traffic.received.last, "bytes/s")} in` : "–"}
        detail={present.traffic && `${format(present.traffic.sent.last, "bytes/s")} out`}
        extra={month && `This month:\n${bytes(month.receivedBytes)} in, ${bytes(month.sentBytes)} out`}
      >
        <Top consumer={top.network ?? topDevice("network")} idleText={traffic !== null && "No traffic"} />
      </Tile>
      <AlertTile instance={info?.instance ?? ""} alerts={alerts} />
    </section>
  );
}

/** It has the file system that is about to fill up, or else the fullest. */
function DiskTile({ filesystems, children }: { filesystems: FilesystemUsage[]; children: ComponentChildren }): VNode {
  const filling = filesystems.filter((one) => fillingSeverity(one) === "alarm");
  const [soonest] = filling.sort((a, b) => a.fullInMs! - b.fullInMs!);
  const worst = soonest ?? highest(filesystems, 1, ({ usedShare }) => usedShare)[0];
  const detail =
    worst &&
    joinFacts(
      worst.mountpoint,
      `${format(worst.available, "bytes")} free`,
      worst.fullInMs !== null && `full in ${duration(worst.fullInMs)}`,
    );
  return (
    <Tile
      name="Disks"
      value={worst ? `${dfPercent(worst.usedShare)} full` : "–"}
      level={soonest ? "alarm" : severity(worst?.usedShare)}
      detail={detail}
    >
      {children}
    </Tile>
  );
}

function AlertTile({ instance, alerts }: { instance: string } & Pick<SummaryProps, "alerts">): VNode {
  const tones = alerts?.alerts.map(alertTone) ?? [];
  const isRecovering = alerts?.alerts.filter(recoveryText).length === alerts?.alertCount;
  const count = alerts?.alertCount ? `${alerts.alertCount} ${isRecovering ? "recovering" : "firing"}` : "None";
  return (
    <Tile
      name="Alerts"
      value={alerts ? count : "–"}
      level={tones.includes("alarm") ? "alarm" : tones.some((tone) => tone !== "quiet") ? "warn" : "calm"}
      detail={alerts && `${alerts.windowCount.toLocaleString("en")} in the time range`}
    >
      <a href={alertsLink("history", { host: instance })}>Alert history</a>
    </Tile>
  );
}

function Tile({ name, value, level = "calm", detail, extra, children }: TileProps): VNode {
  return (
    <div class="host-tile" data-name={name}>
      <h2>{name}</h2>
      <p class="number" data-severity={level}>
        {value}
      </p>
      <p class="detail">
        {detail}
        {extra && <span class="extra">{extra}</span>}
      </p>
      <p class="top-consumer">{children}</p>
    </div>
  );
}

/** The section on processes says how to get them. */
function NoProcesses(): VNode {
  return (
    <>
      <span>No process data</span>
      <button type="button" class="text-link" onClick={() => showSection(sectionId("Processes"))}>
        How to get it
      </button>
    </>
  );
}

/** `idleText` stands in where it is known that nothing used the resource. */
function Top({ consumer, idleText }: { consumer: TopConsumer | undefined; idleText?: string | false }): VNode | null {
  if (!consumer) return idleText ? <span>{idleText}</span> : null;

  const { title, amount, row } = consumer;
  const open = ({ table, key }: NonNullable<TopConsumer["row"]>) => {
    setQuery({ [`${table}.open`]: key, [`${table}.q`]: null });
    showSection(table === "container" ? "group-containers" : `busy-${table}`);
  };
  return (
    <>
      <span class="sr">Top consumer: </span>
      {row ? (
        <button type="button" class="text-link" title={title} onClick={() => open(row)}>
          {title}
        </button>
      ) : (
        <b title={title}>{title}</b>
      )}{" "}
      <span>{amount}</span>
    </>
  );
}
