// The logic of the query editor, the query builder and log search.

import assert from "node:assert/strict";
import { test } from "node:test";
import { load } from "./load.mjs";
import { seededRandom } from "./random.mjs";

const { tokenize, isLogql, isLogQuery, ALL_STREAMS } = await load("ui/query-editor/tokens");
const { locateError, checkableText } = await load("ui/query-editor/error-position");
const { positionAt } = await load("ui/query-editor/logql-position");
const { highlightsOf, splitMatches } = await load("ui/logs/highlight");
const { printable, indentJson } = await load("ui/logs/text");
const { buildQuery } = await load("pages/logs/search");
const { formatFilter, parseFilter } = await load("pages/logs/filters");
const { mergeArrivals } = await load("pages/logs/line-order");
const builder = await load("pages/explore/builder-query");
const { logRows, commonLabels } = await load("charts/panels/logs-rows");

const PIECES = [..."{}()[]|=~!,\"'`\\#$ \n😀", "json", "a", "5m", "by", "rate"];
const randomText = (random, limit) => Array.from({ length: random.below(limit) }, () => random.pick(PIECES)).join("");

test("tokens cover every character but spaces, and no text makes the readers throw", () => {
  const random = seededRandom(1);
  for (let i = 0; i < 3000; i++) {
    const text = randomText(random, 14);
    const covered = tokenize(text).map(({ from, to }) => text.slice(from, to));
    assert.equal(covered.join("").replace(/\s/g, ""), text.replace(/\s/g, ""), text);
    assert.ok((positionAt(text)?.from ?? 0) <= text.length, text);
    assert.equal(checkableText(text)?.length ?? text.length, text.length, text);
    builder.fromPromql(text);
    highlightsOf(buildQuery(text, [{ source: "label", name: "a", value: text, isNegated: false }]));
  }
});

test("LogQL is told from words, and log queries from metric queries", () => {
  for (const text of ['{a="b"}', "{a=b", 'sum(rate({a="b"}[1m]))', '# note\n{a="b"}']) assert.ok(isLogql(text), text);
  for (const text of ['{"id":1', "f(x)", "out of memory", ""]) assert.ok(!isLogql(text), text);
  assert.deepEqual(['# a\n({a="b"})', 'rate({a="b"}[1m])'].map(isLogQuery), [true, false]);
});

test("an error is placed on the token that the broker names", () => {
  const marked = (query, error) => query.slice(locateError(query, error).from, locateError(query, error).to);
  assert.equal(marked('{a="😀😀😀"} | b', "parse error at line 1, col 11: x"), "|");
  assert.equal(marked('{a="b"}\n |~ "("', "parse error at line 2, col 2: x"), "|~");
  assert.equal(marked('{a="b"', "parse error at line 1, col 7: x"), '"b"');
  assert.equal(marked("1 + rate(a)", "1:5: parse error: x"), "rate");
  assert.equal(locateError("a", "Strobe is not responding."), null);
});

test("a query with a dashboard variable is checked only if that is a duration or in a string", () => {
  assert.equal(checkableText('rate(a{b="$c"}[$__range])'), 'rate(a{b="$c"}[1m      ])');
  assert.equal(checkableText("topk($count, a)"), null);
});

test("completion knows what is expected at the cursor", () => {
  const narrowed = '{service_name=~".+",a="b"}';
  for (const [before, expected] of [
    ["{ap", { kind: "label", selector: null, from: 1 }],
    ['{a="b", ', { kind: "label", selector: narrowed, from: 8 }],
    ['{a="b", c=~"x', { kind: "label value", name: "c", selector: narrowed, from: 12 }],
    ['{a="b"} | js', { kind: "stage", query: '{a="b"}', from: 10 }],
    ['{a="b"} | json | c="', { kind: "field value", name: "c", query: '{a="b"} | json', from: 20 }],
    ['rate({a="b"} | logfmt | unwrap ', { kind: "field", query: '{a="b"} | logfmt', from: 31 }],
    ["sum(cou", { kind: "function", from: 4 }],
    ["sum by (", { kind: "label", selector: null, from: 8 }],
    ['rate({a="b"}[', { kind: "duration", from: 13 }],
    ['{a="b"} |= "js', null],
    ['{a="b"} | json != "', null],
    ['{a="b"', null],
    ['{a="b"} # | js', null],
  ])
    assert.deepEqual(positionAt(before), expected, before);
});

test("words become line filters", () => {
  for (const [words, stages] of [
    ["", ""],
    ["a.b 404", ' |~ "(?i)a\\\\.b" |= "404"'],
    ['"no route" -debug -1', ' |~ "(?i)no route" !~ "(?i)debug" != "1"'],
    ['-/healthz -10.0.0.7 -"1 2"', ' !~ "(?i)/healthz" != "10.0.0.7" != "1 2"'],
    ['"-1" --force -> -', ' |= "-1" |~ "(?i)--force" |= "->" |= "-"'],
    ['{"1":2', ' |= "{\\"1\\":2"'],
    ["| json", " | json"],
  ])
    assert.equal(buildQuery(words, []), ALL_STREAMS + stages);
});

test("filters go into the selector and after the pipeline, past strings and comments", () => {
  const filters = ['label:app=x"y', "logfmt:status!=200", "field:id=a=b"].map(parseFilter);
  assert.deepEqual(filters.map(formatFilter), ['label:app=x"y', "logfmt:status!=200", "field:id=a=b"]);
  assert.equal(
    buildQuery('{a="}"} |= "#" # note', filters),
    '{a="}", app="x\\"y"} |= "#" | logfmt | status!="200" | id="a=b"',
  );
  assert.equal(parseFilter("label:a} or {c=d"), null);
});

test("only what the filters require is highlighted", () => {
  const highlights = highlightsOf('{a="x"} |= "ü." or "z" != "x" or "y" |~ `(?i)t\\d+`');
  const parts = splitMatches("üa ü. x y z T12", highlights);
  assert.deepEqual(
    parts.filter((part) => part.isMatch).map((part) => part.text),
    ["ü.", "z", "T12"],
  );
  assert.equal(parts.map((part) => part.text).join(""), "üa ü. x y z T12");
});

test("a pattern that could backtrack for long gets no highlight", () => {
  for (const regex of ["(a+)+b", "(a|aa)*b", "a*a*a*b", `${"a?".repeat(30)}b`, `${"(a|a)".repeat(30)}b`, "("])
    assert.deepEqual(highlightsOf(`{a="b"} |~ \`${regex}\``), [], regex);
});

test("colours are removed, and other control characters are escaped", () => {
  assert.equal(printable("\x1b[1;31ma\x1b[0m\x1b[2J\r\x9b\u202e\tb\n"), "a\\x1b[2J\\x0d\\x9b\\u202e\tb\n");
});

test("indenting JSON keeps long numbers and strings as they are", () => {
  const indented = '{\n  "id": 12345678901234567890,\n  "a": [\n    "{, }",\n    {}\n  ]\n}';
  assert.equal(indentJson('{"id":12345678901234567890, "a":["{, }",{}]}'), indented);
  assert.equal(indentJson("{a,b}"), "{a,b}");
});

test("lines that arrive late or twice leave the list an unbroken start of the result", () => {
  const random = seededRandom(2);
  const all = [];
  for (const time of [1000, 999])
    for (const source of ["10", "f"]) for (let end = 12; end > 0; end--) all.push({ key: `${time}.${source}.${end}` });

  for (let round = 0; round < 200; round++) {
    const stored = new Set();
    let run = { lines: [], hasMore: false };
    for (let poll = 0; poll < 8; poll++) {
      const arrived = Array.from({ length: random.below(8) }, () => random.pick(all));
      for (const line of arrived) stored.add(line);
      run = mergeArrivals(run, arrived, poll < 4 ? 5 : 15);

      assert.deepEqual(run.lines, all.filter((line) => stored.has(line)).slice(0, run.lines.length));
      assert.equal(run.hasMore, stored.size > run.lines.length);
    }
  }
});

test("the builder reads back every query that it writes", () => {
  const random = seededRandom(3);
  for (let i = 0; i < 1000; i++) {
    const matcher = () => ({
      name: "a",
      operator: random.pick(Object.keys(builder.OPERATORS)),
      value: randomText(random, 5),
    });
    const text = builder.toPromql({
      metric: random.pick(["up", "a:b_total", "rate"]),
      matchers: Array.from({ length: random.below(3) }, matcher),
      calculation: random.pick(Object.keys(builder.CALCULATIONS)),
      window: random.pick(Object.keys(builder.WINDOWS)),
      aggregation: random.pick(Object.keys(builder.AGGREGATIONS)),
      groupBy: random.pick(["", "job", "job instance"]),
    });
    assert.equal(builder.toPromql(builder.fromPromql(text) ?? builder.BLANK_QUERY), text);
  }
});

test("the builder declines what it would change", () => {
  for (const text of ["a / b", "irate(a[5m])", "a offset 1h", "sum without (b) (a)", "a[5m]", "a{b}"])
    assert.equal(builder.fromPromql(text), null, text);
  assert.deepEqual(builder.fromPromql(""), builder.BLANK_QUERY);
});

test("the logs panel orders lines and counts consecutive duplicates", () => {
  const line = (timeNs, text, pod) => ({ timeNs, text, labels: { app: "a", pod }, fields: {} });
  const lines = [line("10", "took 2", "x"), line("10", "took 1", "x"), line("8", "b", "x"), line("9", "took 1", "y")];
  const shown = (...options) => logRows(lines, ...options).map(({ line, count }) => `${count} ${line.text}`);
  assert.deepEqual(shown(true, "none"), ["1 b", "1 took 1", "1 took 1", "1 took 2"]);
  assert.deepEqual(shown(false, "exact"), ["1 took 2", "2 took 1", "1 b"]);
  assert.deepEqual(shown(false, "numbers"), ["3 took 2", "1 b"]);
  assert.deepEqual(commonLabels(lines), { app: "a" });
});
