// Large results are streamed, and repeated ones come from a cache that is never stale.

import assert from "node:assert/strict";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { sequence } from "./support/float-data.mjs";
import { write } from "./support/remote-write.mjs";
import { startBroker, startCluster, startPrometheus, stopAll, until } from "./support/servers.mjs";

const END_S = Math.floor(Date.now() / 60_000) * 60 - 60;
const START_S = END_S - 3600;
/** 200 series have 720,200 points at this step, which are over 15 MiB of JSON. */
const LARGE = `/api/v1/query_range?query=wide&start=${START_S}&end=${END_S}&step=1`;

/** Some series have a gap that is longer than the lookback. */
const wide = sequence(200, (id) => ({
  labels: { __name__: "wide", job: "test", instance: `pod-${id}` },
  samples: sequence(61, (minute) => [(START_S + 60 * minute) * 1000, (id + minute) / 7]).filter(
    (_, minute) => id % 50 > 0 || minute < 20 || minute > 25,
  ),
}));

let strobe;
let expected;
before(async () => {
  const prometheus = await startPrometheus();
  strobe = await startBroker();
  await Promise.all([strobe, prometheus].map((server) => write(server, wide)));
  expected = await (await fetch(prometheus.url + LARGE)).text();
  assert.ok(expected.length > 15 << 20);
});
after(stopAll);

function send(request) {
  const { hostname, port } = new URL(strobe.url);
  const socket = connect(port, hostname);
  socket.write(request);
  return socket;
}

for (const encoding of ["gzip", "identity"]) {
  test(`a large result equals that of Prometheus, with the encoding ${encoding}`, async () => {
    const response = await fetch(strobe.url + LARGE, { headers: { "accept-encoding": encoding } });
    assert.equal(response.headers.get("transfer-encoding"), "chunked");
    assert.equal(response.headers.get("content-encoding") ?? "identity", encoding);
    assert.ok((await response.text()) === expected);
  });
}

test("HTTP/1.0 gets it without chunks", async () => {
  const response = await text(send(`GET ${LARGE} HTTP/1.0\r\n\r\n`));
  assert.ok(response.split("\r\n\r\n")[1] === expected);
});

test("pipelined requests are answered after it", async () => {
  const request = (line, connection) => `${line} HTTP/1.1\r\nHost: localhost\r\nConnection: ${connection}\r\n\r\n`;
  const lines = [`HEAD ${LARGE}`, `GET ${LARGE}`].map((line) => request(line, "keep-alive"));
  const response = await text(send(lines.join("") + request("GET /-/healthy", "close")));
  const [head, get, healthy] = response.split("HTTP/1.1 200 OK").slice(1);
  assert.ok(head.length < 1000 && head.endsWith("\r\n\r\n"));
  assert.ok(get.length > expected.length && get.endsWith("}\r\n0\r\n\r\n"));
  assert.match(healthy, /healthy/);
});

test("readers that pause hold up no other request, and their number is bounded", async () => {
  const huge = LARGE.replace("step=1", "step=0.33");
  const paused = [];
  let status = "200";
  while (status === "200") {
    const socket = send(`GET ${huge} HTTP/1.0\r\n\r\n`);
    paused.push(socket);
    status = (await until("the status has come", () => socket.read(12))).toString().slice(9);
    assert.ok(paused.length < 10);
  }
  assert.equal(status, "503");
  assert.ok((await (await fetch(strobe.url + LARGE)).text()) === expected);

  for (const socket of paused) socket.destroy();
  await until("there is room again", async () => (await fetch(strobe.url + huge, { method: "HEAD" })).ok);
});

test("a limit that is set holds for it, even if it equals the default", async () => {
  const limited = await startBroker(["--set=broker.query_answer=15MiB"]);
  await write(limited, wide);
  const response = await fetch(limited.url + LARGE);
  assert.equal(response.status, 422);
  assert.match(await response.text(), /broker.query_answer/);
});

test("in a cluster, a cached result shows late samples and deletions at once, and outlasts a broker", async () => {
  const [asked, other, third] = await startCluster([], {}, 3);
  await write(other, wide);
  const ask = async (suffix = "") => {
    const path = `/api/v1/query_range?query=sum(wide)&start=${START_S}&end=${END_S}&step=30${suffix}`;
    const { data, warnings } = await (await fetch(asked.url + path)).json();
    assert.equal(warnings, undefined);
    return data.result[0].values.map(([, value]) => Number(value).toPrecision(12));
  };
  const cachedBytes = async () =>
    Number((await (await fetch(`${asked.url}/metrics`)).text()).match(/^strobe_broker_result_cache_bytes (\d+)/m)[1]);

  let former = await ask("&nocache=1");
  assert.equal(await cachedBytes(), 0);
  assert.deepEqual(await ask(), former);
  assert.ok((await cachedBytes()) > 0);

  for (const [id, { labels }] of wide.slice(0, 8).entries()) {
    await write(other, [{ labels, samples: [[(START_S + 300 * id + 20) * 1000, 1000]] }]);
    const found = await ask();
    assert.notDeepEqual(found, former);
    assert.deepEqual(found, await ask("&nocache=1"));
    former = found;
  }

  await other.command("series", "delete", '{instance=~"pod-1.*"}', "--yes");
  // Each broker counts its own series for a range query, so this waits for all three.
  const counting = `/api/v1/query_range?query=count(wide)&start=${START_S}&end=${END_S}&step=30`;
  await until("all brokers know of the deletion", async () => {
    const { data } = await (await fetch(`${asked.url}${counting}&nocache=1`)).json();
    return data.result[0].values.at(-1)[1] === "89";
  });
  assert.deepEqual(await ask(), await ask("&nocache=1"));

  // One of the two asks a copy that it holds itself.
  await until(
    "all have a copy",
    async () => (await asked.command("cluster", "copies")).match(/complete copy/g)?.length === 3,
  );
  await third.kill("SIGKILL");
  const untilCounted = async (count) => {
    for (const broker of [asked, other]) {
      await until(`the copy answers, and there are ${count} series`, async () => {
        const { data, warnings } = await (await fetch(broker.url + counting)).json();
        return /its copy/.test(warnings) && data.result[0].values.at(-1)[1] === count;
      });
    }
  };
  await untilCounted("89");

  // The copy cannot have this deletion from its origin.
  await other.command("series", "delete", '{instance=~"pod-[2-5].*"}', "--yes");
  await untilCounted("45");
});
