// The last message of a job: the end of the body of its newest report that had one.

import type { VNode } from "preact";
import { now } from "../../../api/clock";
import type { ListedCheck } from "../../../api/generated";
import { useQuery } from "../../../api/query";
import { link } from "../../../app/links";
import { moment } from "../../../ui/format";
import { millisecondsOf, printable } from "../../../ui/logs/text";
import { quote } from "../../../ui/query-editor/tokens";
import { QueryView } from "../../../ui/query-view";
import { Hint } from "../../../ui/status";
import { type KeyedLine, loadPage } from "../../logs/requests";
import { DAY_MS } from "../listing";

const SEARCHED_DAYS = 32;
/** The broker's clock stamps a message, and the page's estimate of that clock may lag. */
const CLOCK_MARGIN_MS = 60_000;
/** A report of the start or to `/log` may have a message too, and does not change the last run. */
const POLLING = { everyMs: 5000, keepsData: true };

export function MessageCard({ check }: { check: ListedCheck }): VNode {
  const query = `{service_name="strobe-job", instance=${quote(check.instance)}, check=${quote(check.check)}}`;
  const load = (signal: AbortSignal) => {
    const window = { from: Math.round(now() - SEARCHED_DAYS * DAY_MS), to: Math.round(now() + CLOCK_MARGIN_MS) };
    return loadPage({ query, window, isOldestFirst: false, limit: 1 }, signal);
  };
  const page = useQuery(load, [check.job?.last_run_ms], POLLING);

  return (
    <section class="sheet padded column job-message" aria-label="Last message">
      <h2>Last message</h2>
      <QueryView subject="the last message" query={page}>
        {({ lines: [line] }) => (line ? <Message line={line} query={query} /> : <NoMessage />)}
      </QueryView>
    </section>
  );
}

function Message({ line, query }: { line: KeyedLine; query: string }): VNode {
  return (
    <>
      <pre>{printable(line.text)}</pre>
      <Hint>
        {moment(millisecondsOf(line.timeNs))} ·{" "}
        <a href={link("/logs", { q: query, from: `now-${SEARCHED_DAYS}d`, to: "now" })}>All messages</a>
      </Hint>
    </>
  );
}

function NoMessage(): VNode {
  return (
    <Hint>
      None in the last {SEARCHED_DAYS} days. To send one, add <code>--data-raw "TEXT"</code> to the job's curl command.
    </Hint>
  );
}
