// The Hardware section of a host's page, and the lines at the top of the page for its faults and failed units.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { ListedMachine } from "../../../api/generated";
import type { QueryResult } from "../../../api/query";
import { currentWindow, type TimeSelection } from "../../../app/time-selection";
import { Copyable } from "../../../ui/copyable";
import { counted } from "../../../ui/format";
import { Disclosure } from "../../../ui/list";
import { Hint, Notice, Tag } from "../../../ui/status";
import { type Column, Table } from "../../../ui/table";
import { shortTime } from "../../../ui/text";
import { sectionId, showSection } from "../section-links";
import { markOld } from "./old-values";
import type { Part } from "./parts";
import type { Fault, HardwareReport, PartGroup } from "./report";

export interface HardwareProps {
  query: QueryResult<HardwareReport | null>;
  info: ListedMachine | undefined;
  selection: TimeSelection;
}

/** A dead backplane takes all of its drives with it. The tables have the rest. */
const FAULTS_MAX = 10;
const NAMED_FAULTS_MAX = 2;
const NAMED_UNITS_MAX = 8;
const COLUMNS: Column<Part>[] = [
  { title: "Name", cell: ({ name }) => name },
  { title: "State", cell: ({ status, tone }) => <Tag tone={tone}>{status}</Tag> },
  { title: "Details", cell: ({ details }) => details },
];

/** After a failure it is not known whether the host has hardware, so the section says that. */
export function hasHardware({ data, error }: HardwareProps["query"]): boolean {
  return Boolean(error || data?.groups.length || data?.gaps.length);
}

export function HardwareSection(props: HardwareProps): VNode {
  const { data: report, error } = props.query;
  const isOld = areValuesOld(props);
  return (
    <div class="column hardware">
      {error && <Notice tone="alarm" role="status">{`Cannot load the state of the hardware: ${error}`}</Notice>}
      {report && isOld && (
        <Notice tone="warn">{`${error ? "These values are" : "The host has stopped reporting. These values are"} from ${shortTime(report.atMs)}.`}</Notice>
      )}
      {report && report.faults.length > 0 && <FaultList faults={report.faults} />}
      {report?.gaps.map(({ tone, text, command }) => (
        <div key={text} class="notice hardware-gap" data-tone={tone}>
          <p>{text}</p>
          {command && <Copyable text={command} />}
        </div>
      ))}
      {report && report.groups.length > 0 && (
        <div class="card">
          {report.groups.map(({ title, parts }) => (
            <Group key={title} title={title} parts={markOld(parts, isOld)} />
          ))}
        </div>
      )}
      {report && <Hint>{`As of ${shortTime(report.atMs)}. See docs/metrics/hardware.md in the manual.`}</Hint>}
    </div>
  );
}

/** The section is far down the page, so what is wrong is also named at the top. */
export function HardwareHeadlines(props: HardwareProps): VNode | null {
  const report = props.query.data;
  if (!report || report.faults.length + report.failedUnitCount === 0) return null;

  const { faults, failedUnits, failedUnitCount } = report;
  const age = areValuesOld(props) && <span>{`as of ${shortTime(report.atMs)}`}</span>;
  const namedFaults = faults.slice(0, NAMED_FAULTS_MAX).map(({ part, findings }) => `${part.name} ${findings[0]}`);
  return (
    <div class="host-alerts hardware-headlines">
      <ul aria-label="Faults">
        {faults[0] && (
          <li data-tone={faults[0].part.tone}>
            <button type="button" class="text-link" onClick={() => showSection(sectionId("Hardware"))}>
              {counted(faults.length, "hardware fault")}
            </button>
            <span class="grow">{joinFirst(namedFaults, faults.length)}</span>
            {age}
          </li>
        )}
        {failedUnitCount > 0 && (
          <li data-tone="warn">
            <b>{counted(failedUnitCount, "failed systemd unit")}</b>
            <span class="grow" title={failedUnits.join("\n")}>
              {joinFirst(failedUnits.slice(0, NAMED_UNITS_MAX), failedUnitCount)}
            </span>
            {age || (report.areUnitsOld && <span>last known: systemd does not answer</span>)}
          </li>
        )}
      </ul>
    </div>
  );
}

function FaultList({ faults }: { faults: Fault[] }): VNode {
  return (
    <div class="host-alerts">
      <ul aria-label="Hardware faults">
        {faults.slice(0, FAULTS_MAX).map(({ part, findings }) => (
          <li key={part.key} data-tone={part.tone}>
            <span class="grow">
              <b>{part.name}</b> {`${findings.join(", and ")}.`}
            </span>
            <span>{part.details}</span>
          </li>
        ))}
      </ul>
      {faults.length > FAULTS_MAX && <Hint>{`The tables below have ${faults.length - FAULTS_MAX} more.`}</Hint>}
    </div>
  );
}

/** One line that counts the parts by their state, and opens their table. */
function Group({ title, parts }: PartGroup): VNode {
  const [isOpen, setIsOpen] = useState(false);
  const tallies = new Map<string, Part & { count: number }>();
  for (const part of parts) {
    const tally = tallies.get(part.status) ?? { ...part, count: 0 };
    tallies.set(part.status, { ...tally, count: tally.count + 1 });
  }

  return (
    <div class="hardware-group">
      <h3>
        <Disclosure isOpen={isOpen} onToggle={() => setIsOpen(!isOpen)}>
          {title}
        </Disclosure>
      </h3>
      <p>
        {[...tallies.values()].map(({ status, tone, count }) => (
          <Tag key={status} tone={tone}>{`${count} ${status}`}</Tag>
        ))}
      </p>
      {isOpen && <Table caption={title} columns={COLUMNS} rows={parts} rowKey={({ key }) => key} />}
    </div>
  );
}

function areValuesOld({ query, info, selection }: HardwareProps): boolean {
  // An agent is known to be late or lost within seconds, long before its samples look old.
  const isHostSilent = info?.state !== "fresh" && (info?.last_seen_ms ?? Infinity) <= currentWindow(selection).to;
  return isHostSilent || query.error !== null || Boolean(query.data?.isSilent);
}

/** `names` are the first of `count`. */
function joinFirst(names: string[], count: number): string {
  return [...names, ...(count > names.length ? [`${count - names.length} more`] : [])].join(" · ");
}
