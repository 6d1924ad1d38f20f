// The parts of the alert pages that are only arithmetic and text.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { load } from "./load.mjs";

const [labels, drafts, charts, names, runbook, signal, format, attention, texts, presets, meaning] = await Promise.all(
  [
    "pages/alerts/labels",
    "pages/alerts/editor/draft",
    "charts/data",
    "charts/series-names",
    "pages/alerts/runbook-file",
    "app/alert-signal",
    "ui/format",
    "pages/fleet/attention",
    "api/alert-text",
    "pages/alerts/editor/presets",
    "pages/alerts/rules/meaning",
  ].map(load),
);

test("alerts are named by what tells them apart", () => {
  const sets = [
    { instance: "a", mount: "/", type: "xfs" },
    { instance: "a", mount: "/var", type: "xfs" },
    { instance: "b", mount: "/" },
    { alertname: "X", site: "east" },
  ];
  assert.deepEqual(names.shortNames(sets), ["a · /", "a · /var", "b", "east"]);
});

test("alerts that share their first labels are named by the others", () => {
  const sets = ["1 1 1 x", "1 1 1 y", "2 2 2 z"].map((values) => ({ instance: "h", ...values.split(" ") }));
  assert.equal(new Set(names.shortNames(sets)).size, 3);
});

test("an alert that its summary does not tell from others shows its labels and its value", () => {
  const alert = (more, summary = "") => ({
    labels: { alertname: "A", instance: "h", job: "node", ...more },
    summary,
    value: "9.3217e+01",
  });
  const cases = [
    [[alert({ queue: "a" }), alert({ queue: "b" })], "queue=a · value 93.22"],
    [[alert({}), alert({ queue: "b" })], 'queue="" · value 93.22'],
    [[alert({ queue: "a" })], "queue=a, job=node · value 93.22"],
    [[alert({ queue: "a" }, "Long"), alert({ queue: "b" }, "Long")], "Long · queue=a · value 93.22"],
    [[alert({ queue: "a" }, "a is long"), alert({ queue: "b" }, "b is long")], "a is long"],
    [[alert({}, "Long"), alert({ instance: "other" }, "Long")], "Long"],
    [[{ labels: { alertname: "A" }, summary: "" }], ""],
  ];
  for (const [listed, wanted] of cases) assert.equal(texts.alertText(listed[0], listed), wanted);
  const values = ["0e+00", "1.234567e+06", "-1.5e-05", "+Inf", "NaN", undefined];
  assert.deepEqual(values.map(texts.valueText), ["0", "1234567", "-0.000015", "+Inf", "NaN", ""]);
});

test("a filter is matchers only once it is whole", () => {
  for (const filter of ["a=b", 'a=~"x\\"y"', '{a="}",b!="c"}'])
    assert.deepEqual(labels.searchFields(filter), { filter });
  for (const q of ["disk full", 'a="b', '{a="b"', null]) assert.deepEqual(labels.searchFields(q), { q });
});

test("only addresses of the web become links", () => {
  for (const address of ["javascript:void(0)", " JavaScript:x", "data:text/html,x", "see the wiki", ""])
    assert.equal(labels.linkTarget(address), null, address);
  assert.equal(labels.linkTarget("https://example.org/a"), "https://example.org/a");
  assert.equal(labels.linkTarget("http://localhost:7800/#/alerts/runbook?name=X"), "#/alerts/runbook?name=X");
});

test("a chart asks for its own series, whatever their labels hold", () => {
  assert.equal(
    labels.narrowed("x # why", [{ __name__: "x", a: '$1"' }]),
    '(x # why\n) and on(a) (label_replace(vector(1),"a","$$1\\"","",""))',
  );
  assert.equal(labels.narrowed("time()", [{}]), "time()");
});

test("a chart keeps gaps and the line that fired, and counts the lines left out", () => {
  const series = Array.from({ length: 10 }, (_, i) => ({
    labels: { instance: `h${i}` },
    times: [10, 30, 40],
    values: [i, -1, Infinity],
  }));
  const { lines, omitted } = charts.chartData(series, { start: 10, step: 10, count: 4 }, [
    { instance: "h9", alertname: "X" },
  ]);
  assert.deepEqual([lines[0], omitted], [{ name: "h9", values: [9, null, -1, null] }, 2]);
});

test("numbers and durations are short at any size", () => {
  assert.deepEqual([0, 93.1234, -0.00042, 1.5e9, 1e-9, NaN, null].map(format.compact), [
    "0",
    "93.12",
    "-0.00042",
    "1.5G",
    "1.0e-9",
    "NaN",
    "–",
  ]);
  assert.deepEqual([-5, 59_600, 3_599_000, 5_400_000, 90_000_000].map(format.duration), [
    "0 s",
    "1 min",
    "1 h",
    "1 h 30 min",
    "1 d 1 h",
  ]);
});

test("a rule of each kind comes out of the form as it went in", () => {
  const threshold = { metric: "m", where: { site: "east" }, below: 0, ends_at: 0.5 };
  const conditions = [
    { threshold },
    { trend: { metric: "m", falls_to: 0, within: "4h", based_on: "1h" } },
    { threshold: { ...threshold, where: ['instance=~"a\\\\.b|c"', 'site!~"x{1,2}, y"'] }, except_hosts: ["d"] },
    { anomaly: { where: { host: "hypervisor" } } },
    { stopped: { service: "nginx", hosts: ["a", "b"] } },
    { stopped: { process: "postgres", hosts: ["a"] } },
    { stopped: { port: "5432", hosts: ["a"] } },
    { anomaly: {} },
    { threshold: { ...threshold, where: { instance: "rack 1, left" } }, except_hosts: ["a,b", "🔥"] },
    { expr: "up", labels: { team: 'a, b="c"' } },
    { anomaly: { metric: "m", held_for: "5m", series: 2, by: "site", share: 0.5 } },
    { combination: { any: [{ threshold }, { expr: "up" }], none: [{ firing: "Y" }], per: ["site", "rack"] } },
    { expr: "up == 0\n", for: "1m", labels: { severity: "page", team: "a" }, annotations: { summary: "s" } },
  ];
  for (const rule of conditions.map((keys) => ({ alert: "X", ...keys })))
    assert.deepEqual(drafts.writtenRule(drafts.draftOf(rule)), rule);
});

test("a rule about a process or a port says what is gone", () => {
  const summaryOf = (stopped) => meaning.defaultSummary({ stopped });
  assert.equal(summaryOf({ process: "postgres" }), "Process postgres is not running");
  assert.equal(summaryOf({ port: 5432 }), "Port 5432 is not open");
});

test("the reason why a rule cannot fire is given once, and first", async () => {
  const { withBlindRules } = await load("pages/alerts/editor/requests");
  const blind = ["A cannot fire: no lines", "B cannot fire: no JSON"];
  assert.deepEqual(withBlindRules(blind, ["noisy", "no lines"]), [...blind, "noisy"]);
});

test("the cause of an alert is looked for around the start of its condition, and not in the future", async () => {
  const { onsetWindow } = await load("pages/alerts/chart-window");
  const minutes = (count) => count * 60_000;
  assert.deepEqual(onsetWindow(minutes(60), minutes(10), minutes(90)), { from: minutes(48.5), to: minutes(55) });
  assert.deepEqual(onsetWindow(minutes(60), 0, minutes(61)), { from: minutes(58.5), to: minutes(61) });
});

test("the form refuses a rule of which it would lose something", () => {
  const rules = [
    { record: "x", expr: "up" },
    { alert: "X", expr: "up", annotations: { dashboard: "d" } },
    { alert: "X", expr: "up", labels: { "a.b": "c" } },
    { alert: "X", combination: { all: [{ combination: { any: [{ expr: "up" }] } }] } },
  ];
  for (const rule of rules) assert.equal(drafts.draftOf(rule), null);
});

test("what is mistyped in the form is named, not guessed", () => {
  for (const [key, typed] of [
    ["limit", "1,5"],
    ["where", "site==east"],
    ["where", "a=b c=d"],
  ]) {
    const draft = drafts.blankDraft();
    draft.condition[key] = typed;
    assert.throws(
      () => drafts.writtenRule(draft),
      ({ message }) => message.includes(typed),
    );
  }
});

test("a percent sign is a unit in a threshold, and hundredths in a share", () => {
  const draft = drafts.blankDraft();
  Object.assign(draft.condition, { limit: "80%", endsAt: " 75 % ", share: "30%" });
  assert.equal(drafts.writtenRule(draft).threshold.above, 80);
  assert.equal(drafts.writtenRule(draft).threshold.ends_at, 75);
  draft.condition.kind = "anomaly";
  assert.equal(drafts.writtenRule(draft).anomaly.share, 0.3);
});

test("a silence's bare words go to the broker, and a known host may have a comma", async () => {
  const { parseSelection } = await load("pages/alerts/silences/selection");
  assert.deepEqual(parseSelection('Disk > 80%\nrack 1, left, büro-pc\n"a=b"\n!db-1\nteam=shop', ["rack 1, left"]), {
    filter: ['instance!="db-1"', 'team="shop"'],
    word: ["Disk > 80%", "rack 1, left", "büro-pc", "a=b"],
  });
});

test("a silence reads a label filter as the other forms do", async () => {
  const { parseSelection } = await load("pages/alerts/silences/selection");
  const cases = [
    ["team='shop'", ['team="shop"'], []],
    ["db-1, team=shop", ['team="shop"'], ["db-1"]],
    ["rack 1, left, team=shop", ['team="shop"'], ["rack 1, left"]],
    ['{team="a,b", rack=~r\\d{1,3}}', ['team="a,b"', 'rack=~"r\\\\d{1,3}"'], []],
  ];
  for (const [typed, filter, word] of cases)
    assert.deepEqual(parseSelection(typed, ["rack 1, left"]), { filter, word }, typed);

  for (const typed of ["severity=critical team=shop", "severity==critical", 'team="shop', "=shop"])
    assert.throws(() => parseSelection(typed, []), /not a label filter/, typed);
});

test("a silence keeps the matchers of an alert, whatever its labels are", async () => {
  const { parseSelection } = await load("pages/alerts/silences/selection");
  const filter = [...labels.matchersOf({ "app id": "'a'", path: 'C:\\new, "b"\n{c=d}', team: "" }), 'app-id!~"a|b"'];
  assert.deepEqual(parseSelection(filter.join("\n"), []), { filter, word: [] });
});

test("a filter on the label host is warned of, unless it also has instance", async () => {
  const { hostLabelWarnings } = await load("pages/alerts/matchers");
  for (const typed of ["host=db-1", "team=a\n{hostname = 'db-1'}", "job=instances, host=db-1"])
    assert.match(hostLabelWarnings(typed).join(), /Use instance=db-1\.$/, typed);
  for (const typed of ["", "host", "vhost=a", 'note="a, host=b"', 'host="a"\ninstance="b"'])
    assert.deepEqual(hostLabelWarnings(typed), [], typed);
});

test("a channel's filter refuses a severity as a bare word", async () => {
  const { newChannel } = await load("pages/alerts/channels/kinds");
  const filterOf = (labels) => newChannel({ name: "a", kind: "webhook", severities: "", labels }, {}).filter;
  assert.throws(() => filterOf("critical"), /use severity=critical\./);
  assert.throws(() => filterOf("db-1, Warning"), /use severity=warning\./);
  assert.throws(() => filterOf("!info"), /use severity!=info\./);

  assert.deepEqual(filterOf("critical-1"), ['instance="critical-1"']);
  for (const typed of ['"critical"', "instance=critical"]) assert.deepEqual(filterOf(typed), ['instance="critical"']);
});

test("the list of channels says how many alerts match no filter", async () => {
  const { sendingWarnings } = await load("pages/alerts/channels/text");
  const warningsOf = (unrouted_alerts, channels = [{}]) => sendingWarnings({ channels, unrouted_alerts });
  assert.match(warningsOf(1).join(), /^1 firing alert matches no channel's filter/);
  assert.match(warningsOf(4).join(), /^4 firing alerts match no channel's filter.* add a channel/);
  assert.deepEqual(warningsOf(0), []);
  assert.deepEqual(warningsOf(4, []), []);
});

test("an edit of a channel keeps what the form does not show", async () => {
  const { draftOfChannel, editedChannel } = await load("pages/alerts/channels/edit");
  const filter = ['severity=~"critical|warning"', 'team="shop"'];
  const stored = {
    name: "a",
    kind: "ntfy",
    settings: { topic: "t", priority: "5" },
    secrets: ["bearer_token"],
    filter,
  };
  const draft = draftOfChannel(stored);
  const edited = (changes) => editedChannel(stored, { draft, typed: stored.settings, removed: [], ...changes });

  assert.deepEqual(edited({}), { name: "a", kind: "ntfy", settings: stored.settings, filter });
  assert.equal(edited({ removed: ["bearer_token"] }).settings.bearer_token, "");
  assert.deepEqual(edited({ draft: { ...draft, labels: "db-1" } }).filter, [filter[0], 'instance="db-1"']);
});

test("a label filter takes bare hosts and every operator", () => {
  const where = (typed, more) => {
    const draft = drafts.blankDraft();
    Object.assign(draft.condition, { where: typed }, more);
    return drafts.writtenRule(draft).threshold.where;
  };
  const cases = [
    ["web-1", { instance: "web-1" }],
    ["büro-pc", { instance: "büro-pc" }],
    ['🔥 db, "a,b"', ['instance=~"🔥 db|a,b"']],
    ["host=web-1", { instance: "web-1" }],
    ["web-1, web-2", ['instance=~"web-1|web-2"']],
    ["!web-1, host != 'web-2'", ['instance!="web-1"', 'instance!="web-2"']],
    ['{site="a,b", rack=~r\\d{1,2}}', ['site="a,b"', 'rack=~"r\\\\d{1,2}"']],
  ];
  for (const [typed, wanted] of cases) assert.deepEqual(where(typed), wanted, typed);
  assert.deepEqual(where("host=web-1", { metric: "from_telegraf" }), { host: "web-1" });
});

test("a rule from the form is described in a sentence", () => {
  const threshold = { metric: "node_load1", above: 4 };
  const cases = [
    [{ threshold, except_hosts: ["a"] }, "Load average is above 4, except on a."],
    [
      { trend: { metric: "m", where: ["site=~e.*"], falls_to: 0, within: "4h" } },
      "m will fall to 0 within 4h where site matches e.*.",
    ],
    [
      { combination: { all: [{ threshold }], none: [{ firing: "Y" }] } },
      "Load average is above 4, unless Y is firing.",
    ],
    [{ absence: { contains: "done", within: "1h" } }, "No log line with “done” has arrived for 1h."],
    [{ expr: "up == 0" }, ""],
  ];
  for (const [rule, wanted] of cases) assert.equal(meaning.describeRule(rule), wanted);
});

test("typed text opens no template action in a default summary", () => {
  assert.doesNotMatch(meaning.defaultSummary({ keyword: { contains: "{{{ x }}" } }), /\{\{/);
});

test("the command line has the presets of the form", () => {
  const shared = JSON.parse(readFileSync(new URL("../../../cli/src/rules/presets.json", import.meta.url)));
  assert.deepEqual(
    shared.map(({ expression, title }) => [expression, title]),
    Object.entries(presets.PRESETS),
  );
});

test("a new alert rings, and an old one that moves up the list does not", () => {
  const summary = (firing, ...starts) => ({
    counts: { firing },
    newest: starts.map((ms) => ({ fingerprint: "f", starts_ms: ms })),
  });
  const rung = (before, after) => signal.arrivals(before, after).map((alert) => alert.starts_ms);
  assert.deepEqual(rung(summary(3, 30, 20), summary(4, 40, 30)), [40]);
  assert.deepEqual(rung(summary(3, 30, 20), summary(2, 20, 10)), []);
  assert.deepEqual(rung(summary(1, 30), summary(2, 30, 10)), [10], "its silence has ended");
});

test("a host with an alert comes after lost ones, and before busy ones", () => {
  const hosts = [
    { instance: "busy", state: "fresh", cpu: 1 },
    { instance: "firing", state: "fresh", urgency: 1 },
    { instance: "lost", state: "lost" },
  ];
  assert.deepEqual(
    hosts.sort(attention.compare).map((host) => host.instance),
    ["lost", "firing", "busy"],
  );
});

test("a comment in a runbook's code is no heading", () => {
  const found = runbook.runbooksOf("# All\n## A\n```sh\n# comment\n```\n### b\ntext");
  assert.deepEqual(
    found.map(({ title }) => title),
    ["A", "b"],
  );
});

test("the result of a delivery names the form's fields, unless the channel has no form", async () => {
  const { explainAnswer } = await load("pages/alerts/channels/kinds");
  const explain = (channel) => explainAnswer("turn off `require_tls`", channel);
  assert.equal(explain({ kind: "email", is_added: true }), "turn off “Require TLS”");
  assert.equal(explain({ kind: "email", is_added: false }), "turn off “require_tls”");
  assert.equal(explain(undefined), "turn off “require_tls”");
});
