// The forms' parsers, against the table of cases that they share with the commands. Null means refused.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { load } from "./load.mjs";

const { number, parseLabels, printLabels } = await load("pages/alerts/editor/values");
const { parseMatchers, quotedMatcher } = await load("pages/alerts/matchers");
const { blankDraft, draftOf, writtenRule } = await load("pages/alerts/editor/draft");
const { parseLink } = await load("ui/typed-link");

const CASES = JSON.parse(readFileSync(new URL("../../../tests/fixtures/typed-values.json", import.meta.url), "utf8"));
const PARSERS = {
  percentage: number,
  link: (typed) => parseLink(typed)?.href ?? null,
  labels: parseLabels,
  filter: (typed) => parseMatchers(typed).map(quotedMatcher),
};

for (const [kind, cases] of Object.entries(CASES)) {
  test(`forms read the shared cases of the kind "${kind}"`, () => {
    const results = cases.map(([typed]) => [typed, parseOrNull(PARSERS[kind], typed)]);
    assert.deepEqual(results, cases);
  });
}

test("a doubled sign or a missing comma does not become part of a value", () => {
  for (const typed of ["team==shop", "team=shop env=prod", "team=shop;env=prod"]) {
    assert.throws(() => parseLabels(typed), /not a label=value pair/, typed);
    assert.throws(() => parseMatchers(typed), /not a label filter/, typed);
  }
});

test("a link without a scheme must begin with a host", () => {
  for (const typed of ["https//x.example", "a@example.com"]) assert.equal(parseLink(typed), null, typed);
  for (const typed of ["x.example/@a", "x.example//a", "https://a@x.example"]) assert.ok(parseLink(typed), typed);
});

test("words are no link, although Chromium's URL parser accepts spaces in a host", (t) => {
  t.mock.method(globalThis, "URL", function chromiumUrl() {
    return { protocol: "https:", hostname: "see%20the%20wiki" };
  });
  assert.equal(parseLink("see the wiki"), null);
});

test("printed labels are read back unchanged", () => {
  const labels = { a: "", b: "'x'", c: "x, y=z", d: "~x", e: 'say "x"' };
  assert.deepEqual(parseLabels(printLabels(labels)), labels);
});

test("a runbook's link gets a scheme, unless it is a template or one of Strobe's pages", () => {
  const ruleWith = (runbook) => {
    const draft = blankDraft();
    return writtenRule({ ...draft, texts: { ...draft.texts, runbook } });
  };
  assert.equal(ruleWith("wiki.example.com/x").annotations.runbook_url, "https://wiki.example.com/x");
  for (const typed of ["/#/alerts/runbook?name=A", "{{ $externalURL }}/x", "https://wiki.example.com"])
    assert.equal(ruleWith(typed).annotations.runbook_url, typed);

  // A stored rule whose link has no scheme still opens in the form.
  assert.notEqual(draftOf({ ...ruleWith(""), annotations: { runbook_url: "wiki.example.com/x" } }), null);
});

/** A parser refuses with a plain `Error`. Any other exception is a fault. */
function parseOrNull(parse, typed) {
  try {
    return parse(typed);
  } catch (error) {
    if (error.constructor !== Error) throw error;
    return null;
  }
}
