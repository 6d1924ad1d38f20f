// URLs of pages. The whole state of a view is in the hash, so a link reproduces the view.

import { encode, type RequestFields } from "../api/client";

export interface HashLocation {
  path: string;
  query: URLSearchParams;
}

const NAMED_HOST_PREFIX = "instance:";

export function link(path: string, query: RequestFields | URLSearchParams = {}): string {
  const search = String(query instanceof URLSearchParams ? query : encode(query));
  return `#${path}${search && `?${search}`}`;
}

/** The empty section is the list of current alerts. */
export function alertsLink(section: string, query: RequestFields = {}): string {
  return link(`/alerts${section && `/${section}`}`, query);
}

/** A rule has no chart whose step could set the interval variables. */
export function newRuleLink(query: string, language: "promql" | "logql"): string {
  const expr = query.replace(/\$\{?__((rate_)?interval|auto)\b\}?/g, "5m");
  return alertsLink("new-rule", { expr, language: language === "logql" ? language : null });
}

export function hostLink(id: string, query: RequestFields | URLSearchParams = {}): string {
  return link(`/host/${encodeURIComponent(id)}`, query);
}

/** Stands for the id of a host of which only the name is known. A host without an agent has no other. */
export function namedHostId(instance: string): string {
  return NAMED_HOST_PREFIX + instance;
}

/** The name in an id from `namedHostId`, or null if it is an agent's id. */
export function instanceOfId(id: string): string | null {
  return id.startsWith(NAMED_HOST_PREFIX) ? id.slice(NAMED_HOST_PREFIX.length) : null;
}

/** `identity` has the `instance` and `service` of an agent's service, or the `instance` and `job` of an exporter. */
export function serviceLink(identity: Record<string, string>): string {
  return link("/services/detail", identity);
}

/** A chart has this many colours. */
export const COMPARED_HOSTS_MAX = 8;

export function compareLink(ids: string[], query: RequestFields = {}): string {
  return link("/compare", { host: ids.slice(0, COMPARED_HOSTS_MAX), ...query });
}

export function parseHash(hash: string): HashLocation {
  const [path = "", ...search] = hash.replace(/^#/, "").split("?");
  return { path, query: new URLSearchParams(search.join("?")) };
}
