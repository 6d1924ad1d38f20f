// What the helper costs with 100 drives. Then a host that already has smartctl_exporter, and whose BMC hangs.

import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { firing } from "../../drills/support/timeline.mjs";
import { lines } from "../../prometheus3/support/client.mjs";
import { CACHE } from "../support/emulators.mjs";
import { ALERT_S, bootHost, deviceOf, GUEST, startStrobe, untilStored } from "../support/host.mjs";
import { FORWARDED_ADDRESS, NVME_DRIVES, NVME_RELIABILITY_DEGRADED, SATA_DISKS } from "../support/machine.mjs";
import { compareWithExporter } from "../support/oracles.mjs";
import { addSasDisks } from "../support/sas.mjs";

const EXPORTER = join(CACHE, "prometheus-smartctl-exporter-forky/usr/bin/smartctl_exporter");
const DRIVE_COUNT = 100;
/** Two of the helper's rounds. */
const MEASURED_S = 120;
/** The helper gives a BMC 2 minutes, and the rule waits for 10 more. */
const NOT_WATCHED_S = 15 * 60;

/** Under emulation, one run of smartctl takes seconds. */
const SCRAPE_CONFIG = {
  job_name: "smartctl",
  scrape_interval: "60s",
  scrape_timeout: "60s",
  file_sd_configs: [{ files: ["exporter.json"], refresh_interval: "5s" }],
};

/** @type {import("../../drills/table.mjs").Row} */
export const EXPORTER_ROW = {
  name: "exporter",
  setups: ["qemu"],
  minutes: 24,
  options: { scrapeConfigs: [SCRAPE_CONFIG] },
  async run(installation, step, check) {
    const [broker] = installation.brokers;
    const machine = await bootHost(installation);
    await check(`the helper reads ${DRIVE_COUNT} more drives`, () => measureHelper(machine));

    const [sas] = await addSasDisks(machine, 1);
    const nvme = await deviceOf(machine, NVME_DRIVES[0]);
    const devices = [nvme, await deviceOf(machine, SATA_DISKS[0]), sas.name];
    const exporterText = await startExporter(machine, devices);
    await check("the drives' series are smartctl_exporter's", () => compareWithExporter(machine, exporterText));

    writeFileSync(join(installation.dir, "exporter.json"), JSON.stringify([{ targets: [FORWARDED_ADDRESS] }]));
    await startStrobe(installation, machine);
    await untilStored(broker, "ipmi_up == 1");

    // The step lasts long enough for HardwareNotWatched to fire, if it took the exporter for one that is not scraped.
    const fail = async () => {
      await machine.setNvmeWarning(0, NVME_RELIABILITY_DEGRADED);
      machine.bmc.pause();
    };
    await step("a drive fails, and the BMC hangs", fail, {
      expect: [
        firing("DiskFailing", ALERT_S, { instance: FORWARDED_ADDRESS, device: nvme }),
        firing("HardwareNotWatched", NOT_WATCHED_S, { ...GUEST, cause: "bmc" }),
      ],
    });
    await check("the exporter's series were never doubled", async () => {
      assert.deepEqual(await lines(broker, 'last_over_time({__name__=~"smartctl_.*", instance="guest"}[1h])'), []);
      assert.equal((await lines(broker, "smartctl_device_smart_status")).length, devices.length);
    });
  },
};

/** Returns figures, and judges none: emulated instructions are many times slower, and so is a debug build. */
async function measureHelper(machine) {
  // udev would take minutes to examine the disks.
  await machine.run(`
    udevadm control --stop-exec-queue
    modprobe scsi_debug max_luns=${DRIVE_COUNT}
    until (( $(ls /sys/class/scsi_disk | wc -l) >= ${DRIVE_COUNT} )); do sleep 1; done
    systemctl start strobe-hardware
    timeout 300 sh -c 'until [ -e /run/strobe-hardware/report ]; do sleep 2; done'`);

  const cpuMs = async () => {
    const stat = await machine.run("cat /sys/fs/cgroup/system.slice/strobe-hardware.service/cpu.stat");
    return Number(/usage_usec (\d+)/.exec(stat)[1]) / 1000;
  };
  const startMs = await cpuMs();
  await sleep(MEASURED_S * 1000);
  const percent = ((await cpuMs()) - startMs) / (MEASURED_S * 10);

  const status = await machine.run("cat /proc/$(systemctl show --value -p MainPID strobe-hardware)/status");
  const kibibytes = (name) => new RegExp(`${name}:\\s+(\\d+)`).exec(status)[1];
  const count = Number(await machine.run("grep -c '^smartctl_device_smart_status' /run/strobe-hardware/report"));
  await machine.run(`
    systemctl stop strobe-hardware
    rmmod scsi_debug
    systemctl restart systemd-udevd`);

  assert.equal(count, DRIVE_COUNT + NVME_DRIVES.length + 1);
  const memory = `${kibibytes("VmHWM")} KiB resident at most, ${kibibytes("RssAnon")} KiB anonymous`;
  return `${percent.toFixed(2)} % of an emulated core, ${memory}`;
}

/** Starts Debian's smartctl_exporter, and returns its first page. */
async function startExporter(machine, devices) {
  copyFileSync(EXPORTER, join(machine.share, "exporter"));
  const flags = devices.map((device) => `--smartctl.device=/dev/${device}`).join(" ");
  await machine.run(`
    install /share/exporter /usr/bin/smartctl_exporter
    systemd-run --unit=exporter smartctl_exporter ${flags}
    timeout 300 sh -c 'until ss -ltn | grep -q :9633; do sleep 2; done'`);
  return (await fetch(`http://${FORWARDED_ADDRESS}/metrics`)).text();
}
