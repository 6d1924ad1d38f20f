// The fields of a rule that fires when a container, a systemd service or a process stops, or a port closes.

import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { strobeCommand } from "../../../api/command";
import { Copyable } from "../../../ui/copyable";
import { bindFields, FieldRow, SelectField, TextField } from "../../../ui/field";
import { Notice } from "../../../ui/status";
import { useDebounced } from "../../../ui/use-debounced";
import { commaList, commaText } from "../matchers";
import { HostsField, TYPING_MS, useSeriesLabels } from "../pickers";
import type { ConditionProps } from "./condition-fields";
import { isProcessOrPort } from "./draft";

interface WorkloadSource {
  fieldLabel: string;
  /** The label that has a workload's name. */
  nameLabel: string;
  /** The names that are suggested, as a regular expression. */
  namePattern: string;
  /** Returns a query for the matching workloads that run now. */
  running(matcher: string): string;
  /** A query for a series on each host that reports such workloads. */
  reporting: string;
}

const MANAGED_KINDS = { container: "Container", service: "Service" };
const PROCESS_KINDS = { process: "Process", port: "TCP port" };
const SOURCES: Record<string, WorkloadSource> = {
  container: {
    fieldLabel: "Container name",
    nameLabel: "name",
    namePattern: ".+",
    running: (matcher) => `container_last_seen{${matcher}}`,
    reporting: 'node_scrape_collector_success{collector="container"}',
  },
  service: {
    fieldLabel: "Service name",
    nameLabel: "name",
    namePattern: ".+[.]service",
    running: (matcher) => `node_systemd_unit_state{${matcher},state="active"} == 1`,
    reporting: "node_systemd_units",
  },
  process: {
    fieldLabel: "Process name",
    nameLabel: "service",
    namePattern: ".+",
    running: (matcher) => `strobe_service_processes{${matcher}}`,
    reporting: "strobe_service_processes",
  },
  port: {
    fieldLabel: "Port",
    nameLabel: "port",
    namePattern: ".+",
    running: (matcher) => `strobe_service_listener{${matcher}}`,
    reporting: "strobe_service_processes",
  },
};

export function StoppedFields({ condition, onChange }: ConditionProps) {
  const bind = bindFields(condition, onChange);
  const isService = condition.workloadKind === "service";
  const source = SOURCES[condition.workloadKind]!;
  const { nameLabel, running } = source;
  const listId = useId();

  const names = useLabelValues(nameLabel, running(`${nameLabel}=~"${source.namePattern}"`));
  const reporting = useLabelValues("instance", source.reporting);

  const name = useDebounced(condition.workload.trim(), TYPING_MS);
  const fullName = isService && names?.includes(`${name}.service`) ? `${name}.service` : name;
  const runsOn = useLabelValues("instance", name && running(`${nameLabel}=${JSON.stringify(fullName)}`));

  // The hosts follow the name until the user changes them.
  const suggested = useRef("");
  const found = runsOn && commaText(runsOn);
  useLayoutEffect(() => {
    if (found === undefined || found === condition.hosts || condition.hosts !== suggested.current) return;
    suggested.current = found;
    onChange({ hosts: found });
  }, [found]);

  const hosts = commaList(useDebounced(condition.hosts, TYPING_MS));
  const silent = hosts.filter((host) => reporting && !reporting.includes(host));
  const stopped = hosts.filter((host) => reporting?.includes(host) && runsOn && !runsOn.includes(host));
  const fault = condition.workloadKind === "port" ? `Port ${name} is not open` : `${name} is not running`;
  const isProcess = isProcessOrPort(condition);
  return (
    <div class="column">
      <FieldRow>
        <SelectField label="Watch a" choices={isProcess ? PROCESS_KINDS : MANAGED_KINDS} {...bind("workloadKind")} />
        <TextField label={source.fieldLabel} spellcheck={false} list={listId} {...bind("workload")} />
      </FieldRow>
      <datalist id={listId}>
        {names?.map((known) => (
          <option key={known} value={known} />
        ))}
      </datalist>
      <HostsField label="Hosts" placeholder="where it must run" {...bind("hosts")} />
      {stopped.length > 0 && <Notice tone="warn">{`${fault} on ${stopped.join(", ")} now.`}</Notice>}
      {(reporting?.length === 0 || silent.length > 0) &&
        (isProcess ? <DiscoveryAdvice hosts={silent} /> : <CollectorAdvice isService={isService} hosts={silent} />)}
    </div>
  );
}

function DiscoveryAdvice({ hosts }: { hosts: string[] }) {
  return (
    <Notice tone="warn">
      No processes or ports are reported by {hosts.join(", ") || "any host"}. Check that the agent is up to date, and
      that <code>agent.find_services</code> is on.
    </Notice>
  );
}

/** The fleet configuration cannot be changed over HTTP, so this gives the command. */
function CollectorAdvice({ isService, hosts }: { isService: boolean; hosts: string[] }) {
  const collector = isService ? "systemd" : "container";
  return (
    <>
      <Notice tone="warn">
        No {isService ? "services" : "containers"} are reported by {hosts.join(", ") || "any host"}. The {collector}{" "}
        collector {isService ? "is off by default" : "may be off"}. To enable it, run this on the broker's machine. The
        list replaces the current one, so add any others that you have enabled before.
      </Notice>
      <Copyable text={strobeCommand(`config set agent.collectors.enable '["${collector}", "process", "cgroup"]'`)} />
    </>
  );
}

function useLabelValues(label: string, query: string): string[] | undefined {
  return useSeriesLabels(query && `group by (${label}) (${query})`)
    ?.flatMap((labels) => labels[label] ?? [])
    .sort();
}
