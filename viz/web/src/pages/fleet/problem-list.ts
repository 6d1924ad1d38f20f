// Collects what is wrong in the fleet, most urgent first: one entry for each kind of problem, with a few examples.

import { recoveryText } from "../../api/alert-state";
import { toneOf } from "../../api/alert-summary";
import type { AlertSummary, FiringAlert, ListedCheck, ListedMachine, ScrapeTargetList } from "../../api/generated";
import type { LiveHost } from "../../api/types/live";
import type { Labels } from "../../api/types/prometheus";
import { alertsLink, hostLink, link } from "../../app/links";
import { counted } from "../../ui/format";
import type { Tone } from "../../ui/tone";
import { ALARM } from "./attention";
import { FAULT_FILTER, type HostFaults } from "./hardware";

export interface Problem {
  kind: string;
  /** Such as "2 hosts lost". */
  title: string;
  href: string;
  tone: Tone;
  count: number;
  /** The first few. */
  examples: ProblemExample[];
}

interface ProblemExample {
  text: string;
  /** For screen readers, if the text is only a name that the table has too. */
  label?: string;
  href: string;
}

interface CheckFacts extends Pick<ListedCheck, "instance" | "check" | "state"> {}

export interface FleetFacts {
  hosts: LiveHost[];
  machines: ListedMachine[];
  /** Includes those that have no machine. Until they are loaded, the checks of `machines` stand in. */
  checks: ListedCheck[] | undefined;
  /** Asked for those that are down. */
  targets: ScrapeTargetList | undefined;
  /** The labels of the blackbox_exporter probes that fail. Their targets are up, since the exporter answers. */
  failedProbes: Labels[];
  /** The hardware faults, by the name of their host. */
  faults: ReadonlyMap<string, HostFaults>;
  /** The names of the hosts that are no problem while they are off. */
  notAlwaysOn: ReadonlySet<string>;
  alerts: AlertSummary | null;
  /** The first unattended alerts, by severity. */
  worstAlerts: FiringAlert[];
}

export const EXAMPLES_MAX = 3;
const PROBES_PATH = "/d/built-in:probes";

export function listProblems({
  hosts,
  machines,
  checks,
  targets,
  failedProbes,
  faults,
  notAlwaysOn,
  alerts,
  worstAlerts,
}: FleetFacts): Problem[] {
  const alwaysOn = hosts.filter(({ instance }) => !notAlwaysOn.has(instance));
  const lost = alwaysOn.filter(({ state }) => state === "lost");
  const late = alwaysOn.filter(({ state }) => state === "late");
  const reporting = hosts.filter(({ state }) => state !== "lost");
  const full = reporting.filter(({ fs }) => (fs ?? 0) >= ALARM);
  const short = reporting.filter(({ mem }) => (mem ?? 0) >= ALARM);
  const allChecks = checks ?? checksOfMachines(machines);

  const all = [
    hostProblem(lost, { kind: "lost", tone: "alarm", href: link("/", { sort: "state" }) }),
    checkProblem(allChecks, "down", "alarm"),
    probeProblem(failedProbes),
    targets && targetProblem(targets),
    hardwareProblem(hosts, faults),
    alerts && alertProblem(alerts, worstAlerts),
    checkProblem(allChecks, "failing", "warn"),
    hostProblem(late, { kind: "late", tone: "warn", href: link("/", { sort: "state" }) }),
    hostProblem(full, { kind: "low on disk space", tone: "warn", href: link("/filesystems") }),
    hostProblem(short, { kind: "low on memory", tone: "warn", href: link("/", { sort: "memory" }) }),
  ];
  const present = all.flatMap((problem) => (problem?.count ? problem : []));
  return present.sort((a, b) => Number(b.tone === "alarm") - Number(a.tone === "alarm"));
}

function hostProblem(hosts: LiveHost[], problem: Pick<Problem, "kind" | "tone" | "href">): Problem {
  const examples = hosts
    .slice(0, EXAMPLES_MAX)
    .map(({ id, instance }) => ({ text: instance, label: `${instance}: ${problem.kind}`, href: hostLink(id) }));
  return { ...problem, title: `${counted(hosts.length, "host")} ${problem.kind}`, count: hosts.length, examples };
}

function hardwareProblem(hosts: LiveHost[], faults: FleetFacts["faults"]): Problem {
  const faulty = hosts.filter(({ instance }) => faults.has(instance));
  const isAlarm = ({ instance }: LiveHost) => faults.get(instance)!.tone === "alarm";
  faulty.sort((a, b) => Number(isAlarm(b)) - Number(isAlarm(a)));

  const examples = faulty
    .slice(0, EXAMPLES_MAX)
    .map(({ id, instance }) => ({ text: `${instance}: ${faults.get(instance)!.titles[0]}`, href: hostLink(id) }));
  const title = `${counted(faulty.length, "host")} with faulty hardware`;
  const tone = faulty.some(isAlarm) ? "alarm" : "warn";
  return { kind: "hardware", title, href: link("/", { q: FAULT_FILTER }), tone, count: faulty.length, examples };
}

function checkProblem(checks: CheckFacts[], state: "down" | "failing", tone: Tone): Problem {
  const affected = checks.filter((check) => check.state === state);
  const examples = affected.slice(0, EXAMPLES_MAX).map(({ instance, check }) => ({
    // A URL usually has the name in it.
    text: check.includes(`://${instance}`) ? shortUrl(check) : `${instance} ${shortUrl(check)}`,
    href: link("/checks", { q: instance }),
  }));
  const count = affected.length;
  const title = `${counted(count, "check")} ${state}`;
  return { kind: `checks ${state}`, title, href: link("/checks", { state }), tone, count, examples };
}

function checksOfMachines(machines: ListedMachine[]): CheckFacts[] {
  return machines
    .filter(({ state }) => state !== "retired")
    .flatMap(({ instance, checks }) => (checks ?? []).map((check) => ({ instance, ...check })));
}

function probeProblem(failed: Labels[]): Problem {
  const href = link(PROBES_PATH);
  const examples = failed
    .slice(0, EXAMPLES_MAX)
    .map(({ instance = "" }) => ({ text: shortUrl(instance), href: link(PROBES_PATH, { "var-instance": instance }) }));
  const count = failed.length;
  return { kind: "probes", title: `${counted(count, "probe")} down`, href, tone: "alarm", count, examples };
}

function targetProblem({ pools, targets }: ScrapeTargetList): Problem {
  const count = Object.values(pools).reduce((sum, { down }) => sum + down, 0);
  const examples = targets.map(({ pool, agent, labels: { instance = "" } }) => ({
    text: agent ? `${pool} on ${agent}` : `${pool} ${instance}`,
    href: link("/targets", { job: pool, q: instance }),
  }));
  const href = link("/targets", { state: "down" });
  return { kind: "targets", title: `${counted(count, "target")} down`, href, tone: "alarm", count, examples };
}

function alertProblem({ counts, severity }: AlertSummary, worst: FiringAlert[]): Problem {
  const all = worst.map((alert) => ({
    text: alertText(alert) + (recoveryText(alert) ? ", recovering" : ""),
    href: alertsLink("", { alert: alert.fingerprint }),
  }));

  // Alerts that differ only in labels that are not shown would read as one alert listed twice.
  const distinct = all.filter(({ text }, index) => all.findIndex((other) => other.text === text) === index);
  const examples = distinct.slice(0, EXAMPLES_MAX);
  const title = counted(counts.firing, "unattended alert");
  const isOver = worst.length >= counts.firing && worst.every(recoveryText);
  const tone = isOver ? "info" : toneOf(severity);
  return { kind: "alerts", title, href: alertsLink(""), tone, count: counts.firing, examples };
}

/** An alert about an exporter has the host of the agent that scrapes it, so its job tells it from the host's own. */
function alertText({ name, host, labels }: FiringAlert): string {
  if (!host) return name;
  const exporter = labels["agent_host"] && labels["instance"] !== host && labels["job"];
  return exporter ? `${name} on ${host} (${exporter})` : `${name} on ${host}`;
}

/** A site is recognised without its scheme and its query. Other text stays as it is. */
function shortUrl(text: string): string {
  return text.replace(/^https?:\/\/([^?#]*?)\/?(?:[?#].*)?$/, "$1");
}
