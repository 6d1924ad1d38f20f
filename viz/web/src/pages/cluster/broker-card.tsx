// One broker: its state, its load, its storage and its hosts.

import { now } from "../../api/clock";
import type { BrokerVitals } from "../../api/generated";
import { link } from "../../app/links";
import { ago, duration, format, percent, span } from "../../ui/format";
import { Figure } from "./figure";
import type { MeasuredBroker, Member } from "./rates";

export const ACK_WARNING_MS = 500;

export function BrokerCard({ member, rates }: MeasuredBroker) {
  const { vitals } = member;
  const isSingle = member.id === null;
  const { fresh, late, lost, names } = member.hosts;
  const copy = "copy" in member ? member.copy : null;
  const hostCount = fresh + late + lost;
  const ackMs = vitals?.ack_ms_p99 ?? null;
  const badge = badgeOf(member);

  return (
    <section class="card broker">
      <div class="name-line">
        <h2>{isSingle ? "This broker" : `Broker ${member.id}${member.me ? " (this one)" : ""}`}</h2>
        <span class="badge" data-state={badge.state}>
          {badge.label}
        </span>
        {!isSingle && member.leader && <span class="leads">leader</span>}
      </div>
      <p class="facts">
        {member.address}
        {vitals && `, ${vitals.version}`}
      </p>
      <dl class="vitals">
        <Figure name="Segments">{vitals && format(vitals.segment_bytes, "bytes")}</Figure>
        <Figure name="WAL">{vitals && `${format(vitals.wal_bytes, "bytes")}, ${vitals.in_flight} pending`}</Figure>
        {copy && <Figure name="Own data, with logs">{format(copy.own_bytes, "bytes")}</Figure>}
        {copy && (
          <Figure name="Others' copies">{`${format(copy.held_bytes, "bytes")}, room for ${format(copy.room_bytes, "bytes")}`}</Figure>
        )}
        <Figure name="Raw samples">{member.raw_samples && duration(now() - member.raw_samples.from_ms)}</Figure>
        {copy && !vitals?.redis && (
          <Figure name="Second copy" tone={!copy.is_complete && "warn"}>
            {copy.is_complete ? `on broker ${copy.partner}` : `${format(copy.single_bytes, "bytes")} missing`}
          </Figure>
        )}
        {!isSingle && <Figure name="Last snapshot">{vitals && describeAge(member.snapshot_ms)}</Figure>}
        {!isSingle && <Figure name="Last backup">{vitals && describeAge(member.backup_ms)}</Figure>}
        <Figure name="Hosts" tone={lost > 0 && "warn"}>
          {`${hostCount}${late ? `, ${late} late` : ""}${lost ? `, ${lost} lost` : ""}`}
        </Figure>
        <Figure name="Agents connected">{vitals?.sessions}</Figure>
        <Figure name="Frames">{rates && format(rates.framesPerSecond, "per second")}</Figure>
        <Figure name="Ack p99" tone={ackMs !== null && ackMs > ACK_WARNING_MS && "warn"}>
          {ackMs !== null && `≤ ${ackMs} ms`}
        </Figure>
        <Figure name="CPU">{rates && `${percent(rates.cores)} of a core`}</Figure>
        <Figure name="Memory">{vitals && format(vitals.memory_bytes, "bytes")}</Figure>
        {!isSingle && <Figure name="Shards">{member.shards}</Figure>}
        <Figure name="Redis" tone={vitals?.redis?.connected === false && "alarm"}>
          {vitals && describeRedis(vitals)}
        </Figure>
      </dl>
      {hostCount > 0 && <HostNames names={names} count={hostCount} />}
    </section>
  );
}

/** The broker sends only the first names of a large fleet. */
function HostNames({ names, count }: { names: string[]; count: number }) {
  return (
    <details class="names">
      <summary>Host names</summary>
      <ul>
        {[...new Set(names)].map((name) => (
          <li key={name}>
            <a href={link("/", { q: name })}>{name}</a>
          </li>
        ))}
        {names.length < count && <li>{`and ${(count - names.length).toLocaleString("en")} more`}</li>}
      </ul>
    </details>
  );
}

/** `state` selects the colour, which is that of a host in the same state. */
function badgeOf(member: Member): { state: string; label: string } {
  if (member.id !== null && member.down) return { state: "lost", label: "down" };
  if (!member.vitals) return { state: "late", label: "not responding" };
  if (!member.vitals.storing) return { state: "lost", label: "not storing" };
  return { state: "fresh", label: member.id === null || member.stage === "voter" ? "up" : member.stage };
}

function describeRedis({ redis }: BrokerVitals): string {
  if (!redis) return "not used";
  if (!redis.connected) return "disconnected";
  return redis.lag_segments > 0 ? `${span(redis.lag_ms)} behind` : "up to date";
}

function describeAge(atMs: number | null): string {
  return atMs ? ago(now() - atMs) : "none";
}
