// Native histograms whose raw samples have expired. Their buckets come and go at different times within a minute.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { instant, values } from "./support/client.mjs";
import { HOUR_MS, minute, sequence } from "./support/float-data.mjs";
import { CASES, histogramSeries, REMOTE_WRITE_CASES } from "./support/histogram-data.mjs";
import { write } from "./support/remote-write.mjs";
import { startBroker, stopAll, until } from "./support/servers.mjs";

const AGE_MS = 48 * HOUR_MS;
const SHAPES = { resets: CASES.resets, scale: CASES.falling_scale, gauge: REMOTE_WRITE_CASES.gauge };

after(stopAll);

test("each minute keeps its last histogram", async () => {
  const strobe = await startBroker(["--set=broker.retention=1d"]);
  const series = Object.entries(SHAPES).flatMap(([name, shape]) => histogramSeries(name, shape, 1));
  const aged = ({ labels, histograms }) => ({ labels, histograms: histograms.map(([ms, it]) => [ms - AGE_MS, it]) });
  await write(strobe, series.map(aged));
  await strobe.kill("SIGTERM");
  await strobe.restart();
  await until("only rollups are left", async () => {
    const has = (kind) => readdirSync(join(strobe.state, "store/segments")).some((name) => name.startsWith(kind));
    return has("hour-") && !has("raw-");
  });

  for (const { labels, histograms } of series) {
    for (const at of sequence(19, (index) => index + 1)) {
      const found = await values(strobe, `histogram_sum(${labels.__name__})`, instant(minute(at) - AGE_MS));
      assert.deepEqual(found, [histograms[2 * at][1].sum], `${labels.__name__} at minute ${at}`);
    }
  }
});
