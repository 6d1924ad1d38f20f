// The dashboard behind a real nginx, with the recipe of docs/security/https.md and with each common mistake in it.
// Build the program first.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { signIn, startGuardedStrobe } from "./access-kit.mjs";
import { launch } from "./browser-kit.mjs";
import { RECIPE, startNginx } from "./nginx-kit.mjs";
import { until, WAIT_LIMIT_MS } from "./strobe-kit.mjs";

const DOCS = new URL("../../../docs/", import.meta.url);
const doc = (name) => readFileSync(new URL(name, DOCS), "utf8");
/** Chromium takes every name below `localhost` for loopback. */
const SITE = "strobe.localhost";
/** The recipe's other flags; every Strobe here has `--sign-in always`. */
const FLAGS = /^strobe up --sign-in always (.*trusted_proxies.*)$/m
  .exec(doc("security/https.md"))[1]
  .replace("strobe.example.com", SITE)
  .split(" ");

let kit;

before(async () => {
  kit = await launch();
});
after(() => kit?.close());

async function open(t, { change = (recipe) => recipe, flags = FLAGS, scheme = "https" }) {
  const strobe = await startGuardedStrobe({ args: ["--set", "agent.instance=web-1", ...flags] });
  t.after(strobe.stop);
  const port = await startNginx(t, change(RECIPE).replace("127.0.0.1:7800", new URL(strobe.url).host), scheme);
  const context = await kit.browser.newContext({ ignoreHTTPSErrors: true });
  t.after(() => context.close());
  context.setDefaultTimeout(WAIT_LIMIT_MS);
  const page = await context.newPage();
  await page.goto(`${scheme}://${SITE}:${port}/strobe/`);
  return { strobe, page };
}

const without = (pattern) => (recipe) => recipe.replaceAll(new RegExp(`^.*(${pattern}).*\n`, "gm"), "");

test("the docs have one recipe for nginx", () => {
  const pages = readdirSync(DOCS, { recursive: true }).filter((name) => name.endsWith(".md"));
  assert.equal(pages.map(doc).join().split("```nginx").length - 1, 1);
});

for (const scheme of ["http", "https"])
  test(`with the recipe, a person signs in and sees live data over ${scheme}`, async (t) => {
    const { strobe, page } = await open(t, { scheme });
    await strobe.addUser("ada", "viewer");
    await signIn(page, "ada");
    await page.locator(".host-cards").getByRole("link", { name: "web-1" }).waitFor();
    assert.doesNotMatch(strobe.output(), /rejected a request/);
  });

// With `--sign-in always` and a proxy that did not pass on Host, signing in worked, but the fleet page stayed
// empty and said only that Strobe does not answer. The log had nothing.
const MISTAKES = {
  "without Host": {
    change: without("Host|X-Forwarded"),
    flags: [],
    report: /the page is at https:\/\/strobe\.localhost:\d+, but the request is for 127.*Host \$http_host/,
  },
  "without the port in Host": {
    change: (recipe) => recipe.replaceAll("$http_host", "$host"),
    report: /but the request is for strobe\.localhost\. .*Host with its port/,
  },
  "without Upgrade": { change: without("Upgrade"), report: /removed the WebSocket's Upgrade.*\$http_upgrade/ },
  "with an unknown name": { flags: [], isPageRefused: true, report: /--names strobe\.localhost/ },
  "without the slash in proxy_pass": {
    change: (recipe) => recipe.replace("7800/", "7800"),
    isPageRefused: true,
    report: /\/strobe\/.* was not found.*with a slash/,
  },
  "with plain HTTP to a port of HTTPS": {
    flags: [...FLAGS, "--https", "always"],
    isPageRefused: true,
    report: /the proxy sent plain HTTP.*https:\/\//,
  },
};

for (const [name, mistake] of Object.entries(MISTAKES))
  test(`of a proxy ${name}, the page and the log name the cause and the fix`, async (t) => {
    const { strobe, page } = await open(t, mistake);
    if (!mistake.isPageRefused) {
      await strobe.addUser("ada", "viewer");
      await signIn(page, "ada");
    }
    await page.getByText(mistake.report).waitFor();
    await until("the log has it", () => mistake.report.test(strobe.output()));
  });

test("a proxy that drops the WebSocket is named as the cause", async (t) => {
  const { strobe, page } = await open(t, { change: (recipe) => `${recipe} location /strobe/live { return 403; }` });
  await strobe.addUser("ada", "viewer");
  await signIn(page, "ada");
  await page.getByText("the WebSocket does not reach Strobe").waitFor();
});

// The docs named `strobe user link`, which works only until there is an administrator.
test("the command that the docs name for a lost password lets an administrator in again", async (t) => {
  const { strobe, page } = await open(t, {});
  await strobe.addUser("ada", "administrator");
  const [, command] = /lost password[^`]*`strobe ([^`]+)`/.exec(doc("security/access.md"));
  const file = join(strobe.state, "../password");
  writeFileSync(file, "another long password", { mode: 0o600 });
  await strobe.command(...command.replace("NAME", "ada").split(" "), "--password-file", file);

  await page.reload();
  await signIn(page, "ada", "another long password");
});
