// A small fleet as cards, each with live charts of a host's CPU, memory, disks and network.

import type { ReadonlySignal } from "@preact/signals";
import type { VNode } from "preact";
import type { ListedCheck } from "../../api/generated";
import { hostLink } from "../../app/links";
import { Sparkline } from "../../charts/sparkline";
import { format, percent, whole } from "../../ui/format";
import { groupAndTags } from "../../ui/host-state";
import { Hint } from "../../ui/status";
import { joinFacts } from "../../ui/text";
import { dfPercent } from "../host/df-percent";
import { currentFigures, type Severity, severity } from "./attention";
import { type Readings, TREND_SECONDS, useCardTrends, useEarlierReadings } from "./card-trends";
import { alertTag, checkTag, hostBadge, reason, silenceTag } from "./host-status";
import type { HostEntry, Inventory } from "./store";

interface CardsProps {
  /** The hosts to show, which the filter has selected. */
  entries: HostEntry[];
  /** All hosts, so that typing a filter causes no queries. */
  allEntries: HostEntry[];
  inventory: Inventory;
  checksByHost: ReadonlyMap<string, ListedCheck[]>;
  nowMs: ReadonlySignal<number>;
}

interface CardProps extends Pick<CardsProps, "inventory" | "checksByHost" | "nowMs"> {
  entry: HostEntry;
  earlier: Readings | undefined;
  /** Cards beside each other keep the scale to 100 %, so that their lines can be compared. */
  isAlone: boolean;
}

type Trend = (number | null)[];

interface CardChartProps {
  name: string;
  value: string;
  level?: Severity;
  /** A second figure. */
  detail?: string | undefined;
  detailLevel?: Severity;
  /** A second line has the colour of `detail`. */
  lines: Trend[];
  /** The value at the top edge, and its label. 100 % needs none. */
  scale: { max: number; label: string };
}

/** An idle host would be a flat line on a scale to 100 %. */
const SHARE_SCALES = [0.1, 0.25, 0.5];
const FULL_SCALE = { max: 1, label: "" };
const RATE_SCALE_MIN = 1024;

export function HostCards({ entries, allEntries, inventory, checksByHost, nowMs }: CardsProps): VNode {
  const charted = allEntries.map(({ host }) => {
    const { id, instance } = host.peek();
    return { instance, intervalMs: inventory.hosts?.get(id)?.interval_ms };
  });
  const earlier = useEarlierReadings(inventory.hosts ? charted : undefined);
  return (
    <>
      <ul class="host-cards" aria-label="Hosts">
        {entries.map((entry) => {
          const { id, instance } = entry.host.peek();
          return (
            <HostCard
              key={id}
              {...{ entry, inventory, checksByHost, nowMs }}
              earlier={earlier?.get(instance)}
              isAlone={entries.length === 1}
            />
          );
        })}
      </ul>
      <Hint>The charts show the last {TREND_SECONDS / 60} minutes. Open a host for its history.</Hint>
    </>
  );
}

function HostCard({ entry, inventory, checksByHost, nowMs, earlier, isAlone }: CardProps): VNode {
  const host = entry.host.value;
  const info = inventory.hosts?.get(host.id);
  const { cpu, memory, diskBusy, received, sent } = useCardTrends(host, nowMs.value, earlier);
  const labels = Object.entries(info?.labels ?? {}).map(([name, value]) => `${name}=${value}`);
  const about = joinFacts(...labels, ...(info ? groupAndTags(info) : []), info?.note);

  const values = currentFigures(host);
  const labelled = (value: number | null | undefined, print: (value: number) => string, label: string) =>
    typeof value === "number" ? `${print(value)} ${label}` : undefined;
  const rate = (bytes: number) => format(bytes, "bytes/s");

  return (
    <li class="host-card" data-state={host.state}>
      <header>
        <h2>
          <a class="host" href={hostLink(host.id)}>
            {host.instance}
          </a>
        </h2>
        {hostBadge(host, inventory.notAlwaysOn.has(host.instance))}
        {silenceTag(info, "long")}
        {alertTag(host.instance)}
        {checkTag(info, checksByHost.get(host.instance))}
        {reason(host, inventory.faults.get(host.instance), nowMs)}
      </header>
      {about && <p class="why">{about}</p>}
      <div class="card-charts">
        <CardChart
          name="CPU"
          value={percent(values.cpu)}
          level={severity(values.cpu)}
          lines={[cpu]}
          scale={isAlone ? shareScale(cpu) : FULL_SCALE}
        />
        <CardChart
          name="Memory"
          value={percent(values.mem)}
          level={severity(values.mem)}
          lines={[memory]}
          scale={FULL_SCALE}
        />
        <CardChart
          name="Disk"
          value={labelled(values.disk_busy, whole, "busy") ?? "–"}
          level={severity(values.disk_busy)}
          detail={labelled(values.fs, dfPercent, "full")}
          detailLevel={severity(values.fs)}
          lines={[diskBusy]}
          scale={isAlone ? shareScale(diskBusy) : FULL_SCALE}
        />
        <CardChart
          name="Network"
          value={labelled(values.rx, rate, "in") ?? "–"}
          detail={labelled(values.tx, rate, "out")}
          lines={[received, sent]}
          scale={rateScale([...received, ...sent])}
        />
      </div>
    </li>
  );
}

function CardChart({ name, value, level, detail, detailLevel, lines, scale }: CardChartProps): VNode {
  return (
    <div class="card-chart" data-name={name}>
      <h3>{name}</h3>
      <b class="number" data-severity={level}>
        {value}
      </b>
      <div class="card-plot">
        {lines.map((values, index) => (
          <Sparkline key={index} values={values} max={scale.max} />
        ))}
        <span class="card-scale" aria-hidden="true">
          {scale.label}
        </span>
      </div>
      <span class="number card-detail" data-severity={detailLevel}>
        {detail}
      </span>
    </div>
  );
}

function shareScale(values: Trend): CardChartProps["scale"] {
  const max = SHARE_SCALES.find((top) => highestOf(values) <= top);
  return max ? { max, label: whole(max) } : FULL_SCALE;
}

/** A power of 2 is a round number of KiB or MiB, and seldom changes. */
function rateScale(values: Trend): CardChartProps["scale"] {
  const max = 2 ** Math.ceil(Math.log2(Math.max(RATE_SCALE_MIN, highestOf(values))));
  return { max, label: `${format(max, "bytes")}/s` };
}

function highestOf(values: Trend): number {
  return Math.max(...values.map((value) => value ?? 0));
}
