// The formats of plain-text lines that the page recognises. A `regexp` stage gives such lines their fields.
//
// Each pattern is valid both in JavaScript and in LogQL. No two formats share the name of a field, so that a name in
// a URL is enough to find its format.

import { quote } from "../../ui/query-editor/tokens";

export type FormatName = keyof typeof LOG_FORMATS;

export interface FormatField {
  source: FormatName;
  name: string;
  /** The number of its values in the lines that were examined. */
  cardinality: number;
}

/** A client chooses its user name, and may put an address there. A greedy match takes the last one, which is sshd's. */
export const LOG_FORMATS = {
  ssh_failed: {
    title: "Failed SSH logins",
    pattern: String.raw`Failed (?:password|publickey|keyboard-interactive\S*) for (?:invalid user )?(?P<failed_user>.*) from (?P<failed_address>\S+) port \d+`,
  },
  // A server that accepts only keys logs no more than this about a failed login.
  ssh_closed: {
    title: "SSH connections without a login",
    pattern: String.raw`(?:Connection (?:closed|reset) by|Disconnected from) (?:authenticating|invalid) user (?P<preauth_user>.*) (?P<preauth_address>\S+) port \d+`,
  },
  access: {
    title: "Access log",
    pattern: String.raw`(?:^| )(?P<access_address>\S+) \S+ \S+ \[\d\d/\w{3}/\d{4}:[^\]]+\] "(?:(?P<access_method>[A-Z]+) (?P<access_path>[^ ?"]+))?(?:[^"\\]|\\.)*" (?P<access_status>\d{3}) \S+(?: "(?P<access_referer>(?:[^"\\]|\\.)*)" "(?P<access_user_agent>(?:[^"\\]|\\.)*)")?`,
  },
};

export const FORMAT_NAMES = Object.keys(LOG_FORMATS) as FormatName[];

/** A browser's regular expressions backtrack, so they get only the start of a long line. */
const EXAMINED_LENGTH_MAX = 1000;

export function isFormat(source: string): source is FormatName {
  return Object.hasOwn(LOG_FORMATS, source);
}

export function formatOfField(name: string): FormatName | undefined {
  return FORMAT_NAMES.find((format) => LOG_FORMATS[format].pattern.includes(`(?P<${name}>`));
}

export function formatStage(format: FormatName): string {
  return ` | regexp ${quote(LOG_FORMATS[format].pattern)}`;
}

/** Returns the fields that the formats find in these lines. */
export function detectFields(lines: string[]): FormatField[] {
  return FORMAT_NAMES.flatMap((source) => {
    const pattern = new RegExp(LOG_FORMATS[source].pattern.replaceAll("(?P<", "(?<"));
    const matches = lines
      .map((line) => pattern.exec(line.slice(0, EXAMINED_LENGTH_MAX))?.groups)
      .filter((groups) => groups !== undefined);
    const valuesOf = (name: string) => new Set(matches.map((groups) => groups[name]).filter(Boolean));
    return Object.keys(matches[0] ?? {})
      .map((name) => ({ source, name, cardinality: valuesOf(name).size }))
      .filter(({ cardinality }) => cardinality > 0);
  });
}
