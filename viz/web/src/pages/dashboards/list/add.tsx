// The page that adds queries to a dashboard, as a panel. `addPanelLink` leads here.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { useQuery } from "../../../api/query";
import type { PageProps } from "../../../app/router";
import { isSameJson } from "../../../dashboards/json";
import type { Dashboard, Panel } from "../../../dashboards/model";
import { upgradeDashboard } from "../../../dashboards/upgrade";
import { Actions, Button, Switch } from "../../../ui/button";
import { SelectField, TextField, useFields } from "../../../ui/field";
import { Form, FormError, useSubmission } from "../../../ui/form";
import { Page } from "../../../ui/page";
import { isLogQuery } from "../../../ui/query-editor/tokens";
import { QueryView } from "../../../ui/query-view";
import { EmptyState } from "../../../ui/status";
import { toast } from "../../../ui/toast";
import { offerOf, type PanelOffer } from "../add-link";
import {
  type DashboardListing,
  dashboardLink,
  emptyDashboard,
  listDashboards,
  loadDashboard,
  requireTitle,
  saveDashboard,
} from "../api";
import { addPanel, newPanel } from "../edit/operations";
import { saveEdit } from "../edit/save";
import { filterPanel, hostFilter } from "../edit/variable-uses";
import { proposeTitle } from "../query-meaning";
import { queryPanel } from "../query-panel";

const SERIES_TYPES = { timeseries: "Time series", stat: "Stat", gauge: "Gauge", bargauge: "Bar gauge", table: "Table" };
const LINE_TYPES = { logs: "Logs", table: "Table" };
const MESSAGE = "Added a panel";

export default function AddPanelPage({ query }: PageProps): VNode {
  const listing = useQuery(listDashboards, [], { retryMs: 3000 });
  const offer = offerOf(query);
  const content = (data: DashboardListing) => {
    if (!data.can_edit)
      return <EmptyState title="You cannot edit dashboards">That needs the operator role.</EmptyState>;
    if (offer.queries.length > 0) return <AddForm listing={data} offer={offer} />;
    return (
      <EmptyState title="No query">
        Write one in <a href="#/explore">Explore</a>.
      </EmptyState>
    );
  };
  return (
    <Page title="Add to a dashboard" class="dashboard-add">
      <QueryView subject="the dashboards" query={listing}>
        {content}
      </QueryView>
    </Page>
  );
}

function AddForm({ listing, offer }: { listing: DashboardListing; offer: Required<PanelOffer> }): VNode {
  const { queries } = offer;
  const returnsLines = queries.some(({ language, text }) => language === "logql" && isLogQuery(text));
  const types = returnsLines ? LINE_TYPES : SERIES_TYPES;
  const type = Object.hasOwn(types, offer.type) ? offer.type : Object.keys(types)[0]!;
  const { values, bind } = useFields({ uid: "", name: "", title: offer.title || proposeTitle(queries), type });

  const [followsHost, setFollowsHost] = useState(true);
  const offered = { ...queryPanel(values.type, queries), title: values.title };
  const chosen = useQuery(
    async (signal) => (values.uid ? loadDashboard(values.uid, null, signal) : null),
    [values.uid],
  ).data;
  const host = chosen?.uid === values.uid ? hostFilter(upgradeDashboard(chosen.dashboard).templating!.list) : undefined;

  const submission = useSubmission(async () => {
    const { uid } = values;
    const panel = host && followsHost ? filterPanel(offered, host) : offered;
    location.hash = dashboardLink(await (uid ? addTo(uid, panel) : createWith(values.name, panel)));
    if (uid) toast("Added the panel at the end.");
  });

  const editable = listing.dashboards.filter((dashboard) => !dashboard.is_provisioned);
  const names = editable.map(({ uid, folder, title }) => [uid, folder ? `${folder} / ${title}` : title]);
  return (
    <Form submission={submission} class="sheet padded column">
      <pre>{queries.map(({ text }) => text).join("\n")}</pre>
      <SelectField
        label="Dashboard"
        choices={{ "": "A new dashboard", ...Object.fromEntries(names) }}
        {...bind("uid")}
      />
      {!values.uid && <TextField label="Dashboard title" required {...bind("name")} />}
      <TextField label="Panel title" {...bind("title")} />
      <SelectField label="Type" choices={types} {...bind("type")} />
      {host && !isSameJson(filterPanel(offered, host), offered) && (
        <div>
          <Switch label={`Filter by ${host.value}`} isOn={followsHost} onToggle={() => setFollowsHost(!followsHost)} />
        </div>
      )}
      <FormError submission={submission} />
      <Actions end>
        <Button type="submit" variant="primary">
          Add panel
        </Button>
      </Actions>
    </Form>
  );
}

/** Returns the new dashboard's uid. */
async function createWith(title: string, panel: Partial<Panel>): Promise<string> {
  const dashboard = withPanel(upgradeDashboard(emptyDashboard(requireTitle(title, "Dashboard title"))), panel);
  return (await saveDashboard({ dashboard, message: MESSAGE })).uid;
}

async function addTo(uid: string, panel: Partial<Panel>): Promise<string> {
  const base = await loadDashboard(uid, null);
  const outcome = await saveEdit({ base, draft: withPanel(upgradeDashboard(base.dashboard), panel), message: MESSAGE });
  if ("conflicts" in outcome) throw new Error("The dashboard has just been changed. Add the panel again.");
  return uid;
}

function withPanel(dashboard: Dashboard, panel: Partial<Panel>): Dashboard {
  return { ...dashboard, panels: addPanel(dashboard.panels, newPanel(dashboard.panels, panel)) };
}
