// The swatch of a legend in a panel that can be edited.

import type { VNode } from "preact";
import type { NamedColor } from "../../../dashboards/panel-type";

export function ColorButton({ series, onPick }: { series: NamedColor; onPick(series: NamedColor): void }): VNode {
  return (
    <button
      type="button"
      class="icon-button"
      title="Change the colour"
      aria-label={`Colour of ${series.name}`}
      onClick={() => onPick(series)}
    >
      <i class="swatch" style={{ background: series.color }} />
    </button>
  );
}
