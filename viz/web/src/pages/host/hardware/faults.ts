// What counts as a hardware fault, in PromQL. The fleet page and the host page evaluate the same checks.
//
// Some faults show in one sample. Their conditions are those of the default rules, without the delay, so the pages
// have them at once, and also where the rules are off. Others need history: a fan that stands still is a fault only
// if it once turned. Those are read from the alerts of the rules (crates/rules/src/default_rules/default.yml).

import type { Labels } from "../../../api/types/prometheus";
import { counted } from "../../../ui/format";

export type PartKind = "drive" | "md" | "zfs" | "btrfs" | "bond" | "memory" | "ipmi" | "hwmon";
export type FaultTone = "alarm" | "warn";

/** Returns the selector of a metric for the hosts in question, with further matchers. */
export type Select = (metric: string, ...matchers: string[]) => string;

export interface FaultType {
  /** A few words, for the fleet table. */
  title: string;
  tone: FaultTone;
}

export interface FaultCheck extends FaultType {
  /** The kinds of part that it can find. */
  kinds: PartKind[];
  /** Set if it reads the alerts of this default rule. */
  alertName?: string;
  /** It reads every temperature. The fleet page waits for the alert instead. */
  isExpensive?: boolean;
  /** Has a series for each part with this fault. */
  query(select: Select): string;
  /** Follows the name of the part. */
  describe(value: number, labels: Labels): string;
}

const ARRAY_FAILED: FaultType = { title: "array failed", tone: "alarm" };
const ARRAY_DEGRADED: FaultType = { title: "array degraded", tone: "alarm" };
const DRIVE_FAILING: FaultType = { title: "drive failing", tone: "alarm" };
const MEMORY_FAILING: FaultType = { title: "memory failing", tone: "alarm" };
const OVERHEATING: FaultType = { title: "overheating", tone: "alarm" };
const POWER_FAILED: FaultType = { title: "power supply failed", tone: "alarm" };
const PART_FAILED: FaultType = { title: "part failed", tone: "alarm" };
const DISK_ERRORS: FaultType = { title: "disk errors", tone: "warn" };
const WORN_OUT: FaultType = { title: "drive worn out", tone: "warn" };
const MEMORY_ERRORS: FaultType = { title: "memory errors", tone: "warn" };
const FAN_FAILED: FaultType = { title: "fan failed", tone: "warn" };
const BATTERY_FAILED: FaultType = { title: "battery failed", tone: "warn" };
const CPU_HOT: FaultType = { title: "CPU too hot", tone: "warn" };
const UNDERVOLTAGE: FaultType = { title: "undervoltage", tone: "warn" };
const BOND_DEGRADED: FaultType = { title: "bond degraded", tone: "warn" };

/** The bits of an NVMe drive's critical warning, lowest first. */
const NVME_WARNINGS = [
  "few spare blocks",
  "a temperature out of range",
  "degraded reliability",
  "read-only mode",
  "a failed power-loss backup",
];
/** On Super I/O chips, readings and limits can be anything. */
export const SUPER_IO_CHIPS = "nct6.*|it8.*|w83.*|f71.*|f8.*|sch5.*|dme1737|pc87.*|smsc47.*";
/** A CPU is made to run at its limit under load. */
const CPU_CHIPS = "coretemp|k10temp|zenpower|cpu_thermal|x86_pkg_temp";
/** The sensors of presence and of redundancy are critical for an empty bay or socket. */
const FAULT_SENSORS = 'name!~"(?i).*((^|[^x])pres|prs|redund|mirror|spare).*"';
const PART_NAMES: Record<string, string> = { "Drive Slot": "drive", Memory: "memory module", Processor: "processor" };

const ARRAY_CHECKS: FaultCheck[] = [
  {
    ...ARRAY_FAILED,
    kinds: ["md"],
    query: (select) => `${select("strobe_md_broken")} == 1`,
    describe: () => "is broken: its data is lost or unreachable",
  },
  {
    ...ARRAY_FAILED,
    kinds: ["md"],
    query: (select) => `${select("strobe_md_inactive")} == 1`,
    describe: () => "did not assemble",
  },
  {
    ...ARRAY_FAILED,
    kinds: ["zfs"],
    query: (select) => `${select("node_zfs_zpool_state", 'state=~"suspended|faulted|unavail"')} > 0`,
    describe: (_, { state }) => `(ZFS pool) is ${state === "unavail" ? "unavailable" : state}: its data is unreachable`,
  },
  {
    ...ARRAY_DEGRADED,
    kinds: ["md"],
    // A NAS creates its system mirror with more slots than it has disks. Only the alert knows if it once had more.
    query: (select) => {
      const [required, active] = [select("node_md_disks_required"), select("node_md_disks", 'state="active"')];
      const inactive = `${required} - ignoring (state) ${active}`;
      const isLargeMirror = `${required} > 3 and ${select("strobe_md_mirror")} == 1 or ${required} > 4 > ignoring (state) 2 * ${active}`;
      return `${inactive} > 0 unless (${inactive} > 1 and (${isLargeMirror}))
        or max without (state) (${select("node_md_disks", 'state="failed"')}) > 0 and ${inactive} > 0
        or ${select("strobe_md_disks_missing")} > 0`;
    },
    describe: (missing) => `has lost ${counted(missing, "disk")}`,
  },
  {
    ...ARRAY_DEGRADED,
    kinds: ["zfs"],
    query: (select) => `${select("node_zfs_zpool_state", 'state="degraded"')} > 0`,
    describe: () => "(ZFS pool) is degraded",
  },
  {
    ...ARRAY_DEGRADED,
    kinds: ["btrfs"],
    query: (select) => `${select("strobe_btrfs_devices_missing")} > 0`,
    describe: (missing) => `(btrfs) has lost ${counted(missing, "device")}`,
  },
];

const DRIVE_CHECKS: FaultCheck[] = [
  {
    // An NVMe drive also fails its verdict while it is hot, and from the end of its rated endurance.
    ...DRIVE_FAILING,
    kinds: ["drive"],
    query: (select) =>
      `${select("smartctl_device_smart_status")} == 0 unless ${select("smartctl_device_critical_warning")} == 2
        unless ${onlyWorn(select)} or ${select("smartmon_device_smart_healthy")} == 0`,
    describe: () => "fails its SMART self-assessment",
  },
  {
    ...DRIVE_FAILING,
    kinds: ["drive"],
    query: (select) => `${select("smartctl_device_critical_warning")} > 0 != 2 unless ${onlyWorn(select)}`,
    describe: (bits) =>
      `reports ${NVME_WARNINGS.filter((_, bit) => (bits >> bit) & 1).join(", ") || `warning ${bits}`}`,
  },
  {
    ...DRIVE_FAILING,
    kinds: ["drive"],
    query: (select) =>
      `${select("node_nvme_info", 'state="dead"')} or ${select("strobe_drive_state", 'state="hanging"')}`,
    describe: () => "has stopped answering",
  },
  {
    ...DRIVE_FAILING,
    kinds: ["drive"],
    query: (select) =>
      `${select("smartctl_device_available_spare")} < ${select("smartctl_device_available_spare_threshold")}
        and ${select("smartctl_device_critical_warning")} == 0`,
    describe: () => "has too few spare blocks left",
  },
  {
    // A healthy Crucial MX500 shows 1 pending sector at times. On some SSDs, the attribute is a copy of number 5.
    ...DISK_ERRORS,
    kinds: ["drive"],
    query: (select) => {
      const pending = select("smartctl_device_attribute", 'attribute_id="197"', 'attribute_value_type="raw"');
      const mx500 = select("smartctl_device", 'model_name=~".*MX500.*"');
      const retired = select(
        "smartctl_device_attribute",
        'attribute_id="5"',
        'attribute_value_type="raw"',
        'attribute_flags_short="-O--CK"',
      );
      return `${pending} > 0 unless (${pending} == 1 and on (instance, device) ${mx500})
        unless on (instance, device) (${pending} == ignoring (attribute_id, attribute_name) ${retired})`;
    },
    describe: (count) => `has ${counted(count, "unreadable sector")}`,
  },
  {
    ...WORN_OUT,
    kinds: ["drive"],
    query: (select) =>
      `${select("smartctl_device_percentage_used")} >= 90
        or 100 * max without (type) (${select("strobe_mmc_life_used_ratio")}) >= 80`,
    describe: (percent) => `has used ${Math.round(percent)} % of its rated endurance`,
  },
  {
    ...WORN_OUT,
    kinds: ["drive"],
    query: (select) => `${select("strobe_mmc_pre_eol_level")} > 0`,
    describe: () => "has few spare blocks left",
  },
];

const BOARD_CHECKS: FaultCheck[] = [
  {
    ...MEMORY_FAILING,
    kinds: ["memory"],
    query: (select) => `${select("node_edac_uncorrectable_errors_total")} > 0`,
    describe: (count) => `reports ${counted(count, "uncorrectable error")}`,
  },
  {
    // Unset limits read 0, 127 or 255 °C, and open inputs 127 °C.
    ...OVERHEATING,
    isExpensive: true,
    kinds: ["hwmon"],
    query: (select) =>
      `${select("node_hwmon_temp_celsius")} >= (${select("node_hwmon_temp_crit_celsius")} > 50) < 126
        unless on (instance, chip) ${select("node_hwmon_chip_names", `chip_name=~"${SUPER_IO_CHIPS}"`)}
        unless on (instance, chip) ${select("node_hwmon_chip_names", `chip_name=~"${CPU_CHIPS}"`)}`,
    describe: () => "has reached its temperature limit",
  },
  {
    // The bit is also set for a drive that is too cold.
    ...OVERHEATING,
    isExpensive: true,
    kinds: ["drive"],
    query: (select) =>
      `${select("smartctl_device_critical_warning")} == 2
        unless on (instance, device) ${select("smartctl_device_temperature", 'temperature_type="current"')} < 20`,
    describe: () => "has reached its temperature limit",
  },
  {
    // A BMC also calls a cold sensor critical.
    ...OVERHEATING,
    isExpensive: true,
    kinds: ["ipmi"],
    query: (select) =>
      `${select("ipmi_temperature_state")} == 2 and ${select("ipmi_temperature_celsius")} >= 20
        or ${select("ipmi_sensor_state", 'type="Temperature"')} == 2`,
    describe: () => "has reached its temperature limit",
  },
  {
    // The sensors of presence and of redundancy are critical for an empty bay.
    ...POWER_FAILED,
    kinds: ["ipmi"],
    query: (select) =>
      `${select("ipmi_sensor_state", 'type="Power Supply"', 'name!~"(?i).*(pres|redund).*|power supplies"')} == 2
        unless ${select("strobe_ipmi_present", 'type="Power Supply"')} == 0`,
    describe: () => "reports a failed or unplugged power supply",
  },
  {
    ...PART_FAILED,
    kinds: ["ipmi"],
    query: (select) =>
      `${select("ipmi_sensor_state", 'type=~"Drive Slot|Memory|Processor"', FAULT_SENSORS)} == 2
        unless ${select("strobe_ipmi_present")} == 0`,
    describe: (_, { type = "" }) => `reports a failed ${PART_NAMES[type]}`,
  },
  {
    ...BATTERY_FAILED,
    kinds: ["ipmi"],
    query: (select) => `${select("ipmi_sensor_state", 'type="Battery"', FAULT_SENSORS)} == 2`,
    describe: () => "reports a failed battery",
  },
  {
    ...FAN_FAILED,
    kinds: ["ipmi"],
    query: (select) =>
      `${select("ipmi_fan_speed_state")} == 2
        or ${select("ipmi_sensor_state", 'type="Fan"', 'name!~"(?i).*(pres|redund).*|fans"')} == 2
        unless ${select("strobe_ipmi_present", 'type="Fan"')} == 0`,
    describe: () => "reports a failed fan",
  },
  {
    // A bond with more links may have members that were never cabled.
    ...BOND_DEGRADED,
    kinds: ["bond"],
    query: (select) => `${select("node_bonding_active")} == 1 and ${select("node_bonding_slaves")} > 1`,
    describe: () => "has only 1 link left",
  },
];

/** An alert may outlast its cause, so the words are true of the past too. */
const ALERT_CHECKS: FaultCheck[] = [
  alertCheck("RaidFailed", ARRAY_FAILED, ["zfs", "md"], "has failed"),
  alertCheck("RaidDegraded", ARRAY_DEGRADED, ["btrfs", "zfs", "md"], "has lost a disk"),
  alertCheck("DiskFailing", DRIVE_FAILING, ["drive"], "has hung, vanished or reported a failure"),
  alertCheck("MemoryErrors", MEMORY_FAILING, ["memory"], "has had uncorrectable errors", 'errors="uncorrectable"'),
  alertCheck("Overheating", OVERHEATING, ["hwmon", "drive", "ipmi"], "has reached its temperature limit"),
  alertCheck("PowerSupplyFailed", POWER_FAILED, ["ipmi"], "has reported a failed or missing power supply"),
  alertCheck("ServerPartFailed", PART_FAILED, ["ipmi"], "has reported a failed part"),
  alertCheck("BatteryFailed", BATTERY_FAILED, ["ipmi"], "has reported a failed battery"),
  alertCheck("CpuTooHot", CPU_HOT, ["hwmon"], "has been at its temperature limit for hours"),
  alertCheck("DiskErrors", DISK_ERRORS, ["btrfs", "drive"], "has had new errors"),
  alertCheck("MemoryErrors", MEMORY_ERRORS, ["memory"], "has corrected many errors", 'errors="correctable"'),
  alertCheck("FanFailed", FAN_FAILED, ["hwmon", "ipmi"], "has reported a stopped or missing fan"),
  alertCheck("Undervoltage", UNDERVOLTAGE, ["hwmon"], "has reported a low supply voltage"),
  alertCheck("BondDegraded", BOND_DEGRADED, ["bond"], "has lost a link"),
];

/** The most severe come first. The sort is stable, so an alert follows the conditions that say more. */
export const FAULT_CHECKS: readonly FaultCheck[] = [ARRAY_CHECKS, DRIVE_CHECKS, BOARD_CHECKS, ALERT_CHECKS]
  .flat()
  .sort((a, b) => Number(a.tone === "warn") - Number(b.tone === "warn"));

/** `matchers` choose the hosts. */
export function selectorFor(matchers: string[]): Select {
  return (metric, ...more) => `${metric}{${[...matchers, ...more].join()}}`;
}

/** Selects the NVMe drives whose only warning is that they have passed their rated endurance. */
function onlyWorn(select: Select): string {
  const drive = (name: string) => select(`smartctl_device_${name}`);
  return `(${drive("critical_warning")} == 4 and ${drive("percentage_used")} >= 100 and ${drive("media_errors")} == 0
    and ${drive("available_spare")} > ${drive("available_spare_threshold")})`;
}

function alertCheck(
  alertName: string,
  type: FaultType,
  kinds: PartKind[],
  words: string,
  ...matchers: string[]
): FaultCheck {
  return {
    ...type,
    kinds,
    alertName,
    query: (select) => select("ALERTS", `alertname="${alertName}"`, 'alertstate="firing"', ...matchers),
    describe: () => `${words} (alert ${alertName})`,
  };
}
