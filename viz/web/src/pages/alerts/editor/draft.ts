// A rule as the form holds it, all in texts, and the way from there to the rule as it is written, and back.

import type { Labels } from "../../../api/types/prometheus";
import { parseLink } from "../../../ui/typed-link";
import { commaList, commaText } from "../matchers";
import { defaultSummary } from "../rules/meaning";
import { blankLogs, isLogKind, logKindOf, logsOf, writtenLogCondition } from "./log-draft";
import { isPreset, PRESETS, quantityOf } from "./presets";
import { filled, fraction, needed, number, parseLabels, printLabels, type WrittenRule } from "./values";
import { canonicalWhere, whereDraft, writtenWhere } from "./where";

export { IncompleteError, type WrittenRule } from "./values";

/** Has the fields of every kind, so that trying another kind loses nothing that was typed. */
export type ConditionDraft = ReturnType<typeof blankCondition>;
export type RuleDraft = ReturnType<typeof blankDraft>;

const KINDS = ["threshold", "trend", "anomaly", "stopped", "combination", "firing", "expr"];
const WORKLOAD_KINDS = ["container", "service", "process", "port"];

export function blankCondition() {
  return {
    kind: "threshold",
    metric: Object.keys(PRESETS)[0]!,
    hosts: "",
    where: "",
    /** One of `WORKLOAD_KINDS`. */
    workloadKind: "container",
    workload: "",
    side: "above",
    limit: "90",
    endsAt: "",
    direction: "rises_to",
    target: "100",
    within: "4h",
    basedOn: "",
    scoredMetric: "",
    heldFor: "",
    series: "",
    by: "",
    share: "",
    expr: "",
    firing: "",
    /** In a combination: `none` if it must not hold. */
    role: "",
  };
}

export function blankDraft() {
  return {
    condition: blankCondition(),
    parts: [blankCondition(), { ...blankCondition(), metric: "node_load1", limit: "4" }],
    logs: blankLogs(),
    texts: {
      name: "",
      mode: "all",
      per: "",
      exceptHosts: "",
      for: "5m",
      keepFiringFor: "",
      interval: "",
      severity: "warning",
      labels: "",
      summary: "",
      description: "",
      runbook: "",
    },
  };
}

/** These kinds are about events, which may be over before `for` is met, or have a window instead. */
export function hasPendingPeriod(kind: string): boolean {
  return !["anomaly", "keyword", "absence", "new_pattern"].includes(kind);
}

/** The agent reports these without a further collector, so the form offers them apart from containers and services. */
export function isProcessOrPort({ workloadKind }: ConditionDraft): boolean {
  return workloadKind === "process" || workloadKind === "port";
}

/** A `stopped` rule lists its hosts anyway, and the result of a log rule may name none. */
function hasExceptions(kind: string): boolean {
  return kind !== "stopped" && !isLogKind(kind);
}

/** Whether `host=web-1` can only mean the host. Other senders' metrics, such as Telegraf's, do have that label. */
export function hasHostAlias({ kind, metric }: ConditionDraft): boolean {
  return kind === "anomaly" || isPreset(metric);
}

/** Throws what is missing or wrong. A rule without a name gets one, so that it can be rehearsed already. */
export function writtenRule({ condition, parts, logs, texts }: RuleDraft): WrittenRule {
  const withRole = (role: string) => parts.filter((part) => part.role === role).map(writtenCondition);
  const combination = () =>
    filled({ [texts.mode]: withRole(""), none: withRole("none"), per: texts.per.split(/[\s,]+/).filter(Boolean) });
  const metrics = () =>
    condition.kind === "combination" ? { combination: combination() } : writtenCondition(condition);

  return {
    alert: texts.name.trim() || "NewRule",
    ...(isLogKind(condition.kind) ? writtenLogCondition(condition.kind, logs) : metrics()),
    ...filled({
      except_hosts: hasExceptions(condition.kind) ? commaList(texts.exceptHosts) : [],
      for: hasPendingPeriod(condition.kind) ? texts.for.trim() : "",
      keep_firing_for: texts.keepFiringFor.trim(),
      labels: filled({ severity: texts.severity, ...parseLabels(texts.labels) }),
      annotations: filled({
        summary: texts.summary,
        description: texts.description,
        runbook_url: runbookUrl(texts.runbook),
      }),
    }),
  };
}

/** Warns of a value that a percentage never reaches, or always has. */
export function percentWarnings({ condition, parts }: RuleDraft): string[] {
  return (condition.kind === "combination" ? parts : [condition]).flatMap(({ kind, metric, limit, target }) => {
    const value = number({ threshold: limit, trend: target }[kind] ?? "");
    const { name, unit } = quantityOf(metric);
    const isOutside = isPreset(metric) && unit.trim() === "%" && value !== "" && (value < 0 || value > 100);
    return isOutside ? [`“${name}” is always between 0 and 100 %, and never ${value} %.`] : [];
  });
}

/** Null if the form cannot hold all of the rule: saving it from there would lose something. */
export function draftOf(rule: WrittenRule): RuleDraft | null {
  try {
    const draft = uncheckedDraftOf(rule);
    if (canonical(writtenRule(draft)) !== canonical(rule)) return null;

    // An empty field lets the default summary follow later changes to the condition.
    if (draft.texts.summary === defaultSummary(rule)) draft.texts.summary = "";
    return draft;
  } catch {
    return null;
  }
}

function uncheckedDraftOf(rule: WrittenRule): RuleDraft {
  const draft = blankDraft();
  const { severity = "", ...labels } = (rule["labels"] ?? {}) as Labels;
  const { summary = "", description = "", runbook_url: runbook = "" } = (rule["annotations"] ?? {}) as Labels;
  const times = { for: String(rule["for"] ?? ""), keepFiringFor: String(rule["keep_firing_for"] ?? "") };
  Object.assign(draft.texts, {
    name: rule["alert"] ?? "",
    severity,
    exceptHosts: listText(rule["except_hosts"]),
    labels: printLabels(labels),
    summary,
    description,
    runbook,
    ...times,
  });
  const logKind = logKindOf(rule);
  draft.condition = logKind ? { ...blankCondition(), kind: logKind } : conditionOf(rule);
  if (logKind) draft.logs = logsOf(logKind, rule);

  if (draft.condition.kind === "combination") {
    const { all, any, none = [], per = [] } = rule["combination"] as Record<string, WrittenRule[]>;
    draft.parts = [
      ...(all ?? any ?? []).map(conditionOf),
      ...none.map((part) => ({ ...conditionOf(part), role: "none" })),
    ];
    Object.assign(draft.texts, { mode: all ? "all" : "any", per: listText(per) });
  }

  return draft;
}

function writtenCondition(draft: ConditionDraft): WrittenRule {
  const where = () => writtenWhere(draft, { hasHostAlias: hasHostAlias(draft) });
  const source = () => ({ metric: needed(draft.metric, "a metric"), where: where() });
  switch (draft.kind) {
    case "threshold":
      return {
        threshold: filled({
          ...source(),
          [draft.side]: number(needed(draft.limit, "the threshold")),
          ends_at: number(draft.endsAt),
        }),
      };
    case "trend": {
      const times = { within: needed(draft.within, "a duration, such as 4h"), based_on: draft.basedOn };
      return { trend: filled({ ...source(), [draft.direction]: number(needed(draft.target, "the value")), ...times }) };
    }
    case "anomaly": {
      const spread = { series: number(draft.series), by: draft.by, share: fraction(draft.share) };
      return {
        anomaly: filled({
          metric: draft.scoredMetric,
          where: where(),
          held_for: draft.heldFor,
          ...spread,
        }),
      };
    }
    case "stopped": {
      const what = draft.workloadKind === "port" ? "the port" : `the name of the ${draft.workloadKind}`;
      const name = needed(draft.workload, what).trim();
      return {
        stopped: { [draft.workloadKind]: name, hosts: commaList(needed(draft.hosts, "the hosts where it must run")) },
      };
    }
    case "firing":
      return { firing: needed(draft.firing, "the name of an alert") };
    default:
      return { expr: needed(draft.expr, "an expression") };
  }
}

function conditionOf(written: WrittenRule): ConditionDraft {
  const kind = KINDS.find((name) => name in written) ?? "expr";
  const draft = { ...blankCondition(), kind };
  if (kind === "expr" || kind === "firing") return { ...draft, [kind]: String(written[kind] ?? "") };

  const keys = (written[kind] ?? {}) as WrittenRule;
  const text = (name: string, otherwise = "") => String(keys[name] ?? otherwise);
  if (kind === "stopped") {
    const workloadKind = WORKLOAD_KINDS.find((name) => name in keys) ?? "container";
    return { ...draft, workloadKind, workload: text(workloadKind), hosts: listText(keys["hosts"]) };
  }

  const side = "below" in keys ? "below" : "above";
  const direction = "falls_to" in keys ? "falls_to" : "rises_to";
  return {
    ...draft,
    ...(kind === "anomaly" ? { scoredMetric: text("metric") } : { metric: text("metric", draft.metric) }),
    ...whereDraft(keys["where"]),
    side,
    limit: text(side, draft.limit),
    endsAt: text("ends_at"),
    direction,
    target: text(direction, draft.target),
    within: text("within", draft.within),
    basedOn: text("based_on"),
    heldFor: text("held_for"),
    series: text("series"),
    by: text("by"),
    share: text("share"),
  };
}

/** Adds a missing scheme. A template, or a link to one of Strobe's own pages, stays as it is. */
function runbookUrl(typed: string): string {
  return /^[/#]|:\/\/|\{\{/.test(typed.trim()) ? typed : (parseLink(typed)?.href ?? typed);
}

function listText(list: unknown): string {
  return commaText([list ?? []].flat().map(String));
}

/** The same text for rules that differ only in the order of their keys, in quotes, or in notation. */
function canonical(value: unknown): string {
  if (typeof value !== "object" || value === null) return JSON.stringify(String(value));
  return `{${Object.entries(value)
    .map(([name, inner]) => `${name}:${canonical(inOneNotation(name, inner))}`)
    .sort()}}`;
}

function inOneNotation(key: string, value: unknown): unknown {
  if (key === "where" && typeof value === "object") return canonicalWhere(value);
  return key === "runbook_url" ? runbookUrl(String(value)) : value;
}
