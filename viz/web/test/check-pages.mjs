// The Checks page, against a real Strobe that checks sites on loopback.
// With STROBE_SCREENS=FOLDER, it saves screenshots.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import {
  BEFORE_SIGN_IN,
  confirm,
  field,
  fill,
  follow,
  isOn,
  press,
  sees,
  signIn,
  startGuardedStrobe,
} from "./access-kit.mjs";
import { checkAccessibility, launch, untilFitsWidth, visitPage } from "./browser-kit.mjs";
import { notifyOfFailedSite } from "./first-notification.mjs";
import { temporaryDir } from "./process-kit.mjs";
import { startStrobe, until } from "./strobe-kit.mjs";

const MARKUP = `<img src=x> "(a|b)\\`;
const CURL_TOO_MANY_REDIRECTS = 47;
const DAY_MS = 86_400_000;
/** In this zone it is about noon, so that no test runs across midnight. The sign of `Etc` zones is reversed. */
const HOURS_AFTER_NOON = new Date().getUTCHours() - 12;
const NOON_ZONE = `Etc/GMT${HOURS_AFTER_NOON < 0 ? "" : "+"}${HOURS_AFTER_NOON}`;

let kit;
let strobe;
let plain;
let secure;
let secondHop;
let firstNotification;

before(async () => {
  const dir = temporaryDir();
  plain = await listen(createServer(respond));
  const certificate = makeCertificate(dir);
  secure = await listen(createTlsServer(certificate, respond));
  secondHop = await listen(createTlsServer(certificate, respond));

  const credentials = join(dir, "credentials.yml");
  writeFileSync(credentials, JSON.stringify([{ hosts: ["127.0.0.1"], tls_config: { ca_file: "ca" } }]));
  const settings = {
    check_credentials: credentials,
    check_interval: "1s",
    check_timeout: "50s",
    checks: `tcp:${plain.port}`,
  };
  const args = Object.entries(settings).flatMap(([name, value]) => ["--set", `broker.${name}=${value}`]);
  strobe = await startGuardedStrobe({ args });
  await strobe.addUser("olga", "operator");
  await strobe.addUser("vera", "viewer");
  kit = await launch();

  // It mostly waits for the default rule, so it runs beside the other tests. The last one reports its outcome.
  firstNotification = notifyOfFailedSite(kit.browser, `http://${plain.address}/broken`);
  firstNotification.catch(() => {});
});

after(async () => {
  await kit?.close();
  await firstNotification?.catch(() => {});
  await strobe?.stop();
  plain?.stop();
  secure?.stop();
  secondHop?.stop();
});

test("an operator adds, edits and removes checks", () =>
  visit("olga", "#/checks", async (page) => {
    const dialog = page.getByRole("dialog");
    const url = `https://${secure.address}/`;
    const refusal = (hasText) => dialog.locator(".form-error", { hasText }).waitFor();
    await sees(page, "No checks yet");

    await press(page, "Add check");
    await field(dialog, "URL").and(page.locator(":focus")).waitFor();
    await fill(dialog, { URL: secure.address, "Text in the body": MARKUP, "Expected status": "fine" });
    await press(dialog, "Add");
    await refusal(/status.*200-299/);
    await fill(dialog, { "Expected status": "200" });
    await screenshot(page, "form");
    await checkAccessibility(page, "dialog");
    await confirm(page, "Add");
    await row(page, url, MARKUP, /Up.*100 %.*\d m?s/).waitFor();

    // A new certificate needs no renewal, however short its life.
    await row(page, url, "4 days").waitFor();
    assert.equal(await row(page, url).locator(".tag[data-tone=warn]").count(), 0);

    await press(page, "Add check");
    await fill(dialog, { URL: `HTTPS://${secure.address}#top` });
    await page.keyboard.press("Enter");
    await refusal("already has the check");
    assert.deepEqual(await listed(), [`127.0.0.1 ${url} status,text`]);

    await field(dialog, "Kind").selectOption("tcp");
    await field(dialog, "Timeout").waitFor({ state: "detached" });
    await field(dialog, "Kind").selectOption("tls");
    await fill(dialog, { Host: "127.0.0.1", Port: String(secure.port), Timeout: "55s" });
    assert.equal(await field(dialog, "Expected status").count(), 0);
    await confirm(page, "Add");

    await press(page, `Edit ${url} of 127.0.0.1`);
    assert.equal(await field(dialog, "Text in the body").inputValue(), MARKUP);
    await fill(dialog, { URL: `${url}broken`, "Text in the body": "" });
    await confirm(page, "Save");
    await press(page, `Edit ${url}broken of 127.0.0.1`);
    await fill(dialog, { Name: "shop" });
    await confirm(page, "Save");
    await row(page, "shop", "status 503").waitFor();
    assert.deepEqual(await listed(), [`127.0.0.1 tls:${secure.port} timeout`, `shop ${url}broken status`]);

    for (const subject of [`${url}broken of shop`, `tls:${secure.port} of 127.0.0.1`]) {
      await press(page, `Remove ${subject}`);
      await confirm(page, "Remove");
    }
    await sees(page, "No checks yet");
  }));

test("pasted sites become a check each, and a clone has the options of its original", () =>
  visit("olga", "#/checks", async (page) => {
    const dialog = page.getByRole("dialog");
    const [a, b, c] = ["a", "b", "c"].map((path) => `http://${plain.address}/${path}`);
    await press(page, "Add check");
    await field(dialog, "URL").focus();
    await page.keyboard.insertText(`${a}\n${b},${a}\n`);
    await fill(dialog, { Interval: "1 day", Labels: 'team="shop"' });
    await dialog.getByText("2 sites").waitFor();
    await screenshot(page, "sites");
    await confirm(page, "Add");

    await press(page, `Clone ${b} of 127.0.0.1`);
    await fill(dialog, { URL: `${b} ${c}` });
    await confirm(page, "Add");
    await page.locator(".toast", { hasText: "Added 1 check. Skipped 1 duplicate." }).waitFor();
    const added = (await strobe.get("checks")).map(({ check, options }) => [check, options]).sort();
    assert.deepEqual(
      added,
      [a, b, c].map((url) => [url, { interval: "1d", labels: "team=shop" }]),
    );
    for (const url of [a, b, c]) await strobe.command("checks", "remove", url);
  }));

test("a viewer gets from the fleet's problems to states, recent results and uptime", async () => {
  const healthy = `https://${secure.address}/?a=(1)`;
  const broken = `http://${plain.address}/broken`;
  const pastSamples = (daysAgo, count, failures) =>
    Array.from({ length: count }, (_, at) => [Date.now() - daysAgo * DAY_MS + at * 1000, Number(at >= failures)]);
  await strobe.write({ __name__: "strobe_check_up", job: "strobe-check", instance: MARKUP, check: healthy }, [
    ...pastSamples(5, 1, 1),
    ...pastSamples(3, 1000, 1),
    ...pastSamples(2, 999, 0),
  ]);
  await strobe.command("checks", "add", healthy, "--host", MARKUP);
  await strobe.command("checks", "add", broken, "--host", MARKUP);
  await strobe.command("hosts", "add", "router", "--address", "127.0.0.1", "--check", `http:${plain.port}/moved`);
  await until("all have a verdict", async () => {
    const states = (await strobe.get("checks")).map(({ state }) => state);
    return states.sort().join() === "down,up,up,up";
  });
  await strobe.write({ __name__: "probe_success", job: "blackbox", instance: "other" }, [[Date.now() - 5000, 0]]);

  await visit("vera", "#/", async (page) => {
    const problems = page.getByRole("list", { name: "Problems" });
    await problems.getByRole("link", { name: "1 probe down" }).waitFor();
    await follow(problems, "1 check down");
    await row(page, MARKUP, /Down since .* status 503.*0\.00 %/).waitFor();
    assert.equal(await row(page).count(), 1);

    await page.getByRole("combobox", { name: "State" }).selectOption("");
    await row(page, "router", /Up .*redirect/).waitFor();
    await row(page, "router", "broker.checks").waitFor();
    assert.match(await row(page).first().textContent(), /Down/);
    assert.equal(await page.locator("main").getByRole("button").count(), 0);

    await row(page, healthy)
      .getByRole("img", { name: /of 30 s, 0 with failures/ })
      .waitFor();
    await row(page, broken).locator(".result-bar [data-tone=alarm]").first().waitFor();
    await checkLayouts(page, "list");

    // The mean of the days would be 75 %.
    await row(page, healthy).getByRole("link").click();
    await card(page, "Uptime", /Today100 %.*90 days99\.9\d %/).waitFor();
    const days = await page
      .locator(".result-bar i")
      .evaluateAll((cells) => cells.map(({ dataset, title }) => `${dataset.tone}${title.slice(11)}`));
    const blank = "quiet no data";
    assert.deepEqual(days, ["alarm 0.00 %", blank, "warn 99.90 %", "good 100 %", blank, "good 100 %"]);
    assert.equal(await page.locator(".sheets-head").getByRole("button").count(), 0);

    const stat = (title) => page.locator(".panel-card", { has: page.getByText(title, { exact: true }) });
    await page.goto(`${strobe.url}/#/d/built-in:probes?range=5m`);
    for (const check of [healthy, broken]) await stat("Duration").getByText(check).waitFor();
  });
});

test("a limited account sees the outages, latency and certificates of its check", async () => {
  const check = `https://${secure.address}/elsewhere`;
  const labels = { job: "strobe-check", instance: "shop.example.com", check };

  // The last 2 days have a result each minute. There was an outage of 30 minutes, and another began 20 minutes ago.
  const startMs = Math.floor(Date.now() / 60_000) * 60_000 - 2 * DAY_MS + 500;
  const minutes = (from, to, valueAt) =>
    Array.from({ length: to - from }, (_, at) => [startMs + (from + at) * 60_000, valueAt(from + at)]);
  const isUp = (minute) => minute < 1000 || (minute >= 1030 && minute < 2860);
  const write = (__name__, samples, more) => strobe.write({ __name__, ...labels, ...more }, samples);
  await write(
    "strobe_check_up",
    minutes(0, 2880, (minute) => Number(isUp(minute))),
  );
  await write(
    "strobe_check_duration_seconds",
    minutes(0, 2880, (minute) => 0.08 + (minute % 37) / 1000),
  );
  await write(
    "strobe_check_reason",
    minutes(1000, 1030, () => 1),
    { reason: "connection refused" },
  );
  await strobe.command("checks", "add", check, "--host", labels.instance, "--label", "team=shop");
  await strobe.addUser("sam", "viewer", { only: 'team="shop"' });

  await visit("sam", "#/checks", async (page) => {
    await row(page, "team=shop", /Down since .*\(2\d min\).*9\d\.\d\d %/).waitFor();
    assert.equal(await row(page).count(), 1);

    await row(page).getByRole("link").click();
    await card(page, "Outages", /2\d min ongoing.*status 503.*30 min connection refused/).waitFor();
    for (const { address } of [secure, secondHop]) await card(page, "Certificates", address).waitFor();
    await page.locator(".legend", { hasText: /maximum over 1\d min/ }).waitFor();
    await checkLayouts(page, "detail");

    await card(page, "Outages").getByRole("link").last().click();
    await card(page, "Outages", /:00\s*30 min connection refused1 outage/).waitFor();
    await press(page, "Back to live");
    await card(page, "Outages", "2 outages").waitFor();

    await page.goto(`${strobe.url}/#/checks/detail?host=router&check=tcp:${plain.port}`);
    await sees(page, "No such check");
  });
});

test("an operator pins a refused certificate, and an edit keeps the pin, the labels and a pause", async (t) => {
  const certificate = makeCertificate(temporaryDir());
  const untrusted = await listen(createTlsServer(certificate, respond));
  t.after(untrusted.stop);
  const fingerprint = new X509Certificate(certificate.cert).fingerprint256;
  const url = `https://${untrusted.address}/administration/storage/healthcheck?verbose=true&component=database`;
  await strobe.command("checks", "add", url, "--host=nas", "--status=200", "--label=team=it");

  await visit("olga", "#/checks", async (page) => {
    const dialog = page.getByRole("dialog");
    await row(page, url, "Down since").waitFor();
    await checkLayouts(page, "refused", async () =>
      assert.deepEqual(await row(page, url).locator("code").evaluate(brokenWords), []),
    );
    await press(page, `Pin certificate of ${url} of nas`);
    assert.equal((await dialog.locator("pre").first().textContent()).replaceAll("\n", ""), fingerprint);
    await checkLayouts(page, "pin");
    await confirm(page, "Pin");
    await row(page, url, /pinned certificate.*Up/).waitFor();

    await press(page, `Pause ${url} of nas`);
    await row(page, url, "Paused").getByRole("link").click();
    await isOn(page, `nas: ${untrusted.address}/administration/storage/healthcheck`);
    await press(page, `Edit ${url} of nas`);
    await fill(dialog, { Timeout: "40s" });
    await checkLayouts(page, "edit");
    await confirm(page, "Save");
    await card(page, "Summary", /Paused.*timeout 40s/).waitFor();
    const { options } = (await strobe.get("checks")).find(({ instance }) => instance === "nas");
    const pin = fingerprint.replaceAll(":", "").toLowerCase();
    assert.deepEqual(options, { status: "200", timeout: "40s", labels: "team=it", pin });
    await press(page, `Resume ${url} of nas`);
    await card(page, "Summary", /^Up/).waitFor();
    await card(page, "Certificates", untrusted.address).waitFor();
    await checkLayouts(page, "pinned");

    await press(page, `Edit ${url} of nas`);
    await fill(dialog, { Name: "storage" });
    await confirm(page, "Save");
    await press(page, `Remove ${url} of storage`);
    await confirm(page, "Remove");
    await isOn(page, "Checks");
  });
});

test("an operator adds a job, sees its URL once, and replaces it", () =>
  visit("olga", "#/checks", async (page) => {
    const dialog = page.getByRole("dialog");
    const ping = async (url) => (await fetch(url, { method: "HEAD" })).status;
    const takeUrl = async () => {
      const url = (await dialog.getByText(/^curl .* -o \/dev\/null /).textContent()).split(" ").at(-1);
      await confirm(page, "Close");
      assert.ok(!(await page.content()).includes(url));
      return url;
    };

    await press(page, "Add check");
    await field(dialog, "Kind").selectOption("job");
    await fill(dialog, { Name: "Nightly backup", "Runs every": "1 day", Labels: "team=db, env=prod" });
    await checkLayouts(page, "job-form");
    await press(dialog, "Add");
    await sees(page, "shown only once");
    await checkLayouts(page, "job-url");
    const url = await takeUrl();
    await row(page, "job:Nightly backup", "team=db", "waiting for the first run").getByRole("link").click();
    await card(page, "Summary", /every 1d · grace 1h.*never.*Next run due.*in (1 d|23 h)/).waitFor();
    await isOn(page, "Nightly backup");

    await ping(`${url}/start`);
    await sees(page, "Running since");
    await fetch(`${url}/3`, { method: "POST", body: `dump failed:\n${MARKUP}` });
    await card(page, "Last message", `dump failed: ${MARKUP}`).waitFor();
    await card(page, "Summary", /Down since.*exit code 3/).waitFor();
    await card(page, "Outages", /ongoing.*exit code 3/).waitFor();

    await press(page, "Edit job:Nightly backup of Nightly backup");
    await field(dialog, "Cron expression").check();
    assert.equal(
      await field(dialog, "Time zone").inputValue(),
      await page.evaluate(() => Intl.DateTimeFormat().resolvedOptions().timeZone),
    );
    await field(dialog, "Time zone").selectOption("Europe/Berlin");
    await fill(dialog, { Expression: "30 2 * * *" });
    await screenshot(page, "cron-form");
    await confirm(page, "Save");
    assert.equal(await ping(url), 200);
    await card(page, "Summary", /^Up.*“30 2 \* \* \*” in Europe\/Berlin.*team=db/).waitFor();
    await checkLayouts(page, "job");

    await press(page, "New URL");
    await press(dialog, "Replace");
    assert.equal(await ping(await takeUrl()), 200);
    assert.equal(await ping(url), 404);
  }));

test("the page of a host's job is titled with the job, and names the host", async (t) => {
  await strobe.command("checks", "add", "job:vacuum", "--host", "db-1", "--every", "1d");
  t.after(() => strobe.command("checks", "remove", "job:vacuum", "--host", "db-1"));
  await visit("vera", "#/checks/detail?host=db-1&check=job:vacuum", async (page) => {
    await card(page, "Summary", /Host\s*db-1/).waitFor();
    await isOn(page, "vacuum");
  });
});

test("a job's printed commands record a run with the default certificate, and fail on a redirect", async (t) => {
  const own = await startStrobe({ args: ["--https", "always", "--no-agent", "--default-rules", "false"] });
  t.after(own.stop);
  const [path] = /#\/local-sign-in\S+/.exec(await own.command("user", "link", "--browser"));
  const env = { PATH: process.env.PATH, HOME: temporaryDir() };
  const run = (command) => promisify(execFile)("sh", ["-c", command], { env });

  const act = async (page) => {
    await page.waitForURL((url) => !url.hash.includes("local-sign-in"));
    await page.goto(`${own.url}/#/checks`);
    await press(page, "Add check");
    await field(page, "Kind").selectOption("job");
    await fill(page, { Name: "dump", "Runs every": "1d" });
    await press(page, "Add");
    const report = await page.getByText(/^curl /).textContent();
    await checkLayouts(page, "job-certificate");
    await run(await page.getByText(/^cat > /).textContent());

    // The retries after this refusal would take 31 s.
    await assert.rejects(run(report.replace("https://", "http://").replace("--retry 5", "--retry 0")));
    await assert.rejects(run(report.replace(/\S+$/, `http://${plain.address}/moved`)), {
      code: CURL_TOO_MANY_REDIRECTS,
    });
    await run(report);
    await row(page, "job:dump", "last run").waitFor();
  };
  await visitPage(kit.browser, path, act, { at: own.url, axe: true, ignoreHTTPSErrors: true });
});

test("of 1,000 checks, only those on the page are drawn and have their uptime queried", async () => {
  // The list is made up, since running as many checks would only load the machine. Its first URLs exceed one query.
  const many = Array.from({ length: 1000 }, (_, index) => ({
    instance: `site-${index}`,
    check: `https://site-${index}.example/${"path/".repeat(index < 20 ? 400 : 1)}`,
    options: {},
    labels: {},
    is_for_all: index === 0,
    state: index === 777 ? "down" : "up",
  }));
  const queried = new Set();
  const prepare = async (page) => {
    await page.route("**/api/strobe/v1/checks", (route) => route.fulfill({ json: many }));
    page.on("request", (request) => {
      for (const [name] of (request.url() + request.postData()).matchAll(/site-\d+/g)) queried.add(name);
    });
  };

  const act = async (page) => {
    await row(page).nth(49).getByText("no data").waitFor();
    assert.equal(await row(page).count(), 50);
    assert.equal(queried.size, 50);
    assert.match(await row(page).first().textContent(), /^site-777/);
    assert.equal(await row(page, "broker.checks").getByRole("button").count(), 0);

    await press(page, "Next");
    await sees(page, "51–100 of 1,000");
    await page.keyboard.press("/");
    await page.keyboard.type("site-999");
    await row(page, "site-999", "no data").waitFor();
    await checkLayouts(page, "operator");
    await page.getByRole("searchbox").fill("nothing");
    await sees(page, "No matching checks");
  };
  await visit("olga", "#/checks", act, { prepare });
});

test("without the link, the dialogs say how to get it, and give the commands that add and pause a check", async (t) => {
  const open = await startStrobe({});
  t.after(open.stop);
  const act = async (page) => {
    await press(page, "Add check");
    await fill(page.getByRole("dialog"), {
      URL: secure.address,
      Name: "open",
      "Text in the body": "-x",
      Labels: "a=b, c=d",
    });
    const words = [
      "checks",
      "add",
      `https://${secure.address}/`,
      "--host=open",
      "--text=-x",
      "--label=a=b",
      "--label=c=d",
    ];
    await page.getByRole("dialog").getByText("user link --browser").waitFor();
    await checkLayouts(page, "needs-link");
    assert.match(await runPrinted(page, words.join(" ")), /^Saved/);
    await confirm(page, "Close");

    await page.getByRole("button", { name: /^Pause / }).click();
    await runPrinted(page, "checks pause");
    await confirm(page, "Close");
    await row(page, "Paused").waitFor();
  };
  await visitPage(kit.browser, "#/checks", act, { at: open.url });
});

test("a new user gets from an empty state directory to a notification about a failed site", () => firstNotification);

function visit(name, path, act, options) {
  const signedIn = async (page) => {
    await signIn(page, name);
    await act(page);
  };
  const tolerate = new RegExp(`${BEFORE_SIGN_IN.source}|status of 400`);
  return visitPage(kit.browser, path, signedIn, {
    at: strobe.url,
    axe: true,
    timezoneId: NOON_ZONE,
    tolerate,
    ...options,
  });
}

/** Runs the command on the page that has these words, as it is printed. Returns its output. */
async function runPrinted(page, hasText) {
  const command = await page.locator(".copyable pre", { hasText }).textContent();
  return (await promisify(execFile)("sh", ["-c", command])).stdout;
}

/** The rows that have all of the texts. */
function row(page, ...texts) {
  return texts.reduce((rows, hasText) => rows.filter({ hasText }), page.locator(".checks tbody tr"));
}

async function listed() {
  const checks = await strobe.get("checks");
  return checks.map(({ instance, check, options }) => `${instance} ${check} ${Object.keys(options)}`).sort();
}

function card(page, name, hasText = "") {
  return page.getByRole("region", { name, exact: true }).filter({ hasText });
}

/** Runs in the page. Returns the words of an element that span several lines. */
function brokenWords(element) {
  const texts = [...element.childNodes].filter((node) => node.nodeType === Node.TEXT_NODE);
  return texts.flatMap((node) =>
    [...node.data.matchAll(/\w+/g)].flatMap(({ 0: word, index }) => {
      const range = new Range();
      range.setStart(node, index);
      range.setEnd(node, index + word.length);
      return range.getClientRects().length > 1 ? word : [];
    }),
  );
}

/** `checkMore` runs in each layout. */
async function checkLayouts(page, name, checkMore) {
  const forScreenshots = process.env.STROBE_SCREENS
    ? [
        ["light", 390],
        ["dark", 390],
        ["dark", 1280],
      ]
    : [];
  for (const [colorScheme, width] of [["dark", 360], ...forScreenshots, ["light", 1280]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 900 });
    await untilFitsWidth(page);
    await screenshot(page, `${name}-${width}-${colorScheme}`);
    await checkAccessibility(page, ".sheet, dialog");
    await checkMore?.();
  }
}

async function screenshot(page, name) {
  const folder = process.env.STROBE_SCREENS;
  if (folder) await page.screenshot({ path: `${folder}/checks-${name}.png`, fullPage: true });
}

function respond({ url }, response) {
  const status = { "/broken": 503, "/moved": 302, "/elsewhere": 302 }[url] ?? 200;
  const location = url === "/elsewhere" ? `https://${secondHop.address}/broken` : "/";
  response.writeHead(status, { location }).end(MARKUP);
}

async function listen(server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address();
  return { port, address: `127.0.0.1:${port}`, stop: () => server.close().closeAllConnections() };
}

/** Writes a CA to the file `ca`, and returns a certificate of it for 127.0.0.1 that expires in just under 5 days. */
function makeCertificate(cwd) {
  const create = (words) => {
    const common = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256";
    execFileSync("openssl", `${common} ${words}`.split(" "), { cwd, stdio: "pipe" });
  };
  create("-subj /CN=ca -days 30 -keyout ca-key -out ca");
  const extensions = "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
  create(`-subj /CN=site -days 5 -CA ca -CAkey ca-key ${extensions} -keyout key -out cert`);
  return { key: readFileSync(join(cwd, "key")), cert: readFileSync(join(cwd, "cert")) };
}
