// Label rights and series limits apply to OTLP, remote-write 2.0 and native histograms.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { instant, post, query, values } from "./support/client.mjs";
import { minute, sequence } from "./support/float-data.mjs";
import { histogramOf } from "./support/histogram-data.mjs";
import {
  counter,
  DELTA,
  deltaQueries,
  deltas,
  JSON_TYPE,
  OTLP_PATH,
  point,
  service,
  tryExport,
} from "./support/otlp.mjs";
import { tryWrite } from "./support/remote-write.mjs";
import { startBroker, stopAll } from "./support/servers.mjs";

const SERIES_MAX = 30;
const WHEN = instant(minute(5));
const points = (sets) => sets.map((labels) => point(minute(1), { asInt: "1" }, labels));
const writeEach = async (client, name, sets, data) => {
  const series = sets.map((labels) => ({ labels: { __name__: name, ...labels }, ...data }));
  return (await tryWrite(client, series, 2)).body;
};

/** Each sends a series for every set of labels, and returns the reason for rejections. */
const SENDERS = {
  otlp: async (client, name, sets) => (await tryExport(client, {}, [counter(name, points(sets))]))?.errorMessage,
  deltas: async (client, name, sets) =>
    (await tryExport(client, {}, [counter(name, points(sets), DELTA)]))?.errorMessage,
  floats: (client, name, sets) => writeEach(client, name, sets, { samples: [[minute(1), 1]] }),
  histograms: (client, name, sets) => writeEach(client, name, sets, { histograms: [[minute(1), histogramOf([3])]] }),
};

let strobe;
let admin;
before(async () => {
  strobe = await startBroker(["--sign-in=always", `--set=broker.key_series_max=${SERIES_MAX}`]);
  admin = await clientWithKey("admin", "--role=administrator");
});
after(stopAll);

for (const [kind, send] of Object.entries(SENDERS)) {
  const stored = (name) => values(admin, kind === "histograms" ? `histogram_count(${name})` : name, WHEN);

  test(`${kind}: a key writes only its own labels`, async () => {
    const name = `${kind}_scoped_total`;
    const client = await clientWithKey(name, "--role=writer", '--only=team="shop"');
    assert.match(await send(client, name, [{ team: "bank" }, { team: "shop" }, {}]), /allowed labels/);
    assert.deepEqual(await stored(`${name}{team="shop"}`), [1]);
    assert.deepEqual(await stored(`${name}{team!="shop"}`), []);
  });

  test(`${kind}: series over the limit are rejected`, async () => {
    const name = `${kind}_limited_total`;
    const sets = sequence(2 * SERIES_MAX, (id) => ({ id: String(id) }));
    assert.match(await send(await clientWithKey(name, "--role=writer"), name, sets), /key_series_max/);
    // Each histogram takes a series for its count, its sum and its bucket.
    assert.equal((await stored(name)).length, kind === "histograms" ? SERIES_MAX / 3 : SERIES_MAX);
  });
}

test("a histogram that the limit cuts short gives a warning, and no quantile", async () => {
  const client = await clientWithKey("cut", "--role=writer");
  const histogram = histogramOf(sequence(2 * SERIES_MAX, (at) => 3 ** at));
  await writeEach(client, "cut", [{}], { histograms: [[minute(1), histogram]] });
  const { data, warnings } = await query(admin, "histogram_quantile(0.9, cut)", WHEN);
  assert.deepEqual(data.result, []);
  assert.match(String(warnings), /series limit/);
});

test("a key neither changes nor reads the totals of other labels", async () => {
  const shop = await clientWithKey("shop", "--role=writer", '--only=team="shop"');
  const viewer = await clientWithKey("shop-viewer", "--role=viewer", '--only=team="shop"');
  for (const [at, client] of [admin, shop, admin].entries())
    await tryExport(client, service("bank"), deltas(at + 1, { team: "bank" }));
  for (const total of deltaQueries("bank")) {
    assert.deepEqual(await values(admin, total, WHEN), [6], total);
    assert.deepEqual(await values(viewer, total, WHEN), [], total);
  }
});

test("every OTLP path requires a key that may write", async () => {
  const viewer = await clientWithKey("viewer", "--role=viewer");
  for (const path of [OTLP_PATH, "/otlp/v1/metrics", "/v1/metrics", "/api/v1/otlp/v1/logs"]) {
    assert.equal((await post(strobe, path, "{}", JSON_TYPE)).status, 401, path);
    assert.equal((await post(viewer, path, "{}", JSON_TYPE)).status, 403, path);
  }
});

async function clientWithKey(name, ...flags) {
  const [key] = /strobe_\w{40,}/.exec(await strobe.command("key", "create", name, ...flags));
  return { url: strobe.url, key };
}
