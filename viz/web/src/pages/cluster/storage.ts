// What the brokers say about their data, summed up for the cluster. Where they differ, the worst case counts.

import type { Member } from "./rates";

export interface StorageSummary {
  /** Of the brokers that answer. */
  sampleBytes: number;
  logBytes: number;
  /** Of the broker that has the least. */
  freeBytes: number | null;
  /** The oldest line of any broker. */
  logsFromMs: number | null;
  /** The oldest rollup of any broker, if it is older than the raw samples. */
  rollupsFromMs: number | null;
  /** Every broker has raw samples from then on. Null until one has sealed any. */
  rawFromMs: number | null;
  /** Older samples exist as rollups. */
  hasRollupsOnly: boolean;
  copies: { text: string; isAtRisk: boolean };
  snapshot: LastSave;
  backup: LastSave;
}

export interface LastSave {
  /** The oldest of the brokers' latest. Null if none has any. */
  atMs: number | null;
  /** The brokers that answer and have none. */
  missingCount: number;
}

export function summarizeStorage(members: Member[]): StorageSummary {
  const reaches = members.flatMap((member) => member.raw_samples ?? []);
  const expired = reaches.filter((reach) => reach.has_expired).map((reach) => reach.from_ms);

  // A broker that joined late has lost nothing, so only one whose samples have expired shortens the reach.
  const rawFromMs = expired.length > 0 ? Math.max(...expired) : Math.min(...reaches.map((reach) => reach.from_ms));
  const answering = members.filter((member) => member.vitals);
  const disks = members.flatMap((member) => member.disk ?? []);
  const freeSizes = disks.flatMap((disk) => disk.free_bytes ?? []);
  const logStarts = disks.flatMap((disk) => disk.logs_from_ms ?? []);
  const rollupStarts = reaches.flatMap((reach) => reach.rollups_from_ms ?? []);
  return {
    sampleBytes: members.reduce((sum, member) => sum + (sampleBytesOf(member) ?? 0), 0),
    logBytes: disks.reduce((sum, disk) => sum + disk.log_bytes, 0),
    freeBytes: freeSizes.length > 0 ? Math.min(...freeSizes) : null,
    logsFromMs: logStarts.length > 0 ? Math.min(...logStarts) : null,
    rollupsFromMs: rollupStarts.length > 0 ? Math.min(...rollupStarts) : null,
    rawFromMs: reaches.length > 0 ? rawFromMs : null,
    hasRollupsOnly: expired.length > 0,
    copies: describeCopies(members),
    snapshot: lastSave(answering.map((member) => member.snapshot_ms)),
    backup: lastSave(answering.map((member) => member.backup_ms)),
  };
}

function sampleBytesOf({ vitals }: Member): number | null {
  return vitals && vitals.segment_bytes + vitals.wal_bytes;
}

function describeCopies(members: Member[]): StorageSummary["copies"] {
  const redis = members.flatMap((member) => member.vitals?.redis ?? []);
  if (redis.length > 0) return { text: "in Redis", isAtRisk: redis.some(({ connected }) => !connected) };

  const copies = members.map((member) => ("copy" in member ? member.copy : null));
  if (members.length === 1 || copies.some((copy) => copy?.off)) return { text: "1", isAtRisk: false };
  return copies.every((copy) => copy?.is_complete)
    ? { text: "2", isAtRisk: false }
    : { text: "incomplete", isAtRisk: true };
}

/** An older broker leaves the time out. */
function lastSave(timesMs: (number | null | undefined)[]): LastSave {
  const known = timesMs.filter((ms) => typeof ms === "number");
  return { atMs: known.length > 0 ? Math.min(...known) : null, missingCount: timesMs.length - known.length };
}
