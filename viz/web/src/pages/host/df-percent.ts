// How full a file system is, printed as df prints it.

import { whole } from "../../ui/format";

/** In floating point, 0.07 × 100 is slightly above 7. */
const ROUNDING_ERROR = 1e-9;

/** df rounds up, so that a file system with any data is not at 0 %. */
export function dfPercent(share: number | null | undefined): string {
  return whole(share && Math.ceil(share * 100 - ROUNDING_ERROR) / 100);
}
