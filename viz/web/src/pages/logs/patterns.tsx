// The matching lines grouped by pattern, each with its count, its trend and some of its lines.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { LogPattern } from "../../api/generated";
import { useQuery } from "../../api/query";
import type { TimeSelection } from "../../app/time-selection";
import { Actions, Button } from "../../ui/button";
import { counted } from "../../ui/format";
import { levelTone, PatternText } from "../../ui/logs/pattern-text";
import { printable } from "../../ui/logs/text";
import { Hint, Tag } from "../../ui/status";
import { bucketsOf } from "./buckets";
import { LIVE_EVERY_MS, shorten } from "./facets";
import { type LogFilter, patternFilter } from "./filters";
import { loadPatterns } from "./requests";
import { LineShare, SummarySheet } from "./summary-sheet";

interface PatternsProps {
  query: string;
  filters: readonly LogFilter[];
  selection: TimeSelection;
  /** Changes when the search does. */
  searchKey: string;
  onFilter(filter: LogFilter): void;
  /** Shows the lines that pass this filter. */
  onOpen(filter: LogFilter): void;
}

const PATTERNS_MAX = 1000;
const PAGE_SIZE = 100;

export function Patterns({ query, selection, searchKey, ...rowProps }: PatternsProps): VNode {
  const [shownCount, setShownCount] = useState(PAGE_SIZE);
  const [isRarestFirst, setRarestFirst] = useState(false);
  const { data, error } = useQuery(
    (signal) => loadPatterns({ query, buckets: bucketsOf(selection), limit: PATTERNS_MAX }, signal),
    [searchKey],
    { everyMs: selection.fixed ? undefined : LIVE_EVERY_MS },
  );

  const patterns = isRarestFirst ? data?.patterns.slice().reverse() : data?.patterns;
  const order = (
    <Actions end>
      <Button onClick={() => setRarestFirst(!isRarestFirst)}>
        Show {isRarestFirst ? "most frequent" : "rarest"} first
      </Button>
    </Actions>
  );
  return (
    <SummarySheet
      label="Patterns"
      title={data && counted(data.pattern_count, "pattern")}
      controls={order}
      emptyTitle="No matching lines"
      {...{ data, error }}
    >
      {data && data.pattern_count > PATTERNS_MAX && (
        <Hint>
          Only the {counted(PATTERNS_MAX, "most frequent pattern")} are listed. Narrow the search to see the others.
        </Hint>
      )}
      {data && patterns && (
        <ol>
          {patterns.slice(0, shownCount).map((pattern) => (
            <PatternRow
              key={`${pattern.service_name} ${pattern.id}`}
              pattern={pattern}
              total={data.lines}
              {...rowProps}
            />
          ))}
        </ol>
      )}
      {patterns && patterns.length > shownCount && (
        <div class="log-end">
          <Button onClick={() => setShownCount(shownCount + PAGE_SIZE)}>Show more</Button>
        </div>
      )}
    </SummarySheet>
  );
}

interface PatternRowProps extends Pick<PatternsProps, "filters" | "onFilter" | "onOpen"> {
  pattern: LogPattern;
  total: number;
}

function PatternRow({ pattern, total, filters, onFilter, onOpen }: PatternRowProps): VNode {
  const [isOpen, setOpen] = useState(false);
  return (
    <li class="log-pattern">
      <LineShare lines={pattern.lines} total={total} />
      <Trend counts={pattern.counts} />
      <div>
        <PatternText pattern={pattern.pattern} />
        <Actions>
          {pattern.level !== "unknown" && <Tag tone={levelTone(pattern.level)}>{pattern.level}</Tag>}
          <span class="hint">{shorten(pattern.service_name)}</span>
          <Button variant="plain" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            Samples
          </Button>
          <Button variant="plain" onClick={() => onOpen(patternFilter(pattern, false, filters))}>
            Show lines
          </Button>
          <Button variant="plain" onClick={() => onFilter(patternFilter(pattern, true, filters))}>
            Hide
          </Button>
        </Actions>
        {pattern.is_ambiguous && <Hint>Show lines and Hide also act on some lines of a similar pattern.</Hint>}
      </div>
      {isOpen && (
        <div class="log-samples">
          {pattern.samples.map((sample) => (
            <code key={sample}>{printable(sample)}</code>
          ))}
          <Hint>Pattern id {pattern.id}</Hint>
        </div>
      )}
    </li>
  );
}

/** One bar for each of the histogram's. A single line stays visible beside thousands. */
function Trend({ counts }: { counts: number[] }): VNode {
  const highest = Math.max(...counts);
  const bars = counts.map((count, i) => (count > 0 ? `M${i} 1h.8v${-Math.max(0.08, count / highest)}h-.8z` : ""));
  const label = `Lines in ${counts.filter(Boolean).length} of ${counts.length} intervals, at most ${highest} in one`;
  return (
    <svg viewBox={`0 0 ${counts.length} 1`} preserveAspectRatio="none" role="img" aria-label={label}>
      <path d={bars.join("")} />
    </svg>
  );
}
