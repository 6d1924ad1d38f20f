// A real `strobe up` on loopback for the tests of the pages, and a webhook that keeps what it is sent.

import { execFile } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";
import { freeAddress, Program, programPath, temporaryDir } from "./process-kit.mjs";

export { until, WAIT_LIMIT_MS } from "./process-kit.mjs";

/** It refuses what is sent to /broken. */
export async function startWebhook() {
  const messages = [];
  const server = createServer(async (request, response) => {
    messages.push(await json(request).catch(() => ({})));
    if (request.url === "/broken") response.writeHead(404).end("no such room");
    else response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const stop = () => server.close().closeAllConnections();
  return { url: `http://127.0.0.1:${server.address().port}`, messages, stop };
}

/** `rules`, `routing` and `scraping` are objects, since JSON is YAML too. */
export async function startStrobe({ rules, routing, scraping, args = [], env }) {
  const dir = temporaryDir();
  const http = await freeAddress("tcp");
  const quic = await freeAddress("udp");
  const url = `${args.includes("--https") ? "https" : "http"}://${http}`;
  const state = join(dir, "state");
  const words = ["up", "--dir", state, "--listen", http, "--broker-listen", quic, "--external-url", url];
  const files = { rules, "alertmanager-config": routing, "prometheus-config": scraping };
  for (const [name, content] of Object.entries(files)) {
    if (!content) continue;
    writeFileSync(join(dir, `${name}.yml`), JSON.stringify(content, null, 1));
    words.push(`--${name}`, `${name}.yml`);
  }

  let program;
  const output = () => program.output();
  const kill = (signal) => program.kill(signal);
  const pauseDuring = (act) => program.pauseDuring(act);
  const command = async (...words) =>
    (await promisify(execFile)(programPath("strobe"), [...words, "--dir", state])).stdout;
  const start = () => {
    program = new Program(programPath("strobe"), [...words, ...args], { cwd: dir, env });
    return program.waitUntil("Strobe does the alerting", async () => {
      // The owner's socket answers whether or not the port asks for sign-in.
      return output().includes("Strobe is ready") && (await command("alerts", "list").catch(() => null)) !== null;
    });
  };
  const stop = async () => {
    await kill();
    rmSync(dir, { recursive: true, force: true });
  };

  try {
    await start();
  } catch (error) {
    await stop();

    // A test beside this one may have taken the port meanwhile.
    if (/in use/.test(error.message)) return startStrobe({ rules, routing, scraping, args, env });
    throw error;
  }
  return { url, quic, state, stop, kill, restart: start, pauseDuring, output, command, ...clientOf(url) };
}

/** Starts a `strobe-viz` for the broker of `strobe`, which ends with the test. Returns its URL. */
export async function startSeparateDashboard(t, strobe, moreArgs = []) {
  const dir = temporaryDir();
  const listen = await freeAddress("tcp");
  const token = (await strobe.command("token", "create")).trim();
  const args = ["--broker", strobe.quic, "--token", token, "--dir", dir, "--listen", listen];
  const viz = new Program(programPath("strobe-viz"), [...args, ...moreArgs]);
  t.after(() => viz.kill());

  const url = `http://${listen}`;
  const isReady = async () => (await fetch(`${url}/-/ready`).catch(() => null))?.ok;
  await viz.waitUntil("the dashboard reaches the broker", isReady);
  return url;
}

/** `credentials` are headers that go with each request. */
export function clientOf(url, credentials = {}) {
  const send = async (path, options = {}) => {
    // A connection that is kept could be closed by the server just as it is used again.
    const response = await fetch(url + path, {
      ...options,
      headers: { connection: "close", ...credentials, ...options.headers },
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
    return text && JSON.parse(text);
  };
  const postJson = (path, body) =>
    send(path, { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
  const writeAll = (series) =>
    send("/api/v1/write", {
      method: "POST",
      headers: { "content-type": "application/x-protobuf", "content-encoding": "snappy" },
      body: remoteWriteBody(series),
    });

  return {
    get: (path) => send(`/api/strobe/v1/${path}`),
    postForm: (path, fields) => send(`/api/strobe/v1/${path}`, { method: "POST", body: new URLSearchParams(fields) }),
    postJson: (path, body) => postJson(`/api/strobe/v1/${path}`, body),
    /** Posts alerts as another Prometheus would. */
    fire: (alerts) =>
      postJson(
        "/api/v2/alerts",
        alerts.map((alert) => ({ endsAt: new Date(Date.now() + 3_600_000), ...alert })),
      ),
    /** Stores one series; `samples` are pairs of milliseconds and value. */
    write: (labels, samples) => writeAll([{ labels, samples }]),
    /** Stores a list of `{ labels, samples }` in one request. */
    writeAll,
    /** Stores a log line of the present time, in the stream with these labels. */
    writeLine: (stream, text) =>
      postJson("/loki/api/v1/push", { streams: [{ stream, values: [[`${Date.now()}000000`, text]] }] }),
  };
}

function remoteWriteBody(series) {
  const varint = (n) => (n < 128 ? [n] : [128 + (n % 128), ...varint(Math.floor(n / 128))]);
  const field = (number, bytes) => [number * 8 + 2, ...varint(bytes.length), ...bytes];
  const bytesOf = (numbers) => new Uint8Array(numbers.buffer);
  const label = ([name, value]) => field(1, [...field(1, Buffer.from(name)), ...field(2, Buffer.from(value))]);
  const sample = ([ms, value]) => field(2, [0x09, ...bytesOf(Float64Array.of(value)), 0x10, ...varint(ms)]);
  const message = series.flatMap(({ labels, samples }) =>
    field(1, [...Object.entries(labels).sort().flatMap(label), ...samples.flatMap(sample)]),
  );

  // Snappy without compression: the length, then one literal whose length takes four bytes.
  return Buffer.from([...varint(message.length), 0xfc, ...bytesOf(Uint32Array.of(message.length - 1)), ...message]);
}
