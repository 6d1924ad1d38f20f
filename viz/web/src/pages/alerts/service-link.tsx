// A link from an alert to the service that it is about.

import type { VNode } from "preact";
import { now } from "../../api/clock";
import { queryRange } from "../../api/promql";
import { useQuery } from "../../api/query";
import type { Labels } from "../../api/types/prometheus";
import { serviceLink } from "../../app/links";

/** Renders nothing unless Strobe knows the service, since any rule may set a `service` label. It appears late. */
export function ServiceLink({ labels }: { labels: Labels }): VNode | null {
  const { instance = "", service = "", job, agent_host = "" } = labels;
  const quote = JSON.stringify;
  const target = `instance=${quote(instance)},agent_host=${quote(agent_host)}${job ? `,job=${quote(job)}` : ""}`;
  const query =
    `max by (instance, service) (strobe_service_info{instance=${quote(instance)},service=${quote(service)}}) or ` +
    `max by (instance, job, agent_host) ({__name__=~"(pg|mysql|redis)_up",${target}}) ` +
    `unless on (instance) strobe_service_info{instance=${quote(instance)}}`;

  const load = (signal: AbortSignal, time = Math.round(now()) / 1000) =>
    queryRange(query, { start: time, end: time, step: 1 }, signal);
  const found = useQuery(load, [query], { isEnabled: instance !== "" }).data?.series[0];
  return found ? <a href={serviceLink(found.labels)}>View service</a> : null;
}
