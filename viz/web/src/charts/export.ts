// Saves a panel as a picture, and its data as CSV.

import { displayName } from "../dashboards/field-names";
import type { Field, FieldValue, Frame } from "../dashboards/frame";
import { BYTE_ORDER_MARK, type CsvCell, download, toCsv } from "../ui/download";
import { snapshot } from "./snapshot";

/** Elements with the attribute `data-no-export` are left out. */
export async function exportPng(element: HTMLElement, name: string): Promise<void> {
  const blob = await new Promise<Blob | null>((resolve) => snapshot(element).toBlob(resolve));
  if (!blob) throw new Error("The panel is too large to save as a picture.");
  download(`${name || "chart"}.png`, blob);
}

export function exportCsv(frames: readonly Frame[], name: string): void {
  download(
    `${name || "chart"}.csv`,
    new Blob([BYTE_ORDER_MARK, toCsv(csvRows(frames))], { type: "text/csv;charset=utf-8" }),
  );
}

/** Time series are joined into one table by time. Other frames follow each other. Numbers have no units. */
export function csvRows(frames: readonly Frame[]): CsvCell[][] {
  const header = (frame: Frame) => frame.fields.map((field) => displayName(field, frame, frames));
  if (frames.length < 2 || !frames.every(isTimeSeries)) {
    return frames.flatMap((frame, index) => [
      ...(index > 0 ? [[]] : []),
      header(frame),
      ...(frame.fields[0]?.values ?? []).map((_, row) => frame.fields.map((field) => cell(field, field.values[row]))),
    ]);
  }

  const names = frames.flatMap((frame) => header(frame).slice(1));
  const rows = new Map<number, CsvCell[]>();
  let column = 0;
  for (const { fields } of frames) {
    const [time, ...others] = fields;
    for (const { values } of others) {
      column += 1;
      (time!.values as number[]).forEach((ms, row) => {
        if (!rows.has(ms)) rows.set(ms, [cell(time!, ms), ...names.map(() => null)]);
        rows.get(ms)![column] = values[row];
      });
    }
  }
  return [["Time", ...names], ...[...rows].sort(([a], [b]) => a - b).map(([, row]) => row)];
}

function isTimeSeries({ kind, fields: [time, ...others] }: Frame): boolean {
  const hasUniqueTimes = time?.type === "time" && new Set(time.values).size === time.values.length;
  return kind !== "heatmap-cells" && hasUniqueTimes && others.every(({ type }) => type === "number");
}

function cell({ type }: Field, value: FieldValue | undefined): CsvCell {
  return type === "time" && typeof value === "number" ? new Date(value).toJSON() : value;
}
