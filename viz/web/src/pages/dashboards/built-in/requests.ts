// The built-in dashboard of requests, errors and latency. It is made for one histogram, from the labels that it has.

import type { Dashboard } from "../../../dashboards/model";
import { chart, dashboardOf, labelVariable, stat } from "./panels";

export interface RequestHistogram {
  /** Without `_bucket`. */
  name: string;
  isNative: boolean;
  labels: string[];
}

/** A status of 500 to 599, or a span's. */
const FAILED = '=~"5..|(?i:.*error)"';
/** How libraries and OpenTelemetry's conventions mark a failed request. The first label that exists decides. */
const ERROR_TESTS: Record<string, string> = {
  http_response_status_code: FAILED,
  http_status_code: FAILED,
  rpc_grpc_status_code: '!~"0|"',
  grpc_code: '!~"OK|"',
  status_code: FAILED,
  response_code: FAILED,
  code: FAILED,
  status: FAILED,
  error_type: '!=""',
};
const ROUTE_LABELS = [
  ...["http_route", "route", "handler", "uri", "path", "endpoint"],
  ...["rpc_method", "grpc_method", "span_name", "db_operation_name", "method"],
];
const CHOSEN = 'job=~"$job", instance=~"$instance"';
const TOP_COUNT = 10;
const ERRORS_RED_FROM = 0.01;

export function requestsTitle(name: string): string {
  return `Requests: ${name}`;
}

export function requestsDashboard({ name, isNative, labels }: RequestHistogram): Dashboard {
  const status = Object.keys(ERROR_TESTS).find((label) => labels.includes(label));
  const route = ROUTE_LABELS.find((label) => labels.includes(label)) ?? "instance";
  const unit = name.includes("millis") ? "ms" : "s";

  const rate = (suffix: string, matchers: string) => `rate(${name}${suffix}{${matchers}}[$__rate_interval])`;
  const requests = (by = "", matchers = CHOSEN) =>
    `sum by (${by}) (${isNative ? `histogram_count(${rate("", matchers)})` : rate("_count", matchers)})`;
  const latency = (quantile: number, by = "") => {
    const buckets = isNative
      ? `sum by (${by}) (${rate("", CHOSEN)})`
      : `sum by (${by ? `le, ${by}` : "le"}) (${rate("_bucket", CHOSEN)})`;
    return `histogram_quantile(${quantile}, ${buckets})`;
  };

  // OpenTelemetry adds `error_type` only to requests that fail, and without any the share is 0 rather than unknown.
  const failed = status ? status + ERROR_TESTS[status] : 'error_type!=""';
  const errors = (by = "") =>
    `(${requests(by, `${CHOSEN}, ${failed}`)} or 0 * ${requests(by)}) / (${requests(by)} > 0)`;
  const description = `The share of requests with ${failed}.`;
  const top = (query: string) => ({ [`{{${route}}}`]: `topk(${TOP_COUNT}, ${query})` });

  const series = isNative ? name : `${name}_count`;
  const variables = [labelVariable("job", series), labelVariable("instance", `${series}{job=~"$job"}`)];
  return dashboardOf(requestsTitle(name), variables, [
    [
      stat({ title: "Requests", unit: "reqps", queries: { Requests: requests() } }),
      stat({ title: "Errors", description, unit: "percentunit", queries: { Errors: errors() } }, ERRORS_RED_FROM),
      stat({ title: "Median latency", unit, queries: { p50: latency(0.5) } }),
      stat({ title: "99th percentile", unit, queries: { p99: latency(0.99) } }),
    ],
    [
      chart({
        title: "Request rate",
        unit: "reqps",
        queries: { [status ? `{{${status}}}` : "All"]: requests(status) },
      }),
      chart({ title: "Error share", description, unit: "percentunit", queries: { Errors: errors() } }),
      chart({ title: "Latency", unit, queries: { p50: latency(0.5), p95: latency(0.95), p99: latency(0.99) } }),
    ],
    [
      chart({ title: `Requests by ${route}`, unit: "reqps", queries: top(requests(route)) }),
      chart({ title: `Errors by ${route}`, description, unit: "percentunit", queries: top(errors(route)) }),
      chart({ title: `95th percentile by ${route}`, unit, queries: top(latency(0.95, route)) }),
    ],
  ]);
}
