// What the tables of processes, containers and file systems have in common.

import type { VNode } from "preact";
import { hostLink, namedHostId } from "../../app/links";
import type { RankedColumn } from "../../ui/ranked/table";

/** Such as `200 MiB of 256 MiB`. The limit is left out where there is no room. */
export function withLimit(text: string, limit: string | false): VNode {
  return (
    <>
      {text}
      {limit && <span class="limit"> of {limit}</span>}
    </>
  );
}

/** A phone has no room for the column of hosts, so there this stands under a row's name. */
export function hostOnPhone(row: { instance: string }): VNode {
  return <span class="phone-only">{hostColumn().cell(row)}</span>;
}

/** For a table of the whole fleet. */
export function hostColumn<Row extends { instance: string }>(): RankedColumn<Row> {
  return {
    key: "host",
    title: "Host",
    kind: "text",
    isAscending: true,
    sortValue: ({ instance }) => instance,
    cell: ({ instance }) =>
      instance ? (
        <a href={hostLink(namedHostId(instance))} title={instance}>
          {instance}
        </a>
      ) : (
        "–"
      ),
  };
}
