// Starting Chromium so that it stays quiet and leaves nothing behind.
// With STROBE_DIST=FOLDER, the pages come from that bundle instead of the one that is embedded in the server.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { chromium } from "playwright-core";
import { LOCAL_BUNDLE_FLAGS, serveLocalBundle } from "./local-bundle.mjs";
import { temporaryDir } from "./process-kit.mjs";
import { clientOf, WAIT_LIMIT_MS } from "./strobe-kit.mjs";

const DISABLED_FEATURES = [
  // Each new context would load the address bar's popups as web pages, which takes 2 s of CPU time.
  "WebUIOmniboxPopup",
  "WebUIOmniboxAimPopup",
  // After a click, events such as `hashchange` would wait for the next frame, and the test's next step could overtake them.
  "DeferRendererTasksAfterInput",
  // Our flag replaces Playwright's, so what matters of its list is repeated.
  "AimEnabled",
  "AvoidUnnecessaryBeforeUnloadCheckSync",
  "DestroyProfileOnBrowserClose",
  "HttpsFirstBalancedModeAutoEnable",
  "HttpsUpgrades",
  "MediaRouter",
  "NetworkTimeServiceQuerying",
  "OptimizationHints",
  "PaintHolding",
  "PreconnectToSearch",
  "SkipListAccountsWithoutGaiaCookies",
];
const FLAGS = [
  "--headless",
  "--no-sandbox",
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  `--disable-features=${DISABLED_FEATURES}`,
];
const FULL_BROWSERS = ["chromium", "chromium-browser", "google-chrome"];

/** Returns where a program may be: on the PATH, or among the tools that `make test` has fetched. */
function candidatesFor(name) {
  const fetched = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "strobe/bin");
  return [fetched, ...process.env.PATH.split(":")].map((directory) => join(directory, name));
}

/**
 * `authority` is the file of a certificate authority that this browser is to trust. `full` asks for the browser that
 * users have, instead of its headless shell, which opens a context with half the CPU time.
 */
export async function launch({ authority, full = Boolean(authority) } = {}) {
  const executablePath = [
    process.env.CHROMIUM,
    ...[...(full ? [] : ["chromium-headless-shell"]), ...FULL_BROWSERS].flatMap(candidatesFor),
  ].find((path) => path && existsSync(path));
  if (!executablePath) throw new Error("Chromium is not installed: install it, or name it in CHROMIUM.");
  const dir = temporaryDir();
  if (authority) {
    const store = join(dir, ".pki/nssdb");
    mkdirSync(store, { recursive: true });
    execFileSync("certutil", ["-d", `sql:${store}`, "-N", "--empty-password"]);
    execFileSync("certutil", ["-d", `sql:${store}`, "-A", "-t", "C,,", "-n", "strobe", "-i", authority]);
  }

  // Chromium keeps its caches under HOME as well; a home of its own makes every run the first.
  const browser = await chromium.launch({
    executablePath,
    args: process.env.STROBE_DIST ? [...FLAGS, ...LOCAL_BUNDLE_FLAGS] : FLAGS,
    env: { ...process.env, HOME: dir, XDG_CONFIG_HOME: dir, XDG_CACHE_HOME: dir },
  });
  if (process.env.STROBE_DIST) await serveLocalBundle(browser, resolve(process.env.STROBE_DIST));
  return { browser, close: () => browser.close() };
}

/** The page of the host named `instance`. */
export async function hostPath(url, instance, query = "range=5m") {
  const host = (await clientOf(url).get("hosts")).find((it) => it.instance === instance);
  if (!host) throw new Error(`${url} knows no host ${instance}`);
  return `#/host/${host.id}?${query}`;
}

/** Replaces the text of the first query editor. */
export async function fillEditor(page, text) {
  // When text is inserted over highlighted text, Chromium copies its style inline, and reports that the CSP blocks it.
  const editor = page.locator(".cm-content").first();
  await editor.press("Control+a");
  await editor.press("Backspace");
  await editor.fill(text);
}

/** Chooses an entry of the time picker. */
export async function pickTime(page, name) {
  await page.locator(".time-range .dropdown").click();
  await page.locator(".time-range .popover-box").getByRole("button", { name, exact: true }).click();
}

/** Once `ready` is on the page: axe finds nothing, and nothing sticks out at the side. */
export async function checkAccessibility(page, ready) {
  await page.locator(ready).first().waitFor();
  if (await page.evaluate(() => !window.axe))
    await page.evaluate(readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8"));

  // Every rule runs. But describing the elements that pass, and copying that to Node.js, would triple the CPU time.
  const violations = await page.evaluate(
    async () => (await window.axe.run({ preload: false, resultTypes: ["violations"] })).violations,
  );
  assert.deepEqual(
    violations.map(({ id, nodes }) => `${page.url()}: ${id} ${nodes[0].html}`),
    [],
  );
  await assertFitsWidth(page);
}

/** Asserts that the page does not scroll sideways. A failure names the elements that overflow. */
export async function assertFitsWidth(page) {
  const overflow = await page.evaluate(describeOverflow);
  assert.ok(overflow === null, `${page.url()}: ${overflow}`);
}

/** As `assertFitsWidth`, but waits for charts to follow a resize. */
export async function untilFitsWidth(page) {
  try {
    await page.waitForFunction(() => document.scrollingElement.scrollWidth <= innerWidth);
  } catch (error) {
    await assertFitsWidth(page);
    throw error;
  }
}

/** Runs in the page. Returns null if the page fits its window. */
function describeOverflow() {
  const { scrollWidth } = document.scrollingElement;
  if (scrollWidth <= innerWidth) return null;

  const nameOf = (element) => [element.localName, ...element.classList].join(".");
  const innermostOverflows = (element) => {
    // What an element clips or scrolls does not widen the page.
    const clips = getComputedStyle(element).overflowX !== "visible";
    const inner = clips ? [] : [...element.children].flatMap(innermostOverflows);
    const box = element.getBoundingClientRect();
    const right = Math.round(scrollX + Math.max(box.right, clips ? 0 : box.left + element.scrollWidth));
    if (inner.length > 0 || right <= innerWidth) return inner;
    const text = element.textContent.slice(0, 60);
    return [`${nameOf(element.parentElement)} > ${nameOf(element)} "${text}" ends at ${right} px`];
  };
  const elements = innermostOverflows(document.body).slice(0, 8);
  return `the page is ${scrollWidth} px wide in a window of ${innerWidth} px: ${elements.join("; ")}`;
}

/**
 * Runs `act` on a fresh page. `tolerate` names console errors that the test provokes, and `elsewhere` a second site.
 * `prepare` gets the page before it loads.
 */
export async function visitPage(browser, path, act, { tolerate, axe, prepare, at, elsewhere = at, ...options }) {
  const context = await browser.newContext({
    viewport: { width: 1280, height: 900 },
    bypassCSP: axe ?? false,
    // Without a GPU, the pulse of the Live indicator doubles the CPU time of an idle page.
    reducedMotion: "reduce",
    ...options,
  });
  context.setDefaultTimeout(WAIT_LIMIT_MS);
  const page = await context.newPage();
  const faults = [];
  page.on(
    "console",
    (message) => message.type() === "error" && !tolerate?.test(message.text()) && faults.push(message.text()),
  );
  page.on("pageerror", (error) => faults.push(String(error)));
  page.on("request", (request) => {
    const url = request.url();
    if (![at, elsewhere, "data:"].some((start) => url.startsWith(start))) faults.push(`asked ${url}`);
  });
  page.on(
    "websocket",
    (socket) => socket.url().startsWith(at.replace("http", "ws")) || faults.push(`opened ${socket.url()}`),
  );
  await page.addInitScript(() =>
    addEventListener("securitypolicyviolation", (event) =>
      console.error(`CSP: ${event.violatedDirective} ${event.blockedURI}`),
    ),
  );
  try {
    await prepare?.(page);
    await page.goto(`${at}/${path}`);

    // The page is drawn once it knows who is signed in, which may be after it has loaded.
    await page.locator("main > .page").waitFor();
    await act(page, context);
    assert.deepEqual(faults, []);
  } finally {
    await context.close();
  }
}
