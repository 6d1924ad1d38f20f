// The Checks page without a browser: its order, its days, percentages and outages, and the mapping of its form.
import assert from "node:assert/strict";
import { test } from "node:test";
import { load } from "./load.mjs";

process.env.TZ = "Europe/Berlin";
const { labelTexts, selectChecks, stateNote, timeLeftText, uptimeText, DAY_MS } = await load("pages/checks/listing");
const { previousMonth, recentDays, rangesOf, totalShare } = await load("pages/checks/detail/uptime");
const { findOutages } = await load("pages/checks/detail/outages");
const { cellSeconds } = await load("pages/checks/recent");
const { loadDownSince } = await load("pages/checks/down-since");
const { checkText } = await load("pages/checks/job-name");
const { NEW_DRAFT, cloneDraft, draftOf, findDuplicate, requestOf, splitDraft } = await load("pages/checks/draft");

const listed = (instance, check, more) => ({ instance, check, options: {}, labels: {}, state: "up", ...more });
const request = (fields) => requestOf({ ...NEW_DRAFT, ...fields });

test("failing checks come first, then certificates that need renewal", () => {
  const checks = [
    listed("a", "icmp", { state: "paused" }),
    listed("b10", "tls:1", { certificate_expires_s: 86_400, certificate_warns_s: 1, labels: { team: "shop" } }),
    listed("b9", "icmp"),
    listed("c", "tls:1", { certificate_expires_s: 6 * 86_400, certificate_warns_s: -1 }),
    listed("d", "icmp", { state: "failing" }),
    listed("e", "tcp:1", { state: "down", reason: "connection refused" }),
  ];
  const names = (state, words) => selectChecks(checks, { state, words }, 0).map(({ instance }) => instance);
  assert.deepEqual(names("", ""), ["e", "d", "c", "b9", "b10", "a"]);
  assert.deepEqual(names("", "Refused tcp"), ["e"]);
  assert.deepEqual(names("up", "icmp"), ["b9"]);
  assert.deepEqual(names("", "team=shop"), ["b10"]);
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
    [{ url: "localhost:8443/a%20b#top", name: "shop" }, "shop https://localhost:8443/a%20b"],
    [{ url: "example.com/?next=http://a" }, "example.com https://example.com/?next=http://a"],
    [{ url: "http://Büro-PC:8080" }, "büro-pc http://xn--bro-pc-3ya:8080/"],
    [{ kind: "job", job: "Nightly backup", every: "1 day" }, "Nightly backup job:Nightly backup"],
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

test("pasted sites are told apart, and one URL stays whole", () => {
  const sites = (url) => splitDraft({ ...NEW_DRAFT, url }).map((draft) => requestOf(draft).check);
  for (const url of [
    "a.org b.org",
    "a.org,b.org,",
    "a.org ; b.org\n a.org",
    "https://a.org/,https://b.org/",
    "https://a.org/https://b.org/",
    "https://a.orghttps://b.org",
  ])
    assert.deepEqual(sites(url), ["https://a.org/", "https://b.org/"], url);
  for (const url of ["https://a.org/x,y.png", "https://a.org/?u=http://b,http://c", "https://a.org/web/https://b.org/"])
    assert.deepEqual(sites(url), [url]);
  assert.throws(() => sites("a.org/my page"), /“page” is not a URL/);
  assert.throws(() => request({ url: "a.org b.org" }), /one URL/);
});

test("a clone has no pin, and a job's clone has a name of its own", () => {
  const site = listed("a", "https://a/", { options: { pin: "ab", status: "200" } });
  assert.deepEqual(requestOf(cloneDraft(site)).options, { status: "200" });
  const job = listed("dump", "job:dump", { options: { every: "1d" } });
  assert.deepEqual(requestOf(cloneDraft(job)), { host: "dump copy", check: "job:dump copy", options: { every: "1d" } });
});

test("last month is the calendar month in the page's time zone", () => {
  const days = previousMonth(recentDays(Date.parse("2026-12-31T23:30:00Z")));
  assert.equal(days[0].startMs, Date.parse("2026-11-30T23:00:00Z"));
  assert.equal(days.at(-1).endMs, Date.parse("2026-12-31T23:00:00Z"));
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

test("editing keeps the pin, the schedule and the check's own labels", () => {
  const pin = "ab".repeat(32);
  for (const [check, own] of [
    ["https://a/", { pin }],
    ["https:1/", { pin }],
    ["tls:1", { pin }],
    ["tcp:1", {}],
    ["job:1", { every: "1d", grace: "2h" }],
    ["job:a", { cron: "0 2 * * 1,3", zone: "Asia/Tokyo" }],
  ]) {
    const options = { ...own, labels: "env=prod,team=shop" };
    const edited = listed("a", check, { options, labels: { of_host: "1" } });
    assert.deepEqual(requestOf(draftOf(edited), edited), { host: "a", check, options });
  }
});

test("a job needs a name and sends only the chosen schedule", () => {
  const job = { kind: "job", job: " backup ", every: "1d", cron: "0 2 * * *", zone: "UTC" };
  assert.deepEqual(request(job), { host: "backup", check: "job:backup", options: { every: "1d" } });
  assert.deepEqual(request({ ...job, schedule: "cron" }).options, { cron: "0 2 * * *", zone: "UTC" });
  assert.throws(() => request({ ...job, job: "a grace=1s" }), /name/);
  assert.throws(() => request({ ...job, every: " " }), /schedule/);
});

test("a job with a host is shown by its typed name, which an edit keeps", () => {
  const title = "Büro%2C 100%252C %22A%22";
  const options = { every: "1d", labels: `env=prod,job_title=${title}` };
  const job = listed("db-1", "job:B-ro-629cc1", { options, labels: { env: "prod", job_title: title } });
  assert.equal(checkText(job), 'job:Büro, 100%2C "A"');
  assert.deepEqual(labelTexts(job), ["env=prod"]);
  assert.deepEqual(selectChecks([job], { state: "", words: "büro" }, 0), [job]);

  assert.equal(draftOf(job).labels, "env=prod");
  assert.deepEqual(requestOf(draftOf(job), job), { host: "db-1", check: job.check, options });
  assert.equal(findDuplicate([job], requestOf(draftOf(job))), job);
  assert.deepEqual(requestOf(cloneDraft(job)).options, { every: "1d", labels: "env=prod" });
});

test("a job without a host is shown and cloned by its typed name", () => {
  const job = listed("Büro Sicherung", "job:B-ro-Sicherung-629cc1", { options: { every: "1d" } });
  assert.equal(checkText(job), "job:Büro Sicherung");
  assert.equal(requestOf(draftOf(job), job).check, job.check);
  assert.equal(requestOf(cloneDraft(job)).host, "Büro Sicherung copy");
});

test("a job is found again by its title", () => {
  const jobs = [listed("db-1", "job:Nightly-backup"), listed("büro", "job:b-ro-0a1b2c")];
  const found = (job, host) => findDuplicate(jobs, request({ kind: "job", job, host, every: "1d" }));
  assert.equal(found("Nightly backup", "db-1"), jobs[0]);
  assert.equal(found("büro", ""), jobs[1]);
  assert.equal(found("Weekly backup", "db-1"), undefined);
});

test("labels and fingerprints may be typed with spaces", () => {
  assert.deepEqual(request({ url: "a", pin: "AB:CD: EF", labels: " a=b, c=d e," }).options, {
    pin: "abcdef",
    labels: "a=b,c=d e",
  });
});

test("the note on a state tells a pause from a retired machine, and a new job from a silent check", () => {
  for (const [fields, expected] of [
    [{ state: "paused", is_paused: true }, ""],
    [{ state: "paused" }, "the machine is retired"],
    [{ state: "unknown" }, "no recent result"],
    [{ state: "unknown", job: {} }, "waiting for the first run"],
    [{ job: { last_run_ms: 1000 } }, "last run 9 s ago"],
    [{ reason: "exit code 1", job: { running_since_ms: 8000 } }, "exit code 1 · started 2 s ago"],
  ])
    assert.equal(stateNote(listed("a", "b", fields), 10_000), expected);
});

test("a cell of the recent results spans about one interval", () => {
  for (const [options, expected] of [
    [{}, 30],
    [{ interval: "1s500ms" }, 30],
    [{ interval: "1m30s" }, 300],
    [{ every: "1w" }, 86_400],
    [{ cron: "*/15 * * * *" }, 900],
    [{ cron: "5 * * * *" }, 3600],
    [{ cron: "30 2 * * *" }, 86_400],
  ])
    assert.equal(cellSeconds({ options }), expected, JSON.stringify(options));
});

test("an outage lasts from a failure to the next success, or to a gap in the results", () => {
  for (const [points, expected] of [
    [{ 10: 1, 40: 1 }, []],
    [{ 10: 1, 40: 0, 70: 0, 100: 1, 130: 0 }, ["120-130 open", "30-90"]],
    [{ 10: 0.8, 20: 0, 30: 0.7, 40: 1 }, ["8-23"]],
    [{ 10: 1, 20: 0.9, 30: 1 }, ["19-20"]],
    [{ 10: 0, 1000: 0, 2000: 1 }, ["990-1000 open", "0-10 open"]],
  ]) {
    const outages = findOutages({ times: Object.keys(points).map(Number), values: Object.values(points) }, [], 10);
    assert.deepEqual(
      outages.map(({ fromMs, toMs, isOpen }) => `${fromMs / 1000}-${toMs / 1000}${isOpen ? " open" : ""}`),
      expected,
    );
  }
});

test("an outage has its own reasons in order, without the caveats of successes", () => {
  const reasons = Object.entries({ refused: [3, 5], timeout: [2, 3], redirect: [1, 2] }).map(([reason, times]) => ({
    labels: { reason },
    times,
  }));
  const outages = findOutages({ times: [1, 2, 3, 4, 5], values: [1, 0.5, 0, 1, 0] }, reasons, 1);
  assert.deepEqual(
    outages.map((outage) => outage.reasons),
    [["refused"], ["timeout", "refused"]],
  );
});

test("a check is down since the first failure after its last success", async (t) => {
  const nowS = 1_800_001_800;
  t.mock.method(Date, "now", () => nowS * 1000);

  // The samples are given by their age in seconds, and lie in the middle of that second.
  const downFor = async (samples) => {
    t.mock.method(globalThis, "fetch", async (_, { body }) => {
      const [start, end, step] = ["start", "end", "step"].map((name) => Number(body.get(name)));
      const maxima = new Map();
      for (const [age, value] of Object.entries(samples).reverse()) {
        const time = Math.ceil((nowS - age + 0.5) / step) * step;
        if (time >= start && time <= end) maxima.set(time, Math.max(value, maxima.get(time) ?? 0));
      }
      return Response.json({ data: { result: [{ metric: {}, values: [...maxima] }] } });
    });
    const { atMs, isEarlier } = await loadDownSince(listed("a", "icmp"));
    return isEarlier ? "longer" : nowS - atMs / 1000;
  };
  assert.equal(await downFor({ 120: 0, 90: 1, 60: 0, 30: 0 }), 60);
  assert.equal(await downFor({ 900000: 1, 500000: 0, 30: 0 }), 500_000);
  assert.equal(await downFor({ 60: 0, 30: 0 }), 60);
  assert.equal(await downFor({ [90 * 86_400]: 0, 30: 0 }), "longer");
  await assert.rejects(downFor({ 30: 1 }), /No failure/);
});
