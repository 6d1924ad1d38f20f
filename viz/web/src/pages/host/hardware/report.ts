// Turns the series of one moment into what the host page says about hardware: faults, gaps in what is known, and parts.

import { counted } from "../../../ui/format";
import { joinFacts } from "../../../ui/text";
import type { Tone } from "../../../ui/tone";
import { compareNames } from "../../fleet/attention";
import { listArrays, listBonds, listMemory } from "./arrays";
import { listDrives, unreportedDrives } from "./drives";
import type { FaultCheck, PartKind } from "./faults";
import { markOld } from "./old-values";
import { type Part, partId, partKey, type ReadMetric, type Sample } from "./parts";
import { listBmcSensors, listHwmonSensors } from "./sensors";

export interface HardwareSamples {
  read: ReadMetric;
  /** The most severe come first. */
  faults: (Sample & { check: FaultCheck })[];
  hasAgent: boolean;
  hasExporterAtAddress: boolean;
  atMs: number;
  /** The host stopped reporting at `atMs`, well before the end of the time range. */
  isSilent: boolean;
}

export interface HardwareReport extends Pick<HardwareSamples, "atMs" | "isSilent"> {
  /** One for each faulty part, the most severe first. */
  faults: Fault[];
  gaps: Gap[];
  /** Only those that have parts. */
  groups: PartGroup[];
  failedUnits: string[];
  /** The agent names at most 64. */
  failedUnitCount: number;
  /** systemd does not answer, so `failedUnits` is the last known list. */
  areUnitsOld: boolean;
}

export interface Fault {
  part: Part;
  /** Each follows the name of the part. */
  findings: string[];
}

/** Something that is not watched, or whose values are old. */
export interface Gap {
  tone: Tone;
  text: string;
  /** What to run on the host. */
  command?: string;
}

export interface PartGroup {
  title: string;
  /** Those that are not known to be fine come first. */
  parts: Part[];
}

const GROUP_TITLES: Record<PartKind, string> = {
  drive: "Drives",
  md: "Arrays",
  zfs: "Arrays",
  btrfs: "Arrays",
  bond: "Bonds",
  memory: "Memory",
  ipmi: "BMC sensors",
  hwmon: "Other sensors",
};
const TONE_ORDER: Tone[] = ["alarm", "warn", "info", "quiet", "good"];
/** As in the rule SystemdUnitFailed: nobody restarts scopes, or the units of one command or one connection. */
const TRANSIENT_UNITS =
  /^(.*[.]scope|run-(r[0-9a-f]+|u?[0-9]+|p[0-9]+-i[0-9]+)[.]service|[0-9a-f]{64}.*|.+@[0-9]+-([0-9_-]+-[0-9]+|.+:[0-9]+-.+:[0-9]+)[.]service)$/;
const HELPER_LOG = "journalctl -u strobe-hardware";
const NO_HELPER: Gap = {
  tone: "info",
  text: "Drive health is not watched, because the agent lacks the privileges. Enable its helper on the host:",
  command: "systemctl enable --now strobe-hardware",
};
const NO_EXPORTER: Gap = {
  tone: "info",
  text: "Drive health is not watched, because node_exporter cannot read it. Scrape a smartctl_exporter, or install the agent and enable strobe-hardware.",
};

export function buildReport(samples: HardwareSamples): HardwareReport {
  const { read, atMs, isSilent } = samples;
  const unreported = samples.hasExporterAtAddress ? [] : unreportedDrives(read);
  const isHelperDown = read("strobe_hardware_up")[0]?.value === 0;
  const isLeftToExporter = (name: string) =>
    read("strobe_hardware_exporter").some((it) => it.labels["exporter"] === name);
  const isBmcOld = (isHelperDown && !isLeftToExporter("ipmi")) || read("ipmi_up")[0]?.value === 0;
  const listed = [
    ...markOld(listDrives(read, unreported), isHelperDown && !isLeftToExporter("smartctl")),
    ...markOld(listBmcSensors(read), isBmcOld),
    ...[listArrays, listBonds, listMemory, listHwmonSensors].flatMap((list) => list(read)),
  ];
  const parts = new Map(listed.map((part) => [part.key, part]));

  const faults = collectFaults(samples.faults, parts);
  for (const { part, findings } of faults)
    parts.set(part.key, { ...part, details: joinFacts(...findings, part.details) });

  const gaps = listGaps(read);
  if (unreported.length > 0) gaps.push(samples.hasAgent ? NO_HELPER : NO_EXPORTER);
  return { atMs, isSilent, faults, gaps, groups: groupParts([...parts.values()]), ...listFailedUnits(read) };
}

/** Merges what the checks have found into one fault for each part. */
function collectFaults(found: HardwareSamples["faults"], parts: ReadonlyMap<string, Part>): Fault[] {
  const located = found.map((sample) => {
    const kind = sample.check.kinds.find((one) => partId(one, sample.labels)) ?? sample.check.kinds[0]!;
    return { ...sample, kind, key: partKey(kind, sample.labels) };
  });

  // An alert adds nothing to a condition of the same type. It may name only the chip of a sensor.
  const conditions = located.filter(({ check }) => !check.alertName);
  const isExplained = ({ check, key }: (typeof located)[number]) =>
    check.alertName && conditions.some((one) => one.check.title === check.title && `${one.key} `.startsWith(`${key} `));

  const faults = new Map<string, Fault>();
  for (const { check, kind, key, labels, value } of located.filter((one) => !isExplained(one))) {
    // A virtual disk, or a part that has vanished, is listed only while it has a fault.
    const name = (kind === "ipmi" && labels["name"]) || partId(kind, labels);
    const known = parts.get(key) ?? { key, name, details: "" };
    const status = check.tone === "alarm" ? "critical" : "with a warning";
    const { part, findings } = faults.get(key) ?? { part: { ...known, status, tone: check.tone }, findings: [] };

    // An exporter may report the same fault as the agent.
    faults.set(key, { part, findings: [...new Set([...findings, check.describe(value, labels)])] });
  }
  return [...faults.values()];
}

function groupParts(parts: Part[]): PartGroup[] {
  const rank = ({ tone }: Part) => TONE_ORDER.indexOf(tone);
  parts.sort((a, b) => rank(a) - rank(b) || compareNames(a.name, b.name));

  const titleOf = ({ key }: Part) => GROUP_TITLES[key.split("/")[0] as PartKind];
  return [...new Set(Object.values(GROUP_TITLES))]
    .map((title) => ({ title, parts: parts.filter((part) => titleOf(part) === title) }))
    .filter((group) => group.parts.length > 0);
}

function listGaps(read: ReadMetric): Gap[] {
  const gaps: Gap[] = [];
  const countDrives = (state: string) => read("strobe_drive_state").filter((it) => it.labels["state"] === state).length;

  if (read("strobe_hardware_up")[0]?.value === 0) {
    const text = "strobe-hardware has stopped reporting, so the values of drives and of the BMC are old.";
    gaps.push({ tone: "warn", text, command: HELPER_LOG });
  } else if (read("ipmi_up")[0]?.value === 0) {
    gaps.push({ tone: "warn", text: "The BMC does not answer, so the states of its sensors are old or missing." });
  }

  if (countDrives("denied") > 0) {
    const text = `strobe-hardware lacks the rights to read ${counted(countDrives("denied"), "drive")}. It needs CAP_SYS_ADMIN, CAP_SYS_RAWIO and access to the devices.`;
    gaps.push({ tone: "warn", text, command: HELPER_LOG });
  }

  for (const { labels } of read("strobe_hardware_exporter")) {
    const isSmart = labels["exporter"] === "smartctl";
    if (read(isSmart ? "smartctl_device" : "ipmi_up").length > 0) continue;
    const [subject, flag] = isSmart ? ["drives", "--drives"] : ["BMC", "--bmc"];
    const text = `strobe-hardware leaves the ${subject} to the ${labels["exporter"]}_exporter on this host, whose series were not found. Scrape that exporter, or start strobe-hardware with ${flag} on.`;
    gaps.push({ tone: "warn", text });
  }
  return gaps;
}

function listFailedUnits(read: ReadMetric): Pick<HardwareReport, "failedUnits" | "failedUnitCount" | "areUnitsOld"> {
  const reported = read("strobe_systemd_unit_failed");
  const failed = [...reported, ...read("node_systemd_unit_state")].filter(({ value }) => value > 0);
  const names = [...new Set(failed.map(({ labels }) => labels["name"] ?? ""))];
  const failedUnits = names.filter((name) => !TRANSIENT_UNITS.test(name)).sort(compareNames);
  const count = read("strobe_systemd_units_failed")[0]?.value;
  return {
    failedUnits,
    failedUnitCount: failedUnits.length + Math.max(0, (count ?? 0) - names.length),
    areUnitsOld: count === undefined && reported.length > 0,
  };
}
