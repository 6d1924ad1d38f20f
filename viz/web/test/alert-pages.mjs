// The alert pages in real Chromium, on a real `strobe up` that this file starts. Build the program first.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { after, before, test } from "node:test";
import { assertFitsWidth, fillEditor, hostPath, launch, visitPage } from "./browser-kit.mjs";
import { startStrobe, startWebhook, until, WAIT_LIMIT_MS } from "./strobe-kit.mjs";

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const HOST = "web-1";
const MINUTE_MS = 60_000;
const ALWAYS = {
  alert: "HasMemory",
  expr: "node_memory_MemTotal_bytes > 1000",
  labels: { severity: "warning" },
  annotations: { summary: "{{ $labels.instance }} has memory", runbook_url: "/#/alerts/runbook?name=HostLost" },
};

let kit;
let webhook;
let strobe;

/** A query field is a text area only until its editor has loaded. */
const queryIn = (scope) => scope.locator(".cm-content").textContent();

before(async () => {
  webhook = await startWebhook();
  const receiver = (name) => ({ name, webhook_configs: [{ url: `${webhook.url}/${name}`, timeout: "50s" }] });
  strobe = await startStrobe({
    rules: { groups: [{ name: "always", interval: "2s", rules: [ALWAYS] }] },
    routing: {
      route: { receiver: "ops", group_by: ["alertname"], group_wait: "0s" },
      receivers: [receiver("ops"), receiver("broken")],
    },
    args: ["--set", `agent.instance=${HOST}`, "--default-rules", "false"],
  });
  kit = await launch();

  // Six hours of a queue that is long for a quarter of each, and short now.
  const nowMs = Date.now();
  const samples = Array.from({ length: 360 }, (_, i) => [
    nowMs - (360 - i) * MINUTE_MS,
    20 <= i % 60 && i % 60 < 35 ? 95 : 10,
  ]);
  await strobe.write({ __name__: "queue_length", instance: "queue-1" }, samples);
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
  webhook?.stop();
});

function visit(path, act, options) {
  const withLongTimeout = (page, context) => {
    page.setDefaultTimeout(WAIT_LIMIT_MS);
    return act(page, context);
  };
  return visitPage(kit.browser, path, withLongTimeout, { at: strobe.url, ...options });
}

const fire = (alertname, labels = {}, more = {}) =>
  strobe.fire([{ labels: { alertname, severity: "warning", ...labels }, ...more }]);
const alertNamed = async (name) => (await strobe.get(`alerts?filter=alertname=${name}`)).groups[0].alerts[0];
const sees = (page, words) => page.locator("main").getByText(words).first().waitFor();
const press = (scope, name) => scope.getByRole("button", { name, exact: true }).click();
const follow = (scope, name) => scope.getByRole("link", { name, exact: true }).click();
const field = (scope, label) => scope.getByLabel(label, { exact: true });
const threshold = (page) => page.getByRole("textbox", { name: "Threshold", exact: true });
const focused = (page) => page.evaluate(() => document.activeElement.textContent);
const rehearsed = (page, expression) =>
  page.locator(".rehearsal:not([data-busy]) pre", { hasText: expression }).waitFor({ state: "attached" });

/** Waits until a canvas has pixels in one of the style sheet's colours. */
const drawn = (page, selector, color) =>
  page.waitForFunction(
    ([selector, color]) => {
      const canvas = document.querySelector(selector);
      if (!canvas) return false;
      const wanted = getComputedStyle(canvas)
        .getPropertyValue(color)
        .match(/\w\w/g)
        .map((hex) => Number.parseInt(hex, 16));
      const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
      return data.some(
        (_, at) => at % 4 === 0 && data[at + 3] > 150 && wanted.every((part, i) => Math.abs(data[at + i] - part) < 4),
      );
    },
    [selector, color],
    { polling: 250 },
  );

test("an alert shows its chart and threshold, and leads to its runbook and its rule", () =>
  visit("#/alerts?q=alertname=HasMemory", async (page) => {
    await sees(page, `${HOST} has memory`);
    await press(page, HOST);
    for (const color of ["--line-1", "--alarm"]) await drawn(page, ".chart canvas", color);
    await sees(page, "threshold 1000");
    const [canvas, legend] = await Promise.all(["canvas", ".legend"].map((it) => page.locator(it).boundingBox()));
    assert.ok(canvas.y + canvas.height <= legend.y, "the chart overlaps its legend");

    await follow(page, "Runbook");
    await page.getByRole("heading", { name: "HostLost", exact: true }).waitFor();
    await page.goBack();
    await press(page, HOST);
    await page.locator('a[href^="#/host/"]', { hasText: `Charts of ${HOST}` }).waitFor();
    await follow(page, "View rule");
    await page.locator("pre", { hasText: ALWAYS.expr }).waitFor();
  }));

test("a runbook links to other runbooks, and names the manual's pages", () =>
  visit("#/alerts/runbook?name=Runbooks", async (page) => {
    await sees(page, "Each default rule (docs/reference/default-rules.md) links to its section.");
    assert.deepEqual(await page.locator(".prose a").allInnerTexts(), ["findings"]);

    await follow(page, "findings");
    await page.getByRole("heading", { name: "Findings", exact: true }).waitFor();
  }));

test("the fleet and the host show the alert, without the alert pages' code", () =>
  visit("#/", async (page) => {
    await page.locator(".host-card .tag", { hasText: /\d alert/ }).waitFor();
    await page.locator("#alert-count", { hasText: /\d/ }).waitFor();
    await follow(page, HOST);
    await sees(page, `${HOST} has memory`);
    await page.locator("#chart-memory").scrollIntoViewIfNeeded();
    await drawn(page, "#chart-memory canvas", "--warn");

    const hasCode = () =>
      page.evaluate(async () => {
        const scripts = performance.getEntries().filter(({ name }) => name.endsWith(".js"));
        const texts = await Promise.all(scripts.map(async ({ name }) => (await fetch(name)).text()));
        return texts.some((text) => text.includes("Acknowledge all"));
      });
    assert.equal(await hasCode(), false);
    await follow(page, "HasMemory");
    await sees(page, "Receivers");
    assert.equal(await hasCode(), true);
  }));

test("worst comes first, and a refresh takes neither focus nor typed text from the keyboard", async () => {
  await fire("Middling", { suite: "keys", instance: "a" });
  await fire("Mild", { suite: "keys", severity: "info" });
  await visit("#/alerts?q=suite=keys", async (page) => {
    const order = () => page.locator(".alert-group h2").allTextContents();
    await sees(page, "Middling");
    for (const key of ["/", "ArrowDown", "Enter", "Tab"]) await page.keyboard.press(key);
    await fire("Worst", { suite: "keys", severity: "critical" });
    await sees(page, "Worst");
    assert.deepEqual(await order(), ["Worst", "Middling", "Mild"]);
    assert.equal(await page.locator(".entry-details").count(), 1);

    await page.keyboard.press("Enter");
    await page.keyboard.type("night");
    await fire("Mild", { suite: "keys", severity: "info", instance: "latecomer" });
    await sees(page, "latecomer");
    await page.keyboard.type(" shift");
    await page.keyboard.press("Tab");
    await page.keyboard.type("looking\n");
    await sees(page, "Acknowledged by night shift");
    assert.equal((await alertNamed("Middling")).ack.comment, "looking");
    assert.deepEqual(await order(), ["Worst", "Mild", "Middling"]);
    assert.equal(await focused(page), "Unacknowledge");

    // The card moves up again, and takes the focus along.
    await page.keyboard.press("Enter");
    await page.getByText("Acknowledged by").waitFor({ state: "detached" });
    assert.equal(await focused(page), "Acknowledge");
  });
});

test("labels stay text, and a silence of them is previewed, made, edited and ended", async () => {
  const odd = '<img src="x"> C:\\new, {ü}\n$1';
  const annotations = { summary: "<b>bold</b>", runbook_url: "javascript:void(0)" };
  await fire("Odd", { instance: odd }, { annotations });
  await visit(
    "#/alerts?q=alertname=Odd",
    async (page) => {
      await sees(page, "<b>bold</b>");
      await page.locator(".disclosure").click();
      assert.equal(await page.locator("main img, main a[href^=javascript]").count(), 0);

      const dialog = page.getByRole("dialog");
      await press(page, /^Silence Odd/);
      await sees(page, "Matches 1 alert now: Odd.");
      const matchers = field(dialog, "Matchers");
      const offered = await matchers.inputValue();
      await field(dialog, "Reason").fill("moving racks");
      await field(dialog, "Your name").fill("day shift");
      await matchers.fill('instance=~"("');
      await press(dialog, "Silence");
      await dialog.locator(".form-error:not(:empty)").waitFor();
      await matchers.fill(offered);
      await press(dialog, "Silence");

      await follow(page, "View silence");
      await sees(page, "moving racks");
      const { silenced_by: ids } = await alertNamed("Odd");
      await press(page, "Edit");
      await field(dialog, "Reason").fill("moving rooms");
      await press(dialog, "Save");
      await sees(page, "moving rooms");
      assert.deepEqual((await alertNamed("Odd")).silenced_by, ids);

      await press(page, "Expire");
      await press(dialog, "Expire silence");
      await sees(page, "Recreate");
      await until("it fires again", async () => (await alertNamed("Odd")).state === "firing");
    },
    { tolerate: /status of 4/ },
  );
});

test("a rule is rehearsed while it is typed, warns of its noise, and is saved, edited and deleted", () =>
  visit("#/alerts/new-rule", async (page) => {
    // On a busy machine the usual time budget would cover only a part of the six hours.
    await page.route("**/rules/rehearse", (route) =>
      route.continue({ postData: { ...route.request().postDataJSON(), budget: "20s" } }),
    );

    await field(page, "Metric").selectOption("");
    await sees(page, "Enter a metric.");
    await fillEditor(page, "queue_length");
    await field(page, "Recovery threshold").fill("80");
    await field(page, "Name").fill("QueueLong");
    await page.reload();
    await sees(page, "your unsaved draft");
    await rehearsed(page, "queue_length > 90");
    assert.equal(await page.locator(".totals dd").first().textContent(), "6");
    await sees(page, "Notifications that would have been sent");
    await drawn(page, ".rehearsal canvas", "--line-1");

    await press(page, "Save rule");
    await page
      .getByRole("dialog")
      .getByText(/QueueLong would have fired 6 times/)
      .waitFor();
    assert.doesNotMatch(JSON.stringify(await strobe.get("rules")), /QueueLong/);
    await press(page, "Save anyway");

    await press(page, "QueueLong");
    await follow(page, "Edit");
    assert.equal(await field(page, "Recovery threshold").inputValue(), "80");
    await threshold(page).fill("99");
    await rehearsed(page, "queue_length > 99");
    assert.equal(await page.locator(".totals").count(), 0);
    await press(page, "Save rule");
    await page.locator(".rule", { hasText: "queue_length is above 99" }).waitFor();

    await press(page, "QueueLong");
    await press(page, "Delete");
    await press(page, "Delete rule");
    await page.locator(".rule", { hasText: "QueueLong" }).waitFor({ state: "detached" });
  }));

test("a check for noise that runs out of time says so, also on saving, and can be given longer", () =>
  visit("#/alerts/new-rule", async (page) => {
    // A millisecond stands in for the 2 s on a large fleet, and the longer check has time on any machine.
    await page.route("**/rules/rehearse", (route) => {
      const asked = route.request().postDataJSON();
      return route.continue({ postData: { ...asked, budget: asked.budget ? "1m" : "1ms" } });
    });
    await page.getByRole("radio", { name: "PromQL" }).check();
    await fillEditor(page, "queue_length > 500");
    await field(page, "Name").fill("HardlyChecked");
    await rehearsed(page, "queue_length > 500");
    await sees(page, "The noise check ran out of time");

    await press(page, "Save rule");
    await page.getByRole("dialog").getByText("covers only the last").waitFor();
    await press(page, "Cancel");

    await press(page, "Check for up to 20 s");
    await rehearsed(page, "queue_length > 500");
    assert.equal(await page.locator(".rehearsal").getByText("ran out of time").count(), 0);
  }));

test("each kind of rule becomes an expression, and a mistake is explained", () =>
  visit(
    "#/alerts/new-rule",
    async (page) => {
      await field(page, "Metric").selectOption({ label: "CPU busy, %" });
      await field(page, "Label filter").fill(`instance=${HOST}`);
      await rehearsed(page, `instance="${HOST}"`);
      for (const [kind, expression] of Object.entries({
        Trend: "predict_linear",
        Anomaly: "strobe_anomaly_score",
        Combination: "node_load1",
      })) {
        await page.getByRole("radio", { name: kind }).check();
        await rehearsed(page, expression);
      }

      await page.getByRole("radio", { name: "PromQL" }).check();
      await fillEditor(page, "nonesuch(up)");
      await page.locator(".rehearsal .notice[data-tone=alarm]", { hasText: "nonesuch" }).waitFor();
    },
    { tolerate: /status of 4/ },
  ));

test("a combination keeps its other conditions when one is removed, and survives a trip to YAML", () =>
  visit("#/alerts/new-rule", async (page) => {
    await page.getByRole("radio", { name: "Combination" }).check();
    await press(page, "Add a condition");
    const parts = page.locator(".part");
    await parts.nth(2).locator("select:focus").waitFor();
    await field(parts.nth(2), "Metric").selectOption("");
    await fillEditor(page, "queue_length");
    await press(parts.first(), "Remove");
    assert.equal(await focused(page), "Add a condition");
    assert.equal(await queryIn(parts.nth(1)), "queue_length");
    await rehearsed(page, /node_load1.*queue_length/s);

    await press(page, "Edit as YAML");
    const yaml = await field(page, "Rule file").inputValue();
    await field(page, "Rule file").fill(yaml.replace("queue_length", "edited_length"));
    await rehearsed(page, "edited_length");
    await press(page, "Back to the form");
    await press(page, "Discard changes");
    await rehearsed(page, "queue_length");
    assert.equal(await parts.count(), 2);
  }));

test("a dialog outlasts the row that opened it, and a removed row leaves the focus in the list", async () => {
  for (const instance of ["a", "b", "c"]) await fire("Fleeting", { instance });
  await visit("#/alerts?q=alertname=Fleeting", async (page) => {
    const resolve = async (instance) => {
      await fire("Fleeting", { instance }, { endsAt: new Date() });
      await page.locator(".disclosure", { hasText: instance }).waitFor({ state: "detached" });
    };
    await press(page, "a");
    await resolve("a");
    assert.equal(await page.locator(".alert-group :focus").count(), 1);

    await press(page, "Silence Fleeting on b");
    await field(page, "Reason").fill("flapping");
    await resolve("b");
    assert.equal(await field(page, "Reason").inputValue(), "flapping");
  });
});

test("a file with comments is edited as YAML, and another's change is not overwritten unasked", async () => {
  const yaml = "# Keep this.\ngroups:\n- name: own\n  rules:\n  - alert: Never\n    expr: queue_length > 500\n";
  await strobe.postJson("rules/save", { name: "own.yml", yaml });
  await visit("#/alerts/edit-rule?file=own.yml", async (page) => {
    assert.equal(await field(page, "Rule file own.yml").inputValue(), yaml);
    await strobe.postJson("rules/save", { name: "own.yml", yaml: yaml.replace("500", "600") });
    await press(page, "Save rule");
    await sees(page, "since you opened it");
  });
});

test("a channel is tested, and the log has the answer", () =>
  visit("#/alerts/channels", async (page) => {
    await press(page.locator('[data-key="ops/webhook/0"]'), "Send a test");
    await sees(page, "Test: delivered");
    await press(page.locator('[data-key="broken/webhook/0"]'), "Send a test");
    await sees(page, /Test: rejected.*404/);
    await page.locator("[data-key=log] .entry", { hasText: /to broken.*404.*Rejected/ }).waitFor();
  }));

test("a message's link asks a stranger first, takes one click after that, and works once", async () => {
  await fire("Linked");
  const message = await until("the message comes", () =>
    webhook.messages.find((one) => one.groupLabels?.alertname === "Linked"),
  );
  await visit(new URL(message.strobe.acknowledgeURL).hash, async (page) => {
    await field(page, "Your name").fill("night shift");
    assert.equal((await alertNamed("Linked")).ack, null);
    await press(page, "Acknowledge");
    await sees(page, "Go to the alerts");
    assert.equal((await alertNamed("Linked")).ack.by, "night shift");

    await page.goto(message.strobe.silenceURL);
    await page.getByRole("heading", { name: "Silenced" }).waitFor();
    await until("it is silenced", async () => (await alertNamed("Linked")).silenced_by.length === 1);
    await page.reload();
    await sees(page, "This link has been used");
  });
});

test("a new alert sounds and notifies on another page, and ends up in the history", () =>
  visit("#/alerts", async (page) => {
    // Headless Chromium shows no notifications and has no speaker, so the calls are recorded.
    await page.evaluate(() => {
      window.signals = [];
      window.Notification = class {
        static requestPermission = async () => "granted";
        constructor(title) {
          window.signals.push(title);
        }
      };
      OscillatorNode.prototype.stop = () => window.signals.push("note");
    });
    for (const name of ["Sound", "Notify"]) await page.getByRole("switch", { name }).click();
    await page.locator("#alert-count", { hasText: /\d/ }).waitFor();
    await follow(page, "Fleet");
    await page.evaluate(() => window.signals.splice(0));

    await fire("Ringing");
    await page.waitForFunction(
      () => window.signals.includes("note") && window.signals.some((one) => /Ringing|and more/.test(one)),
    );
    await fire("Ringing", {}, { endsAt: new Date() });
    await page.goto(`${strobe.url}/#/alerts/history?q=Ringing`);
    await sees(page, "Resolved after");
  }));

test("a large group is paged, and a filter limits what is acknowledged with it", async () => {
  await strobe.fire(
    Array.from({ length: 120 }, (_, i) => ({ labels: { alertname: "Storm", instance: `n${i}`, rack: `r${i % 40}` } })),
  );
  await visit("#/alerts?q=rack=r7", async (page) => {
    const acknowledged = async () => (await strobe.get("alerts?filter=alertname=Storm")).counts.acknowledged;
    await press(page, "Acknowledge all");
    await field(page, "Your name").fill("day shift");
    await press(page, "Acknowledge");
    await sees(page, "Acknowledged by");
    assert.equal(await acknowledged(), 3);

    await page.locator("#filter").fill("");
    await follow(page, "Show all 120 alerts");
    await press(page, "Next");
    await sees(page, "51–100 of 120");
    assert.equal(await page.locator(".alert").count(), 50);
    await press(page, "Acknowledge all");
    await press(page, "Acknowledge");
    await until("all are acknowledged", async () => (await acknowledged()) === 120);
  });
});

for (const [width, colorScheme] of [
  [1280, "light"],
  [360, "dark"],
]) {
  test(`every page fits ${width} pixels, and axe finds nothing in ${colorScheme}`, () =>
    visit(
      "#/alerts",
      async (page) => {
        await page.evaluate(AXE);
        const pages = {
          alerts: ".alert",
          "alerts/history?q=HasMemory": ".outcome",
          "alerts/silences": ".entry h3, .empty",
          "alerts/rules": ".rule",
          "alerts/new-rule": ".rehearsal:not([data-busy])",
          "alerts/channels": "[data-key=log]",
          "alerts/runbook?name=HostLost": ".prose h2",
          "silences/new": "dialog",
        };
        for (const [path, ready] of Object.entries(pages)) {
          await page.goto(`${strobe.url}/#/${path}`);
          await page.locator(ready).first().waitFor();
          const violations = await page.evaluate(
            async () => (await window.axe.run({ resultTypes: ["violations"] })).violations,
          );
          assert.deepEqual(
            violations.map(({ id, nodes }) => `${path}: ${id} ${nodes[0].html}`),
            [],
          );
          await assertFitsWidth(page);
        }
      },
      { colorScheme, viewport: { width, height: 800 }, reducedMotion: "reduce" },
    ));
}

test("a bare Strobe explains its empty pages, offers no change it refuses, and is not all clear once gone", async (t) => {
  const bare = await startStrobe({
    args: ["--no-agent", "--default-rules", "false", "--set", "broker.alerts.http_changes=false"],
  });
  t.after(bare.stop);
  await visit(
    "#/alerts/silences",
    async (page) => {
      await sees(page, "No silences");
      await sees(page, "http_changes is off");
      assert.equal(await page.getByText("New silence").isVisible(), false);
      for (const [tab, words] of Object.entries({
        History: "No alert has fired yet",
        Rules: "No rules yet",
        Channels: "alerts apply",
        Active: "No alerts are firing",
      })) {
        await follow(page, tab);
        await sees(page, words);
      }
      await sees(page, "No notifications are sent");

      await follow(page, "Channels");
      await page.getByRole("button", { name: "Add channel" }).first().click();
      await page.getByRole("dialog").getByText("cannot save because broker.alerts.http_changes is off").waitFor();
      await page.keyboard.press("Escape");
      await follow(page, "Active");
      await sees(page, "No alerts are firing");

      await bare.stop();
      await sees(page, "Cannot load alerts");
      assert.equal(await page.getByText("No alerts are firing").isVisible(), false);
      await page.locator("#alert-count", { hasText: "?" }).waitFor();
    },
    { at: bare.url, tolerate: /WebSocket|ERR_/ },
  );
});

// Two alerts of one rule and host looked the same wherever they were listed, unless the rule had a summary.
test("alerts without a summary show their labels and values everywhere", async (t) => {
  const rules = { groups: [{ name: "jobs", interval: "1s", rules: [{ alert: "Backlog", expr: "jobs > 50" }] }] };
  const own = await startStrobe({ rules, args: ["--set", `agent.instance=${HOST}`, "--default-rules", "false"] });
  t.after(own.stop);
  const write = (queue, value) => own.write({ __name__: "jobs", instance: HOST, queue }, [[Date.now(), value]]);
  await write("mail", 93.5);
  await write("print", 61);
  const [mail, print] = ["queue=mail · value 93.5", "queue=print · value 61"];
  const seesBoth = (scope) => Promise.all([mail, print].map((words) => scope.getByText(words).waitFor()));

  const look = async (page) => {
    const dialog = page.getByRole("dialog");
    await seesBoth(page);
    for (const verb of ["Acknowledge", "Silence"]) {
      await press(page.locator("li.alert", { hasText: mail }), `${verb} Backlog on ${HOST}`);
      await dialog.getByText(mail).waitFor();
      assert.equal(await dialog.getByText(print).count(), 0);
      await press(dialog, "Cancel");

      await press(page, `${verb} all`);
      await seesBoth(dialog);
      await press(dialog, "Cancel");
    }
    assert.match(await own.command("alerts", "list"), /queue=mail +value 93\.5$/m);

    await page.goto(`${own.url}/${await hostPath(own.url, HOST)}`);
    await seesBoth(page.locator(".host-alerts"));

    await write("mail", 0);
    await page.goto(`${own.url}/#/alerts/history`);
    await sees(page, "Resolved after");
    await seesBoth(page);
    assert.match(await own.command("alerts", "history"), /queue=mail +value 93\.5$/m);
  };
  await visit("#/alerts", look, { at: own.url });
});
