// The fleet and host pages in Chromium, against a real `strobe up` with six agents. Build the programs first.
// Every test also holds that nothing was asked of another origin, that no rule of the content security
// policy was broken, and that the console stayed free of errors.
//
// A host counts as lost after a minute, and charts need history. The tests that wait for either stand last.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertFitsWidth, checkAccessibility, hostPath, launch, pickTime, visitPage } from "./browser-kit.mjs";
import { chartsLoaded, countHoles, expectDrawn } from "./chart-kit.mjs";
import { startFleet } from "./fleet-kit.mjs";
import { burstSeries, busiestSeries } from "./fleet-samples.mjs";
import { withExtraHosts } from "./large-fleet-kit.mjs";
import { editLiveMessages, repeatLiveRequest } from "./live-kit.mjs";
import { until } from "./strobe-kit.mjs";

let fleet;
let kit;

before(async () => {
  fleet = await startFleet();
  await fleet.writeAll(burstSeries("db-primary"));
  kit = await launch();
});

after(async () => {
  await kit?.close();
  await fleet?.stop();
});

/** A fleet this small opens as cards. */
const TABLE = "#/?view=table";

const visit = (path, act, options) => visitPage(kit.browser, path, act, { at: fleet.url, ...options });
const host = (query) => hostPath(fleet.url, "db-primary", query);
const rows = (page) => page.locator(".fleet tbody tr");
const rowCountIs = (page, count) => until(`there are ${count} rows`, async () => (await rows(page).count()) === count);
const names = (page) => page.locator(".host").allInnerTexts();
const holesAre = (page, count) => until(`there are ${count} holes`, async () => (await countHoles(page)) === count);

/** Waits until the live window has moved `count` times. */
async function pointsArrive(page, count) {
  for (let moves = 0; moves < count; moves += 1) {
    const before = await page.locator(".when").innerText();
    await page.waitForFunction((old) => document.querySelector(".when").innerText !== old, before);
  }
}

test("the fleet shows its hosts and values change without a reload", () =>
  visit(TABLE, async (page) => {
    await rowCountIs(page, Object.keys(fleet.agents).length);
    await page.evaluate(() => (window.same = true));
    const before = await page.locator(".fleet tbody").innerText();
    await page.waitForFunction((old) => document.querySelector(".fleet tbody").innerText !== old, before);
    assert.equal(await page.evaluate(() => window.same), true);
    assert.match(await page.locator("#connection").innerText(), /Live/);
  }));

test("a small fleet opens as cards, whose charts begin before the page was opened and then grow", async () => {
  await fleet.hasHistory(8000);
  await visit("#/", async (page) => {
    const card = page.locator(".host-card", { hasText: "db-primary" });
    await card.locator("[data-name=Memory] b", { hasText: "88.0 %" }).waitFor();
    assert.deepEqual(await names(page), Object.keys(fleet.agents).sort());

    const pointCounts = () =>
      card.locator(".spark-line").evaluateAll((lines) => lines.map((line) => line.getAttribute("d").split("L").length));
    await until(
      "all 5 lines have history",
      async () => (await pointCounts()).filter((count) => count > 5).length === 5,
    );
    const [before] = await pointCounts();
    await until("the CPU line grows", async () => (await pointCounts())[0] > before);

    await card.click();
    await page.getByRole("heading", { level: 1, name: "db-primary" }).waitFor();
  });
});

test("columns sort, labels are found, and the link keeps both", () =>
  visit(TABLE, async (page) => {
    const isFirst = (name) => until(`${name} is first`, async () => (await names(page))[0] === name);
    const head = (name) => page.locator(".fleet thead").getByRole("button", { name });
    await head("Memory").click();
    await isFirst("cache-01");
    await head("CPU").click();
    await isFirst("db-primary");
    assert.match(await page.locator("th[aria-sort=descending]").innerText(), /^CPU/);

    const showsRack = () => until("one rack is left", async () => `${await names(page)}` === "db-primary,web-01");
    await page.locator("#filter").fill("rack=r0");
    await showsRack();
    await page.reload();
    await showsRack();
    assert.match(page.url(), /q=rack%3Dr0&sort=cpu/);
  }));

test("machines without an agent, and what checks say, stand below the hosts", async () => {
  const checks = await fleet.addMachines();
  await visit("#/", async (page) => {
    await page.waitForSelector(".machine-list li");
    const names = await page.locator(".machine-list li .machine-name > :first-child").allInnerTexts();
    assert.deepEqual(names, ["switch-1", "printer", "old-mail"]);
    assert.match(await page.locator(".machines .explain").innerText(), /^3 machines .* 1 with a check that is down\./);
    const badges = await page.locator(".machine-list li").first().locator(".badge").allInnerTexts();
    assert.deepEqual(badges.sort(), [`${checks.failing} down`, `${checks.passing} up`]);
  });
});

test("light and dark follow the system and the person, and the choice is kept", () =>
  visit(
    TABLE,
    async (page) => {
      await rows(page).first().waitFor();
      const ground = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
      const dark = await ground();
      await page.emulateMedia({ colorScheme: "light" });
      const light = await ground();
      assert.notEqual(dark, light);
      await page.locator("#theme").click();
      assert.equal(await ground(), dark);
      await page.reload();
      assert.equal(await ground(), dark);
      await page.locator("#theme").click();
      assert.equal(await ground(), light);
    },
    { colorScheme: "dark" },
  ));

// Unsorted, a lost host may come first, and its page opens at a fixed time range.
test("the page works from the keyboard alone", async () =>
  visit("#/?sort=host", async (page) => {
    await rows(page).first().waitFor();
    await page.keyboard.press("/");
    await page.keyboard.press("ArrowDown");
    assert.equal(await page.evaluate(() => document.activeElement.className), "host");
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Home");
    const name = await page.evaluate(() => document.activeElement.textContent);
    await page.keyboard.press("Enter");
    await page.waitForFunction((name) => document.querySelector("h1")?.textContent === name, name);
    const reach = async (label) => {
      for (let i = 0; i < 40; i += 1) {
        await page.keyboard.press("Tab");
        if (
          (await page.evaluate(
            () => document.activeElement.getAttribute("aria-label") ?? document.activeElement.textContent,
          )) === label
        )
          return;
      }
      assert.fail(`Tab never reaches ${label}`);
    };
    await reach("Last 5 minutes");
    await page.keyboard.press("Enter");
    await reach("Last 15 minutes");
    await page.keyboard.press("Enter");
    await page.waitForURL(/range=15m/);
    await reach("Zoom in");
    await page.keyboard.press("Enter");
    await page.waitForURL(/from=\d+/);
    const outline = await page.evaluate(() => getComputedStyle(document.activeElement).outlineStyle);
    assert.equal(outline, "solid");
    for (const before of [/range=15m$/, /#\/host\/[^?]+$/, /#\/\?sort=host$/]) {
      await page.goBack();
      await page.waitForURL(before);
    }
  }));

test("of a large fleet only the rows near the screen are rendered, and the keyboard reaches the last", async () => {
  const act = async (page) => {
    const total = Object.keys(fleet.agents).length + 1000;
    await page.locator(`.fleet[aria-rowcount="${total + 1}"]`).waitFor();
    await page.keyboard.press("/");
    await page.keyboard.insertText("node-");
    await page.locator('.fleet[aria-rowcount="1001"]').waitFor();
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("End");
    await page.waitForFunction(() => {
      const { top, bottom } = document.activeElement.getBoundingClientRect();
      return document.activeElement.textContent === "node-999" && 0 <= top && bottom <= innerHeight;
    });
    assert.ok((await rows(page).count()) < 50);
    await checkAccessibility(page, ".fleet tbody .host");

    await page.keyboard.press("Home");
    await page.waitForFunction(() => document.activeElement.textContent === "node-0");
  };
  for (const width of [1280, 360])
    await visit("#/?sort=host", act, { prepare: withExtraHosts(1000), axe: true, viewport: { width, height: 800 } });
});

test("a page whose code cannot be loaded says so, and the other pages still work", async () => {
  const prepare = (page) => page.route(/\/cluster-\w+\.js$/, (route) => route.abort());
  const act = async (page) => {
    await page.getByRole("alert").getByText("This page could not be loaded").waitFor();
    await page.getByRole("link", { name: "Fleet" }).click();
    await page.locator(".host-card").first().waitFor();
  };
  await visit("#/cluster", act, { prepare, tolerate: /ERR_FAILED/ });
});

test("an unknown host is told in words", () =>
  visit("#/host/ffff", (page) => page.getByText("Host not found").waitFor()));

test("a host's page says that its clock is wrong", async () => {
  for (const width of [1280, 360]) {
    await visit(
      await hostPath(fleet.url, "cache-01"),
      async (page) => {
        const event = page.locator(".events [data-event=clock]");
        await event.waitFor();
        assert.match(await event.innerText(), /3 h 5 min ahead/);
        await assertFitsWidth(page);
      },
      { viewport: { width, height: 900 } },
    );
  }
  await visit(await host(), async (page) => {
    await chartsLoaded(page);
    assert.equal(await page.locator(".events").isVisible(), false);
  });
});

test("who is busy is named, with all others as one, wide and narrow", async () => {
  await fleet.writeAll(busiestSeries("db-primary"));
  for (const width of [1280, 360]) {
    await visit(
      await host(),
      async (page) => {
        for (const kind of ["process", "cgroup"]) {
          const table = page.locator(`table[aria-labelledby=busy-${kind}]`);
          await table.waitFor();
          await table.scrollIntoViewIfNeeded();
          assert.equal(await table.locator("tbody tr").count(), 11, kind);
          assert.match(await table.locator("tbody tr").last().innerText(), /^All others/);
          const shares = (await table.locator("tbody tr:not([data-others]) td:nth-of-type(2)").allInnerTexts()).map(
            parseFloat,
          );
          assert.deepEqual(
            shares,
            [...shares].sort((a, b) => b - a),
            "the busiest first",
          );
          assert.ok(shares[0] > 100, "of one core, so more than all of one");
          const fits = await table.evaluate(
            (e) => e.scrollWidth <= e.clientWidth && e.getBoundingClientRect().right <= innerWidth,
          );
          assert.ok(fits, `${kind} fits ${width}`);
          const paths = await table
            .locator(".spark-line")
            .evaluateAll((lines) => lines.filter((line) => line.getAttribute("d").length > 20).length);
          assert.equal(paths, 11);
        }
        assert.match(await page.locator("table[aria-labelledby=busy-process]").innerText(), /<script> \(959\)/);
      },
      { viewport: { width, height: 900 } },
    );
  }
});

test("an agent that names nobody is said to, and how it would", async () =>
  visit(await hostPath(fleet.url, "web-01"), async (page) => {
    await page.getByText("add “process” to agent.collectors.enable").waitFor();
    await page.getByText("add “cgroup” to agent.collectors.enable").waitFor();
  }));

// This host has no burst, whose mark could load between the two pictures.
test("pause holds the window still and live moves it again", async () =>
  visit(await hostPath(fleet.url, "web-01"), async (page) => {
    await chartsLoaded(page);
    const when = () => page.locator(".when").innerText();
    const first = await when();
    await page.waitForFunction((old) => document.querySelector(".when").innerText !== old, first);
    await page.getByRole("button", { name: "Pause" }).click();
    await page.getByRole("button", { name: "Back to live" }).waitFor();
    await chartsLoaded(page);
    const held = await when();
    const picture = () => page.locator("#chart-cpu canvas").evaluate((c) => c.toDataURL());
    const before = await picture();
    await page.waitForTimeout(2500);
    assert.equal(await when(), held);
    assert.equal(await picture(), before);
    await page.getByRole("button", { name: "Back to live" }).click();
    await page.waitForFunction((old) => document.querySelector(".when").innerText !== old, held);
  }));

test("everything a chart draws comes by its one socket", async () =>
  visit(await host("range=1h"), async (page) => {
    const asked = [];
    page.on("request", (request) => asked.push(new URL(request.url()).pathname));
    await chartsLoaded(page);
    await pickTime(page, "Last 15 minutes");
    await page.waitForURL(/range=15m/);
    await chartsLoaded(page);

    // These serve the top bar, the header and the lists beside the charts.
    const others =
      /^\/api\/(strobe\/v1\/(alerts.*|whoami|hosts|bursts|channels|silences|rules\/defaults)|v1\/query_range)$/;
    assert.deepEqual(
      [...new Set(asked)].filter((path) => path.startsWith("/api/") && !others.test(path)),
      [],
    );
  }));

test("a burst is listed, opened at 10 ms, zoomed below a second, and closed", async () =>
  visit(await host(), async (page) => {
    const first = page.locator(".burst-list a").first();
    await first.waitFor();
    assert.match(await first.innerText(), /I\/O pressure[\s\S]*postgres 97\.0 %/);
    assert.equal(await page.locator(".burst").isVisible(), false);
    await first.click();
    await page.waitForURL(/burst=\d+/);
    await page.waitForSelector("#chart-burst-pressure canvas");
    assert.equal(await expectDrawn(page, ".card[id^=chart-burst-]"), 6);
    assert.match(
      await page.locator(".users").innerText(),
      /postgres \(4711\)\s+0\.97 CPUs[\s\S]*<script> \(9001\)[\s\S]*postgresql\.service\s+1\.31 CPUs/,
    );
    // A hundredth of a second is told apart.
    const over = page.locator("#chart-burst-cpu .u-over");
    await over.scrollIntoViewIfNeeded();
    const drag = async (from, to) => {
      const box = await over.boundingBox();
      await page.mouse.move(box.x + box.width * from, box.y + 50);
      await page.mouse.down();
      await page.mouse.move(box.x + box.width * to, box.y + 60, { steps: 6 });
      await page.mouse.up();
      await page.waitForTimeout(200);
    };
    await drag(0.4, 0.5);
    await drag(0.4, 0.6);
    const box = await over.boundingBox();
    await page.mouse.move(box.x + box.width * 0.5, box.y + 50);
    assert.match(await page.locator(".burst .instant").innerText(), /at \d\d:\d\d:\d\d\.\d{3}/);
    const at = new Set();
    for (const part of [0.2, 0.35, 0.5, 0.65, 0.8]) {
      await page.mouse.move(box.x + box.width * part, box.y + 50);
      at.add(await page.locator("#chart-burst-cpu .legend").innerText());
    }
    assert.ok(at.size > 1, "samples differ within a fraction of a second");
    assert.match(await page.locator("#chart-burst-cpu-summary").textContent(), /User now/);
    const url = page.url();
    await page.reload();
    await page.waitForSelector("#chart-burst-cpu canvas");
    assert.equal(page.url(), url);
    await page.getByRole("link", { name: "Close" }).click();
    await page.waitForFunction(() => !location.hash.includes("burst=") && document.querySelector(".burst").hidden);
  }));

test("a burst that cannot be read says so", async () =>
  visit(await host("range=5m&burst=1000"), (page) =>
    page.getByText("Cannot load the burst: no burst was recorded").waitFor(),
  ));

test("a custom window can be typed", async () =>
  visit(await host(), async (page) => {
    await chartsLoaded(page);
    await pickTime(page, "Custom…");
    const to = new Date(Date.now() - 60_000);
    const text = (date) => new Date(date - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
    await page.getByLabel("To", { exact: true }).fill(text(new Date(to - 600_000)));
    await page.getByLabel("From", { exact: true }).fill(text(to));
    await page.locator("dialog .primary").click();
    await page.getByText("The start must be before the end.").waitFor();
    await page.getByLabel("From", { exact: true }).fill(text(new Date(to - 900_000)));
    await page.locator("dialog .primary").click();
    await page.waitForURL(/from=\d+/);
    const [, from, end] = /from=(\d+)&to=(\d+)/.exec(page.url());
    assert.equal(end - from, 300_000);
  }));

test("360 pixels wide, by touch: nothing sticks out and a finger zooms", async () => {
  const narrow = { viewport: { width: 360, height: 740 }, hasTouch: true, isMobile: true };
  await visit(
    TABLE,
    async (page) => {
      await rows(page).first().waitFor();
      await assertFitsWidth(page);
      const heading = await page.locator(".fleet thead [data-column=network] button").boundingBox();
      const value = await rows(page).first().locator("[data-column=network] .number").first().boundingBox();
      const offset = value.x + value.width - (heading.x + heading.width);
      assert.ok(Math.abs(offset) < 0.5, "the network's values stand under their heading");
      await rows(page).first().tap();
      await page.waitForURL(/#\/host\//);
    },
    narrow,
  );
  await visit(
    await host(),
    async (page, context) => {
      await chartsLoaded(page);
      await assertFitsWidth(page);
      await page.locator(".burst-list a").first().tap();
      await expectDrawn(page, "#chart-burst-cpu");
      await assertFitsWidth(page);
      await expectDrawn(page, "#chart-cpu");
      const box = await page.locator("#chart-cpu .u-over").boundingBox();
      const session = await context.newCDPSession(page);
      const send = (type, x) =>
        session.send("Input.dispatchTouchEvent", {
          type,
          touchPoints: x === null ? [] : [{ x: box.x + box.width * x, y: box.y + 60 }],
        });
      await send("touchStart", 0.3);
      for (const x of [0.4, 0.5, 0.6, 0.7]) await send("touchMove", x);
      await send("touchEnd", null);
      await page.waitForURL(/from=\d+&to=\d+/);
    },
    narrow,
  );
});

test("silence is shown as a hole, and idle interfaces are named but not drawn", async () =>
  visit(await hostPath(fleet.url, "db-replica"), async (page) => {
    await chartsLoaded(page);
    await page.locator("#chart-network").scrollIntoViewIfNeeded();
    await page.getByText("2 idle or small series not drawn").waitFor();
    await fleet.agents["db-replica"].pauseDuring(() => sleep(5500));
    await holesAre(page, 1);

    // Rows that are only late leave no second hole. After the longer pause they come from the agent's spool.
    for (const pauseMs of [4500, 9000]) {
      await fleet.pauseDuring(() => sleep(pauseMs));
      await pointsArrive(page, 4);
      await holesAre(page, 1);
    }
  }));

test("a page that missed rows gets another snapshot, which closes the hole", async () => {
  const prepare = (page) =>
    editLiveMessages(page, (message) => (window.dropped?.includes(message.type) ? null : message));
  const act = async (page) => {
    await chartsLoaded(page);
    await pointsArrive(page, 2);
    await page.evaluate(() => (window.dropped = ["row"]));
    await sleep(5500);

    // The snapshots that the page requests after a gap would close the hole too.
    await page.evaluate(() => (window.dropped = ["snapshot"]));
    await holesAre(page, 1);
    await page.evaluate(() => (window.dropped = []));

    // The server answers as it does to a browser that fell behind: with a snapshot that the page did not request.
    await repeatLiveRequest(page);
    await holesAre(page, 0);
  };
  await visit(await hostPath(fleet.url, "web-01"), act, { prepare });
});

test("the host's charts are marked with the coarsest rollups of their snapshot", async () => {
  const prepare = (page) =>
    editLiveMessages(page, (message) => {
      const infos = ["minute", "hour"].map((unit) => `approximated from 1-${unit} rollups: older data has expired`);
      if (message.type === "snapshot") message.answer.infos = infos;
      return message;
    });
  const act = async (page) => {
    await chartsLoaded(page);
    await pointsArrive(page, 2);
    assert.equal(await page.locator("#chart-cpu .approximation").textContent(), "≈ 1 h");
  };
  await visit(await host(), act, { prepare });
});

test("the host page draws every chart, live", async () =>
  visit(await host(), async (page) => {
    await chartsLoaded(page);
    assert.equal(await expectDrawn(page, ".card[id^=chart-]:not([id^=chart-burst-])"), 14);
    await page.locator("#chart-cpu").scrollIntoViewIfNeeded();
    const summary = await page.locator("#chart-cpu .legend").innerText();
    await page.waitForFunction((old) => document.querySelector("#chart-cpu .legend").innerText !== old, summary);
    assert.match(await page.locator("#chart-cpu-summary").textContent(), /5 minutes up to .*System now/);
  }));

test("dragging zooms every chart, the URL holds it, and a reload restores it", async () => {
  await fleet.hasHistory(45_000);
  await visit(await host("range=1m"), async (page) => {
    await chartsLoaded(page);
    const over = page.locator("#chart-cpu .u-over");
    const box = await over.boundingBox();
    await page.mouse.move(box.x + box.width * 0.4, box.y + 50);
    const at = await page.locator(".at").textContent();
    assert.match(at, /at \d\d:\d\d:\d\d/);
    const line = (id) =>
      page.locator(`#${id} .u-cursor-x`).evaluate((e) => Math.round(new DOMMatrix(getComputedStyle(e).transform).e));
    const own = await line("chart-cpu");
    assert.ok(own > 10 && Math.abs(own - (await line("chart-load"))) <= 2, "cursors stand in step");
    await page.mouse.down();
    await page.mouse.move(box.x + box.width * 0.7, box.y + 60, { steps: 6 });
    await page.mouse.up();
    await page.waitForURL(/from=\d+&to=\d+/);
    await chartsLoaded(page);
    const [, from, to] = /from=(\d+)&to=(\d+)/.exec(page.url());
    const share = (to - from) / 60_000;
    assert.ok(share > 0.25 && share < 0.35, `zoomed to ${share} of the window`);
    await expectDrawn(page, "#chart-cpu, #chart-memory, #chart-network");
    await page.locator("#chart-cpu").scrollIntoViewIfNeeded();
    await page
      .locator("#chart-cpu .legend")
      .filter({ hasText: /System\s*\d/ })
      .waitFor();
    const zoomed = page.url();
    await page.goBack();
    await page.waitForFunction(() => !location.hash.includes("from="));
    await page.goForward();
    assert.equal(page.url(), zoomed);
    await chartsLoaded(page);
    const when = await page.locator(".when").innerText();
    await page.reload();
    await chartsLoaded(page);
    assert.equal(await page.locator(".when").innerText(), when);
    assert.equal(await page.locator(".pause").innerText(), "Back to live");
    await page.locator("#chart-cpu").scrollIntoViewIfNeeded();
    await page.locator("#chart-cpu .u-over").dblclick();
    await page.waitForFunction(() => !location.hash.includes("from="));
  });
});

test("lost and late hosts come first, and the filter narrows", async () => {
  await fleet.lostHost();
  await visit(TABLE, async (page) => {
    await rows(page).first().waitFor();
    await fleet.agents["worker-11"].pauseDuring(() =>
      until("they are the first rows", async () => `${(await names(page)).slice(0, 2)}` === "worker-12,worker-11"),
    );
    await page.keyboard.press("/");
    await page.keyboard.type("db-");
    await rowCountIs(page, 2);
    assert.match(page.url(), /q=db-/);
    await page.reload();
    await rows(page).first().waitFor();
    assert.equal(await rows(page).count(), 2);
    await page.locator("#filter").fill("no such host");
    await page.getByText("No host matches").waitFor();
  });
});

test("a lost host's page opens at its last minutes, and says when and why it was lost", async () => {
  const { last_seen_ms: lost } = await fleet.lostHost();
  await visit(await hostPath(fleet.url, "worker-12"), async (page) => {
    await page.waitForURL(/from=\d+&to=\d+/);
    const [, from, to] = /from=(\d+)&to=(\d+)/.exec(page.url());
    assert.ok(Number(from) < lost && lost < Number(to) && to - from === 300_000, page.url());
    await page.getByText(/^Down since .*: .*agent.* stopped/).waitFor();
    assert.match(await page.locator(".host-facts").innerText(), /Last seen\s\d{4}-.*, \d+ (s|min) ago/);
    await page.getByRole("button", { name: "Back to live" }).click();
    await page.waitForFunction(() => !location.hash.includes("from="));
    await page.waitForTimeout(5500);
    assert.doesNotMatch(page.url(), /from=/, "who asks for live is not sent back");
  });
});

test("no word of the fleet lies on another, at any width", async () => {
  await fleet.lostHost();
  await visit(TABLE, async (page) => {
    await rows(page).first().waitFor();
    for (const width of [1440, 1281, 1280, 1000, 901, 900, 700, 400, 360, 320]) {
      await page.setViewportSize({ width, height: 900 });
      const clashes = await page.evaluate(() =>
        [...document.querySelectorAll(".fleet tbody tr")].flatMap((row) => {
          const place = (e) => {
            const range = document.createRange();
            range.selectNodeContents(e);
            return range.getBoundingClientRect();
          };
          const boxes = [...row.querySelectorAll(".badge, .number")]
            .filter((e) => e.textContent)
            .map((e) => [e.textContent, place(e)]);
          return boxes.flatMap(([a, p], i) =>
            boxes
              .slice(i + 1)
              .filter(
                ([, q]) => p.left < q.right - 1 && q.left < p.right - 1 && p.top < q.bottom - 1 && q.top < p.bottom - 1,
              )
              .map(([b]) => `${a} on ${b}`),
          );
        }),
      );
      assert.deepEqual(clashes, [], `at ${width}`);
      await assertFitsWidth(page);
    }
  });
});

for (const colorScheme of ["light", "dark"])
  for (const width of [1280, 360])
    test(`axe finds nothing, ${colorScheme} at ${width}`, async () => {
      await fleet.lostHost();
      const act = async (page) => {
        await checkAccessibility(page, ".host-card");
        await page.getByLabel("Table", { exact: true }).check();
        await checkAccessibility(page, ".fleet tbody tr");
        await page.goto(`${fleet.url}/${await host()}`);
        await chartsLoaded(page);
        await page.locator(".burst-list a").first().click();
        await checkAccessibility(page, "#chart-burst-cpu canvas");
      };
      await visit("#/", act, { axe: true, colorScheme, viewport: { width, height: 800 } });
    });
