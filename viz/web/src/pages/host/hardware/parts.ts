// The parts of a host, and the metrics that they are made from. drives.ts, arrays.ts and sensors.ts list them as if
// nothing were wrong; report.ts adds the faults.

import type { Labels } from "../../../api/types/prometheus";
import type { Tone } from "../../../ui/tone";
import type { PartKind } from "./faults";

export interface Part {
  /** From `partKey`. */
  key: string;
  name: string;
  /** A word or two, in lower case. Parts are counted by it. */
  status: string;
  /** Only a part that is known to be fine now is "good". */
  tone: Tone;
  details: string;
}

export interface Sample {
  labels: Labels;
  value: number;
}

export type Metric = keyof typeof METRICS;
export type ReadMetric = (metric: Metric) => Sample[];

/** Each with the matchers for the series that are needed. */
export const METRICS = {
  strobe_hardware_up: [],
  strobe_hardware_exporter: [],
  strobe_systemd_unit_failed: [],
  strobe_systemd_units_failed: [],
  node_systemd_unit_state: ['state="failed"'],
  node_dmi_info: [],
  node_disk_info: ['device=~"sd[a-z]+"'],
  node_nvme_info: [],
  strobe_mmc_life_used_ratio: [],
  strobe_drive_state: [],
  smartmon_device_smart_healthy: [],
  smartctl_device: [],
  smartctl_device_smart_status: [],
  smartctl_device_capacity_bytes: [],
  smartctl_device_temperature: ['temperature_type="current"'],
  smartctl_device_power_on_seconds: [],
  smartctl_device_percentage_used: [],
  smartctl_device_media_errors: [],
  smartctl_device_attribute: ['attribute_id=~"5|187|197|198"', 'attribute_value_type="raw"'],
  smartctl_scsi_grown_defect_list: [],
  node_md_disks_required: [],
  node_md_disks: [],
  node_md_state: [],
  node_md_blocks: [],
  node_md_blocks_synced: [],
  node_zfs_zpool_state: [],
  node_btrfs_info: [],
  node_btrfs_device_errors_total: [],
  strobe_btrfs_devices_missing: [],
  node_bonding_slaves: [],
  node_bonding_active: [],
  node_edac_correctable_errors_total: [],
  node_edac_uncorrectable_errors_total: [],
  ipmi_up: ['collector="ipmi"'],
  ipmi_fan_speed_state: [],
  ipmi_fan_speed_rpm: [],
  ipmi_fan_speed_ratio: [],
  ipmi_temperature_state: [],
  ipmi_temperature_celsius: [],
  ipmi_voltage_state: [],
  ipmi_voltage_volts: [],
  ipmi_current_state: [],
  ipmi_current_amperes: [],
  ipmi_power_state: [],
  ipmi_power_watts: [],
  ipmi_sensor_state: [],
  strobe_ipmi_present: [],
  node_hwmon_chip_names: [],
  node_hwmon_sensor_label: [],
  node_hwmon_temp_celsius: [],
  node_hwmon_temp_crit_celsius: [],
  node_hwmon_fan_rpm: [],
  node_hwmon_in_volts: [],
  node_hwmon_power_watt: [],
} satisfies Record<string, string[]>;

/** The labels that tell the parts of each kind apart. The textfile script smartmon.sh calls a drive `disk`. */
const ID_LABELS: Record<PartKind, string[]> = {
  drive: ["device", "disk"],
  md: ["device"],
  zfs: ["zpool"],
  btrfs: ["uuid"],
  bond: ["master"],
  memory: ["controller"],
  ipmi: ["id"],
  hwmon: ["chip", "sensor"],
};

/** The name of a part as far as the labels of any of its series tell it. It is empty for a part of another kind. */
export function partId(kind: PartKind, labels: Labels): string {
  const id = ID_LABELS[kind].flatMap((name) => labels[name] ?? []).join(" ");
  if (id && kind === "memory") return `Memory controller ${id}`;

  // Health belongs to an NVMe controller, and I/O to its namespaces.
  return kind === "drive" ? id.replace(/^\/dev\//, "").replace(/^(nvme\d+)[cn]\d.*/, "$1") : id;
}

export function partKey(kind: PartKind, labels: Labels): string {
  return `${kind}/${partId(kind, labels)}`;
}

/** The samples of one metric by the key of their part. */
export function byPart(kind: PartKind, samples: Sample[]): Map<string, Sample> {
  return new Map(samples.map((sample) => [partKey(kind, sample.labels), sample]));
}

/** The samples of one part. */
export function ofPart(kind: PartKind, key: string, samples: Sample[]): Sample[] {
  return samples.filter(({ labels }) => partKey(kind, labels) === key);
}
