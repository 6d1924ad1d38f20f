// The page that adds queries to a dashboard, as a panel. `addPanelLink` leads here.

import type { VNode } from "preact";
import { useQuery } from "../../../api/query";
import type { PageProps } from "../../../app/router";
import { upgradeDashboard } from "../../../dashboards/upgrade";
import { Actions, Button } from "../../../ui/button";
import { SelectField, TextField, useFields } from "../../../ui/field";
import { Form, FormError, useSubmission } from "../../../ui/form";
import { Page } from "../../../ui/page";
import { isLogQuery } from "../../../ui/query-editor/tokens";
import { QueryView } from "../../../ui/query-view";
import { EmptyState } from "../../../ui/status";
import { offerOf, type PanelOffer } from "../add-link";
import {
  type DashboardListing,
  dashboardLink,
  emptyDashboard,
  listDashboards,
  loadDashboard,
  saveDashboard,
} from "../api";
import { addPanel, newPanel } from "../edit/operations";
import { proposeTitle } from "../query-meaning";
import { queryPanel } from "../query-panel";

const SERIES_TYPES = { timeseries: "Time series", stat: "Stat", gauge: "Gauge", bargauge: "Bar gauge", table: "Table" };
const LINE_TYPES = { logs: "Logs", table: "Table" };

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

  const submission = useSubmission(async () => {
    const saved = values.uid ? await loadDashboard(values.uid, null) : null;
    const before = upgradeDashboard(saved?.dashboard ?? emptyDashboard(values.name.trim()));
    const panel = newPanel(before.panels, { ...queryPanel(values.type, queries), title: values.title });

    const dashboard = { ...before, ...(saved && { uid: saved.uid }), panels: addPanel(before.panels, panel) };
    const base = saved && { base_version: saved.version };
    location.hash = dashboardLink((await saveDashboard({ dashboard, ...base, message: "Added a panel" })).uid);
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
      <FormError submission={submission} />
      <Actions end>
        <Button type="submit" variant="primary">
          Add panel
        </Button>
      </Actions>
    </Form>
  );
}
