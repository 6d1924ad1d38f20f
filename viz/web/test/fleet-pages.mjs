// The fleet's views, the host's header, comparing hosts, and changes made from the pages, against a real `strobe up`
// that requires sign-in. browser.mjs covers the rest of the fleet and host pages.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { totalmem, uptime } from "node:os";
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
import { withExtraHosts } from "./large-fleet-kit.mjs";
import { startProcTree } from "./proc-tree.mjs";
import { Program, programPath } from "./process-kit.mjs";
import { startStrobe, startWebhook, until } from "./strobe-kit.mjs";

const PHONE = { viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true };
const AGENT = ["--set", "agent.instance=own", "--set", "agent.labels=rack=r1"];

let strobe;
let kit;
let storageState;

const findHost = async (name) => (await strobe.get("hosts")).find(({ instance }) => instance === name);
const visit = (path, act, options) => visitPage(kit.browser, path, act, { at: strobe.url, storageState, ...options });
const texts = (page, selector) => page.locator(selector).allTextContents();
const shows = (page, selector, wanted) =>
  until(`${selector} shows ${wanted}`, async () => `${await texts(page, selector)}` === `${wanted}`);

/** The rows that would be on the screen in full if nothing were wrong. This machine may add problems of its own. */
const visibleRows = (page) =>
  page.locator(".fleet tbody tr").evaluateAll((rows) => {
    const problems = document.querySelector(".fleet-problems");
    const room = innerHeight + problems.offsetHeight + Number.parseFloat(getComputedStyle(problems).marginTop);
    return rows.filter((row) => row.getBoundingClientRect().bottom <= room).length;
  });

before(async () => {
  strobe = await startGuardedStrobe({ args: AGENT });
  kit = await launch();
  await strobe.addUser("ann", "administrator");
  await strobe.command("hosts", "add", "printer", "--tag", "floor-2");
  await until("the host reports", async () => (await findHost("own"))?.state === "fresh");
  const act = async (page, context) => {
    await signIn(page, "ann");
    storageState = await context.storageState();
  };
  await visit("#/access", act, { tolerate: BEFORE_SIGN_IN });
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
});

test("30 hosts fit on a laptop and 8 on a phone, and the menu has every page", async () => {
  const fitting = (wanted) => async (page) => {
    await page.locator('.fleet[aria-rowcount="42"]').waitFor();
    for (const name of ["1 unattended alert", /hosts? low on disk space/])
      await page.getByRole("link", { name }).waitFor();
    const count = await visibleRows(page);
    assert.ok(count >= wanted, `${count} hosts are visible`);

    await page.locator("#alert-count:visible").waitFor();
    if (page.viewportSize().width === PHONE.viewport.width) await page.getByRole("button", { name: "Menu" }).tap();
    const menu = await page
      .locator(".pages a")
      .evaluateAll((links) =>
        links.filter((it) => it.getBoundingClientRect().right <= innerWidth).map((it) => it.firstChild.data),
      );
    assert.deepEqual(menu, ["Fleet", "Services", "Dashboards", "Explore", "Logs", "Alerts", "Checks", "Settings"]);
    await checkAccessibility(page, ".host");
  };
  await strobe.fire([{ labels: { alertname: "Busy", instance: "node-1" } }]);
  await visit("#/", fitting(30), { prepare: withExtraHosts(40), axe: true });
  await visit("#/", fitting(8), { prepare: withExtraHosts(40), axe: true, colorScheme: "dark", ...PHONE });
});

test("a host's count of checks includes its jobs, and leaves room for its name at every width", async () => {
  const checks = ["job:backup", "tcp:80"].map((check) => ({ instance: "node-1", check, state: "down" }));
  const prepare = async (page) => {
    await withExtraHosts(4)(page);
    await page.route("**/api/strobe/v1/checks", (route) => route.fulfill({ json: checks }));
  };
  const act = async (page) => {
    await shows(page, ".host-card .check-count", ["2 checks down"]);
    await field(page, "Table").check();
    await shows(page, ".fleet .check-count", ["2 checks down"]);

    const row = page.locator(".fleet tr", { hasText: "node-1" });
    await row.getByRole("link", { name: "1 alert" }).waitFor();
    for (const width of [1366, 1280, 1241, 1150, 800, 360]) {
      await page.setViewportSize({ width, height: 800 });
      const isWhole = () => row.locator(".host").evaluate((name) => name.scrollWidth <= name.clientWidth);
      await until(`the name is whole at ${width} px`, isWhole);
    }
  };
  await strobe.fire([{ labels: { alertname: "Busy", instance: "node-1" } }]);
  await visit("#/", act, { prepare });
});

test("labels become columns and groups, and the filter finds machines without an agent", async () => {
  const act = async (page) => {
    await shows(page, ".fleet thead [data-column=label]", ["rack", "site"]);
    await press(page, "Columns…");
    await field(page, "site").uncheck();
    await confirm(page, "Show");
    await shows(page, ".fleet tbody [data-column=label]", ["r0", "r1", "r2", "r3", "r1"]);

    await field(page, "Group by").selectOption("site");
    const names = ".fleet tbody :is(.disclosure, .host)";
    const others = ["site lisbon", "node-1", "site osaka", "node-2", "No site", "own"];
    await shows(page, names, ["site berlin", "node-0", "node-3", ...others]);

    // The memory of node-0 and node-3 is 20 % and 61 %.
    assert.match((await texts(page, ".fleet-group .why"))[0], /^2 hosts · .* · avg memory 40\.5 %$/);
    await press(page, "site berlin");
    await shows(page, names, ["site berlin", ...others]);
    assert.match(page.url(), /by=site&columns=rack$/);
    await checkAccessibility(page, ".fleet-group");

    await page.locator("#filter").fill("floor-2");
    await shows(page, ".host, .machine-name > :first-child", ["printer"]);
    await page.locator("#filter").fill("rack=r1");
    await shows(page, ".host, .machine-name > :first-child", ["node-1", "own"]);
  };
  await visit("#/?sort=host", act, { prepare: withExtraHosts(4), axe: true });
});

test("the heat map colours each host by its figure, and opens it", async () => {
  const act = async (page) => {
    // The disk of node-13 is 93 % full, and that of node-0 10 %.
    const canvas = page.locator(".heat-cells canvas");
    const cellIs = (index, variable) =>
      canvas.evaluate(
        (element, [index, variable]) => {
          const pixel = element
            .getContext("2d")
            .getImageData(28 * index + 5, 5, 1, 1)
            .data.slice(0, 3);
          const color = `#${[...pixel].map((part) => part.toString(16).padStart(2, "0")).join("")}`;
          return color === getComputedStyle(element).getPropertyValue(variable).trim();
        },
        [index, variable],
      );
    await until("the cells are painted", async () => (await cellIs(13, "--alarm")) && cellIs(0, "--heat-0"));
    await canvas.hover({ position: { x: 28 * 13 + 5, y: 5 } });
    await shows(page, ".heat-readout", "node-13 93.0 %");
    await checkAccessibility(page, ".heat-cells canvas");

    await page.locator("#filter").fill("node-13");
    await page.locator(".heat-tiles a[data-shade='4']", { hasText: "node-1393.0 %" }).waitFor();
    await checkAccessibility(page, ".heat-tiles");

    await page.locator("#filter").fill("");
    await canvas.press("End");
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { level: 1, name: "own" }).waitFor();
  };
  await visit("#/?heat=full", act, { prepare: withExtraHosts(300), axe: true });
});

test("the host's header describes the machine and stays in view, and its Logs tab shows only its lines", async () => {
  const stream = (instance) => ({ stream: { instance }, values: [[`${Date.now()}000000`, `a line from ${instance}`]] });
  const act = async (page) => {
    const fact = (name) => page.locator(`.host-facts div:has(dt:text-is("${name}")) dd`).textContent();
    assert.equal(await fact("Address"), "127.0.0.1");
    assert.equal(Number(await fact("Cores")), readFileSync("/proc/stat", "utf8").match(/^cpu\d/gm).length);
    assert.ok(Math.abs((Number.parseFloat(await fact("Memory")) * 2 ** 30) / totalmem() - 1) < 0.01);
    assert.ok(readFileSync("/etc/os-release", "utf8").includes(`PRETTY_NAME="${await fact("OS")}"`));
    const units = { d: 86_400, h: 3600, min: 60, s: 1 };
    const parts = [...(await fact("Uptime")).matchAll(/(\d+) (\w+)/g)];
    const seconds = parts.reduce((sum, [, count, unit]) => sum + count * units[unit], 0);
    assert.ok(Math.abs(seconds - uptime()) < 120 + uptime() / 40, `${seconds} s`);
    assert.deepEqual(await texts(page, ".host-labels a"), ["rack=r1"]);

    await page.locator("#chart-network").scrollIntoViewIfNeeded();
    const [facts, toolbar] = await Promise.all([".host-facts", ".toolbar"].map((it) => page.locator(it).boundingBox()));
    assert.ok(facts.y > 0 && facts.y + facts.height <= toolbar.y && toolbar.y < 150);

    await page.request.post(`${strobe.url}/loki/api/v1/push`, { data: { streams: ["own", "other"].map(stream) } });
    await follow(page.getByRole("navigation", { name: "Host" }), "Logs");
    await sees(page, "a line from own");
    assert.equal(await page.getByText("a line from other").count(), 0);
    await checkAccessibility(page, ".log-console");
  };
  await visit(`#/host/${(await findHost("own")).id}`, act, { axe: true });
});

test("the cluster page lists host names only on request", () =>
  visit("#/cluster", async (page) => {
    const name = page.locator(".names a", { hasText: "own" });
    await name.waitFor({ state: "attached" });
    assert.equal(await name.isVisible(), false);
    await page.getByText("Host names").click();
    await name.click();
    await shows(page, ".host", ["own"]);
  }));

test("a host is added with the copied command, compared with another, and retired", async (t) => {
  const act = async (page) => {
    await press(page, "Add host");
    await press(page, "Create token");
    await page.getByRole("button", { name: "Create another token" }).waitFor();
    await checkAccessibility(page, "dialog");
    await press(page, "Copy");
    const config = join(strobe.state, "../agent.toml");
    const script = await page.evaluate(() => navigator.clipboard.readText());
    const stubs = 'apt() { echo apt "$@"; }; systemctl() { echo systemctl "$@"; };';
    const calls = execFileSync("sh", ["-c", stubs + script.replace("/etc/strobe/agent.toml", config)]);
    assert.match(`${calls}`, /^apt install .*\nsystemctl enable strobe-agent\nsystemctl restart strobe-agent\n$/);

    await field(page, "Red Hat, Fedora").check();
    await sees(page, "dnf install -y ./strobe-agent-*.rpm");
    await field(page, "Foreground").check();
    await sees(page, /^STROBE_TOKEN=\S+ strobe-agent /);
    await sees(page, `strobe-agent --broker ${strobe.quic} --collector.process --collector.cgroup`);
    await sees(page, "Waiting for the host to report");

    const dir = join(strobe.state, "../new");
    t.after(startProcTree(join(dir, "proc"), { cores: 2, busy: 0.5, memory: 0.42 }));
    const agent = new Program(programPath("strobe-agent"), [
      "--config",
      config,
      "--instance",
      "new",
      "--dir",
      join(dir, "state"),
      "--procfs",
      join(dir, "proc"),
    ]);
    t.after(() => agent.kill());
    await sees(page, "new is reporting");
    await confirm(page, "Close");
    await field(page, "Table").check();
    await field(page, "Compare new").check();
    await field(page, "Compare own").check();
    await follow(page, "Compare 2 selected");
    await page.locator("#chart-memory .legend", { hasText: /^new\s*42\.0 %own\s*\d/ }).waitFor();
    await checkAccessibility(page, "#chart-cpu canvas");

    await agent.kill("SIGTERM");
    await follow(page, "new");
    await press(page, "Retire new");
    await confirm(page, "Retire");
    await page.locator(".host-title .badge", { hasText: "Retired" }).waitFor();
    assert.equal((await findHost("new")).state, "retired");
  };
  await visit("#/", act, { axe: true, permissions: ["clipboard-read", "clipboard-write"] });
});

test("a machine without an agent is added, retired and returned to service", async () => {
  const act = async (page) => {
    await press(page, "Add host");
    await field(page, "Without an agent").check();
    // The broker's refusals name the flags of `strobe hosts add`, which the form does not have.
    const refusals = [
      [{ Name: "printer" }, "already exists"],
      [{ Name: "a b" }, /enter its address/],
      [{ Name: "switch", Address: "999.1.1.1" }, 'The address "999.1.1.1" is neither an IP address nor a name'],
      [{ Address: "127.0.0.1", Checks: "ping" }, /^Checks: .*ping/],
    ];
    for (const [values, reason] of refusals) {
      await fill(page.getByRole("dialog"), values);
      await press(page, "Add machine");
      await sees(page, reason);
    }

    const check = `tcp:${new URL(strobe.url).port}`;
    await fill(page.getByRole("dialog"), { Address: "127.0.0.1", Group: "net", Checks: check });
    await press(page, "Add machine");
    await page.locator("dialog .notice").waitFor();
    await confirm(page, "Close");
    const { address, group } = await findHost("switch");
    assert.deepEqual([address, group], ["127.0.0.1", "net"]);

    for (const [verb, state] of Object.entries({ Retire: "retired", "Return to service": "known" })) {
      await press(page, `${verb} switch`);
      await confirm(page, verb);
      assert.equal((await findHost("switch")).state, state);
    }
  };
  await visit("#/", act, { tolerate: /status of 400/ });
});

test("a channel is added, tested and removed", async (t) => {
  const webhook = await startWebhook();
  t.after(webhook.stop);
  const act = async (page) => {
    await press(page, "Add channel");
    await checkAccessibility(page, "dialog");
    await field(page, "Kind").selectOption("webhook");
    await fill(page, { Name: "ops", "Webhook URL": webhook.url });
    await confirm(page, "Add");
    await page.getByRole("button", { name: "Send a test" }).click();
    await until("the test arrives", () => webhook.messages.length > 0);

    await press(page, "Remove ops");
    await confirm(page, "Remove");
    assert.deepEqual((await strobe.get("channels")).channels, []);
  };
  await visit("#/alerts/channels", act, { axe: true });
});

test("without sign-in, the dialogs show commands that do the same", async (t) => {
  const open = await startStrobe({ args: ["--no-agent", "--default-rules", "false"] });
  t.after(open.stop);
  const runShown = async (page) => {
    execFileSync("sh", ["-c", (await texts(page, ".copyable pre")).at(-1)]);
    await confirm(page, "Close");
  };

  const act = async (page) => {
    // Both had port 7801, whichever the broker listens on.
    await sees(page, `STROBE_TOKEN=TOKEN strobe-agent --broker ${open.quic}`);
    await press(page, "Add host");
    await sees(page, `--broker-listen 0.0.0.0:${open.quic.split(":")[1]}`);
    await field(page, "Without an agent").check();
    await fill(page.getByRole("dialog"), { Name: "printer", Group: "office" });
    await runShown(page);
    await page.reload();
    await press(page, "Edit printer");
    await fill(page.getByRole("dialog"), { Tags: "team=shop", Note: "-it's old" });
    await runShown(page);
    await press(page, "Retire printer");
    await runShown(page);
    assert.deepEqual(
      (await open.get("hosts")).map(({ state, group, tags, note }) => [state, group, tags, note]),
      [["retired", "office", ["team=shop"], "-it's old"]],
    );

    await page.goto(`${open.url}/#/alerts/channels`);
    await press(page, "Add channel");
    await field(page, "Kind").selectOption("webhook");
    await fill(page, { Name: 'ops: "#1"', "Webhook URL": `${open.url}/-/healthy` });
    await runShown(page);
    await sees(page, 'ops: "#1"');
  };
  await visit("#/", act, { at: open.url, storageState: undefined });
});

test("a host that is marked as not always on has that tag on its card and in its row", async (t) => {
  // The mark is a setting of a default rule, and the shared Strobe has none.
  const open = await startStrobe({ args: AGENT });
  t.after(open.stop);

  const act = async (page) => {
    await follow(page.locator(".host-card"), "own");
    await press(page, "Mark as not always on");
    await page.getByRole("button", { name: "Mark as always on" }).waitFor();
    assert.match(await open.command("rules", "defaults"), /HostLost +on; not always on: own /);

    await follow(page, "Fleet");
    await page.locator(".host-card", { hasText: "not always on" }).waitFor();
    await field(page, "Table").check();
    await follow(page.locator(".fleet tr", { hasText: "not always on" }), "own");
    await press(page, "Mark as always on");
    await page.getByRole("button", { name: "Mark as not always on" }).waitFor();
  };
  await visit("#/", act, { at: open.url, storageState: undefined });
});

test("a local link signs in this browser alone, which then edits and silences a host", async (t) => {
  const name = "büro, pc 🖥";
  const open = await startStrobe({ args: ["--default-rules", "false", "--set", `agent.instance=${name}`] });
  t.after(open.stop);

  const act = async (page, context) => {
    await page.locator("#notifications-off").waitFor();
    await shows(page, ".next-steps li > :first-child", ["Add a channel", "Add a host", "Add a check", "Collect logs"]);
    await press(page, "Add a host");
    await field(page, "Without an agent").check();
    await fill(page.getByRole("dialog"), { Name: "printer" });

    // The link opens in another tab, and the form keeps what was typed.
    const command = await page.locator(".needs-link pre").textContent();
    const [link] = /http\S+/.exec(execFileSync("sh", ["-c", command], { encoding: "utf8" }));
    const tab = await context.newPage();
    await tab.goto(link);
    await tab.waitForURL(`${open.url}/#/`);
    await tab.close();
    await press(page, "Add machine");
    await page.locator("dialog .notice[data-tone=good]").waitFor();
    await confirm(page, "Close");
    await shows(page, ".next-steps li > :first-child", ["Add a channel", "Add a check", "Collect logs"]);

    // Cookies reach every port. The only one is a constant that every visitor gets.
    const cookies = (await context.cookies()).map((cookie) => `${cookie.name}=${cookie.value}`);
    assert.deepEqual(cookies, ["strobe_page=1"]);

    await follow(page, name);
    await press(page, `Edit ${name}`);
    await fill(page.getByRole("dialog"), { Tags: "team=shop, büro", Note: "Under the desk", Link: "wiki.invalid/pc" });
    await checkAccessibility(page, "dialog");
    await confirm(page, "Save");
    await sees(page, "Under the desk");
    assert.equal(await page.locator(".machine-link").getAttribute("href"), "https://wiki.invalid/pc");

    await press(page, `Silence ${name}`);
    await fill(page.getByRole("dialog"), { Reason: "moving" });
    await confirm(page, "Silence");
    await open.fire([{ labels: { alertname: "Off", instance: name } }]);
    await page.locator(".host-alerts", { hasText: "silenced" }).waitFor();
    await follow(page, "#team=shop");
    await shows(page, ".host, .machine-name > :first-child", [name]);

    await follow(page, "Settings");
    await follow(page, "Audit log");
    const [download] = await Promise.all([page.waitForEvent("download"), press(page, "Download CSV")]);
    assert.match(readFileSync(await download.path(), "utf8"), /hosts\/set/);

    await press(page, "Sign out");
    await page.locator("#account").waitFor({ state: "detached" });
    await page.goto(link);
    await page.locator(".needs-link").waitFor();
    assert.equal(page.url(), `${open.url}/#/local-sign-in`);
    await checkAccessibility(page, ".notice[data-tone=alarm]");
  };
  await visit("#/", act, { at: open.url, storageState: undefined, axe: true, tolerate: /status of 403/ });
});
