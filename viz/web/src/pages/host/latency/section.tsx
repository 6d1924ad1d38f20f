// The Latency section of a host that runs strobe-kernel. Its code is loaded only for such a host. The tables read
// several series for each workload, so they and the heatmaps are queried only while the section is on screen.
//
//   #/host/ID?latency.disk=vda&latency.op=write      what the heatmap of disk requests shows

import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { useQuery } from "../../../api/query";
import { currentQuery, setQuery } from "../../../app/router";
import type { TimeSelection } from "../../../app/time-selection";
import { SelectField } from "../../../ui/field";
import { Loading, Notice } from "../../../ui/status";
import { useVisibility } from "../../../ui/use-visibility";
import type { Coverage } from "../coverage";
import { useWindowQuery } from "../use-usage";
import { LatencyHeatmap } from "./heatmap";
import { loadStatus } from "./status";
import { RequestTable, WaitTable } from "./tables";
import { loadWorkloads, type Workload } from "./workloads";

export interface LatencyProps {
  instance: string;
  selection: TimeSelection;
  /** The part of the time range in which the agent polled strobe-kernel. */
  coverage: Coverage;
}

const OPERATIONS = { "": "All", read: "Read", write: "Write", discard: "Discard", flush: "Flush" };
const RETRY_MS = 5000;

export function LatencySection({ instance, selection, coverage }: LatencyProps): VNode {
  const root = useRef<HTMLDivElement>(null);
  const isVisible = useVisibility(root);
  const host = `instance=${JSON.stringify(instance)}`;
  const status = useQuery((signal) => loadStatus(host, coverage, signal), [host, coverage], {
    retryMs: RETRY_MS,
    keepsData: true,
  });
  const workloads = useWindowQuery(host, selection, (window, signal) => loadWorkloads(host, window, signal), isVisible);
  const error = workloads.error ?? status.error;
  const list = workloads.error ? null : workloads.data;

  const disk = currentQuery().get("latency.disk") ?? "";
  const op = currentQuery().get("latency.op") ?? "";
  const disks = { "": "All", ...Object.fromEntries(status.data?.disks.map((name) => [name, name]) ?? []) };
  const diskMatchers = [host, disk && `device=${JSON.stringify(disk)}`, op && `op=${JSON.stringify(op)}`];

  const shared = { selection, coverage, isVisible };
  const heatmapOf = ({ title, matchers }: Workload) => (
    <LatencyHeatmap
      title={`CPU wait of ${title}`}
      description="Waits per second, by their duration."
      selector={`strobe_workload_cpu_wait_seconds_bucket{${host},${matchers}}`}
      {...shared}
    />
  );
  return (
    <div ref={root} class="column">
      {error && <Notice tone="alarm" role="status">{`Cannot load the latency figures: ${error}`}</Notice>}
      {status.data?.problems.map((problem) => (
        <Notice key={problem} tone="warn">
          {problem}
        </Notice>
      ))}
      <div class="latency-heatmaps">
        <LatencyHeatmap
          title="CPU wait"
          description="Waits per second, by how long a runnable task waited for a CPU."
          selector={`strobe_cpu_wait_seconds_bucket{${host}}`}
          {...shared}
        />
        <LatencyHeatmap
          title="Disk request latency"
          description="Requests per second, by their duration."
          selector={`strobe_disk_request_seconds_bucket{${diskMatchers.filter(Boolean).join()}}`}
          {...shared}
        >
          <SelectField
            label="Disk"
            choices={disks}
            value={disk}
            onValue={(value) => setQuery({ "latency.disk": value || null })}
          />
          <SelectField
            label="Operation"
            choices={OPERATIONS}
            value={op}
            onValue={(value) => setQuery({ "latency.op": value || null })}
          />
        </LatencyHeatmap>
      </div>
      {list === undefined && <Loading />}
      {list && list.waits.length > 0 && <WaitTable list={list} heatmapOf={heatmapOf} />}
      {list && list.requests.length > 0 && <RequestTable list={list} />}
    </div>
  );
}
