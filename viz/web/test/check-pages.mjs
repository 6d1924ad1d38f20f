// The Checks page, against a real Strobe that checks sites on loopback.
// With STROBE_SCREENS=FOLDER, it saves screenshots.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { join } from "node:path";
import { after, before, test } from "node:test";
import {
  BEFORE_SIGN_IN,
  confirm,
  field,
  fill,
  follow,
  press,
  sees,
  signIn,
  startGuardedStrobe,
} from "./access-kit.mjs";
import { checkAccessibility, launch, visitPage } from "./browser-kit.mjs";
import { temporaryDir } from "./process-kit.mjs";
import { startStrobe, until } from "./strobe-kit.mjs";

const MARKUP = `<img src=x> "(a|b)\\`;
const DAY_MS = 86_400_000;
/** In this zone it is about noon, so that no test runs across midnight. The sign of `Etc` zones is reversed. */
const HOURS_AFTER_NOON = new Date().getUTCHours() - 12;
const NOON_ZONE = `Etc/GMT${HOURS_AFTER_NOON < 0 ? "" : "+"}${HOURS_AFTER_NOON}`;

let kit;
let strobe;
let plain;
let secure;

before(async () => {
  const dir = temporaryDir();
  plain = await listen(createServer(respond));
  secure = await listen(createTlsServer(makeCertificate(dir), respond));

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
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
  plain?.stop();
  secure?.stop();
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
    await row(page, url, MARKUP, /Up.*\d m?s.*100 %/).waitFor();
    await row(page, url).locator(".tag[data-tone=warn]", { hasText: "4 days" }).waitFor();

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

test("a viewer gets from the fleet's problems to states, uptime and charts", async () => {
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
    await row(page, MARKUP, /Down status 503.*0\.00 %/).waitFor();
    assert.equal(await row(page).count(), 1);

    await page.getByRole("combobox", { name: "State" }).selectOption("");
    await row(page, "router", /Up .*redirect/).waitFor();
    await row(page, "router", "broker.checks").waitFor();
    assert.match(await row(page).first().textContent(), /Down/);
    assert.equal(await page.locator("main").getByRole("button").count(), 0);

    // The mean of the days would be 75 %.
    const uptime = row(page, healthy).getByRole("link", { name: /^99\.9\d %/ });
    await uptime.waitFor();
    const days = await row(page, healthy)
      .locator(".uptime-days i")
      .evaluateAll((cells) => cells.map(({ dataset, title }) => `${dataset.tone}${title.slice(11)}`));
    const blank = "quiet no data";
    const lastDays = ["alarm 0.00 %", blank, "warn 99.90 %", "good 100 %", blank, "good 100 %"];
    assert.deepEqual(days, [...Array(84).fill(blank), ...lastDays]);
    await checkLayouts(page, "list");

    await uptime.click();
    const stat = (title) => page.locator(".panel-card", { has: page.getByText(title, { exact: true }) });
    await stat("Up").locator(".value-text", { hasText: /^1$/ }).waitFor();
    await stat("Down").locator(".value-text", { hasText: /^0$/ }).waitFor();
    await page.goto(`${strobe.url}/#/d/built-in:probes?range=5m`);
    for (const check of [healthy, broken]) await stat("Duration").getByText(check).waitFor();
  });
});

test("of 1,000 checks, only those on the page are drawn and have their uptime queried", async () => {
  // The list is made up, since running as many checks would only load the machine. Its first URLs exceed one query.
  const many = Array.from({ length: 1000 }, (_, index) => ({
    instance: `site-${index}`,
    check: `https://site-${index}.example/${"path/".repeat(index < 20 ? 400 : 1)}`,
    options: {},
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

test("without sign-in, the form gives a command that adds the check", async (t) => {
  const open = await startStrobe({});
  t.after(open.stop);
  const act = async (page) => {
    await press(page, "Add check");
    await fill(page.getByRole("dialog"), { URL: secure.address, Name: "open", "Text in the body": "-x" });
    const words = ["checks", "add", `https://${secure.address}/`, "--host=open", "--text=-x"];
    await page.getByText(`strobe ${words.join(" ")}`, { exact: true }).waitFor();
    assert.match(await open.command(...words), /^Saved/);
  };
  await visitPage(kit.browser, "#/checks", act, { at: open.url });
});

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

/** The rows that have all of the texts. */
function row(page, ...texts) {
  return texts.reduce((rows, hasText) => rows.filter({ hasText }), page.locator(".checks tbody tr"));
}

async function listed() {
  const checks = await strobe.get("checks");
  return checks.map(({ instance, check, options }) => `${instance} ${check} ${Object.keys(options)}`).sort();
}

async function checkLayouts(page, name) {
  for (const [colorScheme, width] of Object.entries({ dark: 360, light: 1280 })) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 900 });
    await screenshot(page, `${name}-${width}`);
    await checkAccessibility(page, ".checks");
  }
}

async function screenshot(page, name) {
  const folder = process.env.STROBE_SCREENS;
  if (folder) await page.screenshot({ path: `${folder}/checks-${name}.png`, fullPage: true });
}

function respond({ url }, response) {
  const status = { "/broken": 503, "/moved": 302 }[url] ?? 200;
  response.writeHead(status, { location: "/" }).end(MARKUP);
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
