// The heading of the fleet's pages, with the links between them.

import type { VNode } from "preact";
import { link } from "../../app/links";
import { Tabs } from "../../ui/tabs";

const TABS = [
  { label: "Hosts", href: link("/") },
  { label: "Containers", href: link("/containers") },
  { label: "File systems", href: link("/filesystems") },
];

export function FleetHeading({ path }: { path: string }): VNode {
  return (
    <>
      <h1 tabIndex={-1}>Fleet</h1>
      <Tabs label="Fleet" tabs={TABS} current={link(path)} />
    </>
  );
}
