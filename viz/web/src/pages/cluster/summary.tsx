// The figures at the top of the cluster page, which are about the data, and those of its traffic and of Raft below.

import type { VNode } from "preact";
import { now } from "../../api/clock";
import type { ClusterOverview, SingleBrokerOverview } from "../../api/generated";
import { ago, counted, duration, format, moment } from "../../ui/format";
import { ACK_WARNING_MS } from "./broker-card";
import { Figure } from "./figure";
import type { MeasuredBroker } from "./rates";
import { type LastSave, summarizeStorage } from "./storage";

export type ClusterState = ClusterOverview | SingleBrokerOverview;

export function DataSummary({ state: { members } }: { state: ClusterState }): VNode {
  const storage = summarizeStorage(members);
  const { sampleBytes, logBytes, freeBytes, rawFromMs, rollupsFromMs, logsFromMs, hasRollupsOnly } = storage;
  const { copies, snapshot, backup } = storage;
  const upCount = members.filter((member) => member.id === null || !member.down).length;
  const since = rawFromMs === null ? "no segment yet" : `since ${moment(rawFromMs).slice(0, -3)}`;
  const logReach = logsFromMs === null ? "" : ` for ${duration(Math.max(0, now() - logsFromMs))}`;
  const free = freeBytes === null ? "" : `, ${format(freeBytes, "bytes")} free`;
  const rollups = rollupsFromMs === null ? "before" : `for ${duration(now() - rollupsFromMs)}`;
  return (
    <dl class="figures">
      <Figure name="Brokers up" tone={upCount < members.length && "alarm"}>
        {upCount} of {members.length}
      </Figure>
      <Figure name="Disk use" note={`logs ${format(logBytes, "bytes")}${logReach}${free}`}>
        {format(sampleBytes + logBytes, "bytes")}
      </Figure>
      <Figure name="Raw samples" note={hasRollupsOnly ? `${since}, rollups ${rollups}` : since}>
        {rawFromMs !== null && duration(now() - rawFromMs)}
      </Figure>
      <Figure name="Copies" tone={copies.isAtRisk && "warn"}>
        {copies.text}
      </Figure>
      <LastSaveFigure name="Last snapshot" {...snapshot} />
      <LastSaveFigure name="Last backup" {...backup} />
    </dl>
  );
}

export function TrafficSummary({ state, brokers }: { state: ClusterOverview; brokers: MeasuredBroker[] }): VNode {
  const { members } = state;
  const leader = members.find((member) => member.leader);
  const sessions = members.map((member) => member.vitals?.sessions ?? 0);
  const ackTimesMs = members.flatMap((member) => member.vitals?.ack_ms_p99 ?? []);
  const frameRates = brokers.flatMap((broker) => broker.rates?.framesPerSecond ?? []);
  const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);

  return (
    <section class="card cluster-traffic">
      <h2>Traffic and Raft</h2>
      <dl class="vitals">
        <Figure name="Agents">{sum(sessions)}</Figure>
        <Figure name="Frames">{frameRates.length > 0 && format(sum(frameRates), "per second")}</Figure>
        <Figure name="Slowest ack p99" tone={ackTimesMs.some((ms) => ms > ACK_WARNING_MS) && "warn"}>
          {ackTimesMs.length > 0 && `${Math.max(...ackTimesMs)} ms`}
        </Figure>
        <Figure name="Leader" tone={!leader && "alarm"}>
          {leader ? `broker ${leader.id}` : "none"}
        </Figure>
        <Figure name="Term">{state.term}</Figure>
        <Figure name="Commit index">{state.committed}</Figure>
      </dl>
    </section>
  );
}

function LastSaveFigure({ name, atMs, missingCount }: LastSave & { name: string }): VNode {
  if (atMs === null) return <Figure name={name}>none</Figure>;

  const note = missingCount > 0 ? `none of ${counted(missingCount, "broker")}` : moment(atMs).slice(0, -3);
  return (
    <Figure name={name} note={note} tone={missingCount > 0 && "warn"}>
      {ago(now() - atMs)}
    </Figure>
  );
}
