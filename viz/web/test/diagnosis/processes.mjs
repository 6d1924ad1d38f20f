// Who used the CPU and the memory of a host.

import assert from "node:assert/strict";
import test from "node:test";
import {
  assertShows,
  button,
  checkLayouts,
  expectFirstRows,
  GIB,
  HOUR_MS,
  hostBetween,
  link,
  MIB,
  MINUTE_MS,
  PAST_MS,
  promql,
  readTable,
  seriesOver,
  strobe,
  visit,
} from "./kit.mjs";

const FROM_MS = PAST_MS - 10 * MINUTE_MS;
/** The 30 s in which the backup uses a whole core. */
const SPIKE = { fromMs: FROM_MS + 300_000, toMs: FROM_MS + 330_000 };
const BACKUP = { cgroup: "/system.slice/backup.service" };
const STEADY = { cgroup: "/system.slice/steady.service" };

const series = seriesOver({ toMs: PAST_MS, seconds: 600, intervalS: 5 });
const spike = (second) => Math.min(30, Math.max(0, second - 300));
const processOf = (labels, cpuAt, memoryAt) => [
  series("strobe_process_cpu_seconds_total", labels, (second) => 1000 + cpuAt(second)),
  series("strobe_process_resident_bytes", labels, memoryAt),
];
const steady = (labels, cores, bytes) =>
  processOf(
    labels,
    (second) => cores * second,
    () => bytes,
  );

const written = strobe.writeAll([
  ...Array.from({ length: 14 }, (_, i) => steady({ comm: `job-${i}`, pid: `${100 + i}` }, 0.05, (10 + i) * MIB)).flat(),
  ...[201, 202].flatMap((pid) => steady({ comm: "steady", pid: `${pid}` }, 0.2, 100 * MIB)),
  ...steady({ comm: "idle-cache", pid: "300" }, 0, 2.45 * GIB),
  ...processOf({ comm: "backup", pid: "400" }, spike, (second) => (second === 315 ? 3 * GIB : MIB)),
  ...steady({ comm: "other" }, 0.1, 500 * MIB),
  series("strobe_process_written_bytes_total", { comm: "backup", pid: "400" }, (second) => GIB + spike(second) * MIB),

  series("strobe_cgroup_cpu_seconds_total", BACKUP, (second) => 1000 + spike(second)),
  series("strobe_cgroup_cpu_seconds_total", STEADY, (second) => 1000 + 0.4 * second),
  series("strobe_cgroup_memory_bytes", STEADY, () => 200 * MIB),
  series("strobe_cgroup_memory_limit_bytes", STEADY, () => 256 * MIB),
  series("strobe_cgroup_cpu_periods_total", STEADY, (second) => 1000 + 10 * second),
  series("strobe_cgroup_cpu_throttled_periods_total", STEADY, (second) => 1000 + 3 * second),
]);

async function visitHost(fromMs, toMs, act, options) {
  await written;
  await visit(await hostBetween(fromMs, toMs), act, options);
}

const tableOf = (page, kind) => page.locator(`table[aria-labelledby=busy-${kind}]`);
const rowNamed = (rows, name) => rows.find((row) => row.name.includes(name));

// An idle process with 2.45 GiB was neither among the 10 busiest nor counted in "All others".
test("an idle process that holds memory is listed, and the rows add up to all processes", () =>
  visitHost(FROM_MS, PAST_MS, async (page) => {
    const rows = await readTable(tableOf(page, "process"));
    const idle = await promql('strobe_process_resident_bytes{comm="idle-cache"}', PAST_MS);
    assertShows(rowNamed(rows, "idle-cache")?.Memory, idle);

    const listed = rows.map(({ name }) => name.split(" (")[0]).join("|");
    const unlisted = `{comm!~"${listed}"}`;
    const others = rowNamed(rows, "All others");
    assertShows(others.Memory, await promql(`sum(strobe_process_resident_bytes${unlisted})`, PAST_MS));
    assertShows(others.CPU, await promql(`sum(rate(strobe_process_cpu_seconds_total${unlisted}[10m]))`, PAST_MS));
  }));

// The table averaged rates of 60 s, which reached back before the window, and so showed 19.9 % in place of 96 %.
test("a zoom into 30 s names the service that used a whole core then", () =>
  visitHost(SPIKE.fromMs, SPIKE.toMs, async (page) => {
    const [first, second] = await readTable(tableOf(page, "cgroup"));
    assert.match(first.name, /backup\.service/);
    const cpuOf = ({ cgroup }) => promql(`rate(strobe_cgroup_cpu_seconds_total{cgroup="${cgroup}"}[30s])`, SPIKE.toMs);
    assertShows(first.CPU, await cpuOf(BACKUP));
    assertShows(second.CPU, await cpuOf(STEADY));

    const [backup] = await readTable(tableOf(page, "process"));
    assertShows(backup.Disk, await promql("rate(strobe_process_written_bytes_total[30s])", SPIKE.toMs));
    assertShows(backup.Peak, await promql('max_over_time(strobe_process_resident_bytes{pid="400"}[30s])', SPIKE.toMs));
  }));

// No step of the long window fell into the host's few minutes, so it was said to report no processes.
test("a host that has reported for 10 minutes of a day has its averages over those minutes", () =>
  visitHost(PAST_MS - 24 * HOUR_MS + 20 * MINUTE_MS, PAST_MS + 20 * MINUTE_MS, async (page) => {
    const note = page.getByText("This host reports no processes").and(page.getByRole("status"));
    await tableOf(page, "process").locator("tbody th").or(note).first().waitFor();
    assert.equal(await note.count(), 0);
    const cpu = await promql('sum(rate(strobe_process_cpu_seconds_total{comm="steady"}[10m]))', PAST_MS);
    assertShows(rowNamed(await readTable(tableOf(page, "process")), "steady").CPU, cpu);
  }));

test("a brief writer is not taken for a named process, and one with a single sample shows its CPU time", async () => {
  const toMs = PAST_MS - 36 * HOUR_MS;
  const past = seriesOver({ toMs, seconds: 600, intervalS: 5 });
  const editor = { comm: "editor", pid: "500" };
  const hog = past("strobe_process_cpu_seconds_total", { comm: "hog", pid: "600" }, () => 8);
  await strobe.writeAll([
    ...[editor, { comm: "other" }].map((labels) => past("strobe_process_cpu_seconds_total", labels, (s) => s / 100)),
    past("strobe_process_written_bytes_total", editor, (second) => 1024 * second),
    past("strobe_process_written_bytes_total", { comm: "other" }, (second) => 100 * MIB * spike(second)),
    { ...hog, samples: hog.samples.slice(60, 61) },
  ]);
  await visitHost(toMs - 10 * MINUTE_MS, toMs, async (page) => {
    await page.locator(".host-tile[data-name=Disks]", { hasText: /Unknown process 5(\.00)? MiB\/s/ }).waitFor();
    assert.equal(rowNamed(await readTable(tableOf(page, "process")), "hog").CPU, "8 s in total");
  });
});

test("a writer with a single sample is named with its total, and an old total is not taken for new I/O", async () => {
  const toMs = PAST_MS - 37 * HOUR_MS;
  const past = seriesOver({ toMs, seconds: 600, intervalS: 5 });
  const once = (labels, index, bytes) =>
    Object.entries({ cpu_seconds: 1, written_bytes: bytes }).map(([name, value]) => {
      const whole = past(`strobe_process_${name}_total`, labels, () => value);
      return { ...whole, samples: whole.samples.slice(index, index + 1) };
    });
  const steady = Array.from({ length: 12 }, (_, index) => ({ comm: `steady-${index}`, pid: `${700 + index}` }));
  await strobe.writeAll([
    ...[...steady, { comm: "other" }].map((labels) => past("strobe_process_cpu_seconds_total", labels, (s) => s / 100)),
    past("strobe_process_written_bytes_total", { comm: "other" }, (second) => 100 * MIB * spike(second)),
    ...once({ comm: "dd", pid: "900" }, 66, 2 * GIB),

    // One has written more than the host did at that time, and the other appears while the disks are idle.
    ...once({ comm: "database", pid: "50" }, 66, 50 * GIB),
    ...once({ comm: "archiver", pid: "60" }, 110, 2.5 * GIB),
  ]);
  await visitHost(toMs - 10 * MINUTE_MS, toMs, async (page) => {
    await page.locator(".host-tile[data-name=Disks]", { hasText: /dd \(900\) 2(\.0+)? GiB in total/ }).waitFor();
    assert.match(rowNamed(await readTable(tableOf(page, "process")), "dd").Disk, /^2(\.0+)? GiB in total$/);
    assert.equal(
      await tableOf(page, "process")
        .getByText(/iB in total/)
        .count(),
      1,
    );
  });
});

test("processes are summed by name, sorted and searched, and a row opens its charts and logs", async () => {
  const streams = [
    { stream: { instance: "web-1", service_name: "backup" }, values: [[`${SPIKE.toMs}000000`, "backup: done"]] },
  ];
  const request = { method: "POST", headers: { "content-type": "application/json" } };
  await fetch(`${strobe.url}/loki/api/v1/push`, { ...request, body: JSON.stringify({ streams }) });

  const act = async (page) => {
    const table = tableOf(page, "process");
    await expectFirstRows(table, ["steady (2 processes)"]);
    const limited = rowNamed(await readTable(tableOf(page, "cgroup")), "steady.service");
    assert.equal(limited.Memory, "200 MiB of 256 MiB");
    const throttled =
      "rate(strobe_cgroup_cpu_throttled_periods_total[10m]) / rate(strobe_cgroup_cpu_periods_total[10m])";
    assertShows(limited.Throttled, await promql(throttled, PAST_MS));

    await button(table, "Memory").click();
    await expectFirstRows(table, ["idle-cache (300)", "steady (2 processes)"]);
    await button(table, "Process").click();
    await expectFirstRows(table, ["backup (400)", "idle-cache (300)", "job-0 (100)"]);
    await page.getByLabel("Filter processes").fill("400");
    await page.getByText("1 of 17 matches.").waitFor();

    // The URL holds the filter and the open row.
    await button(table, "backup (400)").click();
    await page.reload();
    const details = table.locator(".usage-details");
    await details.scrollIntoViewIfNeeded();
    await details.locator(".legend", { hasText: /400\s*1 MiB/ }).waitFor();
    await page.getByLabel("Filter processes").fill("");
    await checkLayouts(page, "processes", ".usage-details canvas");
    await link(details, "View logs").click();
    await page.getByText("backup: done").waitFor();
  };
  await visitHost(FROM_MS, PAST_MS, act, { axe: true });
});
