// From a panel to its data: plan.ts decides what to ask, run.ts asks and shapes the results, and loader.ts repeats that.

export { useAnnotations } from "./annotations";
export { isLogQuery, languageOf, sourceType } from "./data-sources";
export { planPanel } from "./plan";
export { type QueryStats, runPanel } from "./run";
export { useEmptyReason } from "./use-empty-reason";
export { type PanelDataOptions, type PanelDataState, usePanelData } from "./use-panel-data";
