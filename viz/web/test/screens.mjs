// Pictures of the fleet, host and cluster pages, wide and narrow, light and dark: `node test/screens.mjs DIR`.
// They are for looking at. Build the programs first.
import { mkdirSync } from "node:fs";
import { hostPath, launch } from "./browser-kit.mjs";
import { startCluster } from "./cluster-kit.mjs";
import { startFleet } from "./fleet-kit.mjs";
import { burstSeries, busiestSeries } from "./fleet-samples.mjs";

const dir = process.argv[2] ?? "/tmp/strobe-screens";
mkdirSync(dir, { recursive: true });
const fleet = await startFleet();
const cluster = await startCluster();
await Promise.all([fleet.addMachines(), fleet.lostHost(), cluster.grow()]);
await fleet.writeAll([...burstSeries("db-primary"), ...busiestSeries("db-primary")]);

const pages = {
  fleet: { url: `${fleet.url}/#/`, ready: ".host-card" },
  host: { url: `${fleet.url}/${await hostPath(fleet.url, "db-primary", "range=1m")}`, ready: ".card canvas" },
  cluster: { url: `${cluster.url}/#/cluster`, ready: ".shards i" },
};
const { browser, close } = await launch();
for (const colorScheme of ["light", "dark"]) {
  for (const width of [1280, 360]) {
    for (const [name, { url, ready }] of Object.entries(pages)) {
      const page = await browser.newPage({ viewport: { width, height: 800 }, colorScheme, hasTouch: width < 500 });
      await page.goto(url);
      await page.waitForSelector(ready);

      // Charts are drawn when they come into view: a tall window brings all of them.
      await page.setViewportSize({ width, height: await page.evaluate(() => document.scrollingElement.scrollHeight) });
      await page.waitForTimeout(2500);
      await page.screenshot({ path: `${dir}/${name}-${width}-${colorScheme}.png`, fullPage: true });
      await page.close();
    }
  }
}
await Promise.all([close(), fleet.stop(), cluster.stop()]);
console.log(dir);
