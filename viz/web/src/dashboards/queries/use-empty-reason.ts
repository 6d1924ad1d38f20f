// The hook through which an empty panel says why it is empty. The code that finds out loads on first use.

import { useQuery } from "../../api/query";
import type { PanelDataState } from "./use-panel-data";

/** A panel that stays empty looks again this often. */
const RECHECK_MS = 60_000;

/** Returns the empty text if there is data, a problem that is already reported, or no known reason. */
export function useEmptyReason({ data, stats, isLoading }: PanelDataState, isWanted = true): string {
  const query = data?.queries?.[0];
  const hasRows = data?.frames.some(({ fields }) => fields[0]?.values.length);
  const isEmpty = !!query && !isLoading && !hasRows && data.errors.length + data.warnings.length === 0;
  const hadResults = stats.series + stats.lines > 0;

  // Another query or a jump in time passes through `isLoading`, which drops the reason. A sliding range does not.
  const { data: reason } = useQuery(
    async (signal) => (await import("./explain-empty")).explainEmpty(query!, data!.range, signal),
    [isEmpty],
    { isEnabled: isEmpty && !hadResults && isWanted, everyMs: RECHECK_MS },
  );

  if (!isEmpty) return "";
  return hadResults ? "The queries return data, but the transformations remove all of it." : (reason ?? "");
}
