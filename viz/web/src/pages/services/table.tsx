// The table of services, for one host or for the fleet.

import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { hostLink, namedHostId, serviceLink } from "../../app/links";
import { format, percent } from "../../ui/format";
import { type RankedColumn, RankedTable } from "../../ui/ranked/table";
import { Tag } from "../../ui/status";
import { joinFacts } from "../../ui/text";
import { kindName, type Service, stateOf } from "./listing";

interface ServiceTableProps {
  /** Worst first. */
  services: Service[];
  /** The id of its heading. */
  labelledBy: string;
  /** The fleet's table has more rows, and names the hosts. */
  isFleet?: boolean;
}

/** The texts are prepared once, because the filter reads those of all rows at each key. */
interface ServiceRow extends Service {
  rank: number;
  key: string;
  searchText: string;
}

const SHOWN_COUNT = { host: 10, fleet: 50 };

const NAME: RankedColumn<ServiceRow> = {
  key: "name",
  title: "Service",
  isAscending: true,
  sortValue: (row) => row.name,
  cell: (row) => (
    <a href={serviceLink(row.identity)} title={row.name}>
      {row.name}
    </a>
  ),
};
const HOST: RankedColumn<ServiceRow> = {
  ...textColumn("host", "Host", placeOf),
  hiddenOn: "phone",
  cell: (row) => <ServiceHost service={row} />,
};
const FIGURES: RankedColumn<ServiceRow>[] = [
  {
    key: "state",
    title: "State",
    isAscending: true,
    sortValue: (row) => row.rank,
    cell: (row) => <StateTag service={row} />,
  },
  textColumn("kind", "Kind", kindName),
  textColumn("ports", "Ports", (row) => row.ports.join(", ")),
  textColumn("load", "Load", (row) => row.figure ?? ""),
  { key: "cpu", title: "CPU", sortValue: (row) => row.cpu, cell: (row) => percent(row.cpu) },
  {
    key: "memory",
    title: "Memory",
    hiddenOn: "phone",
    sortValue: (row) => row.memoryBytes,
    cell: (row) => format(row.memoryBytes, "bytes"),
  },
];

export function ServiceTable({ services, labelledBy, isFleet = false }: ServiceTableProps): VNode {
  const rows = useMemo(() => services.map((service, rank) => rowOf(service, rank, isFleet)), [services]);
  return (
    <div class="service-table">
      <RankedTable<ServiceRow>
        name="service"
        labelledBy={labelledBy}
        plural="services"
        columns={isFleet ? [NAME, HOST, ...FIGURES] : [NAME, ...FIGURES]}
        defaultSort="state"
        rows={rows}
        keyOf={(row) => row.key}
        searchText={(row) => row.searchText}
        shownCount={isFleet ? SHOWN_COUNT.fleet : SHOWN_COUNT.host}
        noteOf={(row) => (
          <>
            <span class="phone-only hint">{joinFacts(isFleet && placeOf(row), row.figure)}</span>
            {troubleOf(row) && (
              <p class="row-note" data-tone={stateOf(row).tone}>
                {troubleOf(row)}
              </p>
            )}
          </>
        )}
      >
        <p class="explain">
          {isFleet ? "Worst first." : "As last reported, whatever the time range."} CPU is a share of one core.
        </p>
      </RankedTable>
    </div>
  );
}

export function StateTag({ service }: { service: Service }): VNode {
  const { tone, label } = stateOf(service);
  return <Tag tone={tone}>{label}</Tag>;
}

/** An exporter's machine need not have a page. */
export function ServiceHost({ service }: { service: Service }): VNode {
  const place = placeOf(service);
  if (service.isExporter) return <span title={place}>{place}</span>;
  return (
    <a href={hostLink(namedHostId(service.host))} title={place}>
      {place}
    </a>
  );
}

/** An exporter's port tells the servers of one machine apart. */
function placeOf({ host, identity: { instance = "" } }: Service): string {
  return instance.includes(host) ? instance : `${host} (${instance})`;
}

function troubleOf({ alerts, downReason, missingAccess }: Service): string {
  return joinFacts(
    ...new Set(alerts.map(({ name }) => name)),
    downReason,
    ...missingAccess.map(({ reason }) => reason),
  );
}

function rowOf(service: Service, rank: number, isFleet: boolean): ServiceRow {
  const { name, kind, unit, container, ports, identity } = service;
  const words = [name, kind, kindName(service), unit, container, ...ports, stateOf(service).label, troubleOf(service)];
  const searchText = `${words.join(" ")} ${isFleet ? placeOf(service) : ""}`;
  return { ...service, rank, searchText, key: `${Object.values(identity)} ${kind}` };
}

function textColumn(key: string, title: string, textOf: (row: Service) => string): RankedColumn<ServiceRow> {
  return {
    key,
    title,
    kind: "text",
    hiddenOn: "tablet",
    isAscending: true,
    sortValue: (row) => textOf(row) || null,
    cell: (row) => <span title={textOf(row)}>{textOf(row) || "–"}</span>,
  };
}
