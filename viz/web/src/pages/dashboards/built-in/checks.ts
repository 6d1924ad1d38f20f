// The built-in dashboard of Strobe's own checks and of blackbox_exporter's probes.

import type { Dashboard } from "../../../dashboards/model";
import { chart, dashboardOf, labelVariable, stat, upAndDown } from "./panels";

const CHOSEN = 'job=~"$job", instance=~"$instance", check=~"$check"';
const LEGEND = "{{instance}} {{check}}";
const TOP_COUNT = 10;

export function checksDashboard(): Dashboard {
  // Some of Strobe's checks also have the series of a probe, and must not count twice.
  const ofBoth = (own: string, probe: string, apply = (selector: string) => selector) =>
    `(${apply(`${own}{${CHOSEN}}`)} or ${apply(`${probe}{${CHOSEN}, job!="strobe-check"}`)})`;
  const success = (apply?: (selector: string) => string) => ofBoth("strobe_check_up", "probe_success", apply);
  const duration = ofBoth("strobe_check_duration_seconds", "probe_duration_seconds");

  const results = '__name__=~"strobe_check_up|probe_success"';
  const variables = [
    labelVariable("job", `{${results}}`),
    labelVariable("instance", `{${results}, job=~"$job"}`),
    labelVariable("check", 'strobe_check_up{instance=~"$instance"}'),
  ];
  return dashboardOf("Checks", variables, [
    [
      stat({ title: "Up", unit: "none", queries: { Up: `sum(${success()})` } }),
      stat({ title: "Down", unit: "none", queries: { Down: `sum(1 - ${success()})` } }, 1),
      stat({
        title: "Availability",
        description: "The mean share of attempts that succeeded in the time range.",
        unit: "percentunit",
        queries: { Availability: `avg(${success((selector) => `avg_over_time(${selector}[$__range])`)})` },
      }),
      stat({ title: "Slowest", unit: "s", queries: { Slowest: `max(${duration})` } }),
    ],
    [
      upAndDown({
        title: "State",
        description: "Red wherever an attempt failed.",
        unit: "none",
        queries: { [LEGEND]: success((selector) => `min_over_time(${selector}[$__interval])`) },
      }),
      chart({ title: "Duration", unit: "s", queries: { [LEGEND]: `topk(${TOP_COUNT}, ${duration})` } }),
    ],
    [
      chart({
        title: "HTTP phases",
        description: "The mean over the chosen checks.",
        unit: "s",
        queries: { "{{phase}}": `avg by (phase) (probe_http_duration_seconds{${CHOSEN}})` },
      }),
      chart({
        title: "Days until the certificate expires",
        unit: "none",
        queries: { [LEGEND]: `bottomk(${TOP_COUNT}, (probe_ssl_earliest_cert_expiry{${CHOSEN}} - time()) / 86400)` },
      }),
    ],
  ]);
}
