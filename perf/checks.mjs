// Compares the CPU time of HTTPS checks in Strobe with that of blackbox_exporter and Prometheus 3, side by side:
//
//   STROBE_PROGRAMS=target/release node perf/checks.mjs [SITES] [INTERVAL_SECONDS]
//
// The default is 1,000 sites, each checked once a minute. After a warm-up, two intervals are measured.
// `scripts/setup test` installs the other programs.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { BLACKBOX, startBlackbox } from "../tests/e2e/checks/support/blackbox.mjs";
import { issueChain } from "../tests/e2e/checks/support/certificates.mjs";
import { startSite } from "../tests/e2e/checks/support/sites.mjs";
import { instant, postForm, values } from "../tests/e2e/prometheus3/support/client.mjs";
import {
  programPath,
  prometheusPath,
  startBroker,
  startPrometheus,
  stopAll,
  temporaryDir,
} from "../tests/e2e/prometheus3/support/servers.mjs";

const INTERVALS_MEASURED = 2;
const TICKS_PER_S = Number(execFileSync("getconf", ["CLK_TCK"], { encoding: "utf8" }));

const [siteCount = 1000, intervalS = 60] = process.argv.slice(2).map(Number);
assert.ok(siteCount >= 1 && intervalS >= 2, "usage: checks.mjs [SITES] [INTERVAL_SECONDS, at least 2]");
const windowS = INTERVALS_MEASURED * intervalS;
const timeout = `${Math.min(5, intervalS)}s`;

const { root, leaf } = issueChain();
const tls_config = { ca_file: root.certFile };
const site = await startSite(leaf);
const urls = Array.from({ length: siteCount }, (_, index) => site.url(`/site-${index}`, "127.0.0.1"));

try {
  printVersions();
  const blackbox = await withPid(() =>
    startBlackbox({ https: { prober: "http", timeout, http: { preferred_ip_protocol: "ip4", tls_config } } }),
  );
  const prometheus = await withPid(() => startPrometheus({ config: () => prometheusConfig(blackbox.address) }));
  const strobe = await withPid(startStrobeWithChecks);

  // Strobe runs new checks within 30 s, and their regular turn comes up to one and a half intervals later.
  console.log(`Checking ${siteCount} sites every ${intervalS} s; measuring ${windowS} s after a warm-up`);
  await sleep(1000 * (Math.min(intervalS, 30) + 1.5 * intervalS));
  const { usage, endMs, requests } = await measure({ strobe, blackbox, prometheus });

  // Results are stored a moment after their check.
  await sleep(2000);
  const isBlackbox = ({ headers }) => /blackbox/i.test(headers["user-agent"]);
  const blackboxCount = requests.filter(isBlackbox).length;
  const ownCount = await countChecks("Strobe", strobe, endMs, requests.length - blackboxCount);
  const otherCount = await countChecks("Prometheus", prometheus, endMs, blackboxCount);

  const both = {
    cpuS: usage.blackbox.cpuS + usage.prometheus.cpuS,
    peakMiB: usage.blackbox.peakMiB + usage.prometheus.peakMiB,
  };
  console.table({
    Strobe: row(usage.strobe, ownCount),
    blackbox_exporter: row(usage.blackbox, otherCount),
    Prometheus: row(usage.prometheus, otherCount),
    "both together": row(both, otherCount),
  });
  console.log(`CPU, Strobe ÷ both together: ${(usage.strobe.cpuS / both.cpuS).toFixed(2)}`);
} finally {
  await stopAll();
}

function printVersions() {
  for (const path of [programPath("strobe"), BLACKBOX, prometheusPath("prometheus", 3)]) {
    const { stdout, stderr, error } = spawnSync(path, ["--version"], { encoding: "utf8" });
    assert.ifError(error);
    console.log(`${path}: ${(stdout + stderr).split("\n")[0]}`);
  }
  console.log(`${cpus().length} × ${cpus()[0].model}`);
}

/** Adds `pid` to what `start` returns. It must leave one new child process running. */
async function withPid(start) {
  const children = () => readFileSync(`/proc/self/task/${process.pid}/children`, "utf8").match(/\d+/g) ?? [];
  const earlier = children();
  const server = await start();
  const started = children().filter((pid) => !earlier.includes(pid));
  assert.equal(started.length, 1);
  return { ...server, pid: started[0] };
}

function prometheusConfig(blackboxAddress) {
  const job = {
    job_name: "blackbox",
    scrape_interval: `${intervalS}s`,
    scrape_timeout: timeout,
    metrics_path: "/probe",
    params: { module: ["https"] },
    static_configs: [{ targets: urls }],
    relabel_configs: [
      { source_labels: ["__address__"], target_label: "__param_target" },
      { source_labels: ["__param_target"], target_label: "instance" },
      { target_label: "__address__", replacement: blackboxAddress },
    ],
  };
  return { scrape_configs: [job] };
}

async function startStrobeWithChecks() {
  const file = join(temporaryDir(), "credentials.yml");
  writeFileSync(file, JSON.stringify([{ hosts: ["127.0.0.1"], tls_config }]));
  const timing = [`--set=broker.check_interval=${intervalS}s`, `--set=broker.check_timeout=${timeout}`];
  const strobe = await startBroker([...timing, `--set=broker.check_credentials=${file}`]);
  const [key] = /strobe_\w{40,}/.exec(await strobe.command("key", "create", "benchmark", "--role=operator"));
  const operator = { url: strobe.url, key };

  for (const [index, check] of urls.entries()) {
    const { status, body } = await postForm(operator, "/api/strobe/v1/checks/add", { host: `site-${index}`, check });
    assert.equal(status, 200, body);
  }
  return strobe;
}

/** Waits out the window. Returns what each server has used in it, and the requests that the site has got. */
async function measure(servers) {
  const startsS = Object.values(servers).map(({ pid }) => cpuSeconds(pid));
  const firstRequest = site.requests.length;
  await sleep(1000 * windowS);

  const usage = Object.entries(servers).map(([name, { pid }], index) => [
    name,
    { cpuS: cpuSeconds(pid) - startsS[index], peakMiB: peakMiB(pid) },
  ]);
  return { usage: Object.fromEntries(usage), endMs: Date.now(), requests: site.requests.slice(firstRequest) };
}

/** Returns the successful checks that `server` has stored for the window. Fails unless it has done all the work. */
async function countChecks(name, server, endMs, requestCount) {
  const stored = async (expression) => (await values(server, expression, instant(endMs)))[0] ?? 0;
  const successCount = await stored(`sum(sum_over_time(probe_success[${windowS}s]))`);
  const resultCount = await stored(`sum(count_over_time(probe_success[${windowS}s]))`);
  assert.equal(resultCount - successCount, 0, `${name} has failed checks`);
  assert.equal(await stored(`count(probe_ssl_earliest_cert_expiry == ${leaf.expiresS})`), siteCount, name);

  // A check at an edge of the window may fall on either side of it.
  const wantedCount = INTERVALS_MEASURED * siteCount;
  for (const [what, count] of Object.entries({ "successful checks": successCount, requests: requestCount })) {
    const isNear = Math.abs(count - wantedCount) <= Math.max(2, wantedCount / 100);
    assert.ok(isNear, `${name} has ${count} ${what} instead of ${wantedCount}`);
  }
  return successCount;
}

function row({ cpuS, peakMiB }, checkCount) {
  return {
    checks: checkCount,
    "CPU s": Number(cpuS.toFixed(2)),
    "CPU ms a check": Number(((1000 * cpuS) / checkCount).toFixed(2)),
    "peak MiB": peakMiB,
  };
}

/** utime and stime, the 14th and 15th fields in proc_pid_stat(5), include threads that have ended. */
function cpuSeconds(pid) {
  const fromThird = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1).split(" ");
  return (Number(fromThird[11]) + Number(fromThird[12])) / TICKS_PER_S;
}

function peakMiB(pid) {
  return Math.round(readFileSync(`/proc/${pid}/status`, "utf8").match(/VmHWM:\s+(\d+)/)[1] / 1024);
}
