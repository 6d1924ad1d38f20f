// The containers of the whole fleet, over the last 5 minutes.

import type { VNode } from "preact";
import { now } from "../../api/clock";
import { EmptyState } from "../../ui/status";
import { FleetTablePage } from "../fleet/table-page";
import { loadContainers, runningContainers } from "../host/container-usage";
import { ContainerTable } from "../host/containers";

const REFRESH_MS = 15_000;
const FIGURES_MS = 300_000;
const CHARTS_MS = 3_600_000;

export default function ContainersPage(): VNode {
  const load = (hosts: string, signal: AbortSignal) =>
    loadContainers(hosts, { from: now() - FIGURES_MS, to: now() }, signal);
  return (
    <FleetTablePage
      path="/containers"
      title="Containers"
      refreshMs={REFRESH_MS}
      rowSeries={runningContainers}
      load={load}
    >
      {(list, labelledBy) =>
        list.containers.length > 0 ? (
          <ContainerTable
            list={list}
            labelledBy={labelledBy}
            fleetCharts={{ ...list.coverage, from: list.coverage.to - CHARTS_MS }}
          />
        ) : (
          <EmptyState title="No containers">
            They are reported by an agent's <code>container</code> collector, or by a scraped cAdvisor.
          </EmptyState>
        )
      }
    </FleetTablePage>
  );
}
