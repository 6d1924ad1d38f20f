// The ways into the dashboard, each in real Chromium on a `strobe up` of its own: the first start with HTTPS, a
// certificate that ends, a proxy's user, single sign-on, and accounts on loopback. Build the program first.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import {
  BEFORE_SIGN_IN,
  confirm,
  field,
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
import { startStrobe } from "./strobe-kit.mjs";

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

/** With the default for `--sign-in`. */
async function startOpen(t) {
  const strobe = await startStrobe({ args: ["--no-agent", "--default-rules", "false"] });
  t.after(strobe.stop);
  const localLink = async () => /#\/local-sign-in\S+/.exec(await strobe.command("user", "link", "--browser"))[0];
  return { ...strobe, localLink };
}

function visit(strobe, path, act, { browser = kit.browser, ...options } = {}) {
  return visitPage(browser, path, act, { at: strobe.url, tolerate: BEFORE_SIGN_IN, ...options });
}

const isLive = (page) => page.locator("#connection[data-state=open]").waitFor();

test("a newcomer trusts the authority, and the setup link makes the first administrator once", async (t) => {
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

test("where sign-in is optional, an account from the Users page signs in and gets its own rights", async (t) => {
  const strobe = await startOpen(t);
  await strobe.fire([
    { labels: { alertname: "CartSlow", team: "shop" } },
    { labels: { alertname: "DiskFull", team: "storage" } },
  ]);
  const accountName = (page, name) => page.locator("#account", { hasText: name }).waitFor();
  const signInAsAda = async (page, password) => {
    await sees(page, "Sign-in is optional here");
    await fill(page, { Name: "ada", Password: password });
    await Promise.all([page.waitForEvent("load"), press(page, "Sign in")]);
    await accountName(page, "ada");
    await page.locator("#scope", { hasText: 'team="shop"' }).waitFor();
  };

  const act = async (page) => {
    await page.locator("#account").waitFor();
    await page.goto(`${strobe.url}/#/access/users`);
    await press(page, "Add user");
    await fill(page, { Name: "ada", "Only these labels": 'team="shop"' });
    await confirm(page, "Add");
    const password = await page.locator(".secret").textContent();

    // A wrong password does not cost the link, and the right one replaces it.
    await page.locator("#account").click();
    await follow(page, "Sign in with an account");
    await fill(page, { Name: "ada", Password: "not the password" });
    await press(page, "Sign in");
    await sees(page, "the password is wrong");
    assert.equal(await page.locator("#account").count(), 1);
    await signInAsAda(page, password);

    await page.goto(`${strobe.url}/#/alerts`);
    await sees(page, "CartSlow");
    assert.equal(await page.getByText("DiskFull").count(), 0);
    await page.locator("#account").click();
    await sees(page, "viewer");
    assert.equal(await page.getByRole("link", { name: "Users", exact: true }).count(), 0);

    await press(page, "Sign out");
    await page.getByText("You are signed out.").first().waitFor();
    await page.goto(`${strobe.url}/#/alerts`);
    await sees(page, "DiskFull");

    await follow(page.getByRole("banner"), "Sign in");
    await checkAccessibility(page, "form");
    await signInAsAda(page, password);

    // A link that is opened later ends the session, whose labels would still limit the live stream.
    await page.goto(`${strobe.url}/${await strobe.localLink()}`);
    await page.locator("#account[title$=administrator]").waitFor();
    await isLive(page);
    assert.ok(!(await page.context().cookies()).some(({ name }) => name.endsWith("session")));
  };
  await visit(strobe, await strobe.localLink(), act);

  const onPhone = async (page) => {
    await page.getByRole("button", { name: "Menu" }).click();
    await follow(page, "Sign in");
    await field(page, "Password").waitFor();
    await checkAccessibility(page, "form");
  };
  await visit(strobe, "", onPhone, NARROW_AND_DARK);
});

test("a local user who has to sign in is told why, and what to do", async (t) => {
  const strobe = await startOpen(t);

  // Strobe treats a proxy like another user, and a test needs no privileges to be one.
  const options = {
    ...NARROW_AND_DARK,
    extraHTTPHeaders: { "x-forwarded-for": "127.0.0.1" },
    tolerate: /status of 40[13]|WebSocket/,
  };

  const makeAdministrator = async (page) => {
    await sees(page, `This browser connects as ${userInfo().username}.`);
    await checkAccessibility(page, ".local-user pre");
    const command = await page.locator(".local-user pre").textContent();
    assert.match(command, /^sudo \S*strobe user link /);

    await page.goto(`${strobe.url}/${await strobe.localLink()}`);
    await isOn(page, "Sign in with a link");
    assert.equal(await page.locator(".local-user pre").textContent(), command);

    const output = execFileSync("sh", ["-c", command.replace("sudo ", "")], { encoding: "utf8" });
    await page.goto(/http\S+/.exec(output)[0]);
    await isOn(page, "Create the first administrator");
    await fill(page, { Name: "admin", Password: PASSWORD, "Password again": PASSWORD });
    await press(page, "Create and sign in");
    await isOn(page, "Fleet");
    await isLive(page);
  };
  await visit(strobe, "", makeAdministrator, options);

  const signInInstead = async (page) => {
    await sees(page, "Sign in to continue");
    assert.equal(await page.locator(".local-user pre").count(), 0);
    await follow(page, "Sign in");
    await signIn(page, "admin");
  };
  await visit(strobe, await strobe.localLink(), signInInstead, options);
});
