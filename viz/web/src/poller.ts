// Asks for something again and again, one request at a time, until its page is left.

export interface PollOptions<T> {
  load(signal: AbortSignal): Promise<T>;
  show(answer: T): void;
  fail(reason: string): void;
  /** Whether anybody needs an answer now. By default that is while the tab is in sight. */
  isWanted?(): boolean;
  everyMs: number;
  until?: AbortSignal;
}

const TIMEOUT_MS = 30_000;
/** The pause is at least so many times as long as the last answer took, which spares a busy broker. */
const PAUSE_FACTOR = 3;
const PAUSE_MS_MAX = 30_000;

export class Poller<T> {
  private request = new AbortController();
  private timer = 0;

  constructor(private readonly options: PollOptions<T>) {
    const { until } = options;
    until?.addEventListener("abort", () => this.cancel());
    const hurry = () => document.hidden || this.refresh();
    document.addEventListener("visibilitychange", hurry, until ? { signal: until } : {});

    // By then the owner's constructor has finished.
    queueMicrotask(() => this.refresh());
  }

  /** Asks at once. The answer to an earlier question is dropped. */
  refresh(): void {
    this.cancel();
    if (!this.options.until?.aborted) void this.poll();
  }

  private cancel(): void {
    clearTimeout(this.timer);
    this.request.abort();
  }

  private async poll(): Promise<void> {
    const { load, show, fail, everyMs, isWanted = () => !document.hidden } = this.options;
    this.request = new AbortController();
    const { signal } = this.request;
    const began = performance.now();

    // A request that hangs must not leave old news looking fresh.
    this.timer = window.setTimeout(() => {
      fail(`Strobe has not answered for ${TIMEOUT_MS / 1000} s.`);
      this.refresh();
    }, TIMEOUT_MS);

    try {
      if (isWanted()) {
        const answer = await load(signal);
        if (!signal.aborted) show(answer);
      }
    } catch (error) {
      if (!signal.aborted) fail((error as Error).message);
    }
    if (signal.aborted) return;

    clearTimeout(this.timer);
    const pauseMs = Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (performance.now() - began));
    this.timer = window.setTimeout(() => this.refresh(), Math.max(everyMs, pauseMs));
  }
}
