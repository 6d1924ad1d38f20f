// The processes and charts of one burst. This is not in the host page's first load.

import { type ReadonlySignal, useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { get } from "../../api/client";
import type { ListedBurst } from "../../api/generated";
import { hostSelector, querySamples } from "../../api/promql";
import { useQuery } from "../../api/query";
import type { TimeWindow } from "../../app/time-window";
import type { TimeSeriesProps } from "../../charts/time-series";
import { format, instant, moment } from "../../ui/format";
import { BURST_CHARTS, type BurstChartSpec } from "./burst-charts";
import { type BurstPanelProps, REASONS } from "./bursts";
import { ChartCard } from "./chart-card";

interface BurstChartProps extends Pick<TimeSeriesProps, "window" | "onZoom" | "onReset" | "onCursor"> {
  spec: BurstChartSpec;
  instance: string;
  whole: TimeWindow;
}

const RETRY_MS = 30_000;
/** At most this much is loaded on each side of the trigger. Agents send 70 s in all. */
const EXTENT_MS_MAX = 300_000;

export function OpenBurst({ instance, atMs, closeLink }: BurstPanelProps & { atMs: number }): VNode {
  const { data: burst, error } = useQuery((signal) => loadBurst(instance!, atMs, signal), [instance], {
    isEnabled: instance !== undefined,
    retryMs: RETRY_MS,
  });

  const heading = useRef<HTMLHeadingElement>(null);
  useLayoutEffect(() => {
    heading.current!.closest("section")!.scrollIntoView({ block: "start" });
    heading.current!.focus({ preventScroll: true });
  }, []);

  return (
    <>
      <div class="name-line">
        <h2 id="burst-title" tabIndex={-1} ref={heading}>
          {burst ? (REASONS[burst.reason] ?? burst.reason) : "Burst"} at {instant(atMs).slice(11)}
        </h2>
        <a class="close" href={closeLink}>
          Close
        </a>
      </div>
      {burst ? (
        <BurstDetails instance={instance!} burst={burst} />
      ) : (
        <p class="facts">{error ? `Cannot load the burst: ${error}` : "Loading…"}</p>
      )}
    </>
  );
}

function BurstDetails({ instance, burst }: { instance: string; burst: ListedBurst }): VNode {
  const whole = {
    from: Math.max(burst.from_ms, burst.at_ms - EXTENT_MS_MAX),
    to: Math.min(burst.to_ms ?? burst.at_ms, burst.at_ms + EXTENT_MS_MAX),
  };
  const [window, setWindow] = useState(whole);
  const cursorMs = useSignal<number | null>(null);
  const chartProps = {
    window,
    onZoom: setWindow,
    onReset: () => setWindow(whole),
    onCursor: (ms: number | null) => {
      cursorMs.value = ms;
    },
  };

  return (
    <>
      <div class="name-line">
        <p class="facts">
          {moment(whole.from)} – {moment(whole.to).slice(11)}, up to 100 samples per second
        </p>
        <CursorInstant cursorMs={cursorMs} />
        <button type="button" class="whole" onClick={chartProps.onReset}>
          Whole burst
        </button>
      </div>
      <div class="users">
        <CpuTable
          title="Busiest processes"
          rows={burst.processes.map(({ comm, pid, cpus }) => ({ name: `${comm} (${pid})`, cpus }))}
        />
        <CpuTable
          title="Busiest control groups"
          rows={burst.cgroups.map(({ cgroup, cpus }) => ({ name: cgroup, cpus }))}
        />
      </div>
      <div class="grid">
        {BURST_CHARTS.map((spec) => (
          <BurstChart key={spec.id} spec={spec} instance={instance} whole={whole} {...chartProps} />
        ))}
      </div>
    </>
  );
}

function CursorInstant({ cursorMs }: { cursorMs: ReadonlySignal<number | null> }): VNode {
  return (
    <span class="instant" aria-hidden="true">
      {cursorMs.value !== null && `at ${instant(cursorMs.value).slice(11)}`}
    </span>
  );
}

function CpuTable({ title, rows }: { title: string; rows: { name: string; cpus: number }[] }): VNode {
  return (
    <table>
      <caption>{title}</caption>
      <tbody>
        {rows.map(({ name, cpus }) => (
          <tr key={name}>
            <th scope="row" title={name}>
              {name}
            </th>
            <td>{format(cpus, "number")} CPUs</td>
          </tr>
        ))}
        {rows.length === 0 && (
          <tr>
            <th scope="row">None recorded</th>
          </tr>
        )}
      </tbody>
    </table>
  );
}

function BurstChart({ spec, instance, whole, ...chart }: BurstChartProps): VNode {
  const selector = hostSelector(`strobe_burst_${spec.metrics}`, instance);
  const load = async (signal: AbortSignal) => spec.toData(await querySamples(selector, whole, signal));
  const { data, error } = useQuery(load, [selector], { retryMs: RETRY_MS });
  return (
    <ChartCard
      subject={() => ({ labels: { instance: [instance] } })}
      spec={spec}
      data={data}
      error={error && `Cannot load the chart: ${error}`}
      emptyText="The burst has no such data."
      legendRows={2}
      {...chart}
    />
  );
}

async function loadBurst(host: string, atMs: number, signal: AbortSignal): Promise<ListedBurst> {
  const range = { start: String((atMs - 1) / 1000), end: String((atMs + 1) / 1000) };
  const bursts = await get("/api/strobe/v1/bursts", { host, ...range }, signal);
  const burst = bursts.find(({ at_ms }) => at_ms === atMs);
  if (!burst) throw new Error("no burst was recorded at this time, or retention has deleted it.");
  return burst;
}
