// The button that makes a panel of queries, in the view that Explore shows them in.

import type { VNode } from "preact";
import { account } from "../../api/account";
import { currentQuery } from "../../app/router";
import { LinkButton } from "../../ui/button";
import { addPanelLink } from "../dashboards/add-link";
import { type ExploreQuery, returnsLines, viewOf } from "./queries";

export function AddToDashboard({ label, queries }: { label: string; queries: ExploreQuery[] }): VNode | null {
  if (account().role === "viewer") return null;

  const isTable = viewOf(currentQuery()) === "table" && !queries.some(returnsLines);
  return (
    <LinkButton variant="plain" href={addPanelLink({ queries, ...(isTable && { type: "table" }) })}>
      {label}
    </LinkButton>
  );
}
