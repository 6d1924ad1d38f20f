// The link that adds a figure of the Logs page to a dashboard.

import type { VNode } from "preact";
import { account } from "../../api/account";
import { LinkButton } from "../../ui/button";
import { addPanelLink, type PanelOffer } from "../dashboards/add-link";

export function PanelLink({ panel, subject }: { panel: PanelOffer; subject: string }): VNode | null {
  if (account().role === "viewer") return null;
  return (
    <LinkButton variant="plain" href={addPanelLink(panel)}>
      Add {subject} to dashboard
    </LinkButton>
  );
}
