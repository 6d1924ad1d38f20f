// Decides on which of a host's charts an alert is marked. A default rule names its topic, and any other rule is judged
// by the metrics that it reads. An alert that concerns no chart, such as that of a certificate, is marked on none.

import { useMemo } from "preact/hooks";
import { toneOf } from "../../api/alert-summary";
import { get } from "../../api/client";
import type { AlertHistoryEntry } from "../../api/generated";
import { useQuery } from "../../api/query";
import type { ChartMark } from "../../charts/data";
import { GROUPS } from "./chart-specs";

export interface AlertMark extends ChartMark {
  chartIds: string[];
}

const CHARTS = GROUPS.flatMap((group) => group.charts);
const TOPICS = [
  // A lost host explains the gap in every chart.
  { name: "host", metrics: /^up$/, chartIds: CHARTS.map(({ id }) => id) },
  { name: "cpu", metrics: /^node_(cpu_|load|pressure_cpu_)/, chartIds: ["cpu", "cores", "load", "pressure"] },
  { name: "memory", metrics: /^node_(memory|vmstat|pressure_memory)_/, chartIds: ["memory", "swap"] },
  { name: "filesystem", metrics: /^node_filesystem_/, chartIds: ["filesystems"] },
  {
    name: "disk",
    metrics: /^(node_(disk|md|pressure_io)|smartctl)_/,
    chartIds: ["disk-throughput", "disk-iops", "disk-busy"],
  },
  { name: "network", metrics: /^node_(network|netstat|bonding)_/, chartIds: ["network", "network-faults"] },
];
/** These default rules read the kernel's log, so they have neither a chart nor metrics. */
const LOG_RULE_TOPICS = new Map([
  ["DiskIoErrors", "disk"],
  ["FilesystemCorrupt", "filesystem"],
  ["FilesystemShutDown", "filesystem"],
  ["SoftLockup", "cpu"],
  ["OomKills", "memory"],
]);

export function useAlertMarks(history: AlertHistoryEntry[] | undefined): AlertMark[] | undefined {
  // If the rules cannot be loaded, the metrics decide for all alerts.
  const { data: topics } = useQuery(loadTopics, [], { isEnabled: Boolean(history?.some(({ rule_id }) => rule_id)) });

  const markOf = (alert: AlertHistoryEntry): AlertMark => {
    const topic = topics?.get(alert.rule_id ?? "") ?? LOG_RULE_TOPICS.get(alert.name);
    return {
      fromMs: alert.starts_ms,
      toMs: alert.ends_ms,
      tone: toneOf(alert.severity),
      name: alert.name,
      chartIds: topic ? chartsOfTopic(topic, alert) : chartsOfExpression(alert.chart_expression ?? ""),
    };
  };
  return useMemo(() => history?.map(markOf), [history, topics]);
}

function chartsOfTopic(topic: string, { labels }: AlertHistoryEntry): string[] {
  // HostLost also reports an exporter on the host, whose failure leaves no gap in these charts.
  if (topic === "host" && labels["agent_host"]) return [];
  return TOPICS.find(({ name }) => name === topic)?.chartIds ?? [];
}

function chartsOfExpression(expression: string): string[] {
  const words: string[] = expression.replace(/"(\\.|[^"\\])*"|'[^']*'/g, "").match(/\w+/g) ?? [];

  // Beside another metric, `up` only limits a rule to the hosts that report.
  const metrics = words.some((word) => word.startsWith("node_")) ? words.filter((word) => word !== "up") : words;
  const related = TOPICS.filter((topic) => metrics.some((metric) => topic.metrics.test(metric)));
  const drawing = CHARTS.filter(({ terms }) => terms.some(({ metric }) => metrics.includes(metric)));
  return [...related.flatMap(({ chartIds }) => chartIds), ...drawing.map(({ id }) => id)];
}

/** Returns the topics by the id of their rule. */
async function loadTopics(signal: AbortSignal): Promise<Map<string, string | undefined>> {
  const { groups } = await get("/api/strobe/v1/rules", {}, signal);
  return new Map(groups.flatMap(({ rules }) => rules).map(({ id, chart }) => [id, chart?.topic]));
}
