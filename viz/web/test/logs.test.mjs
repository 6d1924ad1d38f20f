// The logic of the Logs page: its filters, its time buckets and its panels.

import assert from "node:assert/strict";
import { test } from "node:test";
import { load } from "./load.mjs";
import { seededRandom } from "./random.mjs";

const { formatFilter, parseFilter, patternFilter, withFilter, withToggledValue } = await load("pages/logs/filters");
const { buildQuery } = await load("pages/logs/search");
const { bucketsOf, runsOf } = await load("pages/logs/buckets");
const { withoutExpired } = await load("pages/logs/line-order");
const { countPanel } = await load("pages/logs/panels");

const filtersOf = (...texts) => texts.map(parseFilter);

test("values of one name are alternatives, but never widen the page's own labels", () => {
  const filters = filtersOf("label:host=a.b", "field:level=warn", "label:host=c", "field:level=error", "field:id!=1");
  assert.equal(buildQuery('{host="c"}', filters), '{host="c", host=~"a\\\\.b|c"} | level=~"warn|error" | id!="1"');
});

test("a parsed field is found by both parsers, also if its name is taken", () => {
  const query = buildQuery('{a="b"}', filtersOf("parsed:a_extracted=1", "parsed:json!=2"));
  assert.match(query, / \| json \|.* \| logfmt a_extracted, a, json \| a_extracted="1" \| \(json!="2"\)$/);
});

test("a click on a value toggles it, and Show only ends the choice of others", () => {
  const [warn, error, notWarn] = filtersOf("field:level=warn", "field:level=error", "field:level!=warn");
  assert.deepEqual(withToggledValue([warn], error), [warn, error]);
  assert.deepEqual(withToggledValue([warn, error], warn), [error]);
  assert.deepEqual(withToggledValue([notWarn], warn), [warn]);
  assert.deepEqual(withFilter([warn], error), [error]);
  assert.deepEqual(withFilter([warn, error], notWarn), [error, notWarn]);
});

test("a pattern with a scope survives the URL, and a malformed one is ignored", () => {
  const scope = { service: 'a"=', except: ["<_>\nb"] };
  const filter = { source: "pattern", name: "pattern", value: "<_>", isNegated: true, scope };
  assert.deepEqual(parseFilter(formatFilter(filter)), filter);
  for (const json of ["", "{}", '["a"]', '["a",1]']) assert.equal(parseFilter(`pattern:scoped=${json}`), null, json);
});

test("hiding a pattern spares a narrower one that is hidden already, so that it can return", () => {
  const row = { pattern: "job <_> done", service_name: "cron", narrower: [], matches_other_services: false };
  const scopeAfter = (hidden) => patternFilter(row, true, filtersOf(`pattern:pattern!=${hidden}`)).scope;
  assert.deepEqual(scopeAfter("job <_> is not done"), { service: "cron", except: ["job <_> is not done"] });
  assert.equal(scopeAfter("job <_> failed"), undefined);
});

test("the runs of buckets cover exactly the selected window, and no step crosses the edge of a bar", (t) => {
  const random = seededRandom(1);
  let nowMs = 0;
  t.mock.method(Date, "now", () => nowMs);
  for (let i = 0; i < 2000; i++) {
    nowMs = 1_800_000_000_000 + random.below(1000) * random.pick([1, 60_000]);
    const seconds = 5 + random.below(4000);
    const fixed = random.pick([null, { from: nowMs - seconds * 1000 - random.below(3), to: nowMs }]);
    const buckets = bucketsOf({ range: `${seconds}s`, fixed });

    let end = fixed?.from ?? nowMs - seconds * 1000;
    for (const { from, to, stepMs } of runsOf(buckets)) {
      assert.equal(from, end);
      const barOf = (ms) => Math.floor((ms - buckets.from) / buckets.stepMs);
      for (; end < to; end += stepMs) assert.equal(barOf(end), barOf(end + stepMs - 1));
    }
    assert.equal(end, nowMs);
  }
});

test("lines leave a live list when the range leaves them behind", () => {
  const run = { lines: [5, 4, 3], hasMore: true };
  const since = (start) => withoutExpired(run, (time) => time < start);
  assert.deepEqual(since(4), { lines: [5, 4], hasMore: false });
  assert.equal(since(3), run);
});

test("what a search looks for does not become a dashboard's variable", () => {
  const { text } = countPanel('{a="$host"} |= `[[b]] \\$c` |~ "d$"').queries[0];
  assert.ok(text.includes(String.raw`{a="\x24host"} |= "\x5b[b]] \\\x24c" |~ "d$"`), text);
  assert.ok(text.includes("[$__auto]"), text);
});
