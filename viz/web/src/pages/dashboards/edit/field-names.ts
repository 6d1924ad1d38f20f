// The names of the fields that the forms for overrides and transformations offer.

import { useMemo } from "preact/hooks";
import type { PanelEnvironment } from "../../../charts/panel-frame";
import { displayName } from "../../../dashboards/field-names";
import { asObjects } from "../../../dashboards/json";
import type { Panel } from "../../../dashboards/model";
import { planPanel, usePanelData } from "../../../dashboards/queries";
import { applyTransformations } from "../../../dashboards/transformations";
import { firstRepeat } from "../view/grid";

export interface StepEditorProps {
  panel: Panel;
  environment: PanelEnvironment;
  onChange(panel: Panel): void;
}

const NAMES_MAX = 200;
/** Names need few points. */
const WIDTH_PX = 100;

/** Returns the names before each transformation, and last those after all of them. */
export function useFieldNames({ panel, environment: { variables, range } }: StepEditorProps): string[][] {
  const request = { scope: variables.scope(firstRepeat(panel, variables)), range: range.value, widthPx: WIDTH_PX };
  const { data } = usePanelData({
    ...request,
    panel: { ...panel, transformations: [] },
    isEnabled: variables.isReady.value,
  });

  return useMemo(() => {
    const stages = [data?.frames ?? []];
    for (const step of asObjects(panel.transformations)) {
      // Planning fills in the step's variables.
      const { transformations } = planPanel({
        ...request,
        panel: { ...panel, targets: [], transformations: [{ id: "", ...step }] },
      });
      stages.push(applyTransformations(stages.at(-1)!, transformations).frames);
    }
    return stages.map((frames) => {
      const names = frames.flatMap((frame) => frame.fields.map((field) => displayName(field, frame, frames)));
      return [...new Set(names)].slice(0, NAMES_MAX);
    });
  }, [data, panel.transformations]);
}

export function nameChoices(names: string[], emptyLabel = "Choose…"): Record<string, string> {
  return { "": emptyLabel, ...Object.fromEntries(names.map((name) => [name, name])) };
}
