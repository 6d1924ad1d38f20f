// A panel's "Find peaks": bands with the extremes between its points. They are loaded only on request, because an
// expression has to be evaluated many times for each point.

import { useRef, useState } from "preact/hooks";
import type { PanelData } from "../dashboards/frame";
import type { Panel } from "../dashboards/model";
import { usePeaks } from "../dashboards/queries/peaks";
import type { PanelDataState } from "../dashboards/queries/use-panel-data";
import type { MenuItem } from "../ui/popover";

interface PanelPeaks {
  /** The panel's data, with its bands once they have loaded. A failure is among its warnings. */
  data: PanelData | undefined;
  /** Empty if the panel cannot have bands. */
  menuItems: MenuItem[];
}

/** A range that ended longer before its refresh does not follow the clock. */
const LIVE_LAG_MS_MAX = 1000;

export function usePanelPeaks(panel: Panel, loaded: PanelDataState, isEnabled: boolean): PanelPeaks {
  const [isWanted, setWanted] = useState(false);

  // A transformation may change the values, which the extremes of the query would then contradict.
  const hasSeries = loaded.data?.queries?.some(({ language, kind }) => language === "promql" && kind === "range");
  const isOffered = panel.type === "timeseries" && !panel.transformations?.length && hasSeries === true;
  const isOn = isOffered && isWanted;

  // A panel that only keeps up with the clock does not count as loading, so it keeps its bands.
  const loadCount = useRef(0);
  if (loaded.isLoading) loadCount.current += 1;

  const range = loaded.data?.range;
  const { data, error } = usePeaks(isOn ? loaded.data : undefined, {
    rangeKey: String(loadCount.current),
    isLive: range !== undefined && range.toMs >= (range.refreshedAtMs ?? 0) - LIVE_LAG_MS_MAX,
    includesExpressions: true,
    isEnabled: isEnabled && !loaded.isLoading,
  });

  const toggle = { label: isOn ? "Hide peaks" : "Find peaks", onSelect: () => setWanted(!isOn) };
  const menuItems = isOffered ? [toggle] : [];
  if (!data) return { data: loaded.data, menuItems };
  if (!error) return { data, menuItems };
  return { data: { ...data, warnings: [...data.warnings, `Cannot find the peaks: ${error}`] }, menuItems };
}
