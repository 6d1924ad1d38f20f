// The "Disk space" section of the Series page: which metrics and log services take the disk.

import type { ComponentChildren, VNode } from "preact";
import { get, ResponseError } from "../../api/client";
import type { NamedSpace, SpaceList, StoredSpace } from "../../api/generated";
import { useQuery } from "../../api/query";
import { format, percent } from "../../ui/format";
import { Hint, Notice } from "../../ui/status";
import { type Column, Table } from "../../ui/table";
import { sentence } from "../../ui/text";

interface DiskSpaceProps {
  /** The number of rows per table, as in the URL. */
  limit: string;
  /** The figures are loaded again when this changes. */
  refreshes: number;
  metricLink(name: string): ComponentChildren;
}

interface SpaceTableProps {
  title: string;
  list: SpaceList;
  nameColumn: Column<NamedSpace>;
}

/** The answer to an account that is limited to some labels. */
const FORBIDDEN = 403;

export function DiskSpace({ limit, refreshes, metricLink }: DiskSpaceProps): VNode {
  const { data, error } = useQuery((signal) => loadSpace(Number(limit), signal), [limit, refreshes]);

  return (
    <>
      <div role="alert">
        {error !== null && (
          <Notice tone="alarm">
            <b>Cannot estimate the disk space.</b> {sentence(error)}
          </Notice>
        )}
      </div>
      {data && (
        <section class="column disk-space">
          <div>
            <h2>Disk space</h2>
            <Hint>Estimates for the sealed files of all brokers together. The selector does not apply.</Hint>
          </div>
          {data.warnings.map((warning) => (
            <Notice key={warning} tone="warn">
              {sentence(warning)}
            </Notice>
          ))}
          <div class="series-tables">
            <SpaceTable
              title="Metrics on disk"
              list={data.metrics}
              nameColumn={{ title: "Metric", cell: ({ name }) => metricLink(name) }}
            />
            <SpaceTable
              title="Logs on disk"
              list={data.log_services}
              nameColumn={{ title: "Service", cell: ({ name }) => name || <i>Small services together</i> }}
            />
          </div>
        </section>
      )}
    </>
  );
}

function SpaceTable({ title, list, nameColumn }: SpaceTableProps): VNode {
  const columns: Column<NamedSpace>[] = [
    nameColumn,
    { title: "Size", isNumeric: true, cell: ({ bytes }) => format(bytes, "bytes") },
    { title: "Share", isNumeric: true, cell: ({ bytes }) => percent(bytes / list.total_bytes) },
  ];

  return (
    <section class="sheet padded">
      <h2>
        {title}: {format(list.total_bytes, "bytes")}
      </h2>
      {list.largest.length > 0 ? (
        <Table caption={title} columns={columns} rows={list.largest} />
      ) : (
        <Hint>Nothing to list yet. Recent data counts once its file is sealed.</Hint>
      )}
    </section>
  );
}

/** Returns null if the broker does not offer the figures to this account. */
async function loadSpace(limit: number, signal: AbortSignal): Promise<StoredSpace | null> {
  try {
    return await get("/api/strobe/v1/store/space", { limit }, signal);
  } catch (error) {
    if (error instanceof ResponseError && error.status === FORBIDDEN) return null;
    throw error;
  }
}
