// Nothing that was acknowledged is missing at Prometheus or InfluxDB after repeated kills of either side.

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { seededRandom } from "../../../viz/web/test/random.mjs";
import {
  aggregatorFlag,
  QUICK,
  sequence,
  startBroker,
  startInfluxDb,
  startPrometheusReceiver,
  stopAll,
  until,
  untilEqual,
  values,
  writeLines,
} from "./support.mjs";

afterEach(stopAll);

const SERIES = 100;
const KILLS = process.env.STROBE_ALL_SEEDS ? 50 : 15;

test(`${KILLS} kills lose nothing`, async (t) => {
  const [prometheus, influx] = await Promise.all([startPrometheusReceiver(), startInfluxDb()]);
  const queue_config = { ...QUICK, max_samples_per_send: 250 };
  const strobe = await startBroker(
    [aggregatorFlag({ influxdb: [{ url: `${influx.url}/write?db=metrics`, queue_config }] })],
    {
      scraping: { remote_write: [{ url: `${prometheus.url}/api/v1/write`, queue_config }] },
    },
  );

  const startMs = Date.now();
  let rounds = 0;
  const writeRound = async () => {
    const round = sequence(SERIES, (at) => `m,instance=${at % 7},at=${at} v=${rounds} ${startMs + rounds}`);
    await until("it is acknowledged", () =>
      writeLines(strobe, round).then(
        () => true,
        () => false,
      ),
    );
    rounds++;
  };
  let isWriting = true;
  t.after(() => {
    isWriting = false;
  });
  const writing = (async () => {
    while (isWriting) await Promise.all([writeRound(), sleep(25)]);
  })();

  // Each is killed independently of the others.
  await Promise.all(
    [strobe, prometheus, influx].map(async (victim, seed) => {
      const random = seededRandom(55 + seed);
      for (let kill = 0; kill < KILLS; kill++) {
        await sleep(random.below(600));
        await victim.kill("SIGKILL");
        await victim.restart();
      }
    }),
  );
  isWriting = false;
  await writing;

  t.diagnostic(`${rounds * SERIES} samples`);
  assert.ok(rounds > KILLS);
  const expected = [SERIES * rounds, (SERIES * rounds * (rounds - 1)) / 2];
  await untilEqual(() => influx.select("select count(value), sum(value) from m_v"), [[0, ...expected]]);
  const total = async (what) => (await values(prometheus, `sum(${what}_over_time(m_v[1h]))`))[0];
  await untilEqual(() => Promise.all(["count", "sum"].map(total)), expected);
});
