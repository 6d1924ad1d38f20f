// Writes a chart's term as PromQL, for what the broker's history route does not answer: peaks, and hosts that have no
// agent. It follows broker/hosts/src/routes/history.rs.

import { type DeviceChoice, filterMatcher } from "../../api/quantities";
import type { Term } from "./terms";

export interface TermScope {
  /** The label matchers that select the host. */
  matchers: string[];
  /** The function of a range, such as `rate` or `max_over_time`. */
  rangeFunction: string;
  rangeMs: number;
}

export function termQuery({ metric, agg, by, where, total }: Term, scope: TermScope): string {
  const matchers = where ? [...scope.matchers, filterMatcher(where)] : scope.matchers;
  const own = { ...scope, matchers };
  return `${agg} by (${by ?? ""}) (${total ? totalQuery(metric, total, own) : seriesQuery(metric, own)})`;
}

/** Each host's sum over the first choice of devices that it has. */
export function totalQuery(metric: string, { marker, filters }: DeviceChoice, scope: TermScope): string {
  const marked = `${seriesQuery(metric, scope)} and ${marker}{${scope.matchers.join()}}`;
  const byName = filters.map((filter) =>
    seriesQuery(metric, { ...scope, matchers: [...scope.matchers, filterMatcher(filter)] }),
  );
  return [marked, ...byName].map((devices) => `sum without (device) (${devices})`).join(" or ");
}

export function hostMatchers({ instance, job = "" }: { instance: string; job?: string | undefined }): string[] {
  return [`instance=${JSON.stringify(instance)}`, `job=${JSON.stringify(job)}`];
}

function seriesQuery(metric: string, { matchers, rangeFunction, rangeMs }: TermScope): string {
  return `${rangeFunction}(${metric}{${matchers.join()}}[${rangeMs}ms])`;
}
