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
