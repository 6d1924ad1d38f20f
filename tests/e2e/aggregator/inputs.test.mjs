// Influx line protocol and Graphite plaintext, from real clients and with mistakes.

import assert from "node:assert/strict";
import { connect } from "node:net";
import { afterEach, test } from "node:test";
import { gzipSync } from "node:zlib";
import { startSeparateDashboard } from "../../../viz/web/test/strobe-kit.mjs";
import {
  fileWith,
  freeAddress,
  get,
  lines,
  ownMetric,
  Program,
  post,
  sequence,
  startBroker,
  stopAll,
  temporaryDir,
  until,
  untilEqual,
  values,
  writeLines,
} from "./support.mjs";

afterEach(stopAll);

test("InfluxDB's client imports a file through a separate strobe-viz", async (t) => {
  const strobe = await startBroker();
  const { port } = new URL(await startSeparateDashboard(t, strobe));
  const file = fileWith(
    `# DDL\nCREATE DATABASE home\n# DML\n# CONTEXT-DATABASE: home\nair,room=a\\ b degrees=21.5,open=t,note="x" ${Math.floor(Date.now() / 1000)}\n`,
  );
  const args = ["-host=127.0.0.1", `-port=${port}`, "-import", "-precision=s", `-path=${file}`];
  await new Program("influx", args).succeeded();
  assert.deepEqual(await lines(strobe, '{db="home"}'), [
    "air_degrees{db=home,room=a b} 21.5",
    "air_open{db=home,room=a b} 1",
  ]);
  assert.equal(await ownMetric(strobe, "influx_strings_skipped_total"), 0);
});

test("bad lines, label rights and series limits cost only their own samples", async () => {
  const strobe = await startBroker(["--sign-in=always", "--set=broker.key_series_max=5"]);
  const create = async (...words) => /strobe_\w{40,}/.exec(await strobe.command("key", "create", ...words))[0];
  const key = await create("shop", "--role=writer", '--only=team="shop"');
  const admin = { url: strobe.url, key: await create("admin", "--role=administrator") };
  assert.equal((await post(strobe, "/write", "m v=1")).status, 401);

  const body = gzipSync("m,team=shop v=1\nm,team=shop w=oops\nm,team=bank v=2");
  const partial = await post(strobe, "/api/v2/write?org=o&bucket=b", body, {
    authorization: `Token ${key}`,
    "content-encoding": "gzip",
  });
  assert.equal(partial.status, 400);
  assert.match(JSON.parse(partial.body).message, /^partial write: .*w=oops.*line 2.*bank/);
  assert.deepEqual(await lines(admin, '{team!=""}'), ["m_v{db=b,team=shop} 1"]);
  assert.equal(
    (await post(strobe, "/api/v2/write?bucket=b", "m,team=shop v=1", { authorization: `Token me:${key}` })).status,
    204,
  );

  const many = sequence(9, (at) => `n,team=shop,at=${at} v=1`).join("\n");
  assert.match((await post(strobe, `/write?u=x&p=${key}`, many)).body, /key_series_max/);
  assert.deepEqual(await values(admin, "count(n_v)"), [4]);

  await writeLines(admin, ["m,team=bank v=2"]);
  const bank = { url: strobe.url, key: await create("bank", "--role=viewer", '--only=team="bank"') };
  assert.match(
    await (await get(bank, "/federate?match[]=m_v")).text(),
    /^# TYPE m_v untyped\nm_v{team="bank",instance=""} 2 \d+\n$/,
  );
});

test("collectd writes Graphite over TCP and UDP", async () => {
  const address = await freeAddress("tcp");
  const port = address.split(":")[1];
  const strobe = await startBroker([`--graphite=${address}`, '--set=broker.graphite_scope=team=""']);
  const node = (protocol) =>
    `<Node "${protocol}">\nHost "127.0.0.1"\nPort "${port}"\nProtocol "${protocol}"\nPrefix "${protocol}."\n</Node>\n`;
  const config = `Hostname "web"\nFQDNLookup false\nBaseDir "${temporaryDir()}"\nInterval 0.1\nLoadPlugin memory\nLoadPlugin write_graphite
    <Plugin write_graphite>\n${node("tcp")}${node("udp")}</Plugin>\n`;
  new Program("/usr/sbin/collectd", ["-f", "-C", fileWith(config)]);
  await untilEqual(() => values(strobe, 'count({__name__=~"(tcp|udp).web.memory.memory-used"} > 0)'), [2]);

  connect(port, "127.0.0.1").end(`broken\n${"x".repeat(200_000)} 1\na.b;dc=1;team=x 1 -1\na.b;dc=1 2 -1\ncut;dc=1 12`);
  await untilEqual(() => ownMetric(strobe, "metric_lines_malformed_total"), 3);
  await untilEqual(() => lines(strobe, '{dc="1"}'), ["a.b{dc=1} 2"]);
  await until("the line is named", () => /Graphite: unable to parse 'broken'/.test(strobe.output()));
});
