// Saves data from the page as a file.

export type CsvCell = string | number | boolean | null | undefined;

/** Without it, Excel reads a CSV file in the system's legacy encoding. */
export const BYTE_ORDER_MARK = "\ufeff";

/** The browser reads the blob after the click has returned. */
const REVOKE_DELAY_MS = 60_000;

export function download(name: string, blob: Blob): void {
  const anchor = document.createElement("a");
  anchor.href = URL.createObjectURL(blob);
  anchor.download = name.replace(/[\\/:*?"<>|\p{Cc}]+/gu, "_");
  anchor.click();
  setTimeout(() => URL.revokeObjectURL(anchor.href), REVOKE_DELAY_MS);
}

/** RFC 4180. Text that a spreadsheet would run as a formula gets a leading apostrophe. */
export function toCsv(rows: readonly (readonly CsvCell[])[]): string {
  return rows.map((row) => `${row.map(csvCell).join(",")}\r\n`).join("");
}

function csvCell(cell: CsvCell): string {
  const text = String(cell ?? "");
  if (/^-?\d+(\.\d+)?(e[+-]?\d+)?$/.test(text)) return text;

  // In some locales a spreadsheet splits at semicolons or tabs, so a formula can begin after one too.
  const inert = text.replace(/(^|[;\t\r\n])(?=[ "]*[=+\-@])|^(?=[\t\r])/g, "$1'");
  return /[",;\t\r\n]/.test(inert) ? `"${inert.replaceAll('"', '""')}"` : inert;
}
