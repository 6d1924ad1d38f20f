// URLs: which page each opens, who may see it, and the time that it selects.
import assert from "node:assert/strict";
import { test } from "node:test";
import { load } from "./load.mjs";

const { ROUTES } = await load("app/routes");
const { matchRoute, substituteFor } = await load("app/route-match");
const { alertsLink, hostLink, parseHash } = await load("app/links");
const { parseTimeSelection, timeFields } = await load("app/time-selection");
const { windowOf } = await load("app/time-window");
const { parseSort } = await load("pages/fleet/sort");

const match = (hash) => {
  const { route, params, query } = matchRoute(ROUTES, hash);
  return [route.title, params, String(query)];
};

test("each URL opens its page", () => {
  for (const [hash, ...expected] of [
    ["#/?q=a%3F&sort=-cpu", "Fleet", {}, "q=a%3F&sort=-cpu"],
    ["#/host/a%2Fb%20c?range=1m", "Host", { id: "a/b c" }, "range=1m"],
    ["#/host/%E0%A4%A", "Host", { id: "%E0%A4%A" }, ""],
    ["#/settings", "Settings", {}, ""],
    ["#/cluster", "Cluster", {}, ""],
    ["#/checks/detail?host=a&check=icmp", "Check", {}, "host=a&check=icmp"],
    ["#/checks?state=down", "Checks", {}, "state=down"],
    ["#/alerts", "Alerts", { section: "" }, ""],
    ["#/alerts/?receiver=ops", "Alerts", { section: "" }, "receiver=ops"],
    ["#/alerts/new-rule?rule=a?b", "Alerts", { section: "new-rule" }, "rule=a%3Fb"],
    ["#/silences", "Alerts", { section: "silences" }, ""],
    ["#/silences/new?filter=a%3Db", "Alerts", { section: "silences" }, "filter=a%3Db&new=1"],
    ["#/access", "Account", { section: "" }, ""],
    ["#/access/audit?who=a%26b", "Account", { section: "audit" }, "who=a%26b"],
    ["#/sign-in", "Sign in", { section: "sign-in" }, ""],
    ["#/setup?token=a.b-c_d", "Sign in", { section: "setup" }, "token=a.b-c_d"],
    ["#/local-sign-in?token=a", "Sign in", { section: "local-sign-in" }, "token=a"],
    ["#/trust", "Sign in", { section: "trust" }, ""],
  ])
    assert.deepEqual(match(hash), expected, hash);
});

test("an unknown URL opens the fleet, in its default order", () => {
  for (const hash of ["", "#", "#/nothing", "#/host/", "#/host/a/b", "#/setup/more", "#/silencesx"])
    assert.deepEqual(match(hash), ["Fleet", {}, ""], hash);
  assert.deepEqual(["-cpu", "toString", "--cpu", null].map(parseSort), ["-cpu", "", "", ""]);
});

test("links escape their parts", () => {
  assert.deepEqual(match(hostLink("a/b?c#d")), ["Host", { id: "a/b?c#d" }, ""]);
  assert.equal(alertsLink(""), "#/alerts");
  assert.equal(alertsLink("rules", { rule: "a/b&c" }), "#/alerts/rules?rule=a%2Fb%26c");
});

test("a page that an account may not see is replaced", () => {
  const pages = ["#/", "#/cluster", "#/alerts", "#/alerts/link", "#/access/users", "#/setup", "#/trust"];
  const shown = (identity, read, only = null) =>
    pages
      .map((hash) => substituteFor(matchRoute(ROUTES, hash).route, { identity, may: { read }, only }) ?? "ok")
      .join(" ");

  assert.equal(shown(null, true), "ok ok ok ok ok ok ok");
  assert.equal(shown(null, false), "#/sign-in #/sign-in #/sign-in ok #/sign-in ok ok");
  assert.equal(shown("ann", true), "ok ok ok ok ok #/ ok");
  assert.equal(shown("ann", true, 'team="a"'), "ok #/ ok ok ok #/ ok");
  assert.equal(shown("ann", false), "#/access #/access #/access ok #/access #/access ok");
});

test("a time selection survives its URL", () => {
  for (const selection of [
    { range: "5m", fixed: null },
    { range: "24h", fixed: { from: 1000, to: 61_000 } },
  ])
    assert.deepEqual(parseTimeSelection(parseHash(hostLink("x", timeFields(selection))).query), selection);
});

test("a malformed time selection falls back to the last 5 minutes", () => {
  const queries = "range=0s range=99999d range=1y range= from=5&to=x from=9&to=3 from=-1&to=5 from=1e3&to=9e3";
  for (const query of queries.split(" "))
    assert.deepEqual(parseTimeSelection(new URLSearchParams(query)), { range: "5m", fixed: null }, query);
});

test("a window is ordered and at least 5 s long", () => {
  assert.deepEqual(windowOf(60_000, 0), { from: 0, to: 60_000 });
  assert.deepEqual(windowOf(100_000, 100_010), { from: 97_505, to: 102_505 });
  assert.deepEqual(parseTimeSelection(new URLSearchParams("from=9000&to=10000")).fixed, { from: 7000, to: 12_000 });
});
