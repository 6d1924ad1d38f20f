// A search on the Logs page means what it shows: after each step of a generated sequence of clicks and typed words,
// the page has the lines that `grep` finds for the words in its box and the filters on its chips.
// STROBE_SEED=N runs another sequence, and STROBE_STEPS=N a longer one.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { checkAccessibility, fillEditor, launch, visitPage } from "./browser-kit.mjs";
import { LogCorpus, OTHER_NAMES, TERMS, VALUES } from "./log-corpus.mjs";
import { seededRandom } from "./random.mjs";
import { startStrobe, until } from "./strobe-kit.mjs";

const SEEDS = process.env.STROBE_SEED ? [Number(process.env.STROBE_SEED)] : [1, 2];
const STEP_COUNT = Number(process.env.STROBE_STEPS ?? 30);
const LINE_COUNT = 600;
/** The page takes its fields from this many lines. */
const SAMPLE_LINES = 200;
const HOUR_MS = 3_600_000;
const FROM_MS = Date.now() - 2 * HOUR_MS;
/** No whole number of bars fits it. */
const WINDOW = `from=${FROM_MS}&to=${FROM_MS + LINE_COUNT * 1000 - 7}`;

const corpus = new LogCorpus(seededRandom(125), LINE_COUNT);
let strobe;
let kit;

before(async () => {
  [strobe, kit] = await Promise.all([startStrobe({}), launch()]);
  const outside = [FROM_MS - 1, FROM_MS + LINE_COUNT * 1000 - 7].map((ms) => [`${ms}000000`, "outside"]);
  await push([
    ...corpus.streams((index) => FROM_MS + index * 1000),
    { stream: { service_name: "cron" }, values: outside },
  ]);
});

after(() => Promise.all([kit?.close(), strobe?.stop()]));

for (const seed of SEEDS)
  test(`clicks and words find what grep finds, with seed ${seed}`, () =>
    visit(`#/logs?${WINDOW}`, async (page) => {
      const session = { page, random: seededRandom(seed), words: [], history: [] };
      try {
        await expectLines(session);
        for (let i = 0; i < STEP_COUNT; i++) {
          await nextStep(session)(session);
          await expectLines(session);
        }
      } catch (error) {
        throw new Error(`after: ${session.history.join("; ")}\nat ${page.url()}`, { cause: error });
      }
    }));

test("a filter from an expanded line outlives the filter whose parser showed its field", () =>
  visit(`#/logs?${WINDOW}&filter=json:status=500`, async (page) => {
    const session = { page, words: [] };
    await page.locator(".log-toggle").first().click();
    await page.getByRole("button", { name: /^Show only lines with user = / }).click();
    await button(page, "Remove the filter status = 500").click();
    await until("one filter is left", async () => (await chipsOf(page)).length === 1);
    await expectLines(session);
    assert.ok(session.found.length > 0);
  }));

test("each pattern shows and hides exactly its own lines", () =>
  visit(
    `#/logs?${WINDOW}&q=job&show=patterns`,
    async (page) => {
      const jobs = corpus.lines.filter(({ text }) => text.startsWith("job"));
      const ownCount = jobs.filter(({ service_name, text }) => service_name === "cron" && /\d done/.test(text)).length;
      const row = page.locator(".log-pattern", { hasText: "cron", hasNotText: "failed" });
      await button(row, "Show lines").click();
      await expectCount(page, ownCount);
      await page.goBack();
      await button(row, "Hide").click();
      await expectCount(page, jobs.length - ownCount);
      await checkAccessibility(page, ".log-pattern");
    },
    { axe: true },
  ));

test("a live range counts no line from before its start", async () => {
  // The first bar begins up to a minute before the range, and a line leaves the range every second.
  const startMs = Date.now() - HOUR_MS;
  const times = Array.from({ length: 1800 }, (_, i) => startMs - 120_000 + i * 1000);
  await push([{ stream: { service_name: "tick" }, values: times.map((ms) => [`${ms}000000`, "tick"]) }]);

  const countAt = (nowMs) => times.filter((ms) => ms >= nowMs - HOUR_MS).length;
  const earliestMs = Date.now();
  await visit("#/logs?range=1h&filter=label:service_name=tick", async (page) => {
    const count = async (locator) => Number.parseInt((await locator.textContent()).replace(",", ""), 10);
    await page.getByRole("button", { name: /^service_name/ }).click();
    const counts = [
      await count(page.getByRole("heading", { name: /matching lines$/ })),
      await count(page.locator(".log-facet-value > :last-child")),
    ];

    for (const shown of counts) assert.ok(shown <= countAt(earliestMs), `${shown} lines are too many`);
    for (const shown of counts) assert.ok(shown >= countAt(Date.now()), `${shown} lines are too few`);
  });
});

test("a count and a top list become panels with the same numbers, and the list a file", () =>
  visit(
    `#/logs?range=3h&q=-/healthz -outside -tick&show=top&field=status`,
    async (page) => {
      const found = matching([{ term: "/healthz", isNegated: true }], []);
      const counts = countValues("status", found);
      await expectEqual(
        () => page.locator(".log-count b").allTextContents(),
        counts.map(([, count]) => `${count}`),
      );
      await checkAccessibility(page, ".log-top-value");
      await screenshot(page, "top");

      const [file] = await Promise.all([page.waitForEvent("download"), button(page, "Download CSV").click()]);
      assert.deepEqual(
        readFileSync(await file.path(), "utf8")
          .trim()
          .split("\r\n"),
        ["status,lines", ...counts.map(String)],
      );

      const logsUrl = page.url();
      for (const [subject, numbers] of Object.entries({ count: [found.length], list: counts.flat() })) {
        await page.goto(logsUrl);
        await page.getByRole("link", { name: `Add ${subject} to dashboard` }).click();
        await page.getByLabel("Dashboard title").fill(`The ${subject}`);
        await button(page, "Add panel").click();
        await page.locator(".value-text").first().waitFor();

        await page.goto(`${page.url().split("?")[0]}?from=now-3h&to=now`);
        const shown = async () => (await page.locator(".panel-body").innerText()).match(/\d+/g)?.map(Number);
        await expectEqual(shown, numbers.map(Number));
        await screenshot(page, subject);
      }
    },
    { axe: true },
  ));

/** A search that finds nothing has little to click on, so it is widened. */
function nextStep({ random, found, chips }) {
  if (found.length === 0) return chips.length > 0 && random.below(2) ? removeFilter : typeWords;
  const removals = chips.map(() => removeFilter);
  return random.pick([typeWords, clickFacet, clickFacet, clickInLine, clickPattern, clickTopValue, ...removals]);
}

async function typeWords(session) {
  const { page, random } = session;
  const wordOf = () => ({ term: random.pick(TERMS), isNegated: random.below(3) > 0 });
  session.words = Array.from({ length: random.below(3) }, wordOf);
  const typed = session.words.map(
    ({ term, isNegated }) => (isNegated ? "-" : "") + (/ /.test(term) ? `"${term}"` : term),
  );
  session.history.push(`type ${typed.join(" ")}`);
  await fillEditor(page, typed.join(" "));
  await button(page, "Search").click();
}

async function removeFilter({ page, random, chips, history }) {
  const index = random.below(chips.length);
  history.push(`remove ${chips[index].text}`);
  await changeChips(page, page.locator(".log-filters .chip").nth(index));
}

/** A facet offers every value that the other filters leave, whichever of its own are chosen. */
async function clickFacet({ page, random, words, chips, found, history }) {
  const name = random.pick(offeredNames(found));
  const isChosen = (chip) => chip.name === name && !chip.isNegated;
  const counts = countValues(
    name,
    matching(
      words,
      chips.filter((chip) => !isChosen(chip)),
    ),
  );
  const [value] = random.pick(counts);
  const isNegated = random.below(3) === 0;
  history.push(`facet ${name} ${isNegated ? "≠" : "="} ${value}`);

  const toggle = page.locator(".log-facet-name", { has: page.getByTitle(name, { exact: true }) });
  if ((await toggle.getAttribute("aria-expanded")) === "false") await toggle.click();
  const list = page.getByRole("list", { name: `Values of ${name}`, exact: true });
  await expectEqual(() => list.locator(".log-facet-value > span").allTextContents(), counts.flat().map(String));
  const strays = (await page.locator(".log-facet-name > :first-child").allTextContents()).filter(isStray);
  assert.deepEqual(strays, []);

  const wasChosen = chips.some((chip) => isChosen(chip) && chip.value === value);
  const choice = list.locator(".log-facet-value", { has: page.getByTitle(value, { exact: true }) });
  await changeChips(page, isNegated ? filterButton(list, { name, value, isNegated }) : choice);
  assert.equal(await hasChip(page, { name, value, isNegated }), isNegated || !wasChosen);
}

/** An expanded line offers all its fields, whatever the filters have parsed. */
async function clickInLine({ page, random, found, history }) {
  const position = random.below(Math.min(found.length, 5));
  const fields = Object.keys(VALUES).flatMap((name) =>
    countValues(name, [found[position]]).map(([value]) => ({ name, value })),
  );
  const filter = { ...random.pick(fields), isNegated: random.below(3) === 0 };
  history.push(`line ${position} ${JSON.stringify(filter)}`);

  const toggle = page.locator(".log-toggle").nth(position);
  await toggle.click();
  const details = page.locator('.log-details > [aria-busy="false"]');
  await details.waitFor();
  const names = await details.locator("dt").allTextContents();
  assert.deepEqual(names.filter((name) => !OTHER_NAMES.includes(name)).sort(), fields.map(({ name }) => name).sort());

  // A filter that is already there leaves the line open.
  if (await hasChip(page, filter)) return toggle.click();
  await changeChips(page, filterButton(details, filter));
  assert.ok(await hasChip(page, filter));
}

async function clickTopValue({ page, random, chips, found, history }) {
  const name = random.pick(offeredNames(found));
  const counts = countValues(name, found);
  const [value, count] = random.pick(counts);
  const isNegated = random.below(2) === 0;
  history.push(`top ${name} ${isNegated ? "≠" : "="} ${value}`);

  await page.getByRole("radio", { name: "Top values" }).click();
  await page.getByLabel("Label or field").selectOption(name);
  const shown = () => page.locator(".log-top-value :is(b, code)").allTextContents();
  await expectEqual(
    shown,
    counts.flatMap(([text, lines]) => [`${lines}`, text]),
  );
  await filterButton(page.locator(".log-summaries"), { name, value, isNegated }).click();

  // Hiding the only chosen value reverses its filter, which shows the other values.
  const chosen = chips.filter((chip) => chip.name === name && !chip.isNegated);
  const isReversed = isNegated && chosen.length === 1;
  if (!isReversed) await expectCount(page, isNegated ? found.length - count : count);
  await until("the filter has a chip", () => hasChip(page, { name, value, isNegated }));
  await page.getByRole("radio", { name: "Lines" }).click();
}

/** Only the broker knows which lines a pattern has. Its filter must act on as many as its row says. */
async function clickPattern({ page, random, found, history }) {
  await page.getByRole("radio", { name: "Patterns" }).click();
  const rows = page.locator(".log-pattern");
  await rows.first().waitFor();
  const row = rows.nth(random.below(await rows.count()));
  const count = Number(await row.locator(".log-count b").textContent());
  const verb = random.pick(["Show lines", "Hide"]);
  history.push(`${verb} ${await row.locator(".pattern-text").textContent()}`);

  await button(row, verb).click();
  await expectCount(page, verb === "Hide" ? found.length - count : count);
  if (verb === "Hide") await page.getByRole("radio", { name: "Lines" }).click();
  await page.getByRole("region", { name: "Lines", exact: true }).waitFor();
}

/** Compares the count and the first lines with `grep`, and notes the chips and the lines in the session. */
async function expectLines(session) {
  const { page } = session;
  session.chips = await chipsOf(page);
  session.found = matching(session.words, session.chips);
  await expectCount(page, session.found.length);

  const newest = session.found.slice(0, 15).map((index) => corpus.lines[index].text);
  await expectEqual(async () => (await page.locator(".log-list .log-text").allTextContents()).slice(0, 15), newest);
}

/** Returns the indexes of the lines that the words and the chips stand for, newest first. */
function matching(words, chips) {
  const tests = words.map(({ term, isNegated }) => ({ lines: corpus.withWord(term), isNegated }));
  for (const chip of chips) {
    const lines = chip.name === "pattern" ? linesOfPattern(chip) : corpus.withValue(chip.name, chip.value);
    if (chip.followsOr) tests.at(-1).lines = new Set([...tests.at(-1).lines, ...lines]);
    else tests.push({ lines, isNegated: chip.isNegated });
  }
  const passes = (index) => tests.every(({ lines, isNegated }) => lines.has(index) !== isNegated);
  return [...corpus.lines.keys()].filter(passes).reverse();
}

function linesOfPattern({ value, service, exceptions }) {
  const excepted = exceptions.map((pattern) => corpus.withPattern(pattern));
  const ofService = service && corpus.withValue("service_name", service);
  const isOwn = (index) => (!ofService || ofService.has(index)) && !excepted.some((lines) => lines.has(index));
  return new Set([...corpus.withPattern(value)].filter(isOwn));
}

/** Returns pairs of a value and its number of these lines, the most frequent first. */
function countValues(name, indexes) {
  const counts = VALUES[name].map((value) => {
    const lines = corpus.withValue(name, value);
    return [value, indexes.filter((index) => lines.has(index)).length];
  });
  return counts.filter(([, count]) => count > 0).sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1));
}

function offeredNames(found) {
  return Object.keys(VALUES).filter((name) => countValues(name, found.slice(0, SAMPLE_LINES)).length > 0);
}

function isStray(name) {
  return !(name in VALUES) && !OTHER_NAMES.includes(name);
}

async function chipsOf(page) {
  const shown = await page.locator(".log-filters .chip").evaluateAll((all) =>
    all.map(({ textContent, title, previousElementSibling }) => ({
      text: textContent,
      exceptions: title ? title.split("\n").map((line) => line.replace("Except ", "")) : [],
      followsOr: previousElementSibling?.textContent === "or",
    })),
  );
  return shown.map((chip) => {
    const [, name, operator, value, service] = /^(\w+) (.) (.*?)(?: in (\w+))?(?:, except .*)? ×$/.exec(chip.text);
    return { ...chip, name, value, service, isNegated: operator === "≠" };
  });
}

async function hasChip(page, { name, value, isNegated }) {
  return (await chipsOf(page)).some(
    (chip) => chip.name === name && chip.value === value && chip.isNegated === isNegated,
  );
}

async function changeChips(page, control) {
  const before = await chipsOf(page);
  await control.click();
  await until("the chips have changed", async () => !isDeepStrictEqual(await chipsOf(page), before));
}

function expectCount(page, count) {
  const heading = () => page.locator('.log-volume[aria-busy="false"] h2').allTextContents();
  return expectEqual(heading, [`${count} matching line${count === 1 ? "" : "s"}`]);
}

async function expectEqual(read, expected) {
  let shown;
  await until("the page shows what is expected", async () => {
    shown = await read();
    return isDeepStrictEqual(shown, expected);
  }).catch((error) => {
    assert.deepEqual(shown, expected);
    throw error;
  });
}

function visit(path, act, options) {
  return visitPage(kit.browser, path, act, { at: strobe.url, ...options });
}

function button(scope, name) {
  return scope.getByRole("button", { name, exact: true });
}

function filterButton(scope, { name, value, isNegated }) {
  return button(scope, `${isNegated ? "Hide" : "Show only"} lines with ${name} = ${value}`);
}

async function screenshot(page, name) {
  if (process.env.STROBE_SCREENS) await page.screenshot({ path: `${process.env.STROBE_SCREENS}/logs-${name}.png` });
}

async function push(streams) {
  const response = await fetch(`${strobe.url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "content-type": "application/json", connection: "close" },
    body: JSON.stringify({ streams }),
  });
  assert.ok(response.ok, await response.text());
}
