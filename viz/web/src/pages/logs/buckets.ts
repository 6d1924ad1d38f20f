// Divides the selected time into the bars of the volume histogram.

import { currentWindow, type TimeSelection } from "../../app/time-selection";
import type { Buckets } from "./requests";

const BUCKET_COUNT = 60;

/**
 * A fixed window grows by less than 60 ms, to a whole number of buckets. A live one is aligned to multiples of the
 * step instead, so that the bars keep their heights as it moves.
 */
export function bucketsOf(selection: TimeSelection): Buckets {
  const { from, to } = currentWindow(selection);
  const stepMs = Math.ceil((to - from) / BUCKET_COUNT);
  if (selection.fixed) return { from: Math.max(0, to - BUCKET_COUNT * stepMs), to, stepMs };

  // "Today" must not reach back into yesterday.
  if (selection.texts) return { from, to: from + BUCKET_COUNT * stepMs, stepMs };
  return { from: Math.floor(from / stepMs) * stepMs, to: Math.ceil(to / stepMs) * stepMs, stepMs };
}
