// The list below the hosts: machines whose agent has never reported or that have none, and retired ones.

import type { VNode } from "preact";
import { now } from "../../api/clock";
import type { ListedCheck, ListedMachine } from "../../api/generated";
import { hostLink } from "../../app/links";
import { Actions } from "../../ui/button";
import { ago, counted } from "../../ui/format";
import { groupAndTags, stateLabel } from "../../ui/host-state";
import { joinFacts } from "../../ui/text";
import { EditButton } from "../host/edit";
import { type MarkedMachine, markReplaced, REPLACED_LABEL } from "../host/installations";
import { MachineLink } from "../host/machine-link";
import { canOfferHostChanges, RetireButton } from "../host/retire";
import { compareNames, matches, searchTerms } from "./attention";

const SHOWN_MAX = 200;
/** Checks borrow the colours of host states. */
const BADGE_STATES = { up: "fresh", failing: "late", down: "lost" };

/** The machines to list, in order. The filter also matches their checks, such as `tcp:22 down`. */
export function selectMachines(
  hosts: ListedMachine[],
  checksByHost: ReadonlyMap<string, ListedCheck[]>,
  filter: string,
): MarkedMachine[] {
  return hosts
    .filter(isListed)
    .map((machine) => markReplaced(machine, hosts))
    .map((machine) => withJobs(machine, checksByHost.get(machine.instance) ?? []))
    .filter((machine) => matches(machine, filter, searchTerms(machine)))
    .sort(compareMachines);
}

export function Machines({ machines }: { machines: MarkedMachine[] }): VNode | null {
  if (machines.length === 0) return null;

  const down = machines.filter((machine) => machine.state !== "retired" && worstCheck(machine) === "down").length;
  return (
    <section class="machines" aria-label="Other machines">
      <h2>Other machines</h2>
      <p class="explain">
        {counted(machines.length, "machine")} without an agent, or retired.
        {down > 0 && ` ${down} with a check that is down.`}
      </p>
      <ul class="machine-list">
        {machines.slice(0, SHOWN_MAX).map((machine) => (
          <Machine key={machine.id ?? machine.instance} machine={machine} />
        ))}
        {machines.length > SHOWN_MAX && (
          <li class="explain">{machines.length - SHOWN_MAX} more. Use the filter to find them.</li>
        )}
      </ul>
    </section>
  );
}

/** A host whose agent has reported appears only above, with the number of its checks that fail. */
export function isListed({ state }: ListedMachine): boolean {
  return !["fresh", "late", "lost"].includes(state);
}

/** The worst state of a machine's checks, or the empty text if it has none. */
export function worstCheck({ checks }: ListedMachine): string {
  return ["down", "failing", "up"].find((state) => checks?.some((check) => check.state === state)) ?? "";
}

/** Machines that are down come first, and retired ones last. */
export function compareMachines(a: ListedMachine, b: ListedMachine): number {
  const rank = (machine: ListedMachine) =>
    machine.state === "retired" ? 4 : ["down", "failing", "", "up"].indexOf(worstCheck(machine));
  return rank(a) - rank(b) || compareNames(a.instance, b.instance);
}

/** The list of hosts lacks their jobs. A job that is paused or has no result yet is left out. */
function withJobs(machine: MarkedMachine, listed: ListedCheck[]): MarkedMachine {
  const jobs = listed.flatMap(({ check, state }) => {
    const hasResult = state === "up" || state === "failing" || state === "down";
    return check.startsWith("job:") && hasResult ? { check, state } : [];
  });
  return { ...machine, checks: [...(machine.checks ?? []), ...jobs] };
}

function Machine({ machine }: { machine: MarkedMachine }): VNode {
  const { id, instance, state, source, first_seen_ms } = machine;
  const checks = machine.checks ?? [];
  const origin = source && source !== "operator" ? `discovered by ${source}` : "";
  const age = state === "known" && first_seen_ms ? ago(now() - first_seen_ms) : "";

  return (
    <li data-state={worstCheck(machine) || state}>
      <span class="machine-name">
        {id && state !== "enrolled" ? <a href={hostLink(id)}>{instance}</a> : <span>{instance || id}</span>}
        {machine.link && <MachineLink url={machine.link} />}
        <span class="why">{joinFacts(machine.address, ...groupAndTags(machine), machine.note)}</span>
      </span>
      <span class="machine-state">
        {stateLabel(state)}
        <span class="why">{[machine.isReplaced && REPLACED_LABEL, origin, age].filter(Boolean).join(", ")}</span>
      </span>
      <span class="machine-checks">
        {checks.map((check) => (
          <span key={check.check} class="badge" data-state={BADGE_STATES[check.state]}>
            {`${check.check} ${check.state}`}
          </span>
        ))}
        {checks.length === 0 && <span class="why">no checks</span>}
      </span>
      {canOfferHostChanges() && state !== "enrolled" && (
        <Actions end>
          <EditButton machine={machine} variant="plain" />
          <RetireButton machine={machine} variant="plain" />
        </Actions>
      )}
    </li>
  );
}
