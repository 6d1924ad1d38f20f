// Divides the selected time into the bars of the volume histogram. The first and the last bar may be partial:
//
//   window       [-------------------]
//   bars      |--:--|-----|-----|----:|
//   runs         [--][----------][---]

import { currentWindow, type TimeSelection } from "../../app/time-selection";
import type { TimeWindow } from "../../app/time-window";

/** A whole number of equal steps. */
export interface BucketRun extends TimeWindow {
  stepMs: number;
}

export interface Buckets extends BucketRun {
  /** The part of the bars whose lines count. */
  window: TimeWindow;
}

const BUCKET_COUNT = 60;

/** The bars of a window that slides are aligned to multiples of the step, so that they keep their heights. */
export function bucketsOf(selection: TimeSelection): Buckets {
  const window = currentWindow(selection);
  const stepMs = Math.ceil((window.to - window.from) / BUCKET_COUNT);
  const from = selection.fixed || selection.texts ? window.from : Math.floor(window.from / stepMs) * stepMs;
  return { from, to: from + Math.ceil((window.to - from) / stepMs) * stepMs, stepMs, window };
}

/** Covers exactly the window, in up to 3 runs. A metric query can count only steps of one length. */
export function runsOf({ from, to, stepMs, window }: Buckets): BucketRun[] {
  const wholeFrom = Math.min(window.to, window.from > from ? from + stepMs : from);
  const wholeTo = Math.max(wholeFrom, window.to < to ? to - stepMs : to);
  return [
    { from: window.from, to: wholeFrom, stepMs: wholeFrom - window.from },
    { from: wholeFrom, to: wholeTo, stepMs },
    { from: wholeTo, to: window.to, stepMs: window.to - wholeTo },
  ].filter((run) => run.from < run.to);
}
