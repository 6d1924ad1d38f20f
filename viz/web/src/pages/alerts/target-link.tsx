// A link from an alert to the scrape target that it is about, where the error of the last scrape is.

import type { VNode } from "preact";
import { get } from "../../api/client";
import { useQuery } from "../../api/query";
import type { Labels } from "../../api/types/prometheus";
import { link } from "../../app/links";

/** Renders nothing if no target has the alert's instance and job. It appears late, like `HostLink`. */
export function TargetLink({ labels: { instance, job } }: { labels: Labels }): VNode | null {
  const load = (signal: AbortSignal) => get("/api/strobe/v1/targets", { search: instance! }, signal);
  const { data } = useQuery(load, [instance], { isEnabled: Boolean(instance && job) });
  const target = data?.targets.find(({ labels }) => labels["instance"] === instance && labels["job"] === job);
  return target ? <a href={link("/targets", { job: target.pool, q: instance! })}>View scrape target</a> : null;
}
