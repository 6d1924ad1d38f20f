// Keeps the results of one panel up to date, with one run at a time.
//
// A different query or a jump in time cancels the run. A range that only slides waits for it, since a panel that takes
// longer than the refresh interval would otherwise never finish.

import type { TimeRange } from "../frame";
import type { PanelPlan } from "./plan";
import { type PanelResult, runPanel } from "./run";

export interface LoadRequest {
  plan: PanelPlan;
  /** Changes with everything but the time range. */
  key: string;
  /** A change discards what was fetched. */
  refreshKey: unknown;
}

const SLIDE_MS_MAX = 120_000;

export class PanelLoader {
  private wanted: LoadRequest | undefined;
  private running: AbortController | undefined;
  private finished: { request: LoadRequest; result: PanelResult } | undefined;

  constructor(private readonly onResult: (request: LoadRequest, result: PanelResult) => void) {}

  load(request: LoadRequest): void {
    const canWait = this.running && this.wanted && isContinuation(this.wanted, request);
    this.wanted = request;
    if (canWait) return;

    this.stop();
    if (!this.finished || !isSameRequest(this.finished.request, request)) void this.run(request);
  }

  stop(): void {
    this.running?.abort();
    this.running = undefined;
  }

  private async run(request: LoadRequest): Promise<void> {
    const running = new AbortController();
    this.running = running;
    const previous = this.finished?.request.refreshKey === request.refreshKey ? this.finished?.result : undefined;
    const result = await runPanel(request.plan, previous, running.signal);
    if (running.signal.aborted) return;

    this.running = undefined;
    this.finished = { request, result };
    this.onResult(request, result);
    if (this.wanted && !this.running) this.load(this.wanted);
  }
}

/** Whether `next` is the same request, at the same time or a little later. */
export function isContinuation(before: LoadRequest, next: LoadRequest): boolean {
  return (
    before.key === next.key && before.refreshKey === next.refreshKey && isSlide(before.plan.range, next.plan.range)
  );
}

function isSameRequest(a: LoadRequest, b: LoadRequest): boolean {
  return a.plan.range.refreshedAtMs === b.plan.range.refreshedAtMs && isContinuation(a, b) && isContinuation(b, a);
}

function isSlide(before: TimeRange, next: TimeRange): boolean {
  return [next.fromMs - before.fromMs, next.toMs - before.toMs].every(
    (movedMs) => movedMs >= 0 && movedMs <= SLIDE_MS_MAX,
  );
}
