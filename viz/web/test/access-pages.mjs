// Signing in, and the pages for users, keys, sessions and the audit log: real Chromium on a real `strobe up` that
// this file starts. Build the program first.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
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
import { panelOf, saveDashboard } from "./dashboard-kit.mjs";
import { clientOf, startWebhook, until } from "./strobe-kit.mjs";

const HOST = "web-1";
const MARKUP = `=1+1,"<img src=x onerror=alert(1)>'&amp;`;
/** What Chromium logs when a session ends under a page. */
const REFUSALS = { tolerate: /status of 40[13]|WebSocket/ };

let kit;
let webhook;
let strobe;

before(async () => {
  webhook = await startWebhook();
  strobe = await startGuardedStrobe({
    routing: {
      route: { receiver: "ops", group_by: ["alertname"], group_wait: "0s" },
      receivers: [{ name: "ops", webhook_configs: [{ url: webhook.url, timeout: "50s" }] }],
    },
    args: ["--set", `agent.instance=${HOST}`],
  });
  await strobe.addUser("admin", "administrator");
  kit = await launch();
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
  webhook?.stop();
});

/** Each visit has cookies of its own. It signs in as `name`, if there is one. */
function visit(name, path, act, options) {
  const signedIn = async (page, context) => {
    if (name) await signIn(page, name);
    await act(page, context);
  };
  return visitPage(kit.browser, path, signedIn, { at: strobe.url, tolerate: BEFORE_SIGN_IN, ...options });
}

const fire = (alertname, labels) => strobe.fire([{ labels: { alertname, ...labels } }]);
const alertNamed = async (name) => (await strobe.get(`alerts?filter=alertname=${name}`)).groups[0].alerts[0];
const offered = (page, role, name) => page.getByRole(role, { name }).count();

test("a link leads to its page after signing in, and signing out leaves nothing in any tab", () =>
  visit(
    null,
    "#/?q=web",
    async (page, context) => {
      await page.locator("[autocomplete=username]:focus").waitFor();
      await fill(page, { Name: "admin", Password: "not the password" });
      await press(page, "Sign in");
      await page.locator(".form-error", { hasText: /password/ }).waitFor();
      assert.equal(await offered(page, "link", "Fleet"), 0);

      await signIn(page, "admin");
      await sees(page, HOST);
      assert.equal(await page.locator("#filter").inputValue(), "web");
      assert.equal(await page.evaluate(() => document.cookie), "");

      const tab = await context.newPage();
      await tab.goto(`${strobe.url}/#/access`);
      await press(tab, "Sign out");
      await sees(tab, "You are signed out");
      await isOn(page, "Sign in");
      assert.ok(!(await page.content()).includes(HOST));
    },
    REFUSALS,
  ));

test("another administrator ends a session, disables and removes a user, each under an open page", async () => {
  await strobe.addUser("second-admin", "administrator");
  const withBoth = async (page, other) => {
    const isThrownOut = async () => {
      await sees(page, "Your session has ended");
      assert.ok(!(await page.content()).includes(HOST));
    };
    await follow(page, HOST);
    await isOn(page, HOST);

    await press(other, "End: second-admin");
    await confirm(other, "End session");
    await isThrownOut();
    await signIn(page, "second-admin");
    await isOn(page, HOST);

    await follow(other, "Users");
    await press(other, "Sign out: second-admin");
    await confirm(other, "Sign out");
    await isThrownOut();
    await signIn(page, "second-admin");

    await press(other, "Edit: second-admin");
    await field(other, "State").selectOption("Disabled");
    await confirm(other, "Save");
    await isThrownOut();
    await strobe.postForm("users/set", { name: "second-admin", disabled: "false" });
    await signIn(page, "second-admin");

    await press(other, "Remove: second-admin");
    await confirm(other, "Remove user");
    await isThrownOut();
  };
  await visit("admin", "#/access/sessions", (other) =>
    visit("second-admin", "", (page) => withBoth(page, other), REFUSALS),
  );
});

test("a new user signs in with the password shown, changes it without being signed out, and has it reset", () =>
  visit(
    "admin",
    "#/access/users",
    async (admin) => {
      const takePassword = async () => {
        const password = await admin.locator(".secret").textContent();
        await press(admin, "Done");
        return password;
      };
      await press(admin, "Add user");
      await fill(admin, { Name: "newcomer", "Only these labels": "team=" });
      await press(admin, "Add");
      await admin.locator(".form-error:not(:empty)").waitFor();
      await fill(admin, { "Only these labels": "" });
      await confirm(admin, "Add");
      const given = await takePassword();

      const asNewcomer = async (page) => {
        await signIn(page, "newcomer", given);
        await press(page, "Change password");
        await fill(page, { "Current password": given, "New password": PASSWORD, "New password again": "a slip" });
        await press(page, "Change");
        await sees(page, "The passwords do not match");
        await fill(page, { "New password again": PASSWORD });
        await confirm(page, "Change");
        await strobe.postForm("sign-in", { name: "newcomer", password: PASSWORD });
        await sees(page, "2 sessions");

        await press(admin, "Password: newcomer");
        await confirm(admin, "Reset password");
        await signIn(page, "newcomer", await takePassword());
      };
      await visit(null, "#/access", asNewcomer, REFUSALS);
    },
    { tolerate: /status of 400/ },
  ));

test("a key is shown once, can be copied, has the rights chosen, and is revoked", () =>
  visit("admin", "#/access/keys", async (page, context) => {
    await context.grantPermissions(["clipboard-read", "clipboard-write"]);
    await press(page, "New key");
    await fill(page, { Name: "grafana", "Only these labels": 'team="shop"' });
    await field(page, "Valid for").selectOption("1 day");
    await confirm(page, "Create key");
    await page.locator(".shown-once h2:focus").waitFor();
    await sees(page, "expires in");
    await press(page, "Copy");
    const secret = await until("it is copied", () => page.evaluate(() => navigator.clipboard.readText()));
    const program = clientOf(strobe.url, { authorization: `Bearer ${secret}` });
    const { role, only } = await program.get("whoami");
    assert.deepEqual([role, only], ["viewer", 'team="shop"']);

    await press(page, "Done");
    assert.ok(!(await page.content()).includes(secret));
    await press(page, "Revoke: grafana");
    await confirm(page, "Revoke key");
    await assert.rejects(program.get("hosts"), /401/);
  }));

test("a viewer is offered no change, and a writer is told why there is no dashboard", async () => {
  for (const role of ["viewer", "writer"]) await strobe.addUser(role, role);
  await fire("ForViewers");
  await visit("viewer", "#/alerts", async (page) => {
    await sees(page, "ForViewers");
    assert.equal(await offered(page, "button", /^(Acknowledge|Silence) /), 0);
    await follow(page, "Channels");
    await sees(page, "Delivery log");
    assert.equal(await offered(page, "button", "Send a test"), 0);
    await follow(page, "Rules");
    await follow(page, "Rehearse a rule");
    await page.locator(".rehearsal:not([data-busy])").waitFor();
    assert.equal(await offered(page, "button", "Save rule"), 0);
    await page.goto(`${strobe.url}/#/access/users`);
    await sees(page, "This page is for administrators");
  });
  await visit("writer", "", (page) => sees(page, "A writer cannot see the dashboard"));
});

test("with a limit by labels no page asks for what is refused, and a lost label clears the page", async () => {
  await strobe.addUser("web-team", "operator", { only: `instance="${HOST}"` });
  await fire("Ours", { instance: HOST });
  await fire("Theirs", { instance: "db-1" });

  // Any 403 fails this visit.
  await visit("web-team", "", async (page) => {
    await page.locator("#scope", { hasText: `instance="${HOST}"` }).waitFor();
    await follow(page, HOST);
    await page.locator(".legend .value", { hasText: /\d/ }).first().waitFor();

    await page.goto(`${strobe.url}/#/alerts`);
    await press(page, `Acknowledge Ours on ${HOST}`);
    assert.equal(await field(page, "Your name").count(), 0);
    await confirm(page, "Acknowledge");
    await sees(page, "Acknowledged by web-team");
    await press(page, `Silence Ours on ${HOST}`);
    await fill(page, { Reason: "deploying" });
    await confirm(page, "Silence");
    assert.ok(!(await page.content()).includes("Theirs"));
    assert.equal(await offered(page, "link", /^(Cluster|Channels)$/), 0);

    for (const [path, words] of Object.entries({
      "alerts/silences": "web-team ·",
      "alerts/history": "Ours",
      "alerts/channels": "Ours",
      "alerts/rules": "No rules yet",
      cluster: HOST,
      "alerts/new-rule": "Rehearsal",
    })) {
      await page.goto(`${strobe.url}/#/${path}`);
      await sees(page, words);
    }
    assert.equal(await offered(page, "button", "Save rule"), 0);
  });

  const loseLabel = async (page) => {
    await sees(page, HOST);
    await strobe.postForm("users/set", { name: "web-team", only: 'instance="none"' });
    await page.locator("#scope", { hasText: "none" }).waitFor();
    await sees(page, "No host has the labels");
    assert.ok(!(await page.content()).includes(HOST));
  };
  await visit("web-team", "", loseLabel, REFUSALS);
});

test("the link in a message acknowledges without a sign-in", async () => {
  await fire("Linked");
  const message = await until("it is sent", () =>
    webhook.messages.find((one) => one.groupLabels.alertname === "Linked"),
  );
  await visit(null, new URL(message.strobe.acknowledgeURL).hash, async (page) => {
    await fill(page, { "Your name": "night shift" });
    await press(page, "Acknowledge");
    await follow(page, "Go to the alerts");
    await isOn(page, "Sign in");
  });
  assert.match((await alertNamed("Linked")).ack.by, /night shift/);
});

test("a name with markup, quotes and a formula stays text on every page and in the CSV", async () => {
  await strobe.addUser(MARKUP, "administrator");
  await strobe.postForm("keys/create", { name: MARKUP, role: "viewer", only: `team=${JSON.stringify(MARKUP)}` });
  const look = async (page) => {
    assert.equal(await page.locator("#account").textContent(), MARKUP);
    for (const tab of ["Account", "Users", "Keys", "Sessions", "Audit log"]) {
      await follow(page, tab);
      await isOn(page, tab);
      await page.locator(".entries").getByText(MARKUP).first().waitFor();
      assert.equal(await page.locator("main img").count(), 0, tab);
    }

    const [download] = await Promise.all([page.waitForEvent("download"), press(page, "Download CSV")]);
    const csv = readFileSync(await download.path(), "utf8");
    assert.ok(csv.includes(MARKUP.replaceAll('"', '""')), csv);
    assert.doesNotMatch(csv, /(^|,)"?=1/m);
  };
  await visit(MARKUP, "#/access", look, { userAgent: MARKUP });
});

test("the audit log shows before and after, is paged, and is filtered", async () => {
  await strobe.addUser("promoted", "viewer");
  await strobe.postForm("users/set", { name: "promoted", role: "operator" });
  await assert.rejects(clientOf(strobe.url).postForm("sign-in", { name: "promoted", password: "not the password" }));
  for (let i = 0; i < 55; i++)
    await strobe.postForm("silences", { filter: "job=none", by: "tests", comment: `paged-${i}`, duration: "1h" });

  await visit("admin", "#/access/audit?q=paged-", async (page) => {
    const hasRows = (count) => until(`${count} rows`, async () => (await page.locator(".entry").count()) === count);
    await hasRows(50);
    await press(page, "Older");
    await hasRows(5);

    await page.locator("#filter").fill("promoted");
    await press(page, /users.set/);
    await page.getByRole("row", { name: "role viewer operator" }).waitFor();
    await sees(page, "by key:tests from 127.0.0.1");
    assert.doesNotMatch(page.url(), /cursor/);

    await press(page, "Only failures");
    await hasRows(1);
    await fill(page, { To: "2020-01-01" });
    await sees(page, "No entry matches");
    await fill(page, { From: "2020-01-01", To: "2120-01-01" });
    await hasRows(1);
  });
});

for (const [width, colorScheme] of [
  [1280, "light"],
  [360, "dark"],
]) {
  test(`every page fits ${width} pixels, and axe finds nothing in ${colorScheme}`, async () => {
    const name = `${width}`.padEnd(128, "w");
    await strobe.addUser(name, "administrator");

    const walk = async (page) => {
      await checkAccessibility(page, "form");
      await signIn(page, name);
      await checkAccessibility(page, ".entries");
      for (const tab of ["Users", "Sessions", "Keys"]) {
        await follow(page, tab);
        await isOn(page, tab);
        await checkAccessibility(page, ".entries");
      }

      await press(page, "New key");
      await fill(page, { Name: name });
      await checkAccessibility(page, "dialog");
      await confirm(page, "Create key");
      await checkAccessibility(page, ".secret");
      await page.goto(`${strobe.url}/#/access/audit?q=${name}`);
      await press(page, /keys.create/);
      await checkAccessibility(page, ".changes");
    };
    await visit(null, "#/access", walk, { colorScheme, viewport: { width, height: 800 }, reducedMotion: "reduce" });
  });
}

// The reload at the end of a session dropped the dashboard's draft.
test("a dashboard's unsaved edits come back after the session has ended, but not for another user", async () => {
  for (const name of ["editor", "next-editor"]) await strobe.addUser(name, "operator");
  const path = await saveDashboard(strobe, { panels: [panelOf("timeseries", "Load", "node_load1")] });
  const act = async (page) => {
    const returnAs = async (name) => {
      await strobe.postForm("users/set", { name: "editor", disabled: "true" });
      await sees(page, "Your session has ended");
      await strobe.postForm("users/set", { name: "editor", disabled: "false" });
      await signIn(page, name);
    };
    await signIn(page, "editor");
    await press(page, "Edit");
    await press(page, "Add row");
    await press(page, "Add panel");
    await fill(page, { Title: "Half done" });

    await returnAs("editor");
    assert.equal(await field(page, "Title").inputValue(), "Half done");
    await press(page, "Apply");
    await sees(page, "New row");

    await returnAs("next-editor");
    await page.getByRole("button", { name: "Edit", exact: true }).waitFor();
    assert.ok(!(await page.content()).includes("Half done"));
  };
  await visitPage(kit.browser, path, act, { at: strobe.url, ...REFUSALS });
});

// The reload at the end of a session dropped what had been typed.
test("a dialog has its input again after the session has ended, but not for another user", async () => {
  for (const name of ["typist", "next-typist"]) await strobe.addUser(name, "operator");
  const act = async (page) => {
    const returnAs = async (name) => {
      await strobe.postForm("users/set", { name: "typist", disabled: "true" });
      await sees(page, "Your session has ended");
      await strobe.postForm("users/set", { name: "typist", disabled: "false" });
      await signIn(page, name);
      await press(page, "New silence");
    };
    await signIn(page, "typist");
    await press(page, "New silence");
    await fill(page, { Matchers: 'rack="r4"', Reason: "Moving the rack" });

    await returnAs("typist");
    assert.equal(await field(page, "Matchers").inputValue(), 'rack="r4"');
    assert.equal(await field(page, "Reason").inputValue(), "Moving the rack");

    await returnAs("next-typist");
    assert.equal(await field(page, "Reason").inputValue(), "");
  };
  await visitPage(kit.browser, "#/alerts/silences", act, { at: strobe.url, ...REFUSALS });
});
