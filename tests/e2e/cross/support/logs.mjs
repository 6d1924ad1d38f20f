// Reads a broker's logs through its Loki API.

import assert from "node:assert/strict";
import { until } from "../../../../viz/web/test/process-kit.mjs";
import { postForm } from "../../prometheus3/support/client.mjs";

const LINES_MAX = 5000;

/** Returns the entries of the last hour, oldest first. `labels` includes the structured metadata. */
export async function logEntries(broker, query) {
  const nowS = Math.floor(Date.now() / 1000);
  const fields = { query, start: nowS - 3600, end: nowS + 60, limit: LINES_MAX, direction: "forward" };
  const { status, body } = await postForm(broker, "/loki/api/v1/query_range", fields);
  assert.equal(status, 200, body);

  const entries = JSON.parse(body).data.result.flatMap(({ stream, values }) =>
    values.map(([timeNs, line]) => ({ timeNs: BigInt(timeNs), line, labels: stream })),
  );
  assert.ok(entries.length < LINES_MAX, `${query} has too many lines`);
  return entries.sort((first, second) => Number(first.timeNs - second.timeNs));
}

/** Waits for a line that contains `text`, and returns all entries of the query. */
export const untilLine = (broker, query, text) =>
  until(`${query} has "${text}"`, async () => {
    const entries = await logEntries(broker, query);
    return entries.some(({ line }) => line.includes(text)) && entries;
  });

export const linesOf = (entries) => entries.map(({ line }) => line);
