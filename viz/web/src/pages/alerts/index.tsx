// The alert pages: the tabs, and the section that the URL selects.

import type { ComponentType } from "preact";
import { account } from "../../api/account";
import { useQuery } from "../../api/query";
import { alertsLink } from "../../app/links";
import type { PageProps } from "../../app/router";
import { Page } from "../../ui/page";
import { QueryView } from "../../ui/query-view";
import { Tabs } from "../../ui/tabs";
import { ChannelsSection } from "./channels/section";
import { FiringSection } from "./firing/section";
import { HistorySection } from "./history";
import { LinkSection } from "./link";
import { describeLimits } from "./rights";
import { RulesSection } from "./rules/section";
import { RunbookSection } from "./runbook";
import { SignalSwitches } from "./signal-switches";
import { SilencesSection } from "./silences/section";

interface Section {
  path: string;
  title: string;
  /** Its label among the tabs, if it has one. */
  tab?: string;
  /** The section whose tab is marked for it. */
  parent?: string;
  /** Whether it is hidden from an account that is limited by labels. */
  needsWholeFleet?: boolean;
  Content: ComponentType;
}

const SECTIONS: Section[] = [
  { path: "", title: "Alerts", tab: "Active", Content: FiringSection },
  { path: "history", title: "History", tab: "History", Content: HistorySection },
  { path: "silences", title: "Silences", tab: "Silences", Content: SilencesSection },
  { path: "rules", title: "Rules", tab: "Rules", Content: RulesSection },
  { path: "channels", title: "Channels", tab: "Channels", needsWholeFleet: true, Content: ChannelsSection },
  { path: "new-rule", title: "New rule", parent: "rules", Content: EditorSection },
  { path: "edit-rule", title: "Edit rule", parent: "rules", needsWholeFleet: true, Content: EditorSection },
  { path: "runbook", title: "Runbook", Content: RunbookSection },
  { path: "link", title: "Alerts", Content: LinkSection },
];

export default function AlertsPage({ params, query }: PageProps) {
  const { may, only } = account();
  const sections = SECTIONS.filter(({ needsWholeFleet }) => !(needsWholeFleet && only));

  // Without a file there is nothing to edit, and the editor starts a new rule.
  const wanted = params["section"] === "edit-rule" && !query.has("file") ? "new-rule" : params["section"];
  const { path, parent, title, Content } = sections.find((one) => one.path === wanted) ?? SECTIONS[0]!;
  const tabs = sections.flatMap((one) => (one.tab ? { label: one.tab, href: alertsLink(one.path) } : []));

  // The link in a notification also works without signing in. Such a visitor sees nothing else.
  return (
    <Page title={title} actions={may.read && <SignalSwitches />}>
      {may.read && <Tabs label="Alert pages" tabs={tabs} current={alertsLink(parent ?? path)} />}
      <Content />
      {may.read && <Limits />}
    </Page>
  );
}

/** The editor is the largest section, and the least used. */
function EditorSection() {
  const editor = useQuery(() => import("./editor/section"), []);
  return (
    <QueryView subject="the rule editor" query={editor}>
      {(loaded) => <loaded.EditorSection />}
    </QueryView>
  );
}

function Limits() {
  const words = describeLimits();
  return words ? <p class="read-only hint">{words}</p> : null;
}
