// Works out what a chart is about, from the labels of its series and the matchers of its queries.

import { type ChartSubject, CONTAINER_NAME, hasContainerMetric, SUBJECT_LABELS } from "../app/log-links";
import type { SentQuery } from "../dashboards/frame";
import { matchersOf, selectorsOf } from "../dashboards/queries/selectors";
import { codeTokens } from "../ui/query-editor/tokens";

/** With more values than this, a label no longer narrows a search down. */
const VALUES_MAX = 20;

/** `shown` has the labels of each series that is drawn. An aggregation drops labels, but its selectors keep them. */
export function subjectOf(shown: Record<string, string>[], queries: readonly SentQuery[] = []): ChartSubject {
  const matchers = queries.flatMap(({ expr, language }) => selectorsOf(expr, language)).flatMap(matchersOf);
  const labels: ChartSubject["labels"] = {};
  const isAboutContainers = queries.some(({ expr }) => hasContainerMetric(expr));
  for (const name of SUBJECT_LABELS) {
    const source = name === CONTAINER_NAME && isAboutContainers ? "name" : name;
    const drawn = shown.flatMap((one) => one[source] ?? []);
    const selected = matchers
      .filter(({ label, operator }) => label === source && operator.startsWith("="))
      .flatMap(({ operator, value }) => (operator === "=" ? value : literalsOf(value)));
    const values = [...new Set(drawn.length > 0 ? drawn : selected)].filter(Boolean);
    if (values.length > 0 && values.length <= VALUES_MAX) labels[name] = values;
  }

  const counting = queries.find(({ language }) => language === "logql");
  return { labels, logQuery: counting && countedLines(counting) };
}

/** The values in a pattern that a variable made, such as `(a|b)` or `a:.*`. Any other pattern gives none. */
function literalsOf(pattern: string): string[] {
  const withoutPort = pattern.replace(/^\^|\$$/g, "").replace(/\(:.*\)\?$|:?\.[*+]$|:(\\d|\[0-9\])[*+]$/, "");
  const [, list = withoutPort, port = ""] = /^\((.*)\)(:\d+)?$/.exec(withoutPort) ?? [];
  if (/[*+?()[\]{}\\]/.test(list.replace(/\\\W/g, ""))) return [];
  return list.split("|").map((value) => value.replace(/\\(\W)/g, "$1") + port);
}

/** The first log query in a metric query: its selector and stages, without the window, offset and `unwrap`. */
function countedLines({ expr }: SentQuery): string | undefined {
  const all = codeTokens(expr);
  const start = all.findIndex(({ text }) => text === "{");
  if (start < 0) return undefined;

  let query = "";
  let depth = 0;
  for (let at = start; at < all.length; at += 1) {
    const { text, from } = all[at]!;
    depth += Number(text === "(") - Number(text === ")");
    if (depth < 0 || (text === "|" && all[at + 1]?.text === "unwrap")) break;

    // The window may also stand before the stages.
    if (text === "[") at += all[at + 3]?.text === "offset" ? 4 : 2;
    else query += (at > start && from > all[at - 1]!.to ? " " : "") + text;
  }
  return query;
}
