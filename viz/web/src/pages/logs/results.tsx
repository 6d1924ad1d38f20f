// The list of matching lines. It loads the next page as its end comes into view, and follows new lines while its
// start is in view.

import type { RefObject, VNode } from "preact";
import { useCallback, useEffect, useMemo, useRef, useState } from "preact/hooks";
import { startPolling } from "../../api/polling";
import { Button } from "../../ui/button";
import { counted } from "../../ui/format";
import { highlightsOf } from "../../ui/logs/highlight";
import { LineRow } from "../../ui/logs/line-row";
import { EmptyState, Loading, Notice, Tag } from "../../ui/status";
import { sentence } from "../../ui/text";
import { useExpanded } from "../../ui/use-expanded";
import { useVirtualList } from "../../ui/virtual-list";
import { DownloadButton } from "./download-button";
import { type FeedOptions, type FeedState, LogFeed } from "./feed";
import type { LogFilter } from "./filters";
import { LineDetails } from "./line-details";
import type { KeyedLine } from "./requests";
import type { SearchParts } from "./search";

interface ResultsProps {
  /** Read once. Another search needs another `key`. */
  search: FeedOptions & SearchParts;
  /** The labels that say where a line comes from. */
  sourceLabels: string[];
  onFilter(filter: LogFilter): void;
  onReverse(): void;
}

const TAIL_EVERY_MS = 1000;
const ROW_HEIGHT_PX = 25;
/** The next page is requested when this few lines are left below the screen. */
const PRELOAD_LINES = 40;

export function Results({ search, sourceLabels, onFilter, onReverse }: ResultsProps): VNode {
  const [feed] = useState(() => new LogFeed(search));
  const [resumeCount, setResumeCount] = useState(0);
  const section = useRef<HTMLElement>(null);
  const isHeld = useTail(feed, section);
  const state = feed.state.value;

  const resume = () => {
    scrollTo(0, 0);
    getSelection()?.removeAllRanges();
    setResumeCount(resumeCount + 1);
    void feed.restart();
  };
  return (
    <section ref={section} class="sheet log-results" aria-label="Lines">
      <header>
        <h2>{state.lines.length > 0 ? describeCount(state, search) : "Lines"}</h2>
        {search.isLive && !state.error && <Tag tone={isHeld ? "quiet" : "good"}>{isHeld ? "Held" : "Live"}</Tag>}
        {state.isStorm && !isHeld && <span class="hint">Too fast to follow, so this skips to the newest.</span>}
        {state.removedCount > 0 && <Button onClick={resume}>Back to the start</Button>}
        <div class="actions end foldable">
          <Button onClick={onReverse}>Show {search.isOldestFirst ? "newest" : "oldest"} first</Button>
          <DownloadButton search={search} />
        </div>
      </header>
      <Problems {...state} />
      {state.lines.length > 0 && (
        <LineList key={`${resumeCount} ${state.removedCount}`} {...{ feed, search, sourceLabels, onFilter }} />
      )}
      {state.lines.length === 0 && state.isLoading && <Loading />}
      {state.lines.length === 0 && !state.isLoading && !state.error && (
        <EmptyState title="No matching lines">
          Try a longer time range or fewer words. To collect a host's logs, start its agent with <code>--logs</code>.
        </EmptyState>
      )}
      {isHeld && (
        <button type="button" class="action primary log-resume" onClick={resume}>
          Resume live tail
        </button>
      )}
    </section>
  );
}

/** Starts the feed. Returns whether new lines are held back, because they would move what the user is reading. */
function useTail(feed: LogFeed, section: RefObject<HTMLElement | null>): boolean {
  const [isHeld, setHeld] = useState(false);
  useEffect(() => {
    void feed.restart();
    const load = async () => {
      const isReading = feed.state.peek().removedCount > 0 || isBeingRead(section.current!);
      setHeld(isReading);
      if (!isReading) await feed.follow();
    };

    // The feed keeps its lines and its errors itself.
    const ignore = () => undefined;
    const timing = { everyMs: TAIL_EVERY_MS, delayMs: TAIL_EVERY_MS };
    const polling = feed.options.isLive ? startPolling({ load, onData: ignore, onError: ignore, ...timing }) : null;
    return () => {
      polling?.stop();
      feed.stop();
    };
  }, []);
  return isHeld;
}

function isBeingRead(section: HTMLElement): boolean {
  const list = section.querySelector(".log-list");
  if (!list) return false;
  const selection = getSelection();
  const hasSelection = selection?.type === "Range" && list.contains(selection.anchorNode);
  return hasSelection || list.getBoundingClientRect().top < 0 || !!list.querySelector("[data-open], :focus-visible");
}

function describeCount({ lines, hasMore, removedCount }: FeedState, { isOldestFirst }: FeedOptions): string {
  const number = (count: number) => count.toLocaleString("en");
  if (removedCount > 0) return `Lines ${number(removedCount + 1)} to ${number(removedCount + lines.length)}`;
  return `${hasMore ? `The ${isOldestFirst ? "oldest" : "newest"} ` : ""}${counted(lines.length, "line")}`;
}

function Problems({ error, warnings }: FeedState): VNode {
  return (
    <div class="log-problems" role="status">
      {error !== null && <Notice tone="alarm">{sentence(error)}</Notice>}
      {warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          {sentence(warning)}
        </Notice>
      ))}
    </div>
  );
}

function LineList({ feed, search, sourceLabels, onFilter }: Omit<ResultsProps, "onReverse"> & { feed: LogFeed }) {
  const { lines, hasMore, isLoading, error } = feed.state.value;
  const highlights = useMemo(() => highlightsOf(feed.options.query), [feed]);
  const expanded = useExpanded();
  const keyOf = useCallback((index: number) => lines[index]?.key ?? "", [lines]);
  const list = useVirtualList({ count: lines.length, rowHeight: ROW_HEIGHT_PX, keyOf });

  // The sources share one width, so that the texts begin in one column.
  const sourceOf = ({ stream }: KeyedLine) => sourceLabels.flatMap((name) => stream[name] ?? []).join(" ");
  const sourceWidth = useMemo(() => lines.reduce((width, line) => Math.max(width, sourceOf(line).length), 0), [lines]);

  const isNearEnd = list.indexes.length > 0 && list.indexes.at(-1)! + PRELOAD_LINES >= lines.length;
  useEffect(() => {
    if (isNearEnd && hasMore && !isLoading && !error && !feed.isFull()) void feed.loadMore();
  }, [isNearEnd, lines, isLoading]);

  const loadMore = async () => {
    const isReplaced = feed.isFull();
    await feed.loadMore();
    if (isReplaced) scrollTo(0, 0);
  };
  const row = (index: number) => {
    const line = lines[index]!;
    const source = sourceOf(line);
    const isExpanded = expanded.has(line.key);
    const onToggle = () => expanded.toggle(line.key);
    return (
      <div key={line.key} ref={list.measure} data-index={index}>
        <LineRow {...{ line, highlights, source, isExpanded, onToggle }} indentsJson={isExpanded}>
          <LineDetails base={search.base} {...{ line, highlights, onFilter }} />
        </LineRow>
      </div>
    );
  };
  return (
    <>
      <div
        ref={list.containerRef}
        class="log-list"
        style={{ padding: `${list.before}px 0 ${list.after}px`, "--source-width": `${sourceWidth + 0.2}ch` }}
      >
        {list.indexes.map(row)}
      </div>
      <div class="log-end">
        {hasMore ? (
          <Button disabled={isLoading} onClick={loadMore}>
            {error ? "Try again" : "Show the next lines"}
          </Button>
        ) : (
          "No more lines in this time range."
        )}
      </div>
    </>
  );
}
