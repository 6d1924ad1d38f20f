// A host's drives, and the reasons why some are not watched.

import type { Labels } from "../../../api/types/prometheus";
import { counted, duration, format } from "../../../ui/format";
import { joinFacts } from "../../../ui/text";
import { byPart, type Metric, type Part, partId, type ReadMetric, type Sample } from "./parts";

/** The states of `strobe_drive_state` in which the health of a drive is old or unknown. */
const STATUSES: Record<string, Pick<Part, "status" | "tone">> = {
  idle: { status: "idle", tone: "quiet" },
  asleep: { status: "asleep", tone: "quiet" },
  hanging: { status: "not answering", tone: "warn" },
  error: { status: "unreadable", tone: "warn" },
  denied: { status: "not watched", tone: "warn" },
};
const UNWATCHED_REASONS: Record<string, string> = {
  idle: "not read, so that it can spin down",
  asleep: "not read, so that it stays asleep",
  error: "its health queries fail",
  denied: "strobe-hardware lacks the rights",
  usb: "behind a USB bridge, where health queries are unsafe",
  raid: "a volume of a RAID controller, whose own tool reports on its drives",
  no_smart: "SMART is absent, or off (smartctl --smart=on)",
};
const SECTOR_WORDS: Record<string, string> = {
  5: "reallocated sector",
  187: "uncorrectable read",
  197: "pending sector",
  198: "uncorrectable sector",
};
/** The DMI vendors and products of hypervisors and clouds, and the models of the NVMe drives that they emulate. */
const VIRTUAL =
  /QEMU|KVM|Bochs|VMware|Virtual|innotek|Xen|HVM domU|Parallels|BHYVE|OpenStack|Nutanix|Amazon|Google|nvme_card|MSFT NVMe|DigitalOcean|Droplet|vServer|Linode|Akamai|Vultr|Alibaba|Tencent|Scaleway|UpCloud|Cloud Hypervisor/i;

/** `unreported` are from `unreportedDrives`. */
export function listDrives(read: ReadMetric, unreported: Sample[]): Part[] {
  const sources: Metric[] = [
    "strobe_drive_state",
    "smartctl_device",
    "smartctl_device_smart_status",
    "smartmon_device_smart_healthy",
  ];
  const reported = sources.flatMap(read);
  const drives = byPart("drive", [...reported, ...read("strobe_mmc_life_used_ratio"), ...unreported]);

  // With 100 drives, a search of each metric for each drive would be noticed.
  const tables = new Map<Metric, Map<string, Sample>>();
  const lookUp = (metric: Metric, key: string) => {
    if (!tables.has(metric)) tables.set(metric, byPart("drive", read(metric)));
    return tables.get(metric)!.get(key);
  };

  return [...drives].map(([key, { labels }]) => {
    const name = partId("drive", labels);
    const value = (metric: Metric) => lookUp(metric, key)?.value;
    const info: Labels = Object.assign(
      {},
      ...(["node_nvme_info", "strobe_drive_state", "smartctl_device"] as const).map((it) => lookUp(it, key)?.labels),
    );
    const state = lookUp("strobe_drive_state", key)?.labels["state"] ?? "";
    const hasPassed = (value("smartctl_device_smart_status") ?? value("smartmon_device_smart_healthy")) === 1;
    const errors = describeErrors(name, read, value);
    const details = joinFacts(
      UNWATCHED_REASONS[state],
      hasPassed && state in STATUSES && "passed when last read",
      info["model_name"] ?? info["model"],
      info["serial_number"] || info["serial"],
      ...describeFigures(value),
      ...errors,
      describeFlashWear(name, read),
    );

    if (state in STATUSES) return { key, name, details, ...STATUSES[state]! };
    if (hasPassed && errors.length > 0) return { key, name, details, status: "with past errors", tone: "quiet" };
    if (hasPassed) return { key, name, details, status: "healthy", tone: "good" };
    const hasFigures = lookUp("smartctl_device", key) ?? lookUp("strobe_mmc_life_used_ratio", key);
    return {
      key,
      name,
      details,
      status: hasFigures && !UNWATCHED_REASONS[state] ? "without a verdict" : "not watched",
      tone: "quiet",
    };
  });
}

/** The physical drives that the kernel lists, if nothing reports on the health of any drive. */
export function unreportedDrives(read: ReadMetric): Sample[] {
  const reporters: Metric[] = ["strobe_hardware_up", "smartctl_device", "smartctl_device_smart_status"];
  if ([...reporters, "smartmon_device_smart_healthy" as const].some((metric) => read(metric).length > 0)) return [];

  // A virtual machine may have been given a real NVMe drive. Of a SCSI disk, only the name is known.
  const { system_vendor = "", product_name = "" } = read("node_dmi_info")[0]?.labels ?? {};
  const isGuest = VIRTUAL.test(`${system_vendor} ${product_name}`);
  const nvme = read("node_nvme_info").filter(({ labels }) => !VIRTUAL.test(labels["model"] ?? ""));
  return isGuest ? nvme : [...nvme, ...read("node_disk_info")];
}

function describeFigures(value: (metric: Metric) => number | undefined): (string | undefined)[] {
  const describe = (metric: Metric, words: (value: number) => string) => {
    const figure = value(metric);
    return figure === undefined ? undefined : words(figure);
  };
  return [
    describe("smartctl_device_capacity_bytes", (bytes) => format(bytes, "bytes")),
    describe("smartctl_device_temperature", (celsius) => `${celsius} °C`),
    describe("smartctl_device_percentage_used", (percent) => `${percent} % worn`),
    describe("smartctl_device_power_on_seconds", (seconds) => `on for ${duration(seconds * 1000)}`),
  ];
}

/** The counts over the life of the drive, as far as they are not 0. */
function describeErrors(name: string, read: ReadMetric, value: (metric: Metric) => number | undefined): string[] {
  const sectors = read("smartctl_device_attribute").filter((it) => it.value > 0 && partId("drive", it.labels) === name);
  const counts = [
    ...sectors.map((it) => ({ count: it.value, noun: SECTOR_WORDS[it.labels["attribute_id"]!]! })),
    { count: value("smartctl_device_media_errors"), noun: "media error" },
    { count: value("smartctl_scsi_grown_defect_list"), noun: "grown defect" },
  ];
  return counts.flatMap(({ count, noun }) => (count ? counted(count, noun) : []));
}

function describeFlashWear(name: string, read: ReadMetric): string {
  const shares = read("strobe_mmc_life_used_ratio").filter(({ labels }) => labels["device"] === name);
  return shares.length > 0 ? `${Math.round(100 * Math.max(...shares.map(({ value }) => value)))} % worn` : "";
}
