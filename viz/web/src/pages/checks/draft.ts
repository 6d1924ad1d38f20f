// The fields of the form for a check, and how they map to and from the broker's text form, such as `tls:993`.

import type { ListedCheck } from "../../api/generated";
import { parseLink } from "../../ui/typed-link";
import { parseLabels, printLabels } from "../alerts/editor/values";
import { jobLabel, jobName, TITLE_LABEL } from "./job-name";
import { looksLikeSite, SITES_MAX, splitSites } from "./sites";

export type CheckDraft = Record<
  "kind" | "url" | "name" | "host" | "port" | "path" | "lookup" | "job" | "schedule" | OptionName,
  string
>;

/** A check as `checks/add` takes it. */
export interface CheckRequest {
  host: string;
  check: string;
  options: Partial<Record<OptionName, string>>;
}

interface CheckKind {
  title: string;
  /** The port of an empty field. A kind without one has no such field. */
  port?: string;
  /** The field whose value follows the port. */
  suffix?: "path" | "lookup";
  /** The options that the broker accepts for it, besides `labels` and the schedule of a job. */
  options: OptionName[];
}

type OptionName =
  "status" | "text" | "redirects" | "timeout" | "interval" | "pin" | "labels" | "every" | "cron" | "zone" | "grace";

const TIMING: OptionName[] = ["timeout", "interval"];
const HTTP_OPTIONS: OptionName[] = ["status", "text", "redirects", "pin", ...TIMING];

/** By the word that their text begins with, except for `url`. Scripts cannot be set over HTTP. */
export const KINDS: Record<string, CheckKind> = {
  url: { title: "Website or API (URL)", options: HTTP_OPTIONS },
  job: { title: "Cron job or scheduled task", options: ["grace"] },
  tls: { title: "TLS port", port: "443", options: ["pin", ...TIMING] },
  icmp: { title: "Ping", options: TIMING },
  tcp: { title: "TCP port", port: "22", options: [] },
  dns: { title: "DNS server", port: "53", suffix: "lookup", options: [] },
  quic: { title: "QUIC port", port: "443", options: [] },
  https: { title: "HTTPS on a machine", port: "443", suffix: "path", options: HTTP_OPTIONS },
  http: { title: "HTTP on a machine", port: "80", suffix: "path", options: [] },
};

export const NEW_DRAFT: CheckDraft = {
  kind: "url",
  url: "",
  name: "",
  host: "",
  port: "",
  path: "",
  lookup: "",
  status: "",
  text: "",
  redirects: "",
  timeout: "",
  interval: "",
  pin: "",
  labels: "",
  job: "",
  schedule: "every",
  every: "",
  cron: "",
  zone: "",
  grace: "",
};

/** Returns null for a check that the form cannot express. */
export function draftOf(listed: ListedCheck): CheckDraft | null {
  const { instance, check, options } = listed;
  const common = { ...NEW_DRAFT, ...options, host: instance, labels: typedLabels(options["labels"] ?? "") };
  const url = parseListedUrl(check);

  // A name that is only the URL's host follows the URL when that is edited.
  if (url) return { ...common, url: check, name: instance === bareHost(url) ? "" : instance };

  const job = jobName(listed);
  if (job) return { ...common, kind: "job", job, schedule: common.cron ? "cron" : "every" };

  const [, kind = "", port = "", rest = ""] = /^(\w+)(?::(\d+)(.*))?$/.exec(check) ?? [];
  if (!Object.hasOwn(KINDS, kind)) return null;
  return { ...common, kind, port, ...(kind === "dns" ? { lookup: rest.slice(1) } : { path: rest }) };
}

/** Returns the fields of a new check that is like this one, or null if the form cannot express it. */
export function cloneDraft(listed: ListedCheck): CheckDraft | null {
  const draft = draftOf(listed);
  if (draft?.kind === "job") {
    // A job without a host is listed under its title.
    const hasHost = draft.job !== draft.host;
    return hasHost ? { ...draft, job: `${draft.job}-copy` } : { ...draft, job: `${draft.host} copy`, host: "" };
  }

  // A pin is for the certificate of one server.
  return draft && { ...draft, pin: "" };
}

/** Returns a draft for each of the sites in the URL field. Several sites are each listed under their own host. */
export function splitDraft(draft: CheckDraft): CheckDraft[] {
  const sites = draft.kind === "url" ? splitSites(draft.url) : [];
  if (sites.length < 2) return [draft];
  if (sites.length > SITES_MAX) throw new Error(`Add up to ${SITES_MAX} sites at a time.`);

  const stray = sites.find((site) => !looksLikeSite(site));
  if (stray) throw new Error(`“${stray}” is not a URL. Write a space in a URL as %20, and a short name with https://.`);
  return sites.map((url) => ({ ...draft, url, name: "" }));
}

/** Throws if the URL, the port or a job is malformed. The broker validates the rest. */
export function requestOf(draft: CheckDraft, edited?: ListedCheck): CheckRequest {
  const kind = KINDS[draft.kind]!;
  const options = optionsOf(draft, kind);
  if (draft.kind === "job") {
    const name = draft.job.trim();
    if (!name) throw new Error("Enter the job's name.");

    // The broker would read what is around it as an option.
    if (name.includes("=")) throw new Error("A job's name cannot have an equals sign.");
    if (!options.every && !options.cron) throw new Error("Enter the job's schedule.");
    return edited ? editedJob(edited, options) : { host: draft.host.trim() || name, check: `job:${name}`, options };
  }
  if (draft.kind !== "url") return { host: draft.host.trim(), check: machineCheck(draft, kind), options };

  // A stored URL that is left as it is stays one, whatever it looks like.
  const [site = "", ...others] = draft.url === edited?.check ? [draft.url] : splitSites(draft.url);
  if (others.length > 0) throw new Error("A check has one URL. Write a space in it as %20.");

  // A browser escapes a few more characters than the broker does, and another spelling would start new series.
  const url = parseTypedUrl(site);
  const check = edited && isSameCheck(edited.check, url.href) ? edited.check : url.href;
  return { host: draft.name.trim() || readableHost(url, site), check, options };
}

/** Returns the listed check that a request would overwrite, unless that is the one being edited. */
export function findDuplicate(
  checks: ListedCheck[],
  request: CheckRequest,
  edited?: ListedCheck,
): ListedCheck | undefined {
  if (edited?.instance === request.host && edited.check === request.check) return undefined;
  return checks.find((listed) => listed.instance === request.host && isRequested(listed, request));
}

/** A job keeps its host and name. The request replaces its labels, so it repeats the one that the form hides. */
function editedJob(edited: ListedCheck, options: CheckRequest["options"]): CheckRequest {
  const title = edited.options["labels"]?.split(",").find((pair) => pair.startsWith(`${TITLE_LABEL}=`));
  const labels = [options.labels, title].filter(Boolean).join(",");
  return { host: edited.instance, check: edited.check, options: labels ? { ...options, labels } : options };
}

function isRequested(listed: ListedCheck, request: CheckRequest): boolean {
  const { check } = listed;
  const [, title] = /^job:(.+)/.exec(request.check) ?? [];
  if (!title) return isSameCheck(check, request.check);

  // The label of a title with other characters ends in a hash, which only the broker computes.
  const isHashed = /[^\w. -]/.test(title);
  return isHashed ? jobName(listed) === title : check === jobLabel(title);
}

function optionsOf(draft: CheckDraft, kind: CheckKind): CheckRequest["options"] {
  const schedule: OptionName[] = draft.schedule === "cron" ? ["cron", "zone"] : ["every"];
  const names: OptionName[] = [...(draft.kind === "job" ? schedule : []), ...kind.options, "labels"];
  const entries = names.map((name) => [name, optionValue(name, draft[name])]);
  return Object.fromEntries(entries.filter(([, value]) => value !== ""));
}

function optionValue(name: OptionName, typed: string): string {
  switch (name) {
    case "text":
      // Spaces around the expected text are part of it.
      return typed;
    case "pin":
      return typed.replace(/[\s:]/g, "").toLowerCase();
    case "labels":
      return Object.entries(parseLabels(typed))
        .map(([label, value]) => `${label}=${value}`)
        .join(",");
    default:
      return typed.trim();
  }
}

/** The broker lists labels as `a=b,c=d`, without quotes. */
function typedLabels(listed: string): string {
  const pairs = [...listed.matchAll(/(\w+)=([^,]*)/g)].map(([, name, value]) => [name, value]);
  return printLabels(Object.fromEntries(pairs.filter(([name]) => name !== TITLE_LABEL)));
}

function machineCheck(draft: CheckDraft, kind: CheckKind): string {
  if (!kind.port) return draft.kind;

  const port = draft.port.trim() || kind.port;
  if (!/^\d+$/.test(port) || Number(port) < 1 || Number(port) > 65_535) throw new Error("The port must be 1 to 65535.");
  const start = `${draft.kind}:${Number(port)}`;
  if (!kind.suffix) return start;

  // The broker would read what follows a space as an option.
  const suffix = draft[kind.suffix].trim().replace(/^\//, "");
  return `${start}/${suffix.replace(/[^!-~]+/g, encodeURIComponent)}`;
}

function parseTypedUrl(text: string): URL {
  // These would otherwise pass for a host with a port.
  if (/^((tcp|tls|dns|quic|https?):\d|icmp$)/.test(text))
    throw new Error(`${text} is not a URL. Choose another kind of check.`);

  // A slash is missing in `https:/a`.
  const url = /^https?:(?!\/\/)/i.test(text) ? null : parseLink(text);
  if (!url) throw new Error("Enter an http:// or https:// URL, such as https://example.com/health.");
  url.hash = "";
  return url;
}

/** Returns null for any other check, such as `https:443/`. */
function parseListedUrl(check: string): URL | null {
  return /^https?:\/\//i.test(check) ? parseLink(check) : null;
}

export function isSameCheck(a: string, b: string): boolean {
  return (parseListedUrl(a)?.href ?? a) === (parseListedUrl(b)?.href ?? b);
}

/** A URL has a name such as `büro-pc` in Punycode, which nobody would recognise in a list. */
function readableHost(url: URL, typed: string): string {
  const [, typedHost] = /^(?:https?:\/\/)?([^/:?#@]+)(?::\d+)?(?:[/?#]|$)/i.exec(typed) ?? [];
  return typedHost && url.hostname.includes("xn--") ? typedHost.toLowerCase() : bareHost(url);
}

/** Returns the host without the brackets of an IPv6 address. */
function bareHost(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, "");
}
