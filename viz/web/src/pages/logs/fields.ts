// Finds the labels and fields of a search, or of one line. Both decide here how a filter will find a field again.

import { post } from "../../api/client";
import type { TimeWindow } from "../../app/time-window";
import { type DetectedField, postCompatible } from "../../ui/query-editor/lookups";
import { quote } from "../../ui/query-editor/tokens";
import type { FieldName, FieldSource, LogFilter } from "./filters";
import { detectFields, formatStage } from "./formats";
import { bounds, type KeyedLine, loadPage } from "./requests";
import { buildQuery, selectorOf } from "./search";

export interface Facet extends FieldName {
  cardinality: number;
}

export interface FieldValue extends FieldName {
  value: string;
}

/** The fields are taken from this many of the newest lines. */
const SAMPLE_LINES = 200;
/** A line is found again by its stream, its time and this many characters. */
const LINE_START_LENGTH = 2000;
/** Lines that agree in all of these are rare, unless they are equal. */
const SIMILAR_LINES_MAX = 20;

export async function loadFacets(query: string, window: TimeWindow, signal: AbortSignal): Promise<Facet[]> {
  const [{ detectedLabels = [] }, fields, { lines }] = await Promise.all([
    postCompatible<{ detectedLabels?: DetectedField[] }>(
      "/loki/api/v1/detected_labels",
      { query: selectorOf(query), ...bounds(window) },
      signal,
    ),
    loadDetected({ query, ...bounds(window), line_limit: SAMPLE_LINES }, signal),
    loadPage({ query, window, isOldestFirst: false, limit: SAMPLE_LINES }, signal),
  ]);

  const labels = detectedLabels.map(({ label, cardinality }): Facet => ({ source: "label", name: label, cardinality }));
  const texts = lines.map(({ text }) => text);
  return [...labels.filter(({ name }) => isOffered(name)), ...fieldFacets(fields, texts)];
}

/** The fields in a line's text. `base` is the search without its clicked filters, whose parsers may go away. */
export async function loadLineFields(line: KeyedLine, base: string, signal: AbortSignal): Promise<FieldValue[]> {
  const labels = Object.entries(line.stream).map(
    ([name, value]): LogFilter => ({ source: "label", name, value, isNegated: false }),
  );

  // The broker has the original bytes in place of U+FFFD, and a cut must not split a character.
  const start = /^[^\ufffd\p{Surrogate}]*/u.exec(line.text.slice(0, LINE_START_LENGTH))![0];
  const query = `${buildQuery(base, labels)} |= ${quote(start)}`;
  const time = { start: line.timeNs, end: String(BigInt(line.timeNs) + 1n) };
  const formats = [...new Set(detectFields([line.text]).map(({ source }) => formatStage(source)))];
  const parsers = `${formats.join("")} | ${line.text.trimStart().startsWith("{") ? "json" : "logfmt"}`;
  const [fields, { lines }] = await Promise.all([
    loadDetected({ query, ...time, line_limit: SIMILAR_LINES_MAX }, signal),
    post("/api/strobe/v1/logs/lines", { query: query + parsers, ...time, limit: SIMILAR_LINES_MAX }, signal),
  ]);

  const found = lines.find(({ key }) => key === line.key) ?? lines.find((other) => other.line === line.text);
  const values = new Map(Object.entries(found?.parsed ?? {}));
  return fieldFacets(fields, [line.text]).flatMap(({ source, name }) => {
    const value = values.get(name);
    return value ? [{ source, name, value }] : [];
  });
}

async function loadDetected(params: Record<string, string | number>, signal: AbortSignal): Promise<DetectedField[]> {
  type Response = { fields?: DetectedField[] };
  return (await postCompatible<Response>("/loki/api/v1/detected_fields", params, signal)).fields ?? [];
}

/** Joins the fields that the broker has detected in some lines with those of the formats. */
function fieldFacets(detected: DetectedField[], texts: string[]): Facet[] {
  // Once a filter has put a format's stage into the query, the broker reports its fields too.
  const recognised = detectFields(texts);
  const others = detected.filter(({ label }) => isOffered(label) && !recognised.some(({ name }) => name === label));

  // The parser of these lines says nothing about that of others, so a filter runs both.
  const sourceOf = ({ parsers }: DetectedField): FieldSource => (parsers ? "parsed" : "field");
  const facetOf = (field: DetectedField) => ({
    source: sourceOf(field),
    name: field.label,
    cardinality: field.cardinality,
  });
  return [...recognised, ...others.map(facetOf)];
}

function isOffered(name: string): boolean {
  return !name.startsWith("__");
}
