// The pie chart panel. Its legend hides and highlights slices.

import { useMemo, useState } from "preact/hooks";
import { colorScheme } from "../../app/theme";
import { asObject, asTexts } from "../../dashboards/json";
import type { PanelProps } from "../../dashboards/panel-type";
import { inkOn } from "../fields/color-math";
import { formatUnit } from "../fields/units";
import { ColorButton } from "./chart/color-button";
import { type Slice, slicesOf, totalSize } from "./pie-slices";
import { clamp, textWidth, widest } from "./values/fit-text";
import { ValueLinks } from "./values/value-links";

export { upgradePie as upgrade } from "./pie-slices";

interface PieProps {
  slices: Slice[];
  /** Returns the `name`, `value` or `percent` of a slice. */
  describe: (slice: Slice, part: string) => string;
  parts: string[];
  active: string | undefined;
  onActive: (key: string | undefined) => void;
}

const LEGEND_ROW_PX = 24;
const DONUT_HOLE = 0.58;

export function View(props: PanelProps) {
  const { panel, width, height } = props;
  const { slices, omitted, emptyText } = useMemo(() => slicesOf(props), [props, colorScheme.value]);
  const [toggled, setToggled] = useState<string[]>([]);
  const [active, onActive] = useState<string | undefined>(undefined);
  if (slices.length === 0) return <p class="value-empty">{emptyText}</p>;

  const current = slices.map((slice) => ({ ...slice, isInPie: slice.isInPie !== toggled.includes(slice.key) }));
  const total = totalSize(current);
  const describe = (slice: Slice, part: string) => {
    if (part !== "percent") return part === "name" ? slice.name : slice.text;
    return slice.isInPie && total > 0 ? formatUnit(Math.round((slice.size / total) * 1000) / 10, "percent") : "–";
  };
  const toggle = (key: string) =>
    setToggled(toggled.includes(key) ? toggled.filter((it) => it !== key) : [...toggled, key]);

  const legend = asObject(panel.options?.["legend"]);
  const listed =
    legend["showLegend"] === false || legend["displayMode"] === "hidden" ? [] : current.filter((it) => it.isInLegend);
  const parts = ["value", "percent"].filter((part) => asTexts(legend["values"]).includes(part));
  const rowPx =
    widest(listed.map((it) => textWidth(it.name + parts.map((part) => describe(it, part)).join("")))) * 12 +
    34 +
    14 * parts.length;

  // The legend goes where it leaves room for the pie, whatever the panel says.
  const isBeside =
    width > height * 2.5 ||
    (legend["placement"] === "right" && width - Math.min(rowPx, 300) > Math.min(height * 0.8, 160));
  const isTable = isBeside || legend["displayMode"] === "table" || (parts.length > 0 && rowPx * 2 > width);
  const rows = Math.ceil(listed.length / (isTable ? 1 : Math.max(1, Math.floor(width / rowPx))));
  const legendPx = isBeside
    ? Math.min(rowPx, Math.max(width * 0.55, width - height - 16))
    : Math.min(rows * LEGEND_ROW_PX, height * 0.5);
  const room = listed.length === 0 ? 0 : legendPx + 8;
  const diameter = Math.max(16, isBeside ? Math.min(width - room, height) : Math.min(width, height - room));

  const shared = { describe, active, onActive };
  const isDonut = panel.options?.["pieType"] === "donut";
  const labels = ["name", "value", "percent"].filter((it) => asTexts(panel.options?.["displayLabels"]).includes(it));
  return (
    <div class="pie-panel" data-beside={isBeside || undefined} style={{ width: `${width}px`, height: `${height}px` }}>
      <Pie {...shared} slices={current} parts={labels} diameter={diameter} hole={isDonut ? DONUT_HOLE : 0} />
      {listed.length > 0 && (
        <ul
          class="pie-legend"
          data-table={isTable || undefined}
          style={{ [isBeside ? "width" : "maxHeight"]: `${legendPx}px` }}
        >
          <LegendRows {...shared} slices={listed} parts={parts} onToggle={toggle} onPickColor={props.onPickColor} />
        </ul>
      )}
      {omitted > 0 && <p class="value-omitted">{omitted.toLocaleString("en")} more values are not counted.</p>}
    </div>
  );
}

function Pie({
  slices,
  describe,
  parts,
  active,
  onActive,
  diameter,
  hole,
}: PieProps & { diameter: number; hole: number }) {
  const radius = diameter / 2 - 2;
  const total = totalSize(slices);
  const fontSize = clamp(radius / 7, 10, 15);
  const summary = (slice: Slice) => `${slice.name}: ${slice.text} (${describe(slice, "percent")})`;
  const drawn = slices.filter(({ isInPie, size }) => isInPie && size > 0);

  let end = 0;
  const wedges = drawn.map((slice) => {
    const start = end;
    const share = slice.size / total;
    end += share;

    // A label is drawn only if it fits both along the slice and across it.
    const lines = parts.map((part) => describe(slice, part));
    const distance = share === 1 && !hole ? 0 : radius * (hole ? (1 + hole) / 2 : 0.62);
    const widthPx = widest(lines.map(textWidth)) * fontSize;
    const neededPx = Math.max(widthPx * 1.1, lines.length * fontSize * 1.3);
    const isFitting =
      share === 1 || (neededPx < share * 2 * Math.PI * distance && widthPx < radius * (hole ? 0.55 : 0.9));
    const { x, y } = pointAt(start + share / 2, distance);
    return (
      <g
        key={slice.key}
        opacity={active === undefined || active === slice.key ? 1 : 0.35}
        onPointerEnter={() => onActive(slice.key)}
      >
        <title>{summary(slice)}</title>
        <path d={wedge(start, end, radius, radius * hole)} fill={slice.color} stroke-width={share === 1 ? 0 : 1.5} />
        {isFitting &&
          lines.map((line, row) => (
            <text key={row} x={x} y={y + (row - lines.length / 2 + 0.8) * fontSize * 1.15} fill={inkOn(slice.color)}>
              {line}
            </text>
          ))}
      </g>
    );
  });
  return (
    <svg
      viewBox={`${-diameter / 2} ${-diameter / 2} ${diameter} ${diameter}`}
      width={diameter}
      height={diameter}
      font-size={fontSize}
      role="img"
      aria-label={drawn.slice(0, 10).map(summary).join(", ") || "All values are zero"}
      onPointerLeave={() => onActive(undefined)}
    >
      {drawn.length === 0 ? <path class="pie-zero" d={wedge(0, 1, radius, radius * DONUT_HOLE)} /> : wedges}
    </svg>
  );
}

function LegendRows({
  slices,
  describe,
  parts,
  active,
  onActive,
  onToggle,
  onPickColor,
}: PieProps & Pick<PanelProps, "onPickColor"> & { onToggle: (key: string) => void }) {
  return (
    <>
      {slices.map((slice) => (
        <li
          key={slice.key}
          data-active={active === slice.key || undefined}
          onPointerEnter={() => onActive(slice.isInPie ? slice.key : undefined)}
          onPointerLeave={() => onActive(undefined)}
        >
          {onPickColor && <ColorButton series={slice} onPick={onPickColor} />}
          <button type="button" aria-pressed={slice.isInPie} title={slice.name} onClick={() => onToggle(slice.key)}>
            {!onPickColor && <i style={{ background: slice.color }} />}
            <span class="value-name">{slice.name}</span>
          </button>
          {parts.map((part) => (
            <span key={part} data-part={part}>
              {describe(slice, part)}
            </span>
          ))}
          {slice.links.length > 0 && <ValueLinks links={slice.links}>Open</ValueLinks>}
        </li>
      ))}
    </>
  );
}

/** Each edge is two arcs, because one arc cannot be a full circle. */
function wedge(start: number, end: number, outer: number, inner: number): string {
  const at = (share: number, radius: number) => Object.values(pointAt(share, radius)).join(" ");
  const arcs = (radius: number, to: number) =>
    [(start + end) / 2, to]
      .map((share) => `A${radius} ${radius} 0 0 ${Number(to === end)} ${at(share, radius)}`)
      .join("");
  return `M${at(start, outer)}${arcs(outer, end)}L${at(end, inner)}${arcs(inner, start)}Z`;
}

function pointAt(share: number, radius: number): { x: number; y: number } {
  const angle = share * 2 * Math.PI;
  return { x: Math.round(radius * Math.sin(angle) * 100) / 100, y: Math.round(-radius * Math.cos(angle) * 100) / 100 };
}
