// The parts whose redundancy the kernel reports on: md arrays, ZFS pools, btrfs file systems, bonds and ECC memory.

import { counted } from "../../../ui/format";
import { joinFacts } from "../../../ui/text";
import { byPart, type Metric, ofPart, type Part, partId, type ReadMetric } from "./parts";

const MD_ACTIVITIES: Record<string, string> = { recovering: "rebuilding", resync: "resyncing", check: "checking" };
const HEALTHY = { status: "healthy", tone: "good" } as const;

export function listArrays(read: ReadMetric): Part[] {
  return [...listMdArrays(read), ...listPools(read), ...listBtrfs(read)];
}

export function listBonds(read: ReadMetric): Part[] {
  const active = byPart("bond", read("node_bonding_active"));

  // Loading the driver creates a bond0 without links.
  const bonds = read("node_bonding_slaves").filter(({ value }) => value > 0);
  return [...byPart("bond", bonds)].map(([key, { labels, value }]) => {
    const upCount = active.get(key)?.value;
    const verdict = upCount === value ? HEALTHY : ({ status: "with links down", tone: "quiet" } as const);
    return {
      key,
      name: partId("bond", labels),
      ...verdict,
      details: `${upCount ?? "?"} of ${counted(value, "link")} up`,
    };
  });
}

export function listMemory(read: ReadMetric): Part[] {
  const uncorrectable = byPart("memory", read("node_edac_uncorrectable_errors_total"));
  return [...byPart("memory", read("node_edac_correctable_errors_total"))].map(([key, { labels, value }]) => {
    const lostCount = uncorrectable.get(key)?.value ?? 0;
    const verdict = value + lostCount === 0 ? HEALTHY : ({ status: "with past errors", tone: "quiet" } as const);
    const details = `${counted(value, "corrected error")} and ${lostCount} uncorrectable since boot`;
    return { key, name: partId("memory", labels), ...verdict, details };
  });
}

function listMdArrays(read: ReadMetric): Part[] {
  return [...byPart("md", read("node_md_disks_required"))].map(([key, { labels, value: required }]) => {
    const own = (metric: Metric) => ofPart("md", key, read(metric));
    const disks = (state: string) => own("node_md_disks").find((it) => it.labels["state"] === state)?.value ?? 0;
    const state = own("node_md_state").find(({ value }) => value > 0)?.labels["state"] ?? "unknown";
    const synced = (own("node_md_blocks_synced")[0]?.value ?? 0) / (own("node_md_blocks")[0]?.value || Infinity);
    const details = joinFacts(
      "md",
      required > 0 && `${disks("active")} of ${counted(required, "disk")} active`,
      disks("failed") && `${disks("failed")} failed`,
      disks("spare") && counted(disks("spare"), "spare"),
      state in MD_ACTIVITIES && `${MD_ACTIVITIES[state]}, ${Math.floor(100 * synced)} % done`,
    );

    // The container of a firmware RAID is always inactive.
    const isFine = state === "active" || state === "check";
    const verdict = isFine ? HEALTHY : ({ status: MD_ACTIVITIES[state] ?? state, tone: "quiet" } as const);
    return { key, name: partId("md", labels), ...verdict, details };
  });
}

function listPools(read: ReadMetric): Part[] {
  const states = read("node_zfs_zpool_state");
  const current = byPart(
    "zfs",
    states.filter(({ value }) => value > 0),
  );
  return [...byPart("zfs", states)].map(([key, { labels }]) => {
    // Older agents have no series for a suspended pool.
    const state = current.get(key)?.labels["state"] ?? "in an unknown state";
    const verdict = state === "online" ? HEALTHY : ({ status: state, tone: "warn" } as const);
    return { key, name: partId("zfs", labels), ...verdict, details: "ZFS pool" };
  });
}

function listBtrfs(read: ReadMetric): Part[] {
  const missing = byPart("btrfs", read("strobe_btrfs_devices_missing"));
  return [...byPart("btrfs", read("node_btrfs_info"))].map(([key, { labels }]) => {
    const counters = ofPart("btrfs", key, read("node_btrfs_device_errors_total"));
    const errorCount = counters.reduce((sum, { value }) => sum + value, 0);
    const part = {
      key,
      name: labels["label"] || partId("btrfs", labels).slice(0, 8),
      details: joinFacts("btrfs", labels["uuid"], errorCount && counted(errorCount, "device error")),
    };
    if (errorCount > 0) return { ...part, status: "with past errors", tone: "quiet" };

    // node_exporter does not report missing devices.
    return missing.has(key) ? { ...part, ...HEALTHY } : { ...part, status: "without a verdict", tone: "quiet" };
  });
}
