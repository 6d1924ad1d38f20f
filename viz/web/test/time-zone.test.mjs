// Times in a zone other than the browser's, around changes to and from daylight saving time.

import assert from "node:assert/strict";
import test from "node:test";
import { load } from "./load.mjs";

process.env.TZ = "Asia/Tokyo";
Object.defineProperty(globalThis, "localStorage", { value: { getItem: () => "Europe/Berlin" } });
const { parseTime } = await load("dashboards/time-range");
const { formatDate } = await load("charts/fields/dates");
const { validZone } = await load("app/time-zone");

test("dates and rounding follow the chosen zone", () => {
  const cases = [
    ["now/d", false, "2026-03-28T23:00:00.000Z"],
    ["now/d", true, "2026-03-29T21:59:59.999Z"],
    ["now-1d", false, "2026-03-28T13:00:00.000Z"],
    ["now/M", true, "2026-03-31T21:59:59.999Z"],
    ["2026-03-29 02:30", false, "2026-03-29T01:30:00.000Z"],
    ["2026-10-25 02:30", false, "2026-10-25T00:30:00.000Z"],
    ["2026-07-01T12:00:00-04:00", false, "2026-07-01T16:00:00.000Z"],
  ];
  for (const [text, isEnd, expected] of cases)
    assert.equal(new Date(parseTime(text, Date.parse("2026-03-29T12:00Z"), isEnd)).toJSON(), expected, text);
  assert.equal(parseTime("2026-13-45 99:00", 0), null);
});

test("a repeated hour is told apart by its offset", () => {
  assert.equal(formatDate(Date.parse("2026-10-25T00:30Z"), "HH:mm Z"), "02:30 +02:00");
  assert.equal(formatDate(Date.parse("2026-10-25T01:30Z"), "HH:mm Z"), "02:30 +01:00");
});

test("a dashboard's zone counts only if it names one", () => {
  for (const zone of [undefined, 5, "", "browser", "default", "Mars/Olympus"]) assert.equal(validZone(zone), "");
  assert.equal(validZone("utc"), "UTC");
});
