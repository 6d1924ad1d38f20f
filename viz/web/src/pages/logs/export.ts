// Downloads the whole result of a search, not only the lines on screen.

import { BYTE_ORDER_MARK, download, toCsv } from "../../ui/download";
import { counted } from "../../ui/format";
import { millisecondsOf, printable } from "../../ui/logs/text";
import { toast } from "../../ui/toast";
import { type KeyedLine, loadPage, type PageRequest } from "./requests";

export const EXPORT_FORMATS = { log: "Text", jsonl: "JSON, one object per line", csv: "CSV" };
export const EXPORT_LINES_MAX = 100_000;

export type ExportFormat = keyof typeof EXPORT_FORMATS;

const PAGE_LINES = 2000;
const BYTES_MAX = 100 * 1024 * 1024;

export async function exportLines(
  search: Pick<PageRequest, "query" | "window" | "isOldestFirst">,
  format: ExportFormat,
  signal: AbortSignal,
): Promise<void> {
  let file = new Blob(format === "csv" ? [BYTE_ORDER_MARK, toCsv([["time", "level", "labels", "line"]])] : []);
  let count = 0;
  let after: string | undefined;
  let hasMore = true;
  const warnings = new Set<string>();
  while (hasMore && count < EXPORT_LINES_MAX && file.size < BYTES_MAX) {
    const limit = Math.min(PAGE_LINES, EXPORT_LINES_MAX - count);
    const page = await loadPage({ ...search, after, limit }, signal);
    file = new Blob([file, page.lines.map((line) => formatLine(line, format)).join("")]);
    count += page.lines.length;
    after = page.lines.at(-1)?.key;
    hasMore = page.hasMore && after !== undefined;
    for (const warning of page.warnings) warnings.add(`Warning: ${warning}`);
  }

  download(`logs.${format}`, file);
  const rest = hasMore ? ["The rest is over the limit; use a shorter range, or strobe logs."] : [];
  toast([`Downloaded ${counted(count, "line")}.`, ...rest, ...warnings].join(" "));
}

/** Text and CSV may end up in a terminal, so their control characters are escaped. */
function formatLine({ timeNs, text, labels, fields }: KeyedLine, format: ExportFormat): string {
  const time = new Date(millisecondsOf(timeNs)).toISOString().replace("Z", `${timeNs.slice(-6)}Z`);
  if (format === "jsonl") return `${JSON.stringify({ time, labels, fields, line: text })}\n`;

  const marked = `${fields["strobe_gap"] ? "[gap] " : ""}${text}${fields["strobe_truncated"] ? " [truncated]" : ""}`;
  if (format === "csv") return toCsv([[time, fields["detected_level"], JSON.stringify(labels), printable(marked)]]);
  const head = [time, labels["instance"], labels["service_name"]].filter(Boolean).join(" ");
  return `${printable(`${head}: ${marked}`)}\n`;
}
