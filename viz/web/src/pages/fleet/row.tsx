// One host in the fleet table. It renders again when that host's signals change.

// biome-ignore-all lint/a11y/noRedundantRoles: browsers may drop implicit roles when the rows are laid out as grids

import type { ReadonlySignal, Signal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import type { ListedCheck, ListedMachine } from "../../api/generated";
import type { LiveHost } from "../../api/types/live";
import { COMPARED_HOSTS_MAX, hostLink } from "../../app/links";
import { Sparkline } from "../../charts/sparkline";
import { format, percent, whole } from "../../ui/format";
import { dfPercent } from "../host/df-percent";
import { currentFigures, pressureSeverity, severity, topPressure } from "./attention";
import type { HostFaults } from "./hardware";
import { alertTag, checkTag, hostBadge, reason, silenceTag } from "./host-status";
import { labelOf } from "./selection";
import type { HostEntry } from "./store";

interface HostRowProps {
  entry: HostEntry;
  info: ListedMachine | undefined;
  checks: ListedCheck[] | undefined;
  faults: HostFaults | undefined;
  /** It is marked as not always on. */
  mayBeOff: boolean;
  index: number;
  /** The label columns. */
  columns: string[];
  /** The ids of the hosts to compare. */
  selected: Signal<ReadonlySet<string>>;
  nowMs: ReadonlySignal<number>;
}

/** Below this, pressure rounds to 0.0 % and its resource is not named. */
const PRESSURE_MIN = 0.0005;

export function HostRow(props: HostRowProps): VNode {
  const { entry, info, checks, faults, mayBeOff, index, columns, selected, nowMs } = props;
  const host = entry.host.value;
  const trend = entry.trend.value;

  const values = currentFigures(host);
  const pressure = topPressure(values);

  return (
    <tr role="row" aria-rowindex={index + 2} data-index={index} data-state={host.state}>
      <th scope="row" role="rowheader" data-column="host">
        {checkbox(host, selected)}
        <a class="host" href={hostLink(host.id)} title={host.instance}>
          {host.instance}
        </a>
        {alertTag(host.instance)}
        {checkTag(info, checks)}
      </th>
      {cell("state", hostBadge(host, mayBeOff), silenceTag(info, "short"), reason(host, faults, nowMs))}
      {columns.map((name) => labelCell(name, labelOf(name, host, info)))}
      {cell("cpu", <Sparkline values={trend.cpu} max={1} />, number(percent(values.cpu), severity(values.cpu)))}
      {shareCell("memory", values.mem, percent)}
      {shareCell("disk", values.disk_busy, whole)}
      {shareCell("full", values.fs, dfPercent)}
      {cell("network", <Sparkline values={trend.network} />, rate("↓", values.rx), rate("↑", values.tx))}
      {cell(
        "pressure",
        pressure && pressure.share >= PRESSURE_MIN && <span class="why">{pressure.name}</span>,
        number(percent(pressure?.share), pressureSeverity(pressure?.share)),
      )}
    </tr>
  );
}

// The parts of a row are plain functions. Scrolling creates rows in every frame, and components would double the cost.

function cell(column: string, ...children: ComponentChildren[]): VNode {
  return (
    <td role="cell" data-column={column}>
      {children}
    </td>
  );
}

function labelCell(name: string, value: string): VNode {
  return (
    <td key={name} role="cell" data-column="label" title={value}>
      {value}
    </td>
  );
}

/** The number is underlined by a bar, which fleet.css draws as its background. */
function shareCell(column: string, share: number | null | undefined, print: typeof percent): VNode {
  if (typeof share !== "number") return cell(column, number("–"));
  return cell(
    column,
    <span class="number share" data-severity={severity(share)} style={{ "--share": `${Math.round(share * 100)}%` }}>
      {print(share)}
    </span>,
  );
}

function number(text: string, level?: string): VNode {
  return (
    <span class="number" data-severity={level}>
      {text}
    </span>
  );
}

function rate(arrow: string, bytes: number | null | undefined): VNode {
  return number(typeof bytes === "number" ? `${format(bytes, "bytes/s")} ${arrow}` : "–");
}

function checkbox({ id, instance }: LiveHost, selected: HostRowProps["selected"]): VNode {
  const isSelected = selected.value.has(id);
  const toggle = () => {
    const next = new Set(selected.peek());
    if (!next.delete(id)) next.add(id);
    selected.value = next;
  };
  return (
    <label>
      <input
        type="checkbox"
        aria-label={`Compare ${instance}`}
        checked={isSelected}
        disabled={!isSelected && selected.value.size >= COMPARED_HOSTS_MAX}
        onInput={toggle}
      />
    </label>
  );
}
