// Connects a legend to the colour dialog, which loads on first use.

import type { Panel } from "../../dashboards/model";
import type { NamedColor } from "../../dashboards/panel-type";
import { errorSentence } from "../../ui/text";
import { toast } from "../../ui/toast";

export function colorPicker(panel: Panel, onChange: (panel: Panel) => void): (series: NamedColor) => void {
  return (series) =>
    void import("./edit/color-dialog").then(
      ({ openColorDialog }) => openColorDialog({ panel, series, onChange }),
      (error) => toast(errorSentence(error)),
    );
}
