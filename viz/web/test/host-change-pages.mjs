// What a host keeps when it is edited, renamed, reinstalled, silenced or retired, and what its pages say then.

import assert from "node:assert/strict";
import { after, test } from "node:test";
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
import { startAgent } from "./fleet-kit.mjs";
import { withExtraHosts } from "./large-fleet-kit.mjs";
import { until } from "./strobe-kit.mjs";

const LOAD = { cores: 1, busy: 0.2, memory: 0.3, rack: "r1" };
const DETAILS = {
  tags: ["eu", "office"],
  note: "rack 4",
  link: "https://wiki.example/a",
  group: "web",
  address: "127.0.0.1",
};
const rule = {
  alert: "Silent",
  expr: 'up{instance="flaky"} == 0',
  keep_firing_for: "1h",
  labels: { severity: "critical" },
  annotations: { summary: "flaky is down or unreachable" },
};
const rules = { groups: [{ name: "test", interval: "1s", rules: [rule] }] };

const [strobe, kit] = await Promise.all([startGuardedStrobe({ rules, args: ["--no-agent"] }), launch()]);
after(() => Promise.all([kit.close(), strobe.stop()]));

let storageState;
const visit = (path, act, options) => visitPage(kit.browser, path, act, { at: strobe.url, storageState, ...options });
const hostsNamed = async (name) => (await strobe.get("hosts")).filter(({ instance }) => instance === name);
const saveSession = async (page, context) => {
  await signIn(page, "ann");
  storageState = await context.storageState();
};
await strobe.addUser("ann", "administrator");
await visit("#/access", saveSession, { tolerate: BEFORE_SIGN_IN });

/** Returns the host's `id`, its `agent`, and `stop`, which the end of the test also calls. */
async function startHost(t, name, folder = name) {
  const known = (await hostsNamed(name)).map(({ id }) => id);
  const agent = await startAgent(strobe, name, { ...LOAD, folder });
  let stopped;
  const stop = () => (stopped ??= agent.stop());
  t.after(stop);
  const isNew = ({ id, state }) => state === "fresh" && !known.includes(id);
  const { id } = await agent.waitUntil(`${name} reports`, async () => (await hostsNamed(name)).find(isNew));
  return { id, agent, stop };
}

async function describeHost(name) {
  const { tags, ...others } = DETAILS;
  const flags = [...tags.map((tag) => `--tag=${tag}`), ...Object.entries(others).map(([key, it]) => `--${key}=${it}`)];
  await strobe.command("hosts", "add", name, "--check", `tcp:${new URL(strobe.url).port}`);
  await strobe.command("hosts", "set", name, ...flags);
  await strobe.command("hosts", "not-always-on", name);
}

/** All that an operator can set. */
async function detailsOf(id) {
  const host = (await strobe.get("hosts")).find((one) => one.id === id);
  const { rules } = await strobe.get("rules/defaults");
  const checks = (await strobe.get("checks")).filter(({ instance }) => instance === host.instance);
  return {
    ...Object.fromEntries(Object.keys(DETAILS).map((name) => [name, host[name]])),
    mayBeOff: rules.find(({ name }) => name === "HostLost").not_always_on.includes(host.instance),
    runningChecks: checks.filter(({ state }) => state !== "paused").length,
  };
}

const DESCRIBED = { ...DETAILS, mayBeOff: true, runningChecks: 1 };

test("a change of one field of a host keeps all others", async (t) => {
  const { id } = await startHost(t, "edited");
  await describeHost("edited");
  const edits = [
    [{ Tags: "eu, lab" }, { tags: ["eu", "lab"] }],
    [{ Note: "" }, { note: "" }],
    [{ Link: "https://wiki.example/b" }, { link: "https://wiki.example/b" }],
    [{ Group: "db" }, { group: "db" }],
    [{ "Address for checks": "localhost" }, { address: "localhost" }],
  ];
  await visit(`#/host/${id}`, async (page) => {
    const expected = { ...DESCRIBED };
    for (const [typed, changed] of edits) {
      await press(page, "Edit edited");
      await fill(page.getByRole("dialog"), typed);
      await confirm(page, "Save");
      assert.deepEqual(await detailsOf(id), Object.assign(expected, changed));
    }
    await strobe.command("hosts", "not-always-on", "edited", "--undo");
    assert.deepEqual(await detailsOf(id), { ...expected, mayBeOff: false });

    await follow(page, "group db");
    await page.locator(".host-card", { hasText: "edited" }).waitFor();
  });
});

test("a renamed host keeps all its details, and leaves nothing under its old name", async (t) => {
  const before = await startHost(t, "old-name");
  await describeHost("old-name");
  await before.stop();
  const { id } = await startHost(t, "new-name", "old-name");
  assert.equal(id, before.id);

  await until("the details follow", async () => JSON.stringify(await detailsOf(id)) === JSON.stringify(DESCRIBED));
  await until("the old name is gone", async () => (await hostsNamed("old-name")).length === 0);
  assert.doesNotMatch(JSON.stringify(await strobe.get("rules/defaults")), /old-name/);
});

test("the earlier entry of a reinstalled host is retired, and the new one has its details", async (t) => {
  const earlier = await startHost(t, "reinstalled", "first-disk");
  await describeHost("reinstalled");
  await earlier.stop();
  const stateOf = async (id) => (await hostsNamed("reinstalled")).find((host) => host.id === id)?.state;
  const { id } = await startHost(t, "reinstalled", "second-disk");

  // It counts as retired once its connection has ended. Retiring it must not stop the checks of its name.
  await until("it is retired", async () => (await stateOf(earlier.id)) === "retired");
  await strobe.command("hosts", "retire", earlier.id);
  assert.equal(await stateOf(id), "fresh");
  assert.deepEqual(await detailsOf(id), DESCRIBED);

  await visit("#/", async (page) => {
    await page.locator(".machine-list [data-state]", { hasText: /reinstalled.*Retired/ }).waitFor();
    await page.locator(".host-card", { hasText: /reinstalled.*Up.*#office/ }).waitFor();
    assert.equal(await page.locator(".host-card", { hasText: "reinstalled" }).count(), 1);

    const returnButton = page.getByRole("button", { name: "Return to service reinstalled" });
    const entry = page.locator(".machine-list li", { hasText: "earlier installation" });
    await entry.waitFor();
    assert.equal(await returnButton.count(), 0);
    await follow(entry, "reinstalled");
    await page.locator(".host-title", { hasText: "earlier installation" }).waitFor();
    assert.equal(await returnButton.count(), 0);
  });
});

test("a silenced host says until when, and leads to the end of the silence", async (t) => {
  const { id } = await startHost(t, "quiet");
  const act = async (page) => {
    await press(page, "Silence quiet");
    await page
      .getByRole("dialog")
      .getByLabel(/^(Reason|Comment)/)
      .fill("new disks");
    await page.getByRole("dialog").locator("[type=submit]").click();
    await sees(page, /^Silenced until .*\d:\d\d by ann · new disks/);
    await checkAccessibility(page, ".host-silences .notice");

    await follow(page, "Fleet");
    const card = page.locator(".host-card", { hasText: "quiet" });
    await card.getByRole("link", { name: /^silenced until / }).waitFor();
    await checkAccessibility(page, ".host-card");
    await follow(card, "quiet");
    await follow(page, "Expire or edit the silence");
    await press(page, "Expire");
    await confirm(page, "Expire silence");
    await page.goBack();
    await page.locator(".host-silences:empty").waitFor({ state: "attached" });
  };
  await visit(`#/host/${id}`, act, { axe: true });
});

test("the alert of a host that is up again is shown as recovering", async (t) => {
  const { id, agent } = await startHost(t, "flaky");
  const act = async (page) => {
    const line = page.locator(".host-alerts li", { hasText: "Silent" });
    await agent.pauseDuring(() => line.and(page.locator("[data-tone=alarm]")).waitFor());
    await line.filter({ hasText: /Recovering since [\d:]+\. Was: flaky is down/ }).waitFor();
    assert.equal(await line.getAttribute("data-tone"), "quiet");
    await checkAccessibility(page, ".host-alerts li");
    await follow(page, "Fleet");
    await sees(page, "Silent on flaky, recovering");
  };
  await visit(`#/host/${id}`, act, { axe: true });
});

test("a retired host opens at its last minutes, and a range without samples gives no advice on collectors", async (t) => {
  const { id, stop } = await startHost(t, "Gone-1");
  await stop();
  await until("it is silent", async () => (await hostsNamed("Gone-1"))[0].state !== "fresh");
  await strobe.command("hosts", "retire", id);
  await visit(`#/host/${id}`, async (page) => {
    await page.waitForURL(/from=\d+&to=\d+/);
    await follow(page, "What changed?");
    await follow(page, "Open Gone-1");
    await page.waitForURL(new RegExp(`host/${id}.*from=\\d+`));

    await page.goto(`${strobe.url}/#/host/${id}?from=1700000000000&to=1700000300000`);
    await sees(page, "The charts have no samples in this time range.");
    await sees(page, "This host reports no processes");
    assert.equal(await page.getByText("agent.collectors.enable").count(), 0);

    await page.goto(`${strobe.url}/#/compare`);
    await field(page, "Host").fill("gone-1");
    await press(page, "Add");
    await page.getByRole("button", { name: "Remove Gone-1" }).waitFor();
  });
});

test("the links of a selected range go away with that range", async (t) => {
  const { id } = await startHost(t, "zoomed");
  await visit(`#/host/${id}`, async (page) => {
    const box = await page.locator("#chart-cpu .u-over").boundingBox();
    await page.mouse.move(box.x + box.width / 2, box.y + 20);
    await page.mouse.down();
    await page.mouse.move(box.x + box.width - 2, box.y + 20, { steps: 3 });
    await page.mouse.up();
    await page.locator(".chart-links").waitFor();
    await press(page, "Back to live");
    await page.locator(".chart-links").waitFor({ state: "detached" });
  });
});

test("the dialog that adds hosts keeps its token, and does not add one machine twice", () =>
  visit("#/", async (page) => {
    await press(page, "Add host");
    await press(page, "Create token");
    await page.getByRole("button", { name: "Create another token" }).waitFor();
    const commands = await page.locator("dialog .copyable pre").textContent();

    await field(page, "Without an agent").check();
    const add = async (Checks) => {
      await fill(page.getByRole("dialog"), { Name: "twice", Address: "127.0.0.1", Checks });
      await press(page, "Add machine");
    };
    await add(`tcp:${new URL(strobe.url).port}`);
    await page.locator("dialog .notice").waitFor();
    await add(`http:${new URL(strobe.url).port}/`);
    await sees(page, "A host named twice already exists.");

    await field(page, "With an agent").check();
    assert.equal(await page.locator("dialog .copyable pre").textContent(), commands);
  }));

test("a new list of hosts does not move a row that has the focus", () => {
  const act = async (page) => {
    const listLoads = () => page.waitForResponse("**/api/strobe/v1/hosts");
    await page.locator("thead [data-column=label]").first().waitFor();
    await page.getByRole("link", { name: "node-7", exact: true }).focus();
    const order = await page.locator(".fleet .host").allTextContents();
    await (await listLoads()).finished();
    await page.waitForResponse("**/api/strobe/v1/alerts/summary*");
    assert.deepEqual(await page.locator(".fleet .host").allTextContents(), order);
  };
  return visit("#/?sort=network", act, { prepare: withExtraHosts(30) });
});
