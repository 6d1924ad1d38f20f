// The built-in dashboards of blackbox_exporter's probes, and of Strobe's own checks.

import type { Dashboard } from "../../../dashboards/model";
import { chart, dashboardOf, labelVariable, stat, type UnplacedPanel, upAndDown } from "./panels";

interface ProbeSeries {
  /** Selects series of 1 for success and 0 for failure. */
  success: string;
  duration: string;
  legend: string;
}

const TOP_COUNT = 10;

export function probesDashboard(): Dashboard {
  const chosen = '{job=~"$job", instance=~"$instance"}';

  // Strobe's own checks appear here too, and one instance may have several.
  const legend = "{{instance}} ({{job}}) {{check}}";
  const variables = [labelVariable("job", "probe_success"), labelVariable("instance", 'probe_success{job=~"$job"}')];
  return dashboardOf("Probes", variables, [
    ...commonRows({ success: `probe_success${chosen}`, duration: `probe_duration_seconds${chosen}`, legend }),
    [
      chart({
        title: "HTTP phases",
        description: "The mean over the chosen probes.",
        unit: "s",
        queries: { "{{phase}}": `avg by (phase) (probe_http_duration_seconds${chosen})` },
      }),
      chart({
        title: "Days until the certificate expires",
        unit: "none",
        queries: { [legend]: `bottomk(${TOP_COUNT}, (probe_ssl_earliest_cert_expiry${chosen} - time()) / 86400)` },
      }),
    ],
  ]);
}

export function checksDashboard(): Dashboard {
  const chosen = '{instance=~"$instance", check=~"$check"}';
  const legend = "{{instance}} {{check}}";
  const rows = commonRows({
    success: `strobe_check_up${chosen}`,
    duration: `strobe_check_duration_seconds${chosen}`,
    legend,
  });
  const variables = [
    labelVariable("instance", "strobe_check_up"),
    labelVariable("check", 'strobe_check_up{instance=~"$instance"}'),
  ];
  return dashboardOf("Checks", variables, rows);
}

function commonRows({ success, duration, legend }: ProbeSeries): UnplacedPanel[][] {
  return [
    [
      stat({ title: "Up", unit: "none", queries: { Up: `sum(${success})` } }),
      stat({ title: "Down", unit: "none", queries: { Down: `sum(1 - ${success})` } }, 1),
      stat({
        title: "Availability",
        description: "The mean share of attempts that succeeded in the time range.",
        unit: "percentunit",
        queries: { Availability: `avg(avg_over_time(${success}[$__range]))` },
      }),
      stat({ title: "Slowest", unit: "s", queries: { Slowest: `max(${duration})` } }),
    ],
    [
      upAndDown({
        title: "State",
        description: "Red wherever an attempt failed.",
        unit: "none",
        queries: { [legend]: `min_over_time(${success}[$__interval])` },
      }),
      chart({ title: "Duration", unit: "s", queries: { [legend]: `topk(${TOP_COUNT}, ${duration})` } }),
    ],
  ];
}
