// The hosts that may be off without an alert, such as PCs and laptops.

import { useMemo } from "preact/hooks";
import { account } from "../../api/account";
import { get } from "../../api/client";
import { useQuery } from "../../api/query";

/** The default rule that keeps their names. */
export const HOST_LOST_RULE = "HostLost";
const REFRESH_MS = 60_000;

/** Returns their names. It is empty for an account that is limited by labels, which cannot read the default rules. */
export function useNotAlwaysOn(): ReadonlySet<string> {
  const { data } = useQuery((signal) => get("/api/strobe/v1/rules/defaults", {}, signal), [], {
    everyMs: REFRESH_MS,
    isEnabled: account().only === null,
  });
  return useMemo(() => new Set(data?.rules.find(({ name }) => name === HOST_LOST_RULE)?.not_always_on), [data]);
}
