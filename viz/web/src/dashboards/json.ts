// Reads dashboard JSON, in which any field may be missing or have the wrong type.

import type { JsonObject } from "./model";

export function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function asObject(value: unknown): JsonObject {
  return isObject(value) ? value : {};
}

export function asObjects(value: unknown): JsonObject[] {
  return Array.isArray(value) ? value.filter(isObject) : [];
}

export function asText(value: unknown): string {
  return ["string", "number", "boolean"].includes(typeof value) ? String(value) : "";
}

/** A single value counts as a list of one. */
export function asTexts(value: unknown): string[] {
  return value === undefined || value === null ? [] : [value].flat().map(asText);
}

export function asNumber(value: unknown): number | undefined {
  const text = asText(value).trim();
  return text !== "" && Number.isFinite(Number(text)) ? Number(text) : undefined;
}

/** Looks up a name that a user chose, which may be one like `constructor`. */
export function lookUp<T>(table: Readonly<Record<string, T>> | undefined, name: string): T | undefined {
  return table && Object.hasOwn(table, name) ? table[name] : undefined;
}

/** The order of an object's fields does not matter, and an undefined field counts as absent. */
export function isSameJson(first: unknown, second: unknown): boolean {
  if (first === second) return true;
  if (Array.isArray(first) && Array.isArray(second))
    return first.length === second.length && first.every((item, index) => isSameJson(item, second[index]));
  if (!isObject(first) || !isObject(second)) return false;
  return Object.keys({ ...first, ...second }).every((name) => isSameJson(lookUp(first, name), lookUp(second, name)));
}
