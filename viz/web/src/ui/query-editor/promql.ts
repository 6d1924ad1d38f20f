// PromQL for CodeMirror: Prometheus' own grammar and completion, with names from Strobe's API.

import { autocompletion, type CompletionContext } from "@codemirror/autocomplete";
import { syntaxHighlighting } from "@codemirror/language";
import type { Extension } from "@codemirror/state";
import { classHighlighter } from "@lezer/highlight";
import { type PrometheusClient, PromQLExtension } from "@prometheus-io/codemirror-promql";
import { CHOICES_MAX, labelNames, labelValues, metricHelp } from "./lookups";
import { quote } from "./tokens";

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
  const complete = (context: CompletionContext) =>
    !context.explicit && context.matchBefore(/[)\]}]\s*/) ? null : promql.getComplete().promQL(context);
  return [promql.asExtension(), autocompletion({ override: [complete] }), syntaxHighlighting(classHighlighter)];
}

function selectorOf(metric: string | undefined): string | null {
  return metric ? `{__name__=${quote(metric)}}` : null;
}
