// The ways into the dashboard, each in real Chromium on a `strobe up` of its own: the first start with HTTPS, a
// certificate that ends, a proxy's user, and single sign-on. Build the program first.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import {
  BEFORE_SIGN_IN,
  fill,
  follow,
  isOn,
  PASSWORD,
  press,
  sees,
  signIn,
  startGuardedStrobe,
} from "./access-kit.mjs";
import { checkAccessibility, launch, visitPage } from "./browser-kit.mjs";
import { startProvider } from "./identity-provider.mjs";
import { temporaryDir } from "./process-kit.mjs";

const NARROW_AND_DARK = { viewport: { width: 360, height: 800 }, colorScheme: "dark" };

let kit;

before(async () => {
  kit = await launch({ full: true });
});
after(() => kit?.close());

async function start(t, ...args) {
  const strobe = await startGuardedStrobe({ args: ["--no-agent", ...args] });
  t.after(strobe.stop);
  return strobe;
}

function visit(strobe, path, act, { browser = kit.browser, ...options } = {}) {
  return visitPage(browser, path, act, { at: strobe.url, tolerate: BEFORE_SIGN_IN, ...options });
}

const isLive = (page) => page.locator("#connection[data-state=open]").waitFor();

test("a newcomer trusts the authority, and the printed link makes the first administrator once", async (t) => {
  const strobe = await start(t, "--https", "always");
  const authority = join(temporaryDir(), "authority.crt");
  await assert.rejects(
    visit(strobe, "", () => undefined),
    /ERR_CERT_AUTHORITY_INVALID/,
  );

  const pastTheWarning = async (page, context) => {
    await sees(page, "There is no administrator yet");
    const [guide] = await Promise.all([context.waitForEvent("page"), follow(page, "Trust the certificate")]);
    await guide.getByText("macOS").click();
    await checkAccessibility(guide, ".fingerprint");

    const [download] = await Promise.all([guide.waitForEvent("download"), follow(guide, "Download authority.crt")]);
    await download.saveAs(authority);
    const shown = await guide.locator(".fingerprint").textContent();
    for (const file of [authority, join(strobe.state, "authority.crt")])
      assert.equal(new X509Certificate(readFileSync(file)).fingerprint256, shown);
  };
  await visit(strobe, "", pastTheWarning, { ignoreHTTPSErrors: true, ...NARROW_AND_DARK });

  // From here on Chromium checks the certificate.
  const { browser, close } = await launch({ authority });
  t.after(close);
  const { hash } = new URL(strobe.firstLink);
  const makeAdministrator = async (page, context) => {
    await checkAccessibility(page, "form");
    await fill(page, { Name: "admin", Password: PASSWORD, "Password again": PASSWORD });
    await press(page, "Create and sign in");
    await isOn(page, "Fleet");
    await isLive(page);
    assert.equal(page.url(), `${strobe.url}/#/`);
    assert.equal(await page.locator("#certificate").isVisible(), false);

    const { secure, httpOnly, sameSite } = (await context.cookies()).find(({ name }) => name.endsWith("session"));
    assert.deepEqual({ secure, httpOnly, sameSite }, { secure: true, httpOnly: true, sameSite: "Lax" });

    // The command that the page offers with a new key works as it stands.
    await page.goto(`${strobe.url}/#/access/keys`);
    await press(page, "New key");
    await fill(page, { Name: "script" });
    await press(page, "Create key");
    const command = `${await page.locator(".usage").textContent()} --silent --noproxy '*'`;
    assert.equal(JSON.parse(execFileSync("sh", ["-c", command], { cwd: strobe.state })).status, "success");
  };
  await visit(strobe, hash, makeAdministrator, { browser });
  await visit(strobe, hash, (page) => sees(page, "This link no longer works"), { browser });
});

test("a certificate that ends within a day is told on the page", async (t) => {
  const cwd = temporaryDir();
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=localhost";
  execFileSync("openssl", [...request.split(" "), "-keyout", "key", "-out", "cert"], { cwd, stdio: "pipe" });
  const strobe = await start(t, "--https", "always", "--tls-cert", join(cwd, "cert"), "--tls-key", join(cwd, "key"));

  const look = async (page) => {
    await sees(page, "a custom certificate");
    await checkAccessibility(page, "#certificate");
    assert.match(await page.locator("#certificate").textContent(), /expires at 2\d{3}-.* Replace its files/);
  };
  await visit(strobe, "#/trust", look, { ignoreHTTPSErrors: true });
});

test("a proxy's user needs no password, and one who is not known is told so", async (t) => {
  const strobe = await start(t, "--set", "viz.trusted_proxies=127.0.0.1/32", "--set", "viz.proxy_user_header=X-User");
  await strobe.postForm("users/add", { name: "proxied", role: "viewer" });
  const as = (name) => ({ extraHTTPHeaders: { "x-user": name } });

  const known = async (page) => {
    await sees(page, "signed in through the proxy");
    assert.equal(await page.locator("main button").count(), 0);
  };
  await visit(strobe, "#/access", known, as("proxied"));
  await visit(strobe, "", (page) => page.locator(".notice", { hasText: /proxy/ }).waitFor(), as("unknown"));
});

test("a broker that is slow to answer still asks for sign-in, and one that is away signs nobody out", async (t) => {
  const strobe = await start(t);
  await strobe.addUser("admin", "administrator");

  const look = async (page) => {
    // Who is signed in is said only after the page has stopped waiting for it.
    await isOn(page, "Sign in");
    await page.route("**/whoami", (route) => isOn(page, "Fleet").then(() => route.continue()), { times: 1 });
    await page.reload();
    await signIn(page, "admin");
    await isLive(page);

    const failedCheck = page.waitForEvent("requestfailed", (request) => request.url().endsWith("/whoami"));
    await strobe.stop();
    await failedCheck;
    await page.locator("#banner", { hasText: "Strobe is not responding" }).waitFor();
    assert.equal(await page.locator("h1").textContent(), "Fleet");
  };
  await visit(strobe, "", look, { tolerate: /status of 401|WebSocket|ERR_/ });
});

test("single sign-on returns to the page that was asked for, and says why it refuses", async (t) => {
  const provider = await startProvider();
  t.after(provider.stop);
  const strobe = await startGuardedStrobe({ args: ["--no-agent"], env: provider.env });
  t.after(strobe.stop);
  const signOn = async (page, Groups) => {
    await follow(page, "Sign in with localhost");
    await fill(page, { Login: "member", Groups });
    await press(page, "Continue");
  };
  // The provider has no icon.
  const options = { elsewhere: provider.issuer, tolerate: /status of 40[14]|WebSocket/ };

  const refused = async (page) => {
    await signOn(page, "other");
    await sees(page, "None of your groups has a role here");
    await checkAccessibility(page, ".divider");
    assert.doesNotMatch(page.url(), /sso_error/);
  };
  await visit(strobe, "", refused, { ...options, ...NARROW_AND_DARK });

  const path = "#/alerts/history?q=a%3D%22b%22";
  const admitted = async (page) => {
    await signOn(page, "shop");
    await isOn(page, "History");
    await isLive(page);
    assert.equal(page.url(), `${strobe.url}/${path}`);

    await follow(page, "Account of member@example.org, viewer");
    await sees(page, 'team="shop"');
    assert.equal(await page.getByText("Change password").count(), 0);
  };
  await visit(strobe, path, admitted, options);
});
