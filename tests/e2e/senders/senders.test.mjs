// Runs log4j 2, syslog-ng, winston and OpenTelemetry's JavaScript SDK against `strobe up`.
// `scripts/setup test` installs them.

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { homedir, machine } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { OTLPLogExporter } from "@opentelemetry/exporter-logs-otlp-http";
import { resourceFromAttributes } from "@opentelemetry/resources";
import { BatchLogRecordProcessor, LoggerProvider } from "@opentelemetry/sdk-logs";
import winston from "winston";
import LokiTransport from "winston-loki";
import { Program, TimeoutError, temporaryDir, until } from "../../../viz/web/test/process-kit.mjs";
import { startStrobe } from "../../../viz/web/test/strobe-kit.mjs";

const HERE = fileURLToPath(new URL(".", import.meta.url));
const SYSLOG_NG = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "strobe/syslog-ng");
const LINES_MAX = 50_000;
const ARRIVAL_POLLING = { intervalMsMax: 500 };
const DUPLICATE_WAIT_MS = 3_000;

const dir = temporaryDir();
let strobe;

before(async () => {
  for (const folder of ["beside", "moved", "tailable", "numbered"])
    mkdirSync(join(dir, "logs", folder), { recursive: true });
  strobe = await startStrobe({
    args: [`--logs=${dir}/logs/**/*.log`, `--set=broker.logs.query_lines_max=${LINES_MAX}`, "--default-rules=false"],
  });
});

after(() => strobe?.stop());

test("log4j: lines that are rolled and compressed are stored once", async (t) => {
  const count = 10_000;
  await run(t, "java", [
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "--class-path=/usr/share/java/log4j-api.jar:/usr/share/java/log4j-core.jar",
    `-Dlog4j.configurationFile=${HERE}log4j2.xml`,
    `${HERE}Orders.java`,
    String(count),
  ]).succeeded();
  for (const folder of ["beside", "moved/archive"]) assert.ok(existsSync(join(dir, "logs", folder, "app-2.log.gz")));

  await t.test("in the same folder", () => assertOrdersStoredOnce("beside", count));
  await t.test("in another folder", () => assertOrdersStoredOnce("moved", count));
});

for (const folder of ["tailable", "numbered"]) {
  test(`winston: lines of ${folder} files are stored once`, async () => {
    const count = 2_000;
    const filename = join(dir, "logs", folder, "w.log");
    const file = new winston.transports.File({
      filename,
      maxsize: 20_000,
      maxFiles: 4,
      tailable: folder === "tailable",
    });
    const logger = winston.createLogger({ defaultMeta: { folder }, transports: [file] });
    for (let order = 0; order < count; order++) {
      logger.info(`order ${order} placed`);
      if (order % 20 === 19) await sleep(20);

      // On a busy machine, winston could otherwise delete a file before the agent has run at all.
      if (order % 500 === 499) await waitForLines(`${filesIn(folder)} |= "order ${order} "`, 1);
    }
    await once(logger.end(), "finish");

    await assertOrdersStoredOnce(folder, count);
    assert.equal(readdirSync(join(dir, "logs", folder)).length, 4);
  });
}

for (const encoding of ["protobuf", "JSON"]) {
  test(`winston-loki: equal lines in ${encoding} are all stored`, async () => {
    const loki = new LokiTransport({
      host: strobe.url,
      json: encoding === "JSON",
      labels: { app: encoding },
      gracefulShutdown: false,
    });
    const logger = winston.createLogger({ transports: [loki] });
    for (let i = 0; i < 100; i++) logger.error("login failed");
    await once(logger.end(), "finish");
    await loki.close();

    const entries = await waitForLines(`{app="${encoding}"} |= "login failed"`, 100);
    assert.equal(entries.length, 100);
  });
}

test("syslog-ng: elasticsearch-http() works at its defaults", async (t) => {
  const { stdin } = startSyslogNg(t);

  // The pauses spread the lines over many requests, as in real use.
  for (let i = 0; i < 100; i++) {
    stdin.write("<35>sshd[7]: login failed\n");
    await sleep(10);
  }
  stdin.write("<36>sshd[7]: login slow\n<38>sshd[7]: login accepted\n");
  const entries = await waitForLines('{index="syslog"}', 102);
  const matching = (text) => entries.filter(({ line }) => line.includes(text));

  await t.test("equal lines are all stored", () => assert.equal(matching("login failed").length, 100));
  await t.test("MESSAGE is the line", () => {
    assert.deepEqual(
      new Set(entries.map(({ line }) => line)),
      new Set(["login failed", "login slow", "login accepted"]),
    );
  });
  await t.test("PRIORITY is the level", () => {
    const levels = ["failed", "slow", "accepted"].map((text) => matching(text)[0]?.fields.detected_level);
    assert.deepEqual(levels, ["error", "warn", "info"]);
  });
});

test("OpenTelemetry: a lone surrogate loses no record", async () => {
  const entries = await exportRecords("surrogate", [{ body: "before" }, { body: "cut \ud83d" }, { body: "after" }]);
  assert.deepEqual(entries.map(({ line }) => line.split(" ")[0]).sort(), ["after", "before", "cut"]);
});

// The SDK sends both as `"doubleValue": null`, so there is no value to keep.
test("OpenTelemetry: NaN and Infinity lose no record", async () => {
  const entries = await exportRecords("nan", [{ body: "odd", attributes: { nan: NaN, inf: Infinity, user: "ada" } }]);
  assert.deepEqual(
    entries.map(({ fields }) => fields.user),
    ["ada"],
  );
});

// The SDK sends any whole number as `intValue`, even 1e+300.
test("OpenTelemetry: numbers beyond 64 bits keep their values", async () => {
  const numbers = [-1e21, 2 ** 64, 1e300];
  const entries = await exportRecords(
    "huge",
    numbers.map((amount) => ({ body: "huge", attributes: { amount } })),
  );
  assert.deepEqual(
    entries.map(({ fields }) => Number(fields.amount)).sort((a, b) => a - b),
    numbers,
  );
});

for (const [first, second] of [
  ["用户", "订单"],
  ["a.b", "a_b"],
]) {
  test(`OpenTelemetry: the attributes ${first} and ${second} keep their values`, async () => {
    const entries = await exportRecords(first, [
      { body: "paid", attributes: { [first]: "value 1", [second]: "value 2" } },
    ]);
    const values = entries.flatMap(({ fields }) => Object.values(fields));
    assert.deepEqual(values.filter((value) => value.startsWith("value")).sort(), ["value 1", "value 2"]);
  });
}

// These fit in one request. Equal records in a second request would count as a resend.
test("OpenTelemetry: equal records are all stored", async () => {
  const now = new Date();
  const record = { body: "login failed", timestamp: now, observedTimestamp: now };
  assert.equal((await exportRecords("equal", Array(500).fill(record))).length, 500);
});

/** Starts a program, which ends with the test at the latest. */
function run(t, path, args, env = {}) {
  const program = new Program(path, args, { cwd: dir, env, stdin: "pipe" });
  t.after(() => program.kill());
  return program;
}

/** Starts a syslog-ng that forwards its standard input. */
function startSyslogNg(t) {
  assert.ok(existsSync(SYSLOG_NG), "syslog-ng is missing; run `scripts/setup test`");
  const modules = join(SYSLOG_NG, "usr/lib/syslog-ng");
  const version = readdirSync(modules).find((name) => /^\d/.test(name));
  const libraries = ["lib", "usr/lib"].map((folder) => join(SYSLOG_NG, folder, `${machine()}-linux-gnu`));
  const config = `@version: ${version}
@include "${SYSLOG_NG}/usr/share/syslog-ng/include/scl/elasticsearch/elastic-http.conf"
log {
  source { stdin(); };
  destination { elasticsearch-http(url("${strobe.url}/elasticsearch/_bulk") index("syslog") type("")); };
};
`;
  writeFileSync(join(dir, "syslog-ng.cfgfile"), config);

  const files = ["cfgfile", "persist-file", "pidfile", "control"].map((flag) => `--${flag}=${dir}/syslog-ng.${flag}`);
  const args = ["--foreground", "--no-caps", `--module-path=${modules}/${version}`, ...files];
  const { child, ended } = run(t, join(SYSLOG_NG, "usr/sbin/syslog-ng"), args, {
    LD_LIBRARY_PATH: [modules, ...libraries].join(":"),
  });
  ended.then(({ code, output }) => assert.ok(code === 0 || child.killed, output));
  return child;
}

/** Sends the records in one OTLP/HTTP JSON request, and returns what is stored. */
async function exportRecords(service, records) {
  const exporter = new OTLPLogExporter({ url: `${strobe.url}/v1/logs` });
  const provider = new LoggerProvider({
    resource: resourceFromAttributes({ "service.name": service }),
    processors: [new BatchLogRecordProcessor({ exporter })],
  });
  for (const record of records) provider.getLogger("shop").emit(record);
  await provider.shutdown();
  return search(`{service_name="${service}"}`);
}

function filesIn(folder) {
  return `{filename=~".*/logs/${folder}/.*"}`;
}

async function assertOrdersStoredOnce(folder, count) {
  await waitForLines(filesIn(folder), count);
  await sleep(DUPLICATE_WAIT_MS);
  const entries = await search(filesIn(folder));
  const orders = new Set(entries.flatMap(({ line }) => line.match(/order \d+ placed/) ?? []));
  assert.deepEqual({ lines: entries.length, orders: orders.size }, { lines: count, orders: count });
}

/** Returns the entries once there are at least `count`. After a timeout, it returns those that have arrived. */
async function waitForLines(query, count) {
  let entries;
  const haveArrived = async () => {
    entries = await search(query);
    return entries.length >= count;
  };
  await until("the lines have arrived", haveArrived, ARRIVAL_POLLING).catch((error) => {
    if (!(error instanceof TimeoutError)) throw error;
  });
  return entries;
}

/** Returns the last hour's entries. `fields` holds both labels and structured metadata. */
async function search(query) {
  const url = `${strobe.url}/loki/api/v1/query_range?${new URLSearchParams({ query, limit: LINES_MAX })}`;
  const response = await fetch(url, { headers: { connection: "close" } });
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text).data.result.flatMap(({ stream, values }) =>
    values.map(([, line]) => ({ line, fields: stream })),
  );
}
