// What is wrong in the fleet, above its hosts. It covers the whole fleet, whatever the filter.

import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { alertSummary } from "../../api/alert-summary";
import { get } from "../../api/client";
import { now } from "../../api/clock";
import { queryFiguresAt } from "../../api/figures";
import type { FiringAlert, ListedCheck, ListedMachine } from "../../api/generated";
import { useQuery } from "../../api/query";
import type { Labels } from "../../api/types/prometheus";
import { EXAMPLES_MAX, listProblems } from "./problem-list";
import type { FleetStore, Inventory } from "./store";

interface ProblemsProps {
  store: FleetStore;
  inventory: Inventory;
  machines: ListedMachine[] | undefined;
  checks: ListedCheck[] | undefined;
}

const TARGETS_REFRESH_MS = 10_000;

export function Problems({ store, inventory, machines, checks }: ProblemsProps): VNode | null {
  // A failure needs no message of its own: the live stream reports a broker that is unreachable.
  const load = (signal: AbortSignal) => get("/api/strobe/v1/targets", { state: ["down"], limit: EXAMPLES_MAX }, signal);
  const { data: targets } = useQuery(load, [], { everyMs: TARGETS_REFRESH_MS });
  const { data: probes } = useQuery(loadFailedProbes, [], { everyMs: TARGETS_REFRESH_MS });

  // The summary has only the newest alerts, and a critical one may be older than all of them.
  const summary = alertSummary.value;
  const { data: worstAlerts } = useQuery(loadWorstAlerts, [summary?.counts.firing, summary?.severity], {
    everyMs: TARGETS_REFRESH_MS,
    isEnabled: Boolean(summary?.counts.firing),
    keepsData: true,
  });

  // It changes only when the order of the rows may, so that it does not move them under the pointer.
  const hosts = useMemo(
    () => store.active(inventory).map(({ host }) => host.peek()),
    [store.orderVersion.value, inventory],
  );
  const problems = useMemo(
    () =>
      listProblems({
        hosts,
        machines: machines ?? [],
        checks,
        targets,
        failedProbes: probes ?? [],
        faults: inventory.faults,
        notAlwaysOn: inventory.notAlwaysOn,
        alerts: summary,
        worstAlerts: worstAlerts ?? [],
      }),
    [hosts, machines, checks, targets, probes, summary, worstAlerts],
  );
  if (problems.length === 0) return null;

  return (
    <ul class="fleet-problems" aria-label="Problems">
      {problems.map(({ kind, title, href, tone, count, examples }) => (
        <li key={kind} data-tone={tone}>
          <a class="problem" href={href}>
            {title}
          </a>
          <span class="examples">
            {examples.map((example) => (
              <a key={example.href + example.text} href={example.href} aria-label={example.label}>
                {example.text}
              </a>
            ))}
            {count > examples.length && examples.length > 0 && <span>and {count - examples.length} more</span>}
          </span>
        </li>
      ))}
    </ul>
  );
}

async function loadWorstAlerts(signal: AbortSignal): Promise<FiringAlert[]> {
  const params = { state: "firing", group_by: "severity", limit: EXAMPLES_MAX, alerts_limit: EXAMPLES_MAX };
  const { groups } = await get("/api/strobe/v1/alerts", params, signal);

  // A heartbeat always fires, and is no problem.
  return groups.flatMap(({ alerts }) => alerts).filter(({ severity }) => severity !== "none");
}

async function loadFailedProbes(signal: AbortSignal): Promise<Labels[]> {
  // Strobe's own checks also write this metric, and are listed as checks.
  const failed = 'max by (instance) (probe_success{job!="strobe-check"} == 0)';
  const { series } = await queryFiguresAt({ failed }, Math.round(now()), signal);
  return series.failed.map(({ labels }) => labels);
}
