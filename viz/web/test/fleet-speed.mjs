// Scrolls the fleet page with 10,000 hosts that change every second, and prints the longest frame and the frame rate
// of each view. It fails if a frame takes more than 100 ms. Run it on an idle machine:
//
//   node test/fleet-speed.mjs [SECONDS [VIEW…]]
//
// The default of 16 s per view includes 3 sorts of the table and a reload of the list of hosts.

import { launch, visitPage } from "./browser-kit.mjs";
import { startLargeFleetProxy } from "./large-fleet-kit.mjs";
import { startStrobe } from "./strobe-kit.mjs";

const HOSTS = 10_000;
const FRAME_MS_MAX = 100;
/** A brisk turn of a mouse wheel. */
const PX_PER_SECOND = 3000;
/** Loading the history of the sparklines is not part of the measurement. */
const WARM_UP_MS = 5000;
const VIEWS = {
  table: "",
  grouped: "by=rack",
  sorted: "sort=label:rack&q=node",
  heat: "heat=cpu",
  "heat-grouped": "heat=worst&by=rack",
};

const [seconds = 16, ...wanted] = process.argv.slice(2);
const strobe = await startStrobe({ args: ["--no-agent", "--default-rules", "false"] });
const proxy = await startLargeFleetProxy(strobe.url, HOSTS);
const kit = await launch({ full: true });
try {
  for (const name of wanted.length > 0 ? wanted : Object.keys(VIEWS)) {
    const act = async (page) => {
      await page.locator(".fleet-totals dd", { hasText: HOSTS.toLocaleString("en") }).waitFor();
      await page.waitForTimeout(WARM_UP_MS);
      report(name, await page.evaluate(scroll, { durationMs: seconds * 1000, pxPerSecond: PX_PER_SECOND }));
    };
    await visitPage(kit.browser, `#/?${VIEWS[name]}`, act, { at: proxy.url });
  }
} finally {
  await kit.close();
  proxy.stop();
  await strobe.stop();
}

/** Runs in the page. It scrolls down, turns at either end, and returns the length of each frame in ms. */
async function scroll({ durationMs, pxPerSecond }) {
  const nextFrame = () => new Promise((resolve) => requestAnimationFrame(() => resolve(performance.now())));
  const end = Math.max(1, document.scrollingElement.scrollHeight - innerHeight);
  const frames = [];
  const start = await nextFrame();
  for (let last = start; last - start < durationMs; ) {
    const travelled = (((last - start) / 1000) * pxPerSecond) % (2 * end);
    scrollTo(0, Math.min(travelled, 2 * end - travelled));
    const now = await nextFrame();
    frames.push(now - last);
    last = now;
  }
  return frames;
}

function report(name, frames) {
  const longest = Math.max(...frames);
  const rate = (1000 * frames.length) / frames.reduce((a, b) => a + b);
  console.log(`${name.padEnd(13)} longest frame ${longest.toFixed(0).padStart(4)} ms, ${rate.toFixed(1)} frames/s`);
  if (longest > FRAME_MS_MAX) process.exitCode = 1;
}
