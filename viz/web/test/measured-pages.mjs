// Fleet and Host show only what was measured. Generated hosts go through a spike and an outage while the pages are
// open, and every chart and figure is checked then, and again after a reload. STROBE_SEED chooses other hosts.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { checkAccessibility, hostPath, launch, visitPage } from "./browser-kit.mjs";
import { startAgent } from "./fleet-kit.mjs";
import { assertMeasured, CHART_IDS, measuredLine, readChart } from "./measured-kit.mjs";
import { Program } from "./process-kit.mjs";
import { seededRandom } from "./random.mjs";
import { startStrobe, until } from "./strobe-kit.mjs";

const SEED = Number(process.env.STROBE_SEED ?? 125);
const UNITS = { "%": 0.01, B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 };
/** The load swings by 5 %, and a page prints 2 or 3 digits. */
const TOLERANCE = 0.12;
/** A card's line may go on for this long after a sample, and begin this long after an outage. */
const CARD_SLACK_S = 8;
/** The table has a point every 5 s. One on each side of an outage may have samples, and a live one may be late. */
const TABLE_STEP_MS = 5000;
const TABLE_SLACK_STEPS = 2;
const OUTAGE_MS_MIN = 22_000;

/** A card's lines in order, each with the chart and line of measured-kit.mjs that have its samples. */
const CARD_LINES = {
  cpu: ["busy", ""],
  memory: ["memory-share", ""],
  disk: ["disk-busy", "nvme0n1"],
  received: ["network", "Total in"],
  sent: ["network", "Total out"],
};

/** Each takes a host's agent away while `act` runs. */
const OUTAGES = {
  frozen: (host, act) => host.agent.pauseDuring(act),
  restarted: async (host, act) => {
    const [path, ...args] = host.agent.child.spawnargs;
    await host.agent.kill();
    await act();
    agents.push(Object.assign(new Program(path, args), { stop: host.agent.stop }));
  },
  rebooted: async (host, act) => {
    await host.agent.stop();
    agents.splice(agents.indexOf(host.agent), 1);
    await act();
    agents.push(await startAgent(strobe, host.name, host));
  },
};

const random = seededRandom(SEED);
const between = (low, high) => low + (random.below(1000) / 1000) * (high - low);
const hosts = Object.keys(OUTAGES).map((name) => ({
  name,
  rack: "r1",
  cores: random.pick([1, 2, 4]),
  usual: { busy: between(0.15, 0.3), memory: between(0.2, 0.4) },
  spike: { busy: between(0.75, 0.9), memory: between(0.6, 0.85) },
  outageMs: OUTAGE_MS_MIN + random.below(5000),
}));
const setLoad = (level) => hosts.map((host) => Object.assign(host, host[level]));

const agents = [];
const [strobe, kit] = await Promise.all([startStrobe({ args: ["--no-agent", "--default-rules", "false"] }), launch()]);
after(async () => {
  await Promise.all(agents.map((agent) => agent.kill()));
  await Promise.all([...new Set(agents.map((agent) => agent.stop))].map((stop) => stop()));
  await Promise.all([kit.close(), strobe.stop()]);
});

test(`Fleet and Host show spikes, outages and restarts as they were measured (seed ${SEED})`, async () => {
  for (const host of setLoad("usual")) {
    host.agent = await startAgent(strobe, host.name, host);
    agents.push(host.agent);
  }
  await untilSampled(5);

  const act = async (cards, context) => {
    const open = async (path) => {
      const page = await context.newPage();
      await page.goto(`${strobe.url}/${path}`);
      return page;
    };
    const pages = { cards, table: await open("#/?view=table") };
    for (const host of hosts) host.page = await open(await hostPath(strobe.url, host.name));
    await expectFigures(pages, plannedFigures);

    // The table's sparklines must have a point in the spike.
    setLoad("spike");
    await expectFigures(pages, plannedFigures);
    await untilSampled(7);
    setLoad("usual");
    await expectFigures(pages, plannedFigures);

    await duringOutages(async () => {
      await expectFigures(pages, () => ({}));
      for (const { page } of hosts) await expectNoPresentValues(page);
      await checkAccessibility(cards, ".host-card");
    });
    await untilSampled(12);
    await expectFigures(pages, plannedFigures);

    // The fleet comes first, because its cards have only 2 minutes.
    await checkFleetCharts(pages);
    await Promise.all(Object.values(pages).map((page) => page.reload()));
    await checkFleetCharts(pages);

    for (const host of hosts) {
      await checkHostCharts(host);
      await host.page.reload();
      await checkHostCharts(host);
    }
    await expectFigures(pages, plannedFigures);
  };
  await visitPage(kit.browser, "#/", act, { at: strobe.url, axe: true });
});

/** What proc-tree.mjs makes of a load. */
function plannedFigures({ busy, memory }) {
  return { cpu: 0.98 * busy, memory, disk: 0.45 * busy, received: 1.25 * 19e6 * busy, sent: 1.25 * 12e6 * busy };
}

/** Waits until every host has this many more samples. */
async function untilSampled(count) {
  const sinceMs = Date.now();
  for (const host of hosts) {
    const samples = () => measuredLine(strobe.url, host, "memory", "Used");
    await until(`${host.name} reports`, async () => (await samples()).filter(({ ms }) => ms > sinceMs).length >= count);
  }
}

/** All hosts are away while `act` runs, and each for at least its planned time. */
async function duringOutages(act) {
  const acted = act();
  const outage = (host) =>
    OUTAGES[host.name](host, async () => {
      host.outage = { fromMs: Date.now() };
      await Promise.all([sleep(host.outageMs), acted]);
      host.outage.toMs = Date.now();
    });
  await Promise.all(hosts.map(outage));
}

/** Waits until each figure has shown what `figuresOf` gives for its host. One that it leaves out has no number. */
async function expectFigures({ cards, table }, figuresOf) {
  const total = (name) => hosts.reduce((sum, host) => sum + figuresOf(host)[name], 0);
  const totals = (name) => table.locator(`.fleet-totals div:has(dt:text-is("${name}")) dd`);
  const expected = [
    [totals("Avg CPU"), total("cpu") / hosts.length],
    [totals("Avg memory"), total("memory") / hosts.length],
    [totals("Network in"), total("received")],
  ];

  for (const host of hosts) {
    const { cpu, memory, disk, received, sent } = figuresOf(host);
    const card = (name, part = "b") => cardOf(cards, host).locator(`[data-name=${name}] > ${part}`);
    const cell = (name, at = 0) => rowOf(table, host).locator(`[data-column=${name}] .number`).nth(at);
    const tile = (name, part = ".number") => host.page.locator(`.host-tile[data-name=${name}] ${part}`);
    const places = [
      [cpu, card("CPU"), cell("cpu"), tile("CPU")],
      [memory, card("Memory"), cell("memory"), tile("Memory")],
      [disk, card("Disk"), cell("disk")],
      [received, card("Network"), cell("network"), tile("Network")],
      [sent, card("Network", ".card-detail"), cell("network", 1)],
      [cpu && 0.2 * host.busy, cell("pressure")],
      [cpu && (await fullShare(host)), card("Disk", ".card-detail"), cell("full"), tile("Disks")],
    ];
    for (const [value, ...locators] of places) expected.push(...locators.map((locator) => [locator, value]));
  }

  for (const [locator, value] of expected) {
    await until(`${locator} shows ${value}`, async () => {
      const shown = numberIn(await locator.textContent());
      return value ? Math.abs(shown - value) <= TOLERANCE * value + 0.01 : Number.isNaN(shown);
    });
  }
}

async function fullShare(host) {
  return (await measuredLine(strobe.url, host, "filesystems", "/")).at(-1).value;
}

/** The legend has no values, and the time axis moves on. */
async function expectNoPresentValues(page) {
  const values = page.locator("#chart-cpu .legend .value");
  await until("the legend is empty", async () => /^–+$/.test((await values.allTextContents()).join("")));
  const shown = await page.locator(".when").textContent();
  await until("the time range moves", async () => (await page.locator(".when").textContent()) !== shown);
}

async function checkFleetCharts({ cards, table }) {
  for (const host of hosts) {
    await checkCard(cardOf(cards, host), host);
    for (const column of ["cpu", "network"]) {
      const spark = rowOf(table, host).locator(`[data-column=${column}] .spark-line`);
      const gapMin = Math.floor((host.outage.toMs - host.outage.fromMs) / TABLE_STEP_MS) - TABLE_SLACK_STEPS;
      await until(
        `${host.name}: the table's ${column} has the outage`,
        async () => longestGap(await readSpark(spark, 60)) >= gapMin,
      );
    }
  }
}

async function checkCard(card, host) {
  const usual = plannedFigures(host.usual);
  const spike = plannedFigures(host.spike);
  const outageS = (host.outage.toMs - host.outage.fromMs) / 1000;

  // The first readings are queried after the card is drawn.
  const sparks = card.locator(".spark-line");
  await until("the card has its past", async () => longestGap(await readSpark(sparks.first(), 120)) > 0);

  for (const [index, [name, chartLine]] of Object.entries(CARD_LINES).entries()) {
    const where = `${host.name}, the card's ${name}`;
    const points = await readSpark(sparks.nth(index), 120);
    assert.ok(longestGap(points) >= outageS - CARD_SLACK_S, `${where} lacks the outage`);

    const scale = index < 3 ? 1 : numberIn(await card.locator(".card-scale").last().textContent());
    const values = points.map(({ height }) => height * scale);
    assert.ok(Math.max(...values) > (usual[name] + spike[name]) / 2, `${where} lacks the spike`);

    // A live row can reach the page before a query finds it.
    await until(`${where} has only values of samples: ${values}`, async () => {
      const samples = await measuredLine(strobe.url, host, ...chartLine);
      return values.every((shown) => samples.some(({ value }) => Math.abs(Math.abs(value) - shown) <= 0.015 * scale));
    });
  }
}

async function checkHostCharts(host) {
  const { page, outage } = host;
  await page.locator("#chart-cpu canvas").waitFor();
  const ids = await page.locator(".chart-grid > .card").evaluateAll((charts) => charts.map(({ id }) => id.slice(6)));
  assert.deepEqual(ids.sort(), [...CHART_IDS].sort());

  for (const id of CHART_IDS) {
    // A chart that was off screen catches up when it comes into view.
    const hasValue = (points, isWanted) => points.some(({ ms, value }) => value !== null && isWanted(ms));
    const lines = await until(`${id} has both sides of the outage`, async () => {
      const read = await readChart(page, id);
      const isWhole = (points) =>
        hasValue(points, (ms) => ms < outage.fromMs) && hasValue(points, (ms) => ms > outage.toMs);
      return [...read.values()].every(isWhole) && read;
    });
    await assertMeasured(strobe.url, host, id, lines);
    if (id !== "memory") continue;

    const peak = Math.max(...lines.get("Used").map(({ value }) => value));
    assert.ok(Math.abs(peak / (4 * host.cores * UNITS.GiB) - host.spike.memory) < 0.01, `${host.name} lacks its spike`);
    const detail = await page.locator(".host-tile[data-name=Memory] .detail").textContent();
    assert.ok(Math.abs(numberIn(detail.split("peak")[1]) / peak - 1) < 0.01, detail);
  }
  await page.evaluate(() => scrollTo(0, 0));
}

function cardOf(page, { name }) {
  return page.locator(".host-card", { hasText: name });
}

function rowOf(page, { name }) {
  return page.locator(".fleet tbody tr", { hasText: name });
}

/** The first number of a text, in its base unit. NaN if it has none. */
function numberIn(text) {
  const [, number, unit] = /(\d[\d.]*) ?(%|[KMG]iB|B)?/.exec(text) ?? [];
  return Number(number) * (UNITS[unit] ?? 1);
}

/** The points of a sparkline of `count` values, with their heights from 0 to 1. */
async function readSpark(path, count) {
  const pairs = [...(await path.getAttribute("d")).matchAll(/[ML]([\d.]+) ([\d.]+)/g)];
  return pairs.map(([, x, y]) => ({ index: Math.round((x * (count - 1)) / 88), height: (23 - y) / 21 }));
}

function longestGap(points) {
  return Math.max(0, ...points.slice(1).map(({ index }, at) => index - points[at].index - 1));
}
