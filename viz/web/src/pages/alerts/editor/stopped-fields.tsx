// The fields of a rule that fires when a container or a systemd service stops.

import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { strobeCommand } from "../../../api/command";
import { Copyable } from "../../../ui/copyable";
import { bindFields, FieldRow, SelectField, TextField } from "../../../ui/field";
import { Notice } from "../../../ui/status";
import { useDebounced } from "../../../ui/use-debounced";
import { commaList, commaText } from "../matchers";
import { HostsField, TYPING_MS, useSeriesLabels } from "../pickers";
import type { ConditionProps } from "./condition-fields";

const WORKLOAD_KINDS = { container: "Container", service: "Service" };

export function StoppedFields({ condition, onChange }: ConditionProps) {
  const bind = bindFields(condition, onChange);
  const isService = condition.workloadKind === "service";
  const listId = useId();

  const running = (matcher: string) =>
    isService ? `node_systemd_unit_state{${matcher},state="active"} == 1` : `container_last_seen{${matcher}}`;
  const all = running(isService ? 'name=~".+[.]service"' : 'name!=""');
  const names = useLabelValues("name", all);
  const reporting = useLabelValues(
    "instance",
    isService ? "node_systemd_units" : 'node_scrape_collector_success{collector="container"}',
  );

  const name = useDebounced(condition.workload.trim(), TYPING_MS);
  const fullName = isService && names?.includes(`${name}.service`) ? `${name}.service` : name;
  const runsOn = useLabelValues("instance", name && running(`name=${JSON.stringify(fullName)}`));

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
  return (
    <div class="column">
      <FieldRow>
        <SelectField label="Watch a" choices={WORKLOAD_KINDS} {...bind("workloadKind")} />
        <TextField
          label={isService ? "Service name" : "Container name"}
          spellcheck={false}
          list={listId}
          {...bind("workload")}
        />
      </FieldRow>
      <datalist id={listId}>
        {names?.map((known) => (
          <option key={known} value={known} />
        ))}
      </datalist>
      <HostsField label="Hosts" placeholder="where it must run" {...bind("hosts")} />
      {stopped.length > 0 && <Notice tone="warn">{`${name} is not running on ${stopped.join(", ")} now.`}</Notice>}
      {(reporting?.length === 0 || silent.length > 0) && <CollectorAdvice isService={isService} hosts={silent} />}
    </div>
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
