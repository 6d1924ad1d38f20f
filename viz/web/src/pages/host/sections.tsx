// The sections of a host's page below its summary: each group of charts, with the tables that explain it.

import type { ComponentChildren, VNode } from "preact";
import type { ListedMachine } from "../../api/generated";
import { useQuery } from "../../api/query";
import type { TimeSelection } from "../../app/time-selection";
import { Loading, Notice } from "../../ui/status";
import type { Service } from "../services/listing";
import { ConsumerCard } from "./busiest";
import { ChartGrid, type ChartGridProps } from "./chart-grid";
import { GROUPS } from "./chart-specs";
import { ContainerTable } from "./containers";
import type { HostFeed } from "./feed";
import { FilesystemTable } from "./filesystems";
import { HardwareSection, hasHardware } from "./hardware/section";
import { isScraped } from "./header";
import type { LatencyProps } from "./latency/section";
import { sectionId } from "./section-links";
import type { HostUsage } from "./use-usage";

interface SectionsProps extends Omit<ChartGridProps, "charts"> {
  info: ListedMachine | undefined;
  usage: HostUsage;
  selection: TimeSelection;
}

const TITLES = [
  "Processor",
  "Memory",
  "Services",
  "Processes",
  "Containers",
  "Disk",
  "Network",
  "Kernel",
  "Hardware",
  "Latency",
];

/** The sections that have something to show, in order. */
export function sectionTitles(feed: HostFeed, usage: HostUsage): string[] {
  const { services, containers, filesystems, hardware, latency } = usage;
  return TITLES.filter((title) => {
    if (title === "Processes") return true;
    if (title === "Services") return Boolean(services.error || services.data?.length);
    if (title === "Containers") return Boolean(containers.error || containers.data?.containers.length);
    if (title === "Hardware") return hasHardware(hardware);
    if (title === "Latency") return Boolean(latency.data);
    return !feed.isEmpty.value || (title === "Disk" && Boolean(filesystems.data));
  });
}

export function HostSections({ info, usage, selection, ...grid }: SectionsProps): VNode {
  const { services, containers, filesystems, latency } = usage;
  const isEmpty = grid.feed.isEmpty.value;
  const tables: Record<string, ComponentChildren> = {
    Services: failure("services", services.error) ?? (services.data && <LazyServices services={services.data} />),
    Processes:
      info &&
      (["process", "cgroup"] as const).map((kind) => (
        <ConsumerCard
          key={kind}
          kind={kind}
          instance={info.instance}
          hasAgent={!isScraped(info)}
          hasSamples={!isEmpty && !grid.feed.isLoading.value}
          query={usage[kind]}
        />
      )),
    Containers:
      failure("containers", containers.error) ??
      (containers.data && <ContainerTable list={containers.data} labelledBy={sectionId("Containers")} />),
    Disk:
      failure("file systems", filesystems.error) ??
      (filesystems.data && <FilesystemTable list={filesystems.data} labelledBy="free-space" />),
    Hardware: <HardwareSection query={usage.hardware} info={info} selection={selection} />,
    Latency: info && latency.data && (
      <LazyLatency instance={info.instance} selection={selection} coverage={latency.data} />
    ),
  };

  return (
    <>
      {isEmpty && <p class="collapsed-card no-samples">The charts have no samples in this time range.</p>}
      {sectionTitles(grid.feed, usage).map((title) => {
        const charts = GROUPS.find((group) => group.title === title)?.charts;
        return (
          <section key={title} data-name={title} aria-labelledby={sectionId(title)}>
            <h2 id={sectionId(title)}>{title}</h2>
            <div class="column">
              {tables[title]}
              {charts && !isEmpty && <ChartGrid charts={charts} {...grid} />}
            </div>
          </section>
        );
      })}
    </>
  );
}

/** Its code has arrived with that which loaded the services. */
function LazyServices({ services }: { services: Service[] }): VNode {
  const { data: module } = useQuery(() => import("../services/of-host"), []);
  return module ? <module.ServiceTable services={services} labelledBy={sectionId("Services")} /> : <Loading />;
}

function LazyLatency(props: LatencyProps): VNode {
  const { data: module, error } = useQuery(() => import("./latency/section"), []);
  if (error) return <Notice tone="alarm">This section could not be loaded. Reload to try again.</Notice>;
  return module ? <module.LatencySection {...props} /> : <Loading />;
}

function failure(subject: string, error: string | null): VNode | null {
  return error ? <p class="collapsed-card" role="status">{`Cannot load the ${subject}: ${error}`}</p> : null;
}
