// What every form promises: an edit of one field keeps all others, and an error speaks of the form's fields.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { BEFORE_SIGN_IN, confirm, field, fill, press, sees, signIn, startGuardedStrobe } from "./access-kit.mjs";
import { checkAccessibility, launch, visitPage } from "./browser-kit.mjs";
import { freeAddress } from "./process-kit.mjs";
import { until } from "./strobe-kit.mjs";

/** A flag, a key in backticks or with an underscore, or a position in a file. */
const NOT_OF_THE_FORM = /--\w|`[\w.]+`|\b[a-z]+_[a-z]+\b|the option|\.ya?ml|line \d|column \d/;

let kit;
let strobe;
/** Nothing listens there. */
let closed;

before(async () => {
  closed = await freeAddress("tcp");
  strobe = await startGuardedStrobe();
  await strobe.addUser("ada", "administrator");
  kit = await launch();
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
});

test("a paused check keeps its other fields through each edit, and a rename", async () => {
  const url = `http://${closed}/health`;
  const options = ["--status=401", "--text=ok", "--redirects=2", "--timeout=3s", "--interval=5m", "--label=team=shop"];
  await strobe.command("checks", "add", url, "--host=shop", ...options);
  await strobe.command("checks", "pause", url, "--host=shop");
  const read = async () => {
    const [{ instance, check, is_paused, options }, ...others] = await strobe.get("checks");
    return { instance, check, is_paused, ...options, others: others.length };
  };

  await visit("#/checks", async (page) => {
    const form = { page, read, open: () => page.getByRole("button", { name: /^Edit http/ }).click() };
    await checkEdits(form, [
      ["Name", "till", { instance: "till" }],
      ["URL", `${url}z`, { check: `${url}z` }],
      ["Expected status", "200", { status: "200" }],
      ["Text in the body", "fine", { text: "fine" }],
      ["Timeout", "4s", { timeout: "4s" }],
      ["Labels", "team=bank", { labels: "team=bank" }],
    ]);
    const fields = ["Expected status", "Redirects to follow", "Timeout", "Interval", "Pinned certificate", "Labels"];
    await checkErrors(form, fields);

    await page.locator("main table").getByRole("link").first().click();
    await page.getByRole("heading", { level: 1, name: `till: ${closed}/healthz` }).waitFor();
  });
  await strobe.command("checks", "remove", `${url}z`, "--host=till");
});

test("a job keeps its other fields through each edit, and is not overwritten by a second of its name", async () => {
  const read = async () => (await strobe.get("checks")).map(({ check, options }) => ({ check, ...options }))[0];
  await visit("#/checks", async (page) => {
    const add = async (every) => {
      await press(page, "Add check");
      await field(page, "Kind").selectOption("job");
      await fill(page, { Name: "db/dump (prod)", Host: "db-1", "Runs every": every, "Grace period": "2h" });
      await press(page.getByRole("dialog"), "Add");
    };
    await add("1d");
    await press(page.getByRole("dialog"), "Close");
    await add("1h");
    assert.match(await refusal(page), /Host db-1 already has the check job:db\/dump \(prod\)/);
    await press(page, "Cancel");
    assert.equal((await read()).every, "1d");

    const form = { page, read, open: () => page.getByRole("button", { name: /^Edit job/ }).click() };
    await checkEdits(form, [
      ["Runs every", "2d", { every: "2d" }],
      ["Grace period", "3h", { grace: "3h" }],
    ]);
    await checkErrors(form, ["Runs every", "Grace period"]);

    await page.locator("main table").getByRole("link").first().click();
    await page.getByRole("region", { name: "Summary" }).getByText("job:db/dump (prod)").waitFor();
  });
});

test("a channel keeps its other fields through each edit, and email can do without TLS", async () => {
  const telegram = { bot_token: "t", chat_id: "-100", message_thread_id: "7", api_url: `http://${closed}` };
  const email = { to: "a@example.org", from: "b@example.org", smarthost: closed };
  await strobe.postJson("channels/add", { name: "chat", kind: "telegram", settings: telegram, filter: ['team="a"'] });
  await strobe.postJson("channels/add", { name: "mail", kind: "email", settings: email });

  await visit("#/alerts/channels", async (page) => {
    const formOf = (name) => {
      const read = async () => {
        const { settings, ...rest } = (await strobe.get("channels/added")).channels.find((one) => one.name === name);
        return { ...settings, ...rest };
      };
      return { page, read, open: () => press(page, `Edit ${name}`) };
    };
    await checkEdits(formOf("chat"), [
      ["Chat ID", "-200", { chat_id: "-200" }],
      ["Only these hosts or labels (optional)", "team=b", { filter: ['team="b"'] }],
    ]);
    assert.equal((await formOf("chat").read()).message_thread_id, "7");
    await checkErrors(formOf("chat"), ["Topic ID (optional)", "API URL (optional)"]);

    await checkEdits(formOf("mail"), [
      ["Require TLS", { value: "false" }, { require_tls: "false" }],
      ["To", "c@example.org", { to: "c@example.org" }],
      ["Require TLS", { value: "" }, { require_tls: undefined }],
    ]);
    await checkErrors(formOf("mail"), ["To", "From", "SMTP server"]);
  });
});

test("a weekly silence keeps its schedule through each edit, and when it is recreated", async () => {
  const weekly = { filter: 'team="a"', comment: "backups", repeat: "mon,thu 01:00-02:00", zone: "Europe/Berlin" };
  await strobe.postForm("silences", weekly);
  const read = async () => {
    const { silences } = await strobe.get("silences?state=active&state=pending");
    const [{ matchers, comment, repeat, zone }] = silences;
    return { matchers, comment, repeat, zone, count: silences.length };
  };

  await visit("#/alerts/silences", async (page) => {
    await checkEdits({ page, read, open: () => press(page, "Edit") }, [
      ["Reason", "dumps", { comment: "dumps" }],
      ["Until", "03:00", { repeat: "mon,thu 01:00-03:00" }],
    ]);
    await press(page, "Edit");
    await field(page, "Until").waitFor();
    assert.equal(await page.getByRole("radio", { name: "Once" }).count(), 0);
    await press(page, "Cancel");

    const kept = await read();
    await press(page, "Expire");
    await confirm(page, "Expire silence");
    await page.getByRole("button", { name: "Expire", exact: true }).waitFor({ state: "detached" });
    await page.locator(".entry", { hasText: "until 03:00" }).getByRole("button", { name: "Recreate" }).click();
    await confirm(page, "Silence");
    assert.deepEqual(await read(), kept);
  });
});

test("a silence mutes what its preview shows, and a repeated request creates no second one", async () => {
  await strobe.fire([{ labels: { alertname: "FarAway", instance: "no-samples" } }]);
  const mine = async () => (await strobe.get("silences")).silences.filter(({ comment }) => comment === "moving");

  await visit("#/alerts/silences", async (page) => {
    await press(page, "New silence");
    await fill(page, { Matchers: "no-samples", Reason: "moving" });
    await page.getByRole("dialog").getByText("Matches 1 alert now: FarAway.").waitFor();
    await checkAccessibility(page, "dialog");

    const loseResponse = async (route) => {
      await route.fetch();
      await route.fulfill({ status: 400, body: "lost" });
    };
    await page.route("**/api/strobe/v1/silences", loseResponse, { times: 1 });
    await press(page.getByRole("dialog"), "Silence");
    await refusal(page);
    await confirm(page, "Silence");
  });
  await until("it mutes the alert", async () => (await mine())[0].alerts === 1);
  assert.deepEqual(
    (await mine()).map(({ matchers }) => matchers),
    [['instance="no-samples"']],
  );
});

test("a rule keeps its other fields through each edit, and a rename frees its old name", async () => {
  const rules = async () => (await strobe.get("rules")).groups.filter(({ editable }) => editable);
  const read = async () => (await rules()).find(({ file }) => file === "Full.yml").rules[0].form;

  await visit("#/alerts/new-rule", async (page) => {
    const open = async (path) => {
      await page.goto(`${strobe.url}/#/alerts/${path}`);
      await page.locator("details").evaluateAll((all) => all.map((one) => one.setAttribute("open", "")));
    };
    const save = async () => {
      await press(page, "Save rule");
      const anyway = page.getByRole("button", { name: "Save anyway" });
      await anyway.or(page.locator(".rule").first()).waitFor();
      if (await anyway.isVisible()) await anyway.click();
      await page.locator("form.editor").waitFor({ state: "detached" });
    };
    await fill(page, { Name: "Full", "Recovery threshold": "80", Summary: "It is full", Description: "Clean up" });
    await save();

    const edits = [
      ["Name", "Crowded", { alert: "Crowded" }],
      ["Pending period", "7m", { for: "7m" }],
      ["Description", "Buy disks", { annotations: { summary: "It is full", description: "Buy disks" } }],
    ];
    await checkEdits({ page, read, open: () => open("edit-rule?file=Full.yml"), save }, edits);

    await open("new-rule");
    for (const [name, error] of [
      ["Crowded", /already exists/],
      ["  ", /Enter the rule's name/],
    ]) {
      await fill(page, { Name: name });
      await press(page, "Save rule");
      assert.match(await refusal(page), error);
    }

    await fill(page, { Name: "Full" });
    await page.locator("details").evaluateAll((all) => all.map((one) => one.setAttribute("open", "")));
    const typos = { "Pending period": "soon", "Keep firing for": "soon", "Evaluation interval": "soon" };
    for (const [label, value] of Object.entries({ ...typos, "Recovery threshold": "99", Summary: "{{ oops" })) {
      const before = await field(page, label).inputValue();
      await fill(page, { [label]: value });
      await press(page, "Save rule");
      assertOfTheForm(await refusal(page), label);
      await fill(page, { [label]: before });
    }

    const threshold = page.getByRole("textbox", { name: "Threshold", exact: true });
    await threshold.fill("950");
    await press(page, "Save rule");
    await sees(page, "never 950 %");
    await press(page, "Cancel");
    await threshold.fill("95");
    await save();
  });
  assert.deepEqual((await rules()).map(({ rules }) => rules[0].name).sort(), ["Crowded", "Full"]);
});

test("a user keeps the role when the labels change, which need no quotes", async () => {
  await strobe.addUser("vera", "viewer");
  const read = async () => {
    const { role, only } = (await strobe.get("users")).users.find(({ name }) => name === "vera");
    return { role, only };
  };
  await visit("#/access/users", (page) =>
    checkEdits({ page, read, open: () => press(page, "Edit: vera") }, [
      ["Only these labels", "team=shop", { only: 'team="shop"' }],
      ["Role", { value: "operator" }, { role: "operator" }],
    ]),
  );
});

/** Each edit is a field's label, what to type or `{ value }` to select, and all that may change in what `read` returns. */
async function checkEdits({ page, read, open, save = () => confirm(page, "Save") }, edits) {
  for (const [label, typed, change] of edits) {
    const expected = JSON.parse(JSON.stringify({ ...(await read()), ...change }));
    await page.reload();
    await open();
    await (typed.value === undefined ? field(page, label).fill(typed) : field(page, label).selectOption(typed));
    await save();
    assert.deepEqual(await read(), expected, label);
  }
}

async function checkErrors({ page, read, open }, labels) {
  const kept = await read();
  await page.reload();
  for (const label of labels) {
    await open();
    await field(page, label).fill("no such thing");
    await press(page.getByRole("dialog"), "Save");
    assertOfTheForm(await refusal(page), label);
    await press(page, "Cancel");
  }
  assert.deepEqual(await read(), kept);
}

function assertOfTheForm(error, label) {
  assert.doesNotMatch(error, NOT_OF_THE_FORM, `${label}: ${error}`);
}

function refusal(page) {
  return page.locator("form .form-error:not(:empty)").textContent();
}

function visit(path, act) {
  const signedIn = async (page) => {
    await signIn(page, "ada");
    await act(page);
  };
  const tolerate = new RegExp(`${BEFORE_SIGN_IN.source}|status of 400`);
  return visitPage(kit.browser, path, signedIn, { at: strobe.url, axe: true, tolerate });
}
