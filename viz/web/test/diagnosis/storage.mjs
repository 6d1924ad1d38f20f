// Which file system will be full, and when.

import assert from "node:assert/strict";
import test from "node:test";
import {
  assertShows,
  button,
  checkLayouts,
  expectFirstRows,
  GIB,
  HOST,
  HOUR_MS,
  hostBetween,
  link,
  PAST_MS,
  promql,
  readTable,
  seriesOver,
  strobe,
  visit,
} from "./kit.mjs";

/** An hour of 3 file systems of 100 GiB, of which 5 are reserved for root. /srv/data loses 10 GiB in it. */
function writeFilesystems(instance, toMs) {
  const series = seriesOver({ toMs, seconds: 3600, intervalS: 60 });
  const filesystem = (mountpoint, fstype, availableAt) => {
    const labels = { instance, mountpoint, fstype, device: "/dev/sdb" };
    return [
      series("node_filesystem_size_bytes", labels, () => 100 * GIB),
      series("node_filesystem_avail_bytes", labels, (second) => availableAt(second) * GIB),
      series("node_filesystem_free_bytes", labels, (second) => (availableAt(second) + 5) * GIB),
      series("node_filesystem_files", labels, () => 1000),
      series("node_filesystem_files_free", labels, () => 750),
    ];
  };
  return strobe.writeAll([
    ...filesystem("/srv/data", "ext4", (second) => 50 - second / 360),
    ...filesystem("/srv/archive", "xfs", () => 9.5),
    ...filesystem("/srv/tmp", "tmpfs", () => 1),
  ]);
}

test("a host's file systems have their free space and the time until they are full", async () => {
  const toMs = PAST_MS - 3 * HOUR_MS;
  await writeFilesystems(HOST, toMs);
  const available = `node_filesystem_avail_bytes{instance="${HOST}",mountpoint="/srv/data"}`;

  await visit(await hostBetween(toMs - HOUR_MS, toMs), async (page) => {
    const [archive, data, ...others] = await readTable(page.getByRole("table", { name: "Free space" }));
    assert.deepEqual([archive.name, archive.Used, archive["Full in"], others], ["/srv/archive", "90 %", "–", []]);
    assert.deepEqual([data.Size, data.Inodes], ["100 GiB", "25 %"]);
    assertShows(data.Free, await promql(available, toMs));
    const hours = await promql(`${available} / -deriv(${available}[1h]) / 3600`, toMs);
    assert.equal(data["Full in"], `${Math.round(hours)} h`);

    // The summary prefers the one that is filling to the fullest.
    await page.locator(".host-tile", { hasText: "/srv/data · 40 GiB free · full in 4 h" }).waitFor();
  });
});

test("the fleet's file systems sort by the time until they are full", async () => {
  await writeFilesystems("nas-1", Date.now());
  const act = async (page) => {
    await link(page, "File systems").click();
    await page.getByLabel("Filter file systems").fill("nas-1");
    const table = page.getByRole("table", { name: "File systems" });
    await expectFirstRows(table, ["/srv/archive", "/srv/data"]);
    await button(table, "Full in").click();
    await expectFirstRows(table, ["/srv/data", "/srv/archive"]);

    const [data] = await readTable(table);
    assert.equal(data.Host, "nas-1");
    assertShows(data.Free, await promql('node_filesystem_avail_bytes{instance="nas-1",mountpoint="/srv/data"}'));
    assert.match(data["Full in"], /^(4 h|3 h 5\d min|4 h \d min)$/);
    await checkLayouts(page, "filesystems", ".ranked tbody tr");
  };
  await visit("#/", act, { axe: true });
});
