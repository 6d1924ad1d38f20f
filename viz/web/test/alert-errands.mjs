// Everyday alerting without YAML or PromQL, as an administrator does it in the browser. Build the program first.
// Every channel points at a receiver of this file. With STROBE_SCREENS=FOLDER, each step is also saved as pictures.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { BEFORE_SIGN_IN, confirm, field, fill, follow, PASSWORD, press, sees, signIn } from "./access-kit.mjs";
import { assertFitsWidth, checkAccessibility, launch, visitPage } from "./browser-kit.mjs";
import { load } from "./load.mjs";
import { clientOf, startStrobe, until } from "./strobe-kit.mjs";

const HOSTS = ["web-1", "web-2", "db-1"];
const LAPTOP = { width: 1280, height: 800 };
const HOUR_MS = 3_600_000;

const requests = [];
const receiver = createServer(async (request, response) => {
  requests.push({ path: request.url, headers: request.headers, body: await text(request) });
  response.setHeader("content-type", "application/json").end('{"ok":true,"result":{"message_id":1}}');
});
let receiverUrl;
let strobe;
let api;
let kit;
let storageState;

before(async () => {
  await once(receiver.listen(0, "127.0.0.1"), "listening");
  receiverUrl = `http://127.0.0.1:${receiver.address().port}`;
  strobe = await startStrobe({
    routing: {
      route: { receiver: "file", group_by: ["alertname"], group_wait: "0s", group_interval: "1s" },
      receivers: [{ name: "file", webhook_configs: [{ url: `${receiverUrl}/file` }] }],
    },
    args: ["--no-agent", "--sign-in", "always"],
  });
  const [key] = /strobe_\w{40,}/.exec(await strobe.command("key", "create", "tests", "--role", "administrator"));
  api = clientOf(strobe.url, { authorization: `Bearer ${key}` });
  await api.postForm("users/add", { name: "admin", role: "administrator", password: PASSWORD });

  // A default rule takes up to 15 s to fire on this, so its test comes late.
  await writeNow(
    HOSTS.map((instance) => [{ __name__: "strobe_log_output_lag_seconds", instance, output: instance }, 900]),
  );
  kit = await launch();
  await visit(
    "#/alerts",
    async (page, context) => {
      await signIn(page, "admin");
      storageState = await context.storageState();
    },
    { tolerate: BEFORE_SIGN_IN },
  );
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
  receiver.close().closeAllConnections();
});

const visit = (path, act, options) =>
  visitPage(kit.browser, path, act, { at: strobe.url, storageState, viewport: LAPTOP, ...options });
const writeNow = (series) =>
  api.writeAll(series.map(([labels, value]) => ({ labels, samples: [[Date.now(), value]] })));
const choose = (page, name) => page.getByRole("radio", { name, exact: true }).check();
const received = (path, words) =>
  requests.find((request) => request.path.startsWith(path) && request.body.includes(words));
const arrives = (path, words) => until(`${words} arrives at ${path}`, () => received(path, words));

/** An alert that began a while ago is not held back for grouping. */
const fire = (...labelSets) =>
  api.fire(labelSets.map((labels) => ({ labels, startsAt: new Date(Date.now() - HOUR_MS) })));

function firesOn(name, hosts) {
  return until(`${name} fires on [${hosts}]`, async () => {
    const { groups } = await api.get(`alerts?filter=alertname=${name}`);
    return String(groups.flatMap((group) => group.alerts.map((alert) => alert.host)).sort()) === String(hosts);
  });
}

async function screens(page, name) {
  if (!process.env.STROBE_SCREENS) return;
  for (const width of [390, 1280]) {
    await page.setViewportSize({ ...LAPTOP, width });
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      await page.waitForTimeout(500);
      await assertFitsWidth(page);
      await page.screenshot({
        path: `${process.env.STROBE_SCREENS}/${name}-${width}-${colorScheme}.png`,
        fullPage: name.endsWith("form"),
      });
    }
  }
}

/** Saves the rule so that it fires at once, or after `pending`. With seconds of data, the noise check may ask for confirmation. */
async function saveRule(page, name, pending = "") {
  await page.getByText("More options").click();
  await fill(page, { Name: name, "Pending period": pending, "Evaluation interval": "1s" });
  await press(page, "Save rule");
  const anyway = page.getByRole("button", { name: "Save anyway" });
  await anyway.or(page.locator(".rule").first()).waitFor();
  if (await anyway.isVisible()) await anyway.click();
}

test("Telegram and an own ntfy server get only their alerts, beside an alertmanager.yml", () =>
  visit("#/alerts/channels", async (page) => {
    await press(page, "Add channel");
    await field(page, "Kind").selectOption("telegram");
    await fill(page, {
      Name: "phone",
      "Bot token": "12:hidden",
      "Chat ID": "-1001",
      "API URL (optional)": `${receiverUrl}/telegram`,
    });
    await press(page, "critical");
    await screens(page, "channel");
    await confirm(page, "Add");
    await sees(page, "Gets alerts where severity is critical.");

    await press(page, "Add channel");
    await field(page, "Kind").selectOption("ntfy");
    await fill(page, {
      Name: "shop",
      Topic: "alerts",
      "Server (optional)": `${receiverUrl}/ntfy`,
      "Access token (optional)": "tk_hidden",
      "Only these hosts or labels (optional)": "team=shop",
    });
    await confirm(page, "Add");

    await fire({ alertname: "Urgent", severity: "critical" }, { alertname: "CartSlow", team: "shop" });
    assert.equal((await arrives("/telegram", "Urgent")).path, "/telegram/bot12:hidden/sendMessage");
    assert.equal((await arrives("/ntfy", "CartSlow")).headers.authorization, "Bearer tk_hidden");
    for (const name of ["Urgent", "CartSlow"]) await arrives("/file", name);
    assert.equal(received("/telegram", "CartSlow"), undefined);
    assert.equal(received("/ntfy", "Urgent"), undefined);
    assert.equal(await page.getByRole("button", { name: "Remove file" }).count(), 0);
    await screens(page, "channels");

    await press(page, "Export");
    assert.doesNotMatch(await page.locator("pre", { hasText: "telegram_configs" }).textContent(), /hidden/);
    await screens(page, "export");
  }));

test("an edited channel keeps its secret, and an unknown host in its filter is warned of", () =>
  visit(
    "#/alerts/channels",
    async (page) => {
      await press(page, "Edit phone");
      assert.equal(await field(page, "Bot token").inputValue(), "");
      await fill(page, { "Chat ID": "-2002", "Only these hosts or labels (optional)": "büro-pc" });
      await checkAccessibility(page, "dialog");
      await screens(page, "edit-channel");
      await press(page, "Save");
      await page.getByRole("dialog", { name: "Saved with a warning" }).getByText("büro-pc").waitFor();
      await confirm(page, "Close");

      const row = page.locator(".entry", { hasText: "instance is büro-pc and severity is critical" });
      await press(row, "Send a test");
      assert.equal((await arrives("/telegram", "-2002")).path, "/telegram/bot12:hidden/sendMessage");
    },
    { axe: true },
  ));

test("a phone shows why alerts are not sent, and each button of a channel on one line", async (t) => {
  // The count is 0 beside an alertmanager.yml with channels, which the shared broker has.
  const plain = await startStrobe({ args: ["--no-agent"] });
  t.after(plain.stop);
  await plain.fire([{ labels: { alertname: "Unrouted", instance: "db-1" } }]);
  const [path] = /#\/local-sign-in\S+/.exec(await plain.command("user", "link", "--browser"));

  const addChannel = async (page) => {
    await page.locator("#notifications-off").click();
    await press(page, "Add channel");
    await field(page, "Kind").selectOption("webhook");
    await fill(page, { Name: "db", "Webhook URL": receiverUrl, "Only these hosts or labels (optional)": "host=db-1" });
    await press(page.getByRole("dialog"), "Add");
    await page.getByRole("dialog", { name: "Saved with a warning" }).getByText("Use instance=db-1").waitFor();
    await confirm(page, "Close");
    await page.getByText(/firing alerts? match(es)? no channel's filter/).waitFor();

    const lineCounts = await page.locator(".entry > .actions .action").evaluateAll((buttons) =>
      buttons.map((button) => {
        const range = document.createRange();
        range.selectNodeContents(button);
        return range.getClientRects().length;
      }),
    );
    assert.deepEqual(lineCounts, [1, 1, 1, 1]);
    await assertFitsWidth(page);
    await screens(page, "not-sent");

    await follow(page, "Unrouted on db-1");
    await follow(page, "What changed?");
    await page.waitForURL(/changes\?from=\d+&to=\d+&instance=db-1$/);
  };
  await visitPage(kit.browser, path, addChannel, { at: plain.url, viewport: { width: 390, height: 800 } });
});

test("the broker accepts every setting of every kind that the form offers", async () => {
  const { CHANNEL_KINDS, newChannel } = await load("pages/alerts/channels/kinds");
  const example = (setting) => {
    if (setting.key.endsWith("url")) return `${receiverUrl}/unused/`;
    if (setting.key === "smarthost") return new URL(receiverUrl).host;
    return setting.placeholder || Object.keys(setting.choices ?? {}).find(Boolean) || "123";
  };
  for (const [kind, { settings }] of Object.entries(CHANNEL_KINDS)) {
    const typed = Object.fromEntries(settings.map((setting) => [setting.key, example(setting)]));
    await api.postJson("channels/add", newChannel({ name: kind, kind, severities: "", labels: "team=none" }, typed));
    await api.postJson("channels/remove", { name: kind });
  }
});

test("a weekly silence keeps its time zone, and an alert says until when it is muted", () =>
  visit(
    "#/alerts/silences",
    async (page) => {
      await press(page, "New silence");
      await choose(page, "Every week");
      await field(page, "Time zone").selectOption("Asia/Tokyo");
      await fill(page, { Reason: "backups" });
      await checkAccessibility(page, "dialog");
      await screens(page, "silence");
      await confirm(page, "Silence");
      await sees(page, "Every Sun from 22:00 until 06:00 the next day (Asia/Tokyo)");
      await sees(page, "All alerts except Heartbeat");
      assert.match(new Date((await api.get("silences")).silences[0].ends_ms).toUTCString(), /^Sun.* 21:00:00/);
      await screens(page, "silences");

      const nowMs = Date.now();
      const clock = (hours) => new Date(nowMs + hours * HOUR_MS).toISOString().slice(11, 16);
      await writeNow([[{ __name__: "up", instance: "files-1" }, 1]]);
      await press(page, "Edit");
      for (const day of ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat"]) await press(page, day);
      await fill(page, { From: clock(9 - 1), Until: clock(9 + 1), Matchers: "files-1" });
      await confirm(page, "Save");
      await sees(page, "Every day from");

      await fire({ alertname: "Backup", instance: "files-1" }, { alertname: "Backup", instance: "files-2" });
      assert.doesNotMatch((await arrives("/file", "files-2")).body, /files-1/);
      await follow(page, "mutes 1 alert");
      await sees(page, new RegExp(`Muted until .*${clock(1)}`));
      assert.equal(await page.locator("main").getByText("Unattended").count(), 0);
      await screens(page, "muted");
    },
    { timezoneId: "UTC", axe: true },
  ));

test("the silence of a host covers its local exporters until it is expired, and an unknown word is warned of", async () => {
  const exporter = { instance: "127.0.0.1:9121", agent_host: "cache-1" };
  await writeNow([exporter, { instance: "cache-1" }].map((labels) => [{ __name__: "up", ...labels }, 1]));
  await fire({ alertname: "CacheFull", ...exporter });
  const silencesOfExporter = async () =>
    (await api.get("alerts?filter=alertname=CacheFull")).groups[0].alerts[0].silenced_by;

  await visit("#/alerts/silences", async (page) => {
    await press(page, "New silence");
    await fill(page, { Matchers: "cache-1", Reason: "more memory" });
    await confirm(page, "Silence");
    const rows = page.locator(".entry", { hasText: "more memory" });
    await rows.getByText("Also covers local exporters").waitFor();
    assert.deepEqual(await rows.locator("code").allTextContents(), ['instance="cache-1"']);
    await until("the exporter is silenced", async () => (await silencesOfExporter()).length === 1);

    await press(rows, "Expire");
    await confirm(page, "Expire silence");
    await until("the exporter is not silenced", async () => (await silencesOfExporter()).length === 0);

    await press(page, "New silence");
    await fill(page, { Matchers: "cahce-1", Reason: "typo" });
    await press(page.getByRole("dialog"), "Silence");
    await page.getByRole("dialog", { name: "Saved with a warning" }).getByText("cahce-1").waitFor();
    await screens(page, "silence-warning");
  });
});

test("rules whose names differ only in a sign are both saved, from values as people type them", () =>
  visit("#/alerts/rules", async (page) => {
    for (const [name, side] of Object.entries({ "Disk > 80%": "above", "Disk < 80%": "below" })) {
      await follow(page, "New rule");
      await field(page, "Fires when").selectOption(side);
      await page.getByRole("textbox", { name: "Threshold", exact: true }).fill("80%");
      await saveRule(page, name, "1 day");
      await page
        .locator(".rule", { hasText: `${name}warning · for 1 d` })
        .getByText(`${side} 80 %`)
        .waitFor();
    }
    await sees(page, "Disk > 80%");
    assert.equal(await page.locator("main").getByText(".yml").count(), 0);

    await press(page, "Disk < 80%");
    await follow(page, "Edit");
    assert.equal(await field(page, "Pending period").inputValue(), "1d");
  }));

test("a disk rule leaves out a host and a mount, and a filter that matches nothing says so", async () => {
  const mounts = HOSTS.flatMap((instance) =>
    ["/", "/boot"].map((mountpoint) => ({ instance, mountpoint, fstype: "ext4" })),
  );
  await writeNow(
    mounts.flatMap((labels) => [
      [{ __name__: "node_filesystem_size_bytes", ...labels }, 100e9],
      [{ __name__: "node_filesystem_avail_bytes", ...labels }, 15e9],
    ]),
  );
  await visit("#/alerts/new-rule", async (page) => {
    await page.getByRole("textbox", { name: "Threshold", exact: true }).fill("80");
    await fill(page, { "Label filter": "host=web-1" });
    await sees(page, "File system used is above 80 % on web-1.");
    assert.equal(await page.getByText("matches no series").count(), 0);

    await fill(page, { "Label filter": "mount=~/b.*", "Except hosts": "web1", Name: "Disk80" });
    await sees(page, "no label “mount”");
    await sees(page, "No host named “web1”");
    await press(page, "Save rule");
    await page.getByRole("dialog").getByText("matches no series").waitFor();
    await confirm(page, "Cancel");

    await fill(page, { "Label filter": "", "Except hosts": "" });
    await field(page, "Add to Except hosts").selectOption("web-1");
    await field(page, "Add to Label filter").selectOption("mountpoint!=/boot");
    await screens(page, "disk-form");
    await saveRule(page, "Disk80");
    await page.locator(".rule", { hasText: "above 80 % where mountpoint is not /boot, except on web-1." }).waitFor();
    await firesOn("Disk80", ["db-1", "web-2"]);
    await arrives("/file", "File system used is 85.0 % on / (threshold 80 %)");

    await page.goto(`${strobe.url}/#/alerts?q=Disk80`);
    await press(page, "db-1");
    await page.locator(".rule-chart", { hasText: /^File system used.*85.0 %.*threshold 80.0 %/ }).waitFor();
    await screens(page, "disk-alert");
    await follow(page, "View rule");
    await follow(page, "Edit");
    assert.equal(await field(page, "Except hosts").inputValue(), "web-1");
    assert.equal(await field(page, "Summary").inputValue(), "");
  });
});

test("a rule from the command line opens in the form", async () => {
  await strobe.command(
    ..."rules add Disk99 --watch filesystem --above 99 --host web-1,db-1 --where fstype=ext4 --force".split(" "),
  );
  await visit("#/alerts/edit-rule?file=Disk99.yml", async (page) => {
    assert.equal(await field(page, "Hosts").inputValue(), "web-1, db-1");
    assert.equal(await field(page, "Label filter").inputValue(), "fstype=ext4");
  });
});

test("a container or service is watched where it runs, and fires where it does not", async () => {
  const unit = (instance) => ({
    __name__: "node_systemd_unit_state",
    instance,
    name: "nginx.service",
    state: "active",
  });
  await writeNow(
    HOSTS.flatMap((instance) => [
      [{ __name__: "node_scrape_collector_success", collector: "container", instance }, 1],
      [{ __name__: "container_last_seen", instance, name: instance === "web-1" ? "shop" : "other" }, Date.now() / 1000],
    ]),
  );
  await visit("#/alerts/new-rule", async (page) => {
    await choose(page, "Container or service");
    await field(page, "Watch a").selectOption("service");
    await sees(page, "The systemd collector is off by default");
    await screens(page, "service-form");

    await field(page, "Watch a").selectOption("container");
    await fill(page, { "Container name": "shop" });
    await sees(page, "Container shop is not running on web-1.");
    await field(page, "Add to Hosts").selectOption("web-2");
    await sees(page, "shop is not running on web-2 now.");
    await saveRule(page, "ShopStopped");
    await firesOn("ShopStopped", ["web-2"]);

    await writeNow([
      [unit("web-1"), 1],
      [unit("web-2"), 1],
      ...HOSTS.map((instance) => [{ __name__: "node_systemd_units", instance, state: "active" }, 9]),
    ]);
    await follow(page, "New rule");
    await choose(page, "Container or service");
    await field(page, "Watch a").selectOption("service");
    await fill(page, { "Service name": "nginx" });
    await sees(page, "Service nginx is not running on web-1 or web-2.");
    await saveRule(page, "NginxStopped");
    await writeNow([[unit("web-1"), 0]]);
    await firesOn("NginxStopped", ["web-1"]);
    await arrives("/file", "Service nginx is not running");

    await page.goto(`${strobe.url}/#/alerts?q=NginxStopped`);
    await press(page, "web-1");
    await page.locator(".rule-chart .legend .value").first().waitFor();
    await screens(page, "stopped-alert");
  });
});

test("a port is watched where it is open, and a floor on a process's metric points to that kind of rule", async () => {
  await writeNow([
    ...HOSTS.map((instance) => [{ __name__: "strobe_service_processes", instance, service: "sshd" }, 1]),
    [{ __name__: "strobe_service_listener", instance: "db-1", port: "5432" }, 1],
  ]);
  await visit("#/alerts/new-rule?expr=strobe_service_processes", async (page) => {
    await field(page, "Fires when").selectOption("below");
    await page.getByRole("textbox", { name: "Threshold", exact: true }).fill("1");
    await sees(page, 'choose "is gone" in the form');

    await choose(page, "Process or port is gone");
    await page.locator("datalist option[value=sshd]").waitFor({ state: "attached" });
    await field(page, "Watch a").selectOption("port");
    await fill(page, { Port: "5432" });
    await sees(page, "Port 5432 is not open on db-1.");
    await field(page, "Add to Hosts").selectOption("web-2");
    await sees(page, "Port 5432 is not open on web-2 now.");
    await screens(page, "port-form");
    await saveRule(page, "PortClosed");
    await firesOn("PortClosed", ["web-2"]);

    await page.goto(`${strobe.url}/#/alerts/edit-rule?file=PortClosed.yml`);
    assert.equal(await field(page, "Port").inputValue(), "5432");
  });
});

test("an account that is limited by labels is offered no change to rules or channels", async () => {
  await api.postForm("users/add", { name: "web", role: "operator", password: PASSWORD, only: 'instance="web-1"' });

  // Any 403 fails this visit.
  await visit(
    "#/alerts?q=LogOutputBehind",
    async (page) => {
      const controls = page.locator("main :is(a, button)", {
        hasText: /^(Turn o|Change threshold|New rule|Rehearse|Edit|Delete|Channels)/,
      });
      await signIn(page, "web");
      await press(page, "web-1");
      await sees(page, "Receivers");
      assert.equal(await controls.count(), 0);
      await follow(page, "Rules");
      await page.locator(".rule, .empty").first().waitFor();
      assert.equal(await controls.count(), 0);
    },
    { storageState: undefined, tolerate: BEFORE_SIGN_IN },
  );
});

test("a default rule is turned off for one host from its alert, gets a threshold, and is turned off for all", () =>
  visit("#/alerts?q=LogOutputBehind", async (page) => {
    const settings = async (name) => (await api.get("rules/defaults")).rules.find((rule) => rule.name === name);
    await press(page, "web-1");
    await page.locator(".rule-chart", { hasText: /^Lag \(seconds\).*threshold 300/ }).waitFor();
    await screens(page, "default-alert");
    await press(page, "Turn off rule LogOutputBehind");
    await screens(page, "turn-off");
    await confirm(page, "Turn off");

    await follow(page, "Rules");
    await sees(page, "Off for web-1");
    assert.equal(await page.locator(".rule :is(code, pre)").count(), 0);
    await press(page, "Change threshold of DiskFull");
    await page.getByRole("dialog").getByRole("textbox").fill("7");
    await screens(page, "threshold");
    await confirm(page, "Save");
    await sees(page, "under 7 %");

    await press(page, "Turn off rule ClockOff");
    await confirm(page, "Turn off");
    assert.equal((await settings("ClockOff")).is_enabled, false);
    await page.evaluate(() => scrollTo(0, 0));
    await screens(page, "rules");
    await press(page, "Turn on ClockOff");
    await page.getByRole("button", { name: "Turn off rule ClockOff" }).waitFor();

    await firesOn("LogOutputBehind", ["db-1", "web-2"]);
    await page.locator("#filter").fill("LogOutputBehind");
    await press(page, "LogOutputBehind");
    await page.getByText("Expression", { exact: true }).click();
    await sees(page, "strobe_log_output_lag_seconds");
    await screens(page, "rule");
    await press(page, "Turn on LogOutputBehind for web-1");
    await until("it is on again", async () => (await settings("LogOutputBehind")).except_hosts.length === 0);

    await page.goto(`${strobe.url}/#/alerts/history?q=LogOutputBehind`);
    await page.locator(".disclosure").first().click();
    await page.locator(".rule-chart", { hasText: /^Lag \(seconds\).*900/ }).waitFor();
    await screens(page, "history");
  }));

test("10 alerts of different names fit a laptop's screen", async () => {
  const alert = (_, i) => ({
    labels: {
      alertname: `CertificateEndingSoon${i}`,
      instance: `web-${i}.example.org`,
      severity: "warning",
      suite: "ten",
    },
    annotations: { summary: "The certificate of the shop expires in 3 days. ".repeat(1 + i), description: "Renew it." },
  });
  await api.fire(Array.from({ length: 10 }, alert));
  await visit("#/alerts?q=suite=ten", async (page) => {
    const { y, height } = await page.locator(".alert-group").nth(9).boundingBox();
    assert.ok(y + height <= LAPTOP.height, `the last ends at ${y + height} px`);
    await screens(page, "ten");
  });
});
