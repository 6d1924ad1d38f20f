// PromQL for CodeMirror: Prometheus' own grammar and completion, with names from Strobe's API.

import { autocompletion, type CompletionContext, type CompletionResult } from "@codemirror/autocomplete";
import { syntaxHighlighting } from "@codemirror/language";
import type { Extension } from "@codemirror/state";
import { classHighlighter } from "@lezer/highlight";
import { type PrometheusClient, PromQLExtension } from "@prometheus-io/codemirror-promql";
import { CHOICES_MAX, labelNames, labelValues, metricHelp } from "./lookups";
import { searchMetrics } from "./metric-search";
import { quote } from "./tokens";

const WORDS = /^\s*[a-z]+( +[a-z]+)+ *$/i;
const KEYWORD = /\b(and|or|unless|by|without|offset)\b/i;
const MATCHES_MAX = 50;

/** A failed lookup only means fewer choices. Running the query reports what is wrong. */
const remote: PrometheusClient = {
  labelNames: (metric) => labelNames("promql", selectorOf(metric)).catch(() => []),
  labelValues: (name, metric) => labelValues("promql", name, selectorOf(metric)).catch(() => []),
  metricNames: () => labelValues("promql", "__name__", null).catch(() => []),
  metricMetadata: () => metricHelp().catch(() => ({})),
  // Completion calls neither of these.
  series: async () => [],
  flags: async () => ({}),
};

/** The library's linter is off: it does not know dashboard variables, and the broker has the last word anyway. */
export function promqlExtension(): Extension {
  const promql = new PromQLExtension().activateLinter(false).setComplete({ remote, maxMetricsMetadata: CHOICES_MAX });

  // A list of operators after a finished query would cover the Run button.
  const complete = async (context: CompletionContext) => {
    if (!context.explicit && context.matchBefore(/[)\]}]\s*/)) return null;
    return (await completeWords(context)) ?? promql.getComplete().promQL(context);
  };
  return [promql.asExtension(), autocompletion({ override: [complete] }), syntaxHighlighting(classHighlighter)];
}

/** Words such as "disk space" are no query, so they are taken as a search for a metric, which replaces them. */
async function completeWords({ state }: CompletionContext): Promise<CompletionResult | null> {
  const text = state.doc.toString();
  if (!WORDS.test(text) || KEYWORD.test(text)) return null;

  const [names, helps] = await Promise.all([remote.metricNames(), remote.metricMetadata()]);
  const found = searchMetrics(text, names, helps).slice(0, MATCHES_MAX);
  const options = found.map(({ name, help }) => ({ label: name, detail: help, type: "constant" }));
  return options.length > 0 ? { from: 0, to: text.length, options, filter: false } : null;
}

function selectorOf(metric: string | undefined): string | null {
  return metric ? `{__name__=${quote(metric)}}` : null;
}
