// Chooses the colour of one series. It is stored as an override by name, as in Grafana.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { resolveColor } from "../../../charts/fields/colors";
import { asObject, asObjects } from "../../../dashboards/json";
import type { Panel } from "../../../dashboards/model";
import type { NamedColor } from "../../../dashboards/panel-type";
import { Button } from "../../../ui/button";
import { FormDialog, openDialog } from "../../../ui/dialog";
import type { Binding } from "../../../ui/field";
import { withValue } from "./operations";
import { COLORS } from "./panel-options";

interface ColorDialogProps {
  panel: Panel;
  series: NamedColor;
  onChange(panel: Panel): void;
}

export function openColorDialog(props: ColorDialogProps): void {
  openDialog(<ColorDialog {...props} />);
}

/** A named colour adapts to the theme. The empty value is the panel's own choice. */
export function ColorField({ value, onValue }: Binding): VNode {
  return (
    <fieldset class="actions color-field" aria-label="Colour">
      {Object.entries({ ...COLORS, "": "Automatic" }).map(([color, name]) => (
        <Button key={color} variant="chip" aria-pressed={color === value} onClick={() => onValue(color)}>
          {color && <i class="swatch" style={{ background: resolveColor(color) }} />}
          {name}
        </Button>
      ))}
      <input
        type="color"
        aria-label="Custom colour"
        title="Custom colour"
        value={resolveColor(value).slice(0, 7)}
        onInput={(event) => onValue(event.currentTarget.value)}
      />
    </fieldset>
  );
}

function ColorDialog({ panel, series, onChange }: ColorDialogProps): VNode {
  const [color, setColor] = useState(series.color);
  const apply = async () => onChange(withSeriesColor(panel, series.name, color));
  return (
    <FormDialog title={`Colour of ${series.name}`} verb="Apply" onSubmit={apply}>
      <ColorField value={color} onValue={setColor} />
    </FormDialog>
  );
}

/** The last override wins, so the colour goes to the end, and an earlier one for this name is removed. */
function withSeriesColor(panel: Panel, name: string, fixedColor: string): Panel {
  const others = asObjects(panel.fieldConfig?.overrides).flatMap((override) => {
    const { id, options } = asObject(override["matcher"]);
    if (id !== "byName" || options !== name) return override;
    const properties = asObjects(override["properties"]).filter((property) => property["id"] !== "color");
    return properties.length > 0 ? { ...override, properties } : [];
  });
  const added = {
    matcher: { id: "byName", options: name },
    properties: [{ id: "color", value: { mode: "fixed", fixedColor } }],
  };
  return withValue(panel, "fieldConfig.overrides", fixedColor ? [...others, added] : others);
}
