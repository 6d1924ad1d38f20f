// The dashboards pages in Chromium, against a real Strobe that asks for sign-in.
// With STROBE_PUBLIC_DASHBOARDS=FOLDER, every JSON file below that folder is also imported and opened.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import {
  BEFORE_SIGN_IN,
  confirm,
  field,
  fill,
  follow,
  isOn,
  press,
  sees,
  signIn,
  startGuardedStrobe,
} from "./access-kit.mjs";
import { checkAccessibility, fillEditor, launch, visitPage } from "./browser-kit.mjs";
import { panelNamed, panelOf, panelsDrawn, saveDashboard } from "./dashboard-kit.mjs";
import { until } from "./strobe-kit.mjs";

const QUEUES = { mail: 12, print: 345, video: 678 };
const QUEUE_VARIABLE = {
  name: "queue",
  type: "query",
  query: "label_values(queue_length, queue)",
  multi: true,
  includeAll: true,
  current: { value: "$__all" },
};

let strobe;
let chromium;
const sessions = {};

before(async () => {
  [strobe, chromium] = await Promise.all([startGuardedStrobe(), launch()]);
  const samplesOf = (value) => [240, 120, 60, 5].map((ageS) => [Date.now() - ageS * 1000, value]);
  await strobe.writeAll(
    Object.entries(QUEUES).map(([queue, value]) => ({
      labels: { __name__: "queue_length", queue },
      samples: samplesOf(value),
    })),
  );

  for (const role of ["operator", "viewer"]) {
    await strobe.addUser(role, role);
    const keepSession = async (page, context) => {
      await signIn(page, role);
      sessions[role] = await context.storageState();
    };
    await visitPage(chromium.browser, "#/dashboards", keepSession, { at: strobe.url, tolerate: BEFORE_SIGN_IN });
  }
});
after(() => Promise.all([chromium?.close(), strobe?.stop()]));

const visit = (path, act, { role = "operator", ...options } = {}) =>
  visitPage(chromium.browser, path, act, { at: strobe.url, storageState: sessions[role], ...options });
const stored = (uid) => strobe.get(`dashboards/get?uid=${uid}`);
const stat = (title, expr, more) => panelOf("stat", title, expr, { gridPos: { w: 6, h: 4 }, ...more });
const shows = (page, title, value) =>
  panelNamed(page, title).locator(".panel-body").getByText(String(value), { exact: true }).waitFor();

async function choose(page, menu, item) {
  await page.getByRole("button", { name: menu, exact: true }).press("Enter");
  await page.locator(".popover-box").getByText(item, { exact: true }).click();
}

async function save(page) {
  await press(page, "Save");
  await confirm(page, "Save");
  await page.getByRole("button", { name: "Edit", exact: true }).waitFor();
}

/** The API's value of a query that returns one number. */
async function apiValue(query) {
  const { data } = await strobe.get(`../../v1/query?${new URLSearchParams({ query })}`);
  return Number(data.result[0].value[1]);
}

test("variables, repeats, rows and filters show the API's numbers", async () => {
  const panels = [
    stat("Total", 'sum(queue_length{queue=~"$queue"})'),
    stat("Queue $queue", 'queue_length{queue=~"$queue"}', { repeat: "queue", gridPos: { x: 0, y: 4, w: 6, h: 4 } }),
    {
      type: "row",
      title: "Details",
      collapsed: true,
      gridPos: { y: 8 },
      panels: [stat("Longest", "max(queue_length)")],
    },
  ];
  const templating = { list: [QUEUE_VARIABLE, { name: "Filters", type: "adhoc" }] };

  const act = async (page) => {
    await shows(page, "Total", await apiValue("sum(queue_length)"));
    for (const [queue, value] of Object.entries(QUEUES)) await shows(page, `Queue ${queue}`, value);
    assert.equal(await panelNamed(page, "Longest").count(), 0);
    await press(page, "Details 1 panel");
    await shows(page, "Longest", await apiValue("max(queue_length)"));

    await press(page, "queue: All");
    await field(page, "mail").check();
    await field(page, "Search queue").fill("pri");
    await field(page, "print").check();
    await checkAccessibility(page, ".popover-box");
    await page.keyboard.press("Escape");
    await shows(page, "Total", await apiValue('sum(queue_length{queue=~"mail|print"})'));
    assert.match(page.url(), /var-queue=mail&var-queue=print/);
    assert.equal(await panelNamed(page, "Queue video").count(), 0);

    await page.goBack();
    await shows(page, "Total", QUEUES.mail);

    await press(page, "Add filter");
    await fill(page, { Label: "queue", Value: "print" });
    await confirm(page, "Add");
    await shows(page, "Longest", QUEUES.print);

    await page.setViewportSize({ width: 360, height: 740 });
    await checkAccessibility(page, ".panel-card");
  };
  await visit(await saveDashboard(strobe, { panels, templating }), act, { axe: true });
});

test("the URL follows a variable that depends on the one that was changed", async () => {
  const list = [
    { name: "letter", type: "custom", query: "m,v" },
    { name: "queue", type: "query", query: 'label_values(queue_length{queue=~"$letter.*"}, queue)' },
  ];
  const panels = [stat("Length", 'queue_length{queue="$queue"}')];
  await visit(await saveDashboard(strobe, { panels, templating: { list } }), async (page) => {
    await shows(page, "Length", QUEUES.mail);
    await choose(page, "letter: m", "v");
    await shows(page, "Length", QUEUES.video);
    assert.match(page.url(), /var-letter=v&var-queue=video$/);
  });
});

test("a live dashboard follows new samples, and only its visible panels query", async () => {
  const others = Array.from({ length: 499 }, (_, index) => stat(`Panel ${index}`, `vector(${1000 + index})`));
  const path = await saveDashboard(strobe, {
    panels: [stat("Live", "live_value"), ...others],
    time: { from: "now-1m", to: "now" },
  });
  const queried = new Set();
  const record = (request) => queried.add(/vector%28(\d+)/.exec(request.url() + request.postData())?.[1]);

  const act = async (page) => {
    for (const value of [41, 42]) {
      await strobe.write({ __name__: "live_value" }, [[Date.now(), value]]);
      await shows(page, "Live", value);
    }
    assert.ok(queried.has("1000") && queried.size < 60, `${queried.size} panels have queried`);
    assert.ok(await page.locator(".top").isHidden());

    await panelNamed(page, "Panel 498").scrollIntoViewIfNeeded();
    await shows(page, "Panel 498", 1498);
    await page.keyboard.press("Escape");
    await page.locator(".top").waitFor();
  };
  await visit(`${path}?refresh=1s&kiosk`, act, { prepare: (page) => page.on("request", record) });
});

test("a chart overlays last week, is enlarged, and links to other dashboards", async () => {
  const nowMs = Date.now();
  const ages = [7 * 86_400_000, 0];
  const samples = ages.flatMap((ageMs, index) => [240_000, 60_000].map((ms) => [nowMs - ageMs - ms, 70 + index]));
  await strobe.write({ __name__: "weekly" }, samples);
  await saveDashboard(strobe, { uid: "tagged", title: "Tagged", tags: ["team"] });
  const chart = panelOf("timeseries", "Weekly", "weekly", { id: 7, transformations: [{ id: "unheardOf" }] });
  const path = await saveDashboard(strobe, {
    time: { from: "now-3m", to: "now" },
    panels: [{ type: "row", title: "Charts", collapsed: true, panels: [chart] }],
    links: [{ type: "dashboards", tags: ["team"], keepTime: true }],
  });

  await visit(path, async (page) => {
    await press(page, "Charts 1 panel");
    await sees(page, 'Not supported: transformation "unheardOf"');
    await page.getByRole("switch", { name: "Last week" }).click();
    await choose(page, "Menu of Weekly", "View");
    await page.locator(".single-panel").getByText("Dotted: last week").waitFor();
    await page.locator(".u-over").hover();
    assert.match(await page.locator(".chart-tooltip").innerText(), /weekly\s+71\s+weekly, last week\s+70/);

    await press(page, "‹ All panels");
    await page.locator(".panel-grid .u-over").waitFor();
    await follow(page, "Tagged");
    await page.waitForURL(/#\/d\/tagged\?from=now-3m&to=now$/);
  });
});

test("a dashboard is created, and its panels are edited, dragged and moved by keyboard", async () => {
  await visit("#/dashboards", async (page) => {
    await press(page, "New dashboard");
    await fill(page, { Title: "Built", Folder: "Team" });
    await confirm(page, "Create");

    await press(page, "Settings");
    await page.getByRole("radio", { name: "Variables" }).check();
    await press(page, "Add variable");
    await fill(page, { Name: "queue", Query: QUEUE_VARIABLE.query });
    await confirm(page, "Apply");
    await sees(page, "3 values: mail, print, video");
    await press(page, "Back to panels");

    await press(page, "Add panel");
    await field(page, "Type").selectOption("stat");
    await fillEditor(page, 'queue_length{queue="$queue"}');
    await field(page, "Unit").selectOption("percent");
    await fill(page, { Title: "First" });
    await press(page, "Add threshold");
    await panelNamed(page, "First")
      .getByText(new RegExp(`^${QUEUES.mail} ?%$`))
      .waitFor();
    await press(page, "Apply");
    await choose(page, "Menu of First", "Duplicate");

    // The copy starts below, and is dragged to the right of the original.
    const [original, copy] = [1, 2].map((id) => page.locator(`.grid-stack-item[data-id="${id}"]`));
    const from = await copy.locator("h3").boundingBox();
    const target = await original.boundingBox();
    await page.mouse.move(from.x + 5, from.y + 5);
    await page.mouse.down();
    await page.mouse.move(from.x + 15, from.y + 5);
    await page.mouse.move(from.x + 15 + target.width, from.y + 5, { steps: 3 });
    await page.mouse.up();
    for (const key of ["Shift+ArrowLeft", "Shift+ArrowLeft", "Shift+ArrowDown", "ArrowRight"])
      await original.locator(".move-handle").press(key);
    await save(page);

    const { dashboard, folder } = await stored(/#\/d\/([^?]+)/.exec(page.url())[1]);
    assert.equal(folder, "Team");
    assert.deepEqual(
      dashboard.panels.map(({ gridPos }) => gridPos),
      [
        { x: 1, y: 0, w: 10, h: 9 },
        { x: 12, y: 0, w: 12, h: 8 },
      ],
    );
    assert.deepEqual(dashboard.panels[0].fieldConfig.defaults.thresholds.steps[1], { value: 80, color: "red" });
  });
});

test("saving keeps unknown fields, warns of conflicts and of leaving, and can be undone", async () => {
  const panel = { ...stat("Old", "vector(1)"), gridPos: undefined, span: 6, unknown: { kept: [1] } };
  const path = await saveDashboard(strobe, {
    uid: "old",
    schemaVersion: 14,
    rows: [{ panels: [panel] }],
    extra: "kept",
  });
  const imported = (await stored("old")).dashboard;

  const act = async (page) => {
    await press(page, "Edit");
    await checkAccessibility(page, ".grid-stack .panel-card");
    await save(page);
    assert.deepEqual((await stored("old")).dashboard, imported);

    await choose(page, "Menu of Old", "Edit");
    await fill(page, { Title: "Mine" });
    await checkAccessibility(page, ".cm-content");
    await press(page, "Apply");
    const warning = page.waitForEvent("dialog").then((dialog) => dialog.dismiss());
    await follow(page.locator(".top"), "Fleet");
    await warning;
    await page.waitForURL(/#\/d\/old/);

    await saveDashboard(strobe, { ...imported, title: "Theirs", rows: [{ panels: [{ ...panel, title: "Other" }] }] });
    await press(page, "Save");
    await press(page.getByRole("dialog"), "Save");
    await sees(page, "after you began editing");
    const theirs = await stored("old");
    assert.equal(theirs.dashboard.title, "Theirs");
    await page.getByRole("radio", { name: "Overwrite" }).check();
    await confirm(page, "Overwrite");
    const { title, extra, panels } = (await stored("old")).dashboard;
    assert.equal(title, "Theirs");
    assert.deepEqual([extra, panels[0].title, panels[0].unknown], ["kept", "Mine", panel.unknown]);

    await choose(page, "More", "Version history");
    await page.getByRole("radio", { name: `Version ${theirs.version}` }).check();
    await confirm(page, "Show");
    await press(page, "Restore this version");
    await until("it is restored", async () => (await stored("old")).dashboard.rows?.[0].panels[0].title === "Other");
  };
  await visit(path, act, { axe: true, tolerate: /status of 409/ });
});

test("a query becomes a panel, which a viewer sees but cannot change", async () => {
  const path = await saveDashboard(strobe, { uid: "shared", title: "Shared" });
  await visit("#/dashboards/add?expr=min(queue_length)", async (page) => {
    await field(page, "Dashboard").selectOption("shared");
    await field(page, "Type").selectOption("stat");
    await press(page, "Add panel");
    await isOn(page, "Shared");
  });

  const act = async (page) => {
    await shows(page, "Minimum queue length", QUEUES.mail);
    await press(page, "More");
    assert.deepEqual(await page.locator(".menu-item").allInnerTexts(), [
      "Kiosk mode",
      "Export JSON",
      "Version history",
    ]);
    assert.equal(await page.getByRole("button", { name: "Edit" }).count(), 0);

    await follow(page.locator("main"), "Dashboards");
    await page.locator("#filter").fill("shar");
    await until("one is left", async () => (await page.locator(".entry").count()) === 1);
    await checkAccessibility(page, ".entry");
    assert.equal(await page.locator("main button").count(), 0);
  };
  await visit(`${path}?edit`, act, { role: "viewer", axe: true });
});

test("bad input is refused or cut short, and the page says so", async () => {
  const list = [
    {
      name: "many",
      type: "custom",
      query: Array.from({ length: 10_000 }, (_, index) => index).join(),
      multi: true,
      includeAll: true,
      current: { value: "$__all" },
    },
    { name: "a", type: "query", query: 'label_values(up{job="$b"}, job)' },
    { name: "b", type: "query", query: 'label_values(up{job="$a"}, job)' },
  ];
  const panels = [
    { type: "worldmap-panel", title: "<img src=x>" },
    stat("Broken", "sum("),
    stat("Copy $many", "vector($many)", { repeat: "many" }),
  ];
  const links = [
    { title: "Script", url: "javascript:alert(1)" },
    { title: "Manual", url: "https://example.org/" },
  ];
  const text = `\uFEFF${JSON.stringify({ meta: {}, dashboard: { title: "Odd", templating: { list }, panels, links } })}`;

  const act = async (page) => {
    const submit = async (buffer) => {
      await field(page, "File").setInputFiles({ name: "dashboard.json", mimeType: "application/json", buffer });
      await press(page.getByRole("dialog"), "Import");
    };
    await press(page, "Import");
    await submit(Buffer.alloc(17 << 20, " "));
    await sees(page, "the limit is 16 MiB");
    await submit(Buffer.from('{\n"title": "x",\n}'));
    await sees(page, /line 3/);
    await submit(Buffer.from('{\r\n"title": "Größe"\r\n}', "latin1"));
    await sees(page, "Cannot read dashboard.json: line 2 is not valid UTF-8. Save the file as UTF-8.");

    // Whitespace does not count towards the 4 MiB of a dashboard.
    await submit(Buffer.from(text.padEnd(5 << 19), "utf16le"));

    await sees(page, "Repeats show the first 100 of 10,000 values of $many.");
    await sees(page, /\$a: /);
    await panelNamed(page, "<img src=x>").getByText('"worldmap-panel"').waitFor();
    await panelNamed(page, "Broken").locator(".panel-failure").waitFor();
    await shows(page, "Copy 2", 2);
    assert.deepEqual(await page.locator(".variable-bar a").allInnerTexts(), ["Manual"]);
    await press(page, "many: All");
    await sees(page, "9,801 more");
  };
  await visit("#/dashboards", act, { tolerate: /status of 400/ });
});

const folder = process.env.STROBE_PUBLIC_DASHBOARDS;
for (const name of folder ? readdirSync(folder, { recursive: true }).filter((it) => it.endsWith(".json")) : []) {
  test(`the public dashboard ${name} is drawn`, async () => {
    const { uid } = await strobe.postJson("dashboards/import?overwrite=true", {
      text: readFileSync(join(folder, name), "utf8"),
    });
    const act = async (page) => {
      await page.locator(".dashboard-grid").waitFor();
      const collapsed = page.locator('.row-title [aria-expanded="false"]');
      while ((await collapsed.count()) > 0) await collapsed.first().dispatchEvent("click");

      for (let top = 0; top < (await page.locator("main").boundingBox()).height; top += 2000) {
        await page.evaluate((y) => scrollTo(0, y), top);
        await panelsDrawn(page);
      }
      assert.deepEqual(await page.getByText(/cannot be drawn|malformed options/).allInnerTexts(), []);
    };

    // Without its exporter a dashboard's variables are empty, which makes some queries invalid.
    await visit(`#/d/${uid}?refresh=off`, act, {
      tolerate: /status of 4(00|22)/,
      viewport: { width: 1280, height: 2000 },
    });
  });
}
