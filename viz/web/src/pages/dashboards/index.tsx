// The list of dashboards, by folder, with search, import and creation.

import type { VNode } from "preact";
import { now } from "../../api/clock";
import { useQuery } from "../../api/query";
import { link, type PageProps } from "../../app/router";
import { Actions, Button } from "../../ui/button";
import { openDialog } from "../../ui/dialog";
import { ago, counted } from "../../ui/format";
import { currentOffset, FilterBox, FilterChips, Pager } from "../../ui/list-controls";
import { Page } from "../../ui/page";
import { QueryView } from "../../ui/query-view";
import { EmptyState, Notice, Tag } from "../../ui/status";
import { joinFacts, sentence } from "../../ui/text";
import { type DashboardListing, type DashboardSummary, dashboardLink, isBuiltIn, listDashboards } from "./api";
import { listBuiltIn } from "./built-in";
import { ImportDialog, NewDialog } from "./list/dialogs";

const PAGE_SIZE = 200;
const TAGS_MAX = 6;

export default function DashboardsPage({ query }: PageProps): VNode {
  const listing = useQuery(listAll, [], { everyMs: 10_000 });
  const folder = query.get("folder") ?? "";
  const actions = listing.data?.can_edit && (
    <Actions>
      <Button onClick={() => openDialog(<ImportDialog folder={folder} />)}>Import</Button>
      <Button variant="primary" onClick={() => openDialog(<NewDialog folder={folder} />)}>
        New dashboard
      </Button>
    </Actions>
  );

  return (
    <Page title="Dashboards" class="dashboard-list" actions={actions}>
      <div class="controls">
        <FilterBox label="Search titles, folders, tags" />
        <FilterChips names={["folder", "tag"]} />
      </div>
      <QueryView subject="the dashboards" query={listing}>
        {(data) => <Folders listing={data} query={query} />}
      </QueryView>
    </Page>
  );
}

/** The stored dashboards are listed even if the search for the built-in ones fails. */
async function listAll(signal: AbortSignal): Promise<DashboardListing> {
  const [stored, builtIn] = await Promise.all([
    listDashboards(signal),
    listBuiltIn(signal).catch((error: Error) => error),
  ]);
  if (builtIn instanceof Error)
    return { ...stored, errors: [...stored.errors, `Cannot list the built-in dashboards: ${builtIn.message}`] };
  return { ...stored, dashboards: [...stored.dashboards, ...builtIn] };
}

function Folders({ listing, query }: { listing: DashboardListing; query: URLSearchParams }): VNode {
  const found = listing.dashboards.filter((dashboard) => matches(dashboard, query));
  found.sort((a, b) => a.folder.localeCompare(b.folder) || a.title.localeCompare(b.title));
  const shown = found.slice(currentOffset(), currentOffset() + PAGE_SIZE);
  const folders = [...new Set(shown.map(({ folder }) => folder))];

  return (
    <>
      {listing.errors.map((error) => (
        <Notice key={error} tone="warn">
          {sentence(error)}
        </Notice>
      ))}
      {listing.dashboards.length === 0 && (
        <EmptyState title="No dashboards yet">
          {listing.can_edit
            ? "Create one, or import the JSON of a Grafana dashboard."
            : "Operators can create and import them."}
        </EmptyState>
      )}
      {listing.dashboards.length > 0 && found.length === 0 && <EmptyState title="No dashboard matches" />}
      {folders.map((folder) => (
        <section key={folder} class="sheet">
          <header>
            <h2>{folder || "General"}</h2>
            <span class="hint">{counted(found.filter((it) => it.folder === folder).length, "dashboard")}</span>
          </header>
          <ul class="entries">
            {shown.map((dashboard) => dashboard.folder === folder && <Entry key={dashboard.uid} {...dashboard} />)}
          </ul>
        </section>
      ))}
      <Pager total={found.length} pageSize={PAGE_SIZE} />
    </>
  );
}

function Entry({ uid, title, tags, updated_ms, updated_by, is_provisioned }: DashboardSummary): VNode {
  return (
    <li class="entry">
      <div class="entry-title grow">
        <a href={dashboardLink(uid)}>{title}</a>
        {tags.slice(0, TAGS_MAX).map((tag) => (
          <a key={tag} class="tag" data-tone="quiet" href={link("/dashboards", { tag })}>
            {tag}
          </a>
        ))}
      </div>
      {is_provisioned ? (
        !isBuiltIn(uid) && <Tag tone="info">Provisioned</Tag>
      ) : (
        <span class="hint">{joinFacts(updated_by, ago(now() - updated_ms))}</span>
      )}
    </li>
  );
}

function matches({ title, folder, tags }: DashboardSummary, query: URLSearchParams): boolean {
  const text = [title, folder, ...tags].join(" ").toLowerCase();
  const words = (query.get("q") ?? "").toLowerCase().split(/\s+/);
  const isInFolder = !query.has("folder") || `${folder}/`.startsWith(`${query.get("folder")}/`);
  return (
    isInFolder && query.getAll("tag").every((tag) => tags.includes(tag)) && words.every((word) => text.includes(word))
  );
}
