// One changed series, log stream or log pattern: what it is, a small chart, its levels, and links to look closer.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { ChangeReport, LogPatternChange, LogStreamChange, SeriesChange, SimilarSeries } from "../../api/generated";
import { link } from "../../app/links";
import { type ChartSubject, hasContainerMetric, logsLink, subjectOfLabels } from "../../app/log-links";
import { LinkButton } from "../../ui/button";
import { compact, counted, format } from "../../ui/format";
import { Disclosure } from "../../ui/list";
import { levelTone, PatternText } from "../../ui/logs/pattern-text";
import { Tag } from "../../ui/status";
import { ChangeChart } from "./chart";
import type { ListedChange } from "./ranking";

interface RowProps<Change> {
  change: Change;
  report: ChangeReport;
  showsHost: boolean;
}

interface FrameProps extends RowProps<SimilarSeries | LogStreamChange | LogPatternChange> {
  source: "series" | "similar" | "stream" | "pattern";
  name: string;
  instance: string | undefined;
  formatLevel(value: number): string;
  exploreQuery: { q: string; language: string };
  subject: ChartSubject;
  children: ComponentChildren;
}

/** Closer to the mean than this, the highest point is only noise. */
const EXTREME_RATIO_MIN = 1.25;
const KIND_NAMES = { rose: "Rose", fell: "Fell", appeared: "New", vanished: "Gone" };

export function ChangeRow({ change, ...common }: RowProps<ListedChange>) {
  if ("metric" in change) return <SeriesRows change={change} {...common} />;
  if ("pattern" in change) return <PatternRow change={change} {...common} />;
  return <LogRow change={change} {...common} />;
}

/** A series, and on request the similar ones that it stands for. */
function SeriesRows({ change, ...common }: RowProps<SeriesChange>) {
  const [isOpen, setOpen] = useState(false);
  const { similar, similar_count, host_count, kind } = change;
  const likeness = kind === "appeared" || kind === "vanished" ? `also ${kind}` : "of this metric changed";

  return (
    <>
      <SeriesRow change={change} source="series" {...common}>
        {similar_count > 0 && (
          <Disclosure isOpen={isOpen} onToggle={() => setOpen(!isOpen)}>
            {similar_count.toLocaleString("en")} more series {likeness}
            {host_count > 1 && ` (${counted(host_count, "host")})`}
          </Disclosure>
        )}
        {isOpen && similar.length < similar_count && <i>the top {similar.length} are listed</i>}
      </SeriesRow>
      {isOpen && similar.map((other) => <SeriesRow key={other.query} change={other} source="similar" {...common} />)}
    </>
  );
}

function SeriesRow(props: RowProps<SimilarSeries> & { source: "series" | "similar"; children?: ComponentChildren }) {
  const { metric, labels, is_rate, query } = props.change;
  const { instance, job: _job, ...others } = labels;
  const isBytes = metric.split("_").includes("bytes");
  const formatLevel = (value: number) =>
    isBytes ? format(value, is_rate ? "bytes/s" : "bytes") : `${compact(value)}${is_rate ? "/s" : ""}`;

  return (
    <RowFrame
      {...props}
      name={metric}
      instance={instance}
      formatLevel={formatLevel}
      exploreQuery={{ q: query, language: "promql" }}
      subject={subjectOfLabels(labels, hasContainerMetric(metric))}
    >
      {Object.entries(others).map(([name, value]) => (
        <span key={name}>{`${name}=${value}`}</span>
      ))}
      {props.children}
    </RowFrame>
  );
}

function LogRow(props: RowProps<LogStreamChange>) {
  const { service_name, instance, is_errors, host_count, example, query } = props.change;
  const windowSeconds = props.report.step_ms / 1000;
  return (
    <RowFrame
      {...props}
      source="stream"
      name={`${service_name}: ${is_errors ? "errors" : "all lines"}`}
      instance={instance}
      formatLevel={(value) => `${compact(value)}/s`}
      exploreQuery={{ q: `sum(rate(${query} [${windowSeconds}s]))`, language: "logql" }}
      subject={{ labels: {}, logQuery: query }}
    >
      <span>log stream</span>
      {host_count > 1 && <i>also on {counted(host_count - 1, "other host")}</i>}
      {example !== null && <code class="clamp">{example}</code>}
    </RowFrame>
  );
}

function PatternRow(props: RowProps<LogPatternChange>) {
  const { service_name, pattern, level, query } = props.change;
  const windowSeconds = props.report.step_ms / 1000;
  return (
    <RowFrame
      {...props}
      source="pattern"
      name={level === "unknown" ? service_name : `${service_name}: ${level}`}
      instance={undefined}
      formatLevel={(value) => `${compact(value)}/s`}
      exploreQuery={{ q: `sum(rate(${query} [${windowSeconds}s]))`, language: "logql" }}
      subject={{ labels: {}, logQuery: query }}
    >
      <span>log pattern</span>
      <PatternText pattern={pattern} />
    </RowFrame>
  );
}

function RowFrame({
  change,
  report,
  showsHost,
  source,
  name,
  instance,
  formatLevel,
  exploreQuery,
  subject,
  children,
}: FrameProps) {
  const level = (value: number | null) => (value === null ? "no data" : formatLevel(value));
  const range = { from: report.from_ms, to: report.to_ms };
  const rangeCount = (report.to_ms - report.from_ms) / report.step_ms;
  const extreme = briefExtreme(change, rangeCount);
  const isErrors = "is_errors" in change && change.is_errors;
  const tone = "level" in change ? levelTone(change.level) : isErrors ? "alarm" : "quiet";

  // A stream that fell silent has its last lines before the range.
  const logRange = "is_errors" in change && change.kind === "fell" ? { ...range, from: report.start_ms } : range;
  return (
    <li class="change" data-source={source}>
      <div class="change-name">
        <b>{name}</b>
        <div class="change-facts">
          {showsHost && instance && <a href={link("/changes", { ...range, instance })}>{instance}</a>}
          {children}
        </div>
      </div>
      <ChangeChart values={change.values} rangeCount={rangeCount} />
      <div class="change-levels">
        <Tag tone={tone}>{KIND_NAMES[change.kind]}</Tag>
        <span>
          <span class="before">{level(change.before)}</span> → <b class="during">{level(extreme ?? change.during)}</b>
          {extreme !== null && (change.kind === "fell" ? " at its lowest" : " at its peak")}
        </span>
      </div>
      <div class="change-links">
        <LinkButton variant="plain" href={link("/explore", { ...exploreQuery, ...range, from: report.start_ms })}>
          Explore<span class="sr"> {name}</span>
        </LinkButton>
        <LinkButton variant="plain" href={logsLink(subject, logRange)}>
          Logs<span class="sr"> for {name}</span>
        </LinkButton>
      </div>
    </li>
  );
}

/** The broker's level is a mean over a part of the range, which flattens a short spike or dip. Returns its real size. */
function briefExtreme({ before, during, values }: FrameProps["change"], rangeCount: number): number | null {
  if (before === null || during === null) return null;
  const inRange = values.slice(-rangeCount).filter((value) => value !== null);
  const extreme = (during > before ? Math.max : Math.min)(during, ...inRange);
  return Math.abs(extreme - before) > EXTREME_RATIO_MIN * Math.abs(during - before) ? extreme : null;
}
