// Which part of which host has failed, and that a healthy machine's odd sensors are no fault.

import assert from "node:assert/strict";
import test from "node:test";
import { button, checkLayouts, GIB, link, seriesOver, strobe, visit } from "./kit.mjs";

/** Each line is a series as an exporter writes it, without quotes. The host has 128 GiB, of which 100 are ARC. */
function writeHost(instance, lines) {
  const series = seriesOver({ toMs: Date.now(), seconds: 60, intervalS: 15 });
  const memory = { memory_MemTotal_bytes: 128, memory_MemAvailable_bytes: 0, zfs_arc_size: 100, zfs_arc_c_min: 4 };
  const written = lines
    .trim()
    .split("\n")
    .map((line) => {
      const [, name, pairs, value] = /(\w+)\{(.*)\} (.+)/.exec(line);
      const labels = Object.fromEntries(
        pairs
          .split(",")
          .filter(Boolean)
          .map((pair) => pair.split("=")),
      );
      return series(name, { instance, ...labels }, () => Number(value));
    });
  const gauges = Object.entries(memory).map(([name, gib]) => series(`node_${name}`, { instance }, () => gib * GIB));
  return strobe.writeAll([...written, ...gauges]);
}

const ODD_BUT_HEALTHY = `
  node_hwmon_chip_names{chip=isa,chip_name=nct6798} 1
  node_hwmon_fan_rpm{chip=isa,sensor=fan1} 0
  node_hwmon_temp_celsius{chip=isa,sensor=temp1} 127
  node_hwmon_temp_celsius{chip=isa,sensor=temp2} 105
  node_hwmon_temp_crit_celsius{chip=isa,sensor=temp2} 100
  ipmi_sensor_state{id=7,name=PS2 Status,type=Power Supply} 2
  strobe_ipmi_present{id=7,name=PS2 Status,type=Power Supply} 0
  ipmi_sensor_state{id=8,name=HDD 7,type=Drive Slot} 2
  strobe_ipmi_present{id=8,name=HDD 7,type=Drive Slot} 0
  node_hwmon_chip_names{chip=cpu,chip_name=coretemp} 1
  node_hwmon_temp_celsius{chip=cpu,sensor=temp1} 100
  node_hwmon_temp_crit_celsius{chip=cpu,sensor=temp1} 100
  node_md_disks_required{device=md9} 32
  node_md_disks{device=md9,state=active} 4
  node_md_disks_required{device=md127} 0
  node_md_state{device=md127,state=inactive} 1
  strobe_systemd_unit_failed{name=session-4.scope} 1`;

const FAULTY = `
  strobe_drive_state{device=sdb,state=exporter,serial_number=B} 1
  smartctl_device{instance=nas-2:9633,device=sdb,serial_number=B} 1
  smartctl_device_smart_status{instance=nas-2:9633,device=sdb} 0
  smartctl_device_smart_status{instance=nas-2:9633,device=sda} 1
  node_md_disks_required{device=md0} 2
  node_md_disks{device=md0,state=active} 1
  ipmi_sensor_state{id=9,name=HDD 2,type=Drive Slot} 2
  node_hwmon_fan_rpm{chip=isa,sensor=fan2} 0
  ALERTS{alertname=FanFailed,alertstate=firing,chip=isa,sensor=fan2} 1
  ALERTS{alertname=RaidDegraded,alertstate=firing,device=md0} 1
  strobe_systemd_unit_failed{name=backup.service} 1`;

test("the fleet leads to the faults of a host, whose odd sensors and ZFS cache are no problem", async () => {
  await writeHost("nas-2", ODD_BUT_HEALTHY + FAULTY);
  await writeHost("nas-3", `${ODD_BUT_HEALTHY}\nnode_disk_info{device=sda} 1`);

  const act = async (page) => {
    await link(page, "1 host with faulty hardware").click();
    await link(page, "nas-3").waitFor({ state: "detached" });
    await page.locator(".host-card", { hasText: /nas-2.*Up.*array degraded \+3.*Memory25\.0\s%/ }).waitFor();

    await link(page, "nas-2").click();
    await page.locator(".host-tile", { hasText: "32 GiB used" }).waitFor();
    await page.getByRole("listitem").filter({ hasText: "1 failed systemd unitbackup.service" }).waitFor();
    await button(page, "4 hardware faults").click();
    const section = page.getByRole("region", { name: "Hardware" });
    assert.deepEqual(await section.locator("li .grow").allInnerTexts(), [
      "md0 has lost 1 disk.",
      "sdb fails its SMART self-assessment.",
      "HDD 2 reports a failed drive.",
      "nct6798 fan2 has reported a stopped or missing fan (alert FanFailed).",
    ]);
    await button(section, "Drives").click();
    await section.getByRole("row", { name: "sda healthy" }).waitFor();
    await checkLayouts(page, "hardware", ".hardware table");

    await page.goto(`${strobe.url}/#/host/instance:nas-3`);
    await section.getByText("Drive health is not watched").waitFor();
    assert.equal(
      await page.locator('.hardware-headlines, .hardware :is([data-tone="alarm"], [data-tone="warn"])').count(),
      0,
    );
  };
  await visit("#/", act, { axe: true });
});
