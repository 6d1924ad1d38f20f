// The lines of one search: its pages and, while the time is live, the lines that arrive.
//
// The list is always an unbroken run of the result. Pages continue from the key of its last line, so equal timestamps
// are neither skipped nor repeated. When lines arrive faster than the tail can follow, the list starts again from the
// newest page; the lines in between are still found by scrolling. Only one request runs at a time.

import { signal } from "@preact/signals";
import { get, post, ResponseError } from "../../api/client";
import { now } from "../../api/clock";
import type { TimeWindow } from "../../app/time-window";
import { millisecondsOf } from "../../ui/logs/text";
import { mergeArrivals, withoutExpired } from "./line-order";
import { type KeyedLine, keyedLine, type LinePage, loadPage } from "./requests";

export interface FeedOptions {
  query: string;
  /** Returns the selected window at this moment. */
  window(): TimeWindow;
  isOldestFirst: boolean;
  isLive: boolean;
}

export interface FeedState extends LinePage {
  isLoading: boolean;
  error: string | null;
  /** The lines before the first one, which were removed to bound the memory. */
  removedCount: number;
  /** The tail has just skipped ahead. */
  isStorm: boolean;
}

const PAGE_LINES = 200;
const LINES_MAX = 20_000;
const CHARACTERS_MAX = 50_000_000;
/** While lines arrive, the oldest leave the list. */
const LIVE_LINES_MAX = 1000;
const POLLS_PER_TURN_MAX = 3;
const WARNINGS_MAX = 10;
/** The broker accepts timestamps this far ahead of its clock. */
const FUTURE_MS_MAX = 600_000;
const TIMEOUT_MS = 60_000;

export class LogFeed {
  readonly state = signal<FeedState>({
    lines: [],
    hasMore: false,
    warnings: [],
    isLoading: true,
    error: null,
    removedCount: 0,
    isStorm: false,
  });
  private readonly stopped = new AbortController();
  private request = new AbortController();
  private queue = Promise.resolve();
  /** Where the tail continues. Null if it has to start again. */
  private cursor: string | null = null;
  /** The query is invalid or exceeds a limit, so repeating it is of no use. */
  private isRefused = false;

  constructor(readonly options: FeedOptions) {}

  /** Loads the first page. */
  restart(): Promise<void> {
    return this.load(() => this.loadFirstPage());
  }

  stop(): void {
    this.stopped.abort();
    this.request.abort();
  }

  /** Whether the list has reached its bounds. The next page then replaces it. */
  isFull(): boolean {
    const { lines } = this.state.peek();
    return lines.length >= LINES_MAX || isOversized(lines);
  }

  loadMore(): Promise<void> {
    return this.load(async () => {
      const { lines, removedCount } = this.state.peek();
      const page = await this.page(lines.at(-1)?.key);
      if (this.isFull()) this.update({ ...page, removedCount: removedCount + lines.length });
      else this.update({ ...page, lines: [...lines, ...page.lines] });
    });
  }

  /** Adds the lines that have arrived since the last call. */
  async follow(): Promise<void> {
    if (this.isRefused) return;
    await this.enqueue(async () => {
      if (this.cursor === null) return this.loadFirstPage();
      const isCaughtUp = await this.poll();
      if (!isCaughtUp || isOversized(this.state.peek().lines)) await this.loadFirstPage();
      this.update({ isStorm: !isCaughtUp });
    });
  }

  private async loadFirstPage(): Promise<void> {
    // The cursor is taken first, so that a line that arrives meanwhile is seen twice rather than never.
    const { query, isLive } = this.options;
    try {
      const tail = isLive ? await get("/api/strobe/v1/logs/tail", { query, limit: 0 }, this.request.signal) : null;
      this.update({ ...(await this.page(undefined)), removedCount: 0 });
      this.cursor = tail?.cursor ?? null;
    } catch (error) {
      this.isRefused = error instanceof ResponseError && error.status === 400;
      throw error;
    }
  }

  /** Returns whether the tail has caught up without losing a line. */
  private async poll(): Promise<boolean> {
    const { query, window } = this.options;
    for (let i = 0; i < POLLS_PER_TURN_MAX; i++) {
      // If the request fails, the cursor may be the reason.
      const cursor = this.cursor!;
      this.cursor = null;
      const tail = await post("/api/strobe/v1/logs/tail", { query, cursor }, this.request.signal);
      if (tail.dropped > 0 || (tail.has_more && tail.lines.length > PAGE_LINES)) return false;

      const { from } = window();
      const merged = mergeArrivals(this.state.peek(), tail.lines.map(keyedLine), LIVE_LINES_MAX);
      const { lines, hasMore } = withoutExpired(merged, ({ timeNs }) => millisecondsOf(timeNs) < from);
      this.update({ lines, hasMore, warnings: tail.warnings });
      this.cursor = tail.cursor;
      if (!tail.has_more) return true;
    }
    return false;
  }

  private page(after: string | undefined): Promise<LinePage> {
    const { query, isOldestFirst, isLive } = this.options;
    const { from, to } = this.options.window();
    const window = { from, to: isLive ? now() + FUTURE_MS_MAX : to };
    return loadPage({ query, window, isOldestFirst, after, limit: PAGE_LINES }, this.request.signal);
  }

  private async load(task: () => Promise<void>): Promise<void> {
    this.update({ isLoading: true });
    await this.enqueue(task);
    this.update({ isLoading: false });
  }

  private enqueue(task: () => Promise<void>): Promise<void> {
    this.queue = this.queue.then(async () => {
      if (this.stopped.signal.aborted) return;
      this.request = new AbortController();
      const timeout = new Error(`Strobe has not responded for ${TIMEOUT_MS / 1000} s.`);
      const timer = setTimeout(() => this.request.abort(timeout), TIMEOUT_MS);
      const error = await task().then(
        () => null,
        ({ message }: Error) => message,
      );
      clearTimeout(timer);
      this.update({ error });
    });
    return this.queue;
  }

  /** Warnings add up, because the lines that they are about stay in the list. */
  private update(changes: Partial<FeedState>): void {
    const before = this.state.peek();
    const warnings = [...new Set([...before.warnings, ...(changes.warnings ?? [])])].slice(-WARNINGS_MAX);
    this.state.value = { ...before, ...changes, warnings };
  }
}

function isOversized(lines: KeyedLine[]): boolean {
  return lines.reduce((sum, { text }) => sum + text.length, 0) > CHARACTERS_MAX;
}
