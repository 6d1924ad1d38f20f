// The Checks page without a browser: its order, its days and percentages, and the mapping of its form.
import assert from "node:assert/strict";
import { test } from "node:test";
import { load } from "./load.mjs";

process.env.TZ = "Europe/Berlin";
const { selectChecks, timeLeftText, DAY_MS } = await load("pages/checks/listing");
const { recentDays, rangesOf, totalShare, uptimeText } = await load("pages/checks/uptime");
const { NEW_DRAFT, draftOf, findDuplicate, requestOf } = await load("pages/checks/draft");

const listed = (instance, check, more) => ({ instance, check, options: {}, state: "up", ...more });
const request = (fields) => requestOf({ ...NEW_DRAFT, ...fields });

test("failing checks come first, then certificates that expire within 7 days", () => {
  const checks = [
    listed("a", "icmp", { state: "paused" }),
    listed("b10", "tls:1", { certificate_expires_s: 8 * 86_400 }),
    listed("b9", "icmp"),
    listed("c", "tls:1", { certificate_expires_s: 6 * 86_400 }),
    listed("d", "icmp", { state: "failing" }),
    listed("e", "tcp:1", { state: "down", reason: "connection refused" }),
  ];
  const names = (state, words) => selectChecks(checks, { state, words }, 0).map(({ instance }) => instance);
  assert.deepEqual(names("", ""), ["e", "d", "c", "b9", "b10", "a"]);
  assert.deepEqual(names("", "Refused tcp"), ["e"]);
  assert.deepEqual(names("up", "icmp"), ["b9"]);
});

test("the time until a certificate expires is rounded down", () => {
  assert.deepEqual([-1, 1, 1.9 * DAY_MS].map(timeLeftText), ["expired", "under 1 day", "1 day"]);
});

test("days follow the time zone through a change of its clocks", () => {
  const days = recentDays(Date.parse("2026-04-10T22:30:00Z"));
  assert.equal(days.length, 90);
  assert.equal(days.at(-1).startMs, Date.parse("2026-04-10T22:00:00Z"));

  const runs = rangesOf(days).map(({ start, end, step }) => `${(end - start) / step + 1} of ${step / 3600} h`);
  assert.deepEqual(runs, ["76 of 24 h", "1 of 23 h", "13 of 24 h"]);
});

test("uptime weighs days by their samples, and is 100 % only without a failure", () => {
  const text = (...days) => uptimeText(totalShare(days.map(([samples, share]) => ({ samples, share }))));
  assert.equal(text([999, 1], [1, 0], [0, 1]), "99.90 %");
  assert.equal(text([7_000_000, 1], [1, 0]), "99.99 %");
  assert.equal(text([100, 0.29]), "29.00 %");
  assert.equal(text([4, 1], [0, 1]), "100 %");
  assert.equal(text([0, 1]), "no data");
});

test("the form writes a check as the broker lists it", () => {
  for (const [fields, expected] of [
    [{ url: " Example.com " }, "example.com https://example.com/"],
    [{ url: "localhost:8443/a b#top", name: "shop" }, "shop https://localhost:8443/a%20b"],
    [{ url: "example.com/?next=http://a" }, "example.com https://example.com/?next=http://a"],
    [{ url: "HTTP://[::1]:80" }, "::1 http://[::1]/"],
    [{ kind: "icmp", host: "a", port: "1" }, "a icmp"],
    [{ kind: "tls", host: "a", port: "0993" }, "a tls:993"],
    [{ kind: "https", host: "a", path: "b status=500" }, "a https:443/b%20status=500"],
    [{ kind: "dns", host: "a", lookup: "example.com" }, "a dns:53/example.com"],
  ]) {
    const { host, check } = request(fields);
    assert.equal(`${host} ${check}`, expected);
  }
});

test("the form refuses what is not a URL or a port", () => {
  for (const url of ["ftp://a/", "https:/a", "tcp:22", "https:443/", "a b", "https://"])
    assert.throws(() => request({ url }), /URL/, url);
  for (const port of ["0", "65536", "1/a"]) assert.throws(() => request({ kind: "tcp", port }), /65535/, port);
});

test("only the options of the chosen kind are sent", () => {
  const fields = { url: "a", host: "a", text: " b", redirects: "0", timeout: " 1s" };
  assert.deepEqual(request(fields).options, { text: " b", redirects: "0", timeout: "1s" });
  assert.deepEqual(request({ ...fields, kind: "tls" }).options, { timeout: "1s" });
  assert.deepEqual(request({ ...fields, kind: "http" }).options, {});
});

test("saving an unchanged form changes nothing", () => {
  for (const check of ["https://a/b|c^d", "http://b/", "https:1/b?c", "http:1//b", "dns:53/b.c", "icmp", "quic:1"]) {
    const edited = listed("a", check);
    const saved = requestOf(draftOf(edited), edited);
    assert.deepEqual(saved, { host: "a", check, options: {} });
    assert.equal(findDuplicate([edited], saved, edited), undefined);
    assert.equal(findDuplicate([edited], requestOf(draftOf(edited))), edited);
  }
  assert.equal(draftOf(listed("a", "script:b")), null);
});
