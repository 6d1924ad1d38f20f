// Shows one section of docs/runbooks.md. The file is part of the dashboard, so it needs no internet access.

import { getText } from "../../api/client";
import { useQuery } from "../../api/query";
import { alertsLink } from "../../app/links";
import { currentQuery } from "../../app/router";
import { Hint, Notice } from "../../ui/status";
import { sentence } from "../../ui/text";
import type { Runbook } from "./runbook-file";

export function RunbookSection() {
  const { data, error } = useQuery(loadRunbooks, []);
  return (
    <article class="sheet prose">
      {data && <RunbookText all={data} name={currentQuery().get("name") ?? ""} />}
      {!data && error === null && <Hint>Loading…</Hint>}
      {!data && error !== null && (
        <Notice tone="alarm">Cannot load the runbook. {sentence(error)} Reload to try again.</Notice>
      )}
    </article>
  );
}

function RunbookText({ all, name }: { all: Runbook[]; name: string }) {
  const found = findRunbook(all, name);
  if (found)
    return (
      <>
        <h2>{found.title}</h2>
        {found.render()}
      </>
    );

  return (
    <>
      <h2>{name ? `No runbook is named “${name}”` : "All runbooks"}</h2>
      <ul>
        {all.map(({ title }) => (
          <li key={title}>
            <a href={alertsLink("runbook", { name: title })}>{title}</a>
          </li>
        ))}
      </ul>
    </>
  );
}

async function loadRunbooks(signal: AbortSignal): Promise<Runbook[]> {
  const [markdown, { runbooksOf }] = await Promise.all([getText("/runbooks.txt", signal), import("./runbook-file")]);
  return runbooksOf(markdown);
}

/** `name` is a title or its anchor. */
function findRunbook(all: Runbook[], name: string): Runbook | undefined {
  const anchorOf = (title: string) => title.toLowerCase().replaceAll(" ", "-");
  return all.find(({ title }) => anchorOf(title) === anchorOf(name));
}
