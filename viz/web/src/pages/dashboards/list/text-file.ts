// Reads a file that the user has chosen as text.

/** The file is UTF-8, unless a byte order mark says UTF-16. Any other encoding is an error. */
export async function readTextFile(file: File): Promise<string> {
  const bytes = new Uint8Array(await file.arrayBuffer());

  // FileReader would read the mark itself, but it replaces invalid bytes without a sign of failure.
  const encoding = BYTE_ORDER_MARKS[bytes.subarray(0, 2).join()] ?? "UTF-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const [validStart = ""] = new TextDecoder(encoding).decode(bytes).split("\ufffd", 1);
    const line = validStart.split("\n").length;
    throw new Error(`Cannot read ${file.name}: line ${line} is not valid ${encoding}. Save the file as UTF-8.`);
  }
}

const BYTE_ORDER_MARKS: Record<string, string> = { "255,254": "UTF-16LE", "254,255": "UTF-16BE" };
