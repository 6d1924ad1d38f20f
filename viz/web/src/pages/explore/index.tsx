// Explore: runs PromQL and LogQL queries. The URL holds the queries that have been run, and the page those being typed.

import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { availableMemory } from "../../api/quantities";
import { currentQuery, link, replaceQuery } from "../../app/router";
import { TimeControls, urlSelection } from "../../app/time-toolbar";
import { Actions, Button, LinkButton } from "../../ui/button";
import { Page } from "../../ui/page";
import { type ExploreQuery, QUERIES_MAX, queriesOf, queryName, withQueries } from "./queries";
import { QueryRow } from "./query-row";
import { Results } from "./results";

const EXAMPLES: Record<string, ExploreQuery> = {
  "CPU time by mode": { language: "promql", text: "sum by (mode) (rate(node_cpu_seconds_total[1m]))" },
  "Available memory": { language: "promql", text: availableMemory() },
  "Log lines by service": {
    language: "logql",
    text: 'sum by (service_name) (count_over_time({service_name=~".+"}[1m]))',
  },
};

export default function ExplorePage(): VNode {
  const running = queriesOf(currentQuery());
  const runningKey = JSON.stringify(running);
  const [drafts, setDrafts] = useState(running);
  const [runCount, setRunCount] = useState(0);
  useLayoutEffect(() => setDrafts(running), [runningKey]);

  const run = (queries: ExploreQuery[], mode: "push" | "replace") => {
    setDrafts(queries);
    if (JSON.stringify(queries) === runningKey) setRunCount(runCount + 1);
    else replaceQuery(withQueries(currentQuery(), queries), mode);
  };
  const time = <TimeControls selection={urlSelection()} query={() => withQueries(currentQuery(), drafts)} />;

  return (
    <Page title="Explore" class="query-page" actions={time}>
      <div class="column">
        <div class="sheet">
          {drafts.map((query, index) => (
            <QueryRow
              key={index}
              name={queryName(index)}
              query={query}
              onChange={(changed) => setDrafts((all) => all.map((one, i) => (i === index ? changed : one)))}
              onRun={(mode) => run(drafts, mode)}
              onRemove={
                drafts.length > 1
                  ? () =>
                      run(
                        drafts.filter((one) => one !== query),
                        "push",
                      )
                  : undefined
              }
            />
          ))}
          <div class="controls explore-footer">
            <Button variant="primary" onClick={() => run(drafts, "push")}>
              Run
            </Button>
            <Button
              disabled={drafts.length >= QUERIES_MAX}
              onClick={() => setDrafts([...drafts, { language: drafts.at(-1)!.language, text: "" }])}
            >
              Add query
            </Button>
            <LinkButton variant="plain" href={link("/series")}>
              Series counts
            </LinkButton>
            <p class="hint">Enter runs the queries, Shift+Enter adds a line, and Ctrl+Space suggests.</p>
          </div>
        </div>
        {running.some(({ text }) => text.trim()) ? <Results queries={running} runCount={runCount} /> : <Examples />}
      </div>
    </Page>
  );
}

function Examples(): VNode {
  return (
    <div class="empty explore-examples">
      <h2>Type a query, or turn on the builder</h2>
      <p>Or start from an example.</p>
      <Actions>
        {Object.entries(EXAMPLES).map(([title, query]) => (
          <LinkButton key={title} href={link("/explore", withQueries(currentQuery(), [query]))}>
            {title}
          </LinkButton>
        ))}
      </Actions>
    </div>
  );
}
