// The widths of a table's columns. They are fixed, because only some of the rows are in the page.

import { asNumber } from "../../../dashboards/json";
import { displayValue } from "../../fields/display";
import { clamp, textWidth, widest } from "../values/fit-text";
import type { Column } from "./columns";

const FONT_PX = 13;
const SAMPLED_ROWS = 30;
const CONTENT_PX_MAX = 420;
const GAUGE_PX = 44;
const NARROWING_MAX = 0.12;
/** Widths change in steps, so that live values do not make the columns tremble. */
const STEP_PX = 12;

/** Columns without a width of their own get what their content needs, and share the rest. */
export function columnWidths(columns: Column[], availablePx: number, footer: string[][] = []): number[] {
  const fixed = columns.map(({ field }) => asNumber(field.config.custom?.["width"]) || undefined);
  const needed = columns.map((column, index) =>
    clamp(fixed[index] ?? neededWidth(column, footer[index] ?? []), 24, 2000),
  );
  const sparePx = availablePx - needed.reduce((sum, width) => sum + width, 0);
  const flexibleCount = fixed.filter((width) => width === undefined).length;

  // The estimates are generous, so a table that nearly fits is narrowed instead of scrolling.
  if (sparePx < -NARROWING_MAX * availablePx) return needed;
  if (sparePx <= 0) return needed.map((width) => (width * availablePx) / (availablePx - sparePx));
  if (flexibleCount === 0) return needed.map((width) => width + sparePx / columns.length);
  return needed.map((width, index) => (fixed[index] === undefined ? width + sparePx / flexibleCount : width));
}

function neededWidth(column: Column, footerLines: string[]): number {
  const { field, name, cell, isFilterable, isWrapped } = column;
  const headerPx = textWidth(name) * FONT_PX + (isFilterable ? 50 : 28);
  const contentPx = contentWidth(column) + 20 + (cell["type"] === "gauge" || column.points ? GAUGE_PX : 0);

  // A total is longer than the values above it. It must stay whole even in a table that is narrowed.
  const footerPx = (widest(footerLines.map((line) => textWidth(line))) * FONT_PX + 20) / (1 - NARROWING_MAX);
  const widthPx = Math.min(isWrapped ? 240 : CONTENT_PX_MAX, Math.max(headerPx, contentPx, footerPx));
  return Math.max(asNumber(field.config.custom?.["minWidth"]) ?? 50, Math.ceil(widthPx / STEP_PX) * STEP_PX);
}

/** The widest text among rows from all over the table. */
export function contentWidth({ field }: Column): number {
  const stride = Math.ceil(field.values.length / SAMPLED_ROWS);
  const widths: number[] = [];
  for (let row = 0; row < field.values.length; row += stride)
    widths.push(textWidth(displayValue(field.values[row], field).text));
  return widest(widths) * FONT_PX;
}
