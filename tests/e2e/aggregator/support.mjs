// Receivers that can be killed and restarted, and what the tests of the aggregator share.

import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import { freeAddress, Program, temporaryDir, until } from "../../../viz/web/test/process-kit.mjs";
import { post, postForm } from "../prometheus3/support/client.mjs";

export * from "../prometheus3/support/client.mjs";
export { sequence } from "../prometheus3/support/float-data.mjs";
export * from "../prometheus3/support/servers.mjs";

export const QUICK = { batch_send_deadline: "50ms", max_backoff: "200ms" };

/** `content` is text, or an object to be written as JSON. */
export function fileWith(content) {
  const path = join(temporaryDir(), "file");
  writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
  return path;
}

export const aggregatorFlag = (config) => `--aggregator-config=${fileWith(config)}`;
export const get = (server, path) =>
  fetch(server.url + path, {
    headers: { connection: "close", ...(server.key && { authorization: `Bearer ${server.key}` }) },
  });
export const doctor = (strobe) => strobe.command("cluster", "doctor").catch((error) => error.stdout + error.stderr);

/** Times are in milliseconds. */
export async function writeLines(server, lines) {
  const { status, body } = await post(server, "/write?precision=ms", lines.join("\n"));
  assert.equal(status, 204, body);
}

/** Returns the sum of a broker's own metric. */
export async function ownMetric(strobe, name) {
  const page = await (await get(strobe, "/metrics")).text();
  const lines = page.split("\n").filter((line) => line.startsWith(`strobe_broker_${name}`));
  return lines.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}

/** After a timeout, it fails with the difference. */
export async function untilEqual(probe, expected) {
  await until("it is equal", async () => isDeepStrictEqual(await probe(), expected)).catch(async () =>
    assert.deepEqual(await probe(), expected),
  );
}

/** Keeps the lines that it accepts, for as long as its `status` is 204. */
export async function startLineSink(t, status = 204) {
  const sink = { status, lines: [], bytesMax: Infinity };
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => "");
    sink.headers = request.headers;
    if (body.length > sink.bytesMax) return response.writeHead(413).end();
    if (sink.status === 204) sink.lines.push(...body.split("\n").filter(Boolean));
    response.writeHead(sink.status).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return Object.assign(sink, { url: `http://127.0.0.1:${server.address().port}` });
}

export async function startPrometheusReceiver() {
  const address = await freeAddress("tcp");
  return startServer(address, "/-/ready", "prometheus", [
    `--config.file=${fileWith({})}`,
    `--storage.tsdb.path=${temporaryDir()}`,
    `--web.listen-address=${address}`,
    "--web.enable-remote-write-receiver",
  ]);
}

/** It has the database `metrics`. */
export async function startInfluxDb() {
  const address = await freeAddress("tcp");
  const dir = temporaryDir();
  const config = `reporting-disabled = true
    bind-address = "${await freeAddress("tcp")}"
    [meta]\n dir = "${dir}/meta"
    [data]\n dir = "${dir}/data"\n wal-dir = "${dir}/wal"
    [monitor]\n store-enabled = false
    [http]\n bind-address = "${address}"\n log-enabled = false\n`;
  const server = await startServer(address, "/ping", "influxd", ["-config", fileWith(config)]);
  const select = async (q) =>
    JSON.parse((await postForm(server, "/query", { db: "metrics", epoch: "ms", q })).body).results[0].series?.[0]
      .values;
  await select("create database metrics");
  return { ...server, select };
}

/** Returns once `readyPath` answers. */
export async function startServer(address, readyPath, path, args) {
  let program;
  const server = {
    url: `http://${address}`,
    pid: () => program.child.pid,
    kill: () => program.kill(),
    async restart() {
      program = new Program(path, args);
      await program.waitUntil(`${path} is ready`, async () => (await get(server, readyPath).catch(() => null))?.ok);
    },
  };
  await server.restart();
  return server;
}
