// The query languages, and the data source types that stand for them in the dashboard model.

import type { DataSourceRef } from "../../dashboards/model";
import type { Language } from "../../dashboards/queries/data-sources";

export const DATA_SOURCES: Record<Language, DataSourceRef> = {
  promql: { type: "prometheus" },
  logql: { type: "loki" },
};

/** Grafana takes a query's own data source only in a panel that is marked as mixed. */
export function panelSource(languages: readonly Language[]): DataSourceRef {
  return new Set(languages).size > 1
    ? { type: "datasource", uid: "-- Mixed --" }
    : DATA_SOURCES[languages[0] ?? "promql"];
}
