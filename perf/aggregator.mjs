// Compares the CPU time of Influx ingest with VictoriaMetrics, and that of forwarding with vmagent:
//
//   STROBE_PROGRAMS=target/release node perf/aggregator.mjs [HOSTS] [ROUNDS]
//
// Each host sends 20 lines of 10 fields a round, 10 s apart in their timestamps, in requests of 1,000 lines.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import {
  fileWith,
  freeAddress,
  get,
  programPath,
  sequence,
  startServer,
  stopAll,
  temporaryDir,
  untilEqual,
  values,
  writeLines,
} from "../tests/e2e/aggregator/support.mjs";
import { seededRandom } from "../viz/web/test/random.mjs";

const LINES_PER_HOST = 20;
const FIELDS = 10;
const REQUEST_LINES = 1000;
const [hostCount = 250, roundCount = 240] = process.argv.slice(2).map(Number);
const sampleCount = hostCount * LINES_PER_HOST * FIELDS * roundCount;

const results = {};
try {
  results["Strobe: store"] = await measure(await startStrobe([]));
  results["VictoriaMetrics: store"] = await measure(await startVictoriaMetrics());

  let receiver = await startVictoriaMetrics();
  results["Strobe: store and forward"] = await measure(
    await startStrobe([{ url: `${receiver.url}/api/v1/write` }]),
    receiver,
  );
  receiver = await startVictoriaMetrics();
  const flags = [`-remoteWrite.url=${receiver.url}/api/v1/write`, `-remoteWrite.tmpDataPath=${temporaryDir()}`];
  results["vmagent: forward"] = await measure(await startPeer("vmagent", flags), receiver);
} finally {
  await stopAll();
}
console.table(results);

async function measure(server, receiver = server) {
  const before = cpuNs(server.pid());
  const random = seededRandom(55);
  const latest = sequence(hostCount * LINES_PER_HOST, () => sequence(FIELDS, () => random.below(1e6)));
  const startMs = Date.now() - (roundCount + 12) * 10_000;
  for (let round = 0; round < roundCount; round++) {
    const lines = latest.map((fields, index) => nextLine(fields, index, startMs + round * 10_000, random));
    const requests = sequence(Math.ceil(lines.length / REQUEST_LINES), () => lines.splice(0, REQUEST_LINES));
    await Promise.all(requests.map((it) => writeLines(server, it)));
  }

  // Buffered work counts too.
  await sleep(10_000);
  const stored = () =>
    untilEqual(
      () => values(receiver, "sum(count_over_time(part0_field_0[1d]))", { nocache: 1 }),
      [hostCount * 4 * roundCount],
    );
  if (receiver !== server) await stored();
  const spent = cpuNs(server.pid()) - before;
  const peakKiB = readFileSync(`/proc/${server.pid()}/status`, "utf8").match(/VmHWM:\s+(\d+)/)[1];
  await stored();
  assert.ok((await get(server, "/metrics")).ok);
  await stopAll();
  return { "CPU ns a sample": Math.round(spent / sampleCount), "peak MiB": Math.round(peakKiB / 1024) };
}

/** A third each of the fields are constants, counters and percentages. */
function nextLine(fields, index, atMs, random) {
  const texts = fields.map((_, at) => {
    if (at % 3 === 1) fields[at] += random.below(1000);
    return `field_${at}=${at % 3 === 2 ? random.below(10_000) / 100 : `${fields[at]}i`}`;
  });
  return `part${index % 5},device=d${index % 4},host=web-${Math.floor(index / LINES_PER_HOST)},region=eu-west ${texts} ${atMs}`;
}

function cpuNs(pid) {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ").slice(11, 13);
  return (Number(user) + Number(system)) * 1e7;
}

async function startStrobe(remote_write) {
  const address = await freeAddress("tcp");
  return startServer(address, "/-/ready", programPath("strobe"), [
    "up",
    "--no-agent",
    "--default-rules=false",
    `--dir=${temporaryDir()}`,
    `--listen=${address}`,
    `--broker-listen=${await freeAddress("udp")}`,
    `--prometheus-config=${fileWith({ remote_write })}`,
  ]);
}

function startVictoriaMetrics() {
  return startPeer("victoria-metrics", [`-storageDataPath=${temporaryDir()}`]);
}

async function startPeer(name, flags) {
  const address = await freeAddress("tcp");
  return startServer(address, "/health", name, [`-httpListenAddr=${address}`, ...flags]);
}
