// Boots the drills' machine, and rewrites the files in tests/fixtures/hardware that `make test` reads.
//
//   node tests/e2e/hardware/capture.mjs [--into DIR] [arrays | drives | bmc]...

import { copyFileSync, cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { temporaryDir } from "../../../viz/web/test/process-kit.mjs";
import {
  assembleFrom,
  BTRFS_DATA,
  BTRFS_SINGLE,
  DDF,
  IMSM,
  RAID0,
  RAID1,
  RAID5,
  RETURN_DISKS,
} from "./support/arrays.mjs";
import { Machine, NVME_DRIVES, NVME_RELIABILITY_DEGRADED, SATA_DISKS, SETTLE } from "./support/machine.mjs";
import { IPMIMONITORING } from "./support/oracles.mjs";
import { addSasDisks, predictSasFailures } from "./support/sas.mjs";
import { REDUNDANT, SENSORS, SUPPLY } from "./support/sensors.mjs";

const PARTS = { drives: captureDrives, bmc: captureBmc, arrays: captureArrays };
const { values: flags, positionals: parts } = parseArgs({
  options: { into: { type: "string", default: fileURLToPath(new URL("../../fixtures/hardware", import.meta.url)) } },
  allowPositionals: true,
});

const machine = await Machine.boot(temporaryDir());
for (const part of parts.length > 0 ? parts : Object.keys(PARTS)) {
  await PARTS[part]();
  rmSync(join(flags.into, part), { recursive: true, force: true });
  cpSync(join(machine.share, part), join(flags.into, part), { recursive: true, verbatimSymlinks: true });
}
process.exit(0);

/** Runs a script in a new directory of the fixtures. */
function captureInto(dir, script) {
  console.log(dir);
  return machine.run(`mkdir -p /share/${dir}; cd /share/${dir}\n${script}`);
}

async function captureArrays() {
  copyFileSync(new URL("support/copy-arrays", import.meta.url), join(machine.share, "copy-arrays"));
  const capture = (name, array, ...scripts) =>
    captureInto(
      `arrays/${name}`,
      [...scripts, "bash /share/copy-arrays .", `(${array.detail}) >oracle.txt 2>&1`].join("\n"),
    );

  // Until udev has run mdadm, or on a host without udev, md counts a pulled disk as being in sync.
  await capture("raid1-healthy", RAID1, RAID1.create);
  await capture("raid1-pulled", RAID1, "udevadm control --stop-exec-queue", RAID1.pullDisk);
  await capture("raid1-faulty", RAID1, RAID1.write);
  await capture("raid1-degraded", RAID1, "udevadm control --start-exec-queue", SETTLE);
  await machine.run(RAID1.stop);

  await capture("raid0-healthy", RAID0, RAID0.create);
  await capture("raid0-pulled", RAID0, "udevadm control --stop-exec-queue", RAID0.pullDisk);
  await capture("raid0-broken", RAID0, RAID0.write);
  await machine.run(`mdadm --stop ${RAID0.path}; udevadm control --start-exec-queue`);

  await capture("raid5-inactive", RAID5, RAID5.create, RAID5.stop, assembleFrom(RAID5.disks.slice(0, 1)));
  await capture("imsm", IMSM, RAID5.stop, IMSM.create);
  await capture("ddf", DDF, IMSM.stop, DDF.create);
  await machine.run(DDF.stop);

  await capture("btrfs-single", BTRFS_SINGLE, BTRFS_SINGLE.create);
  await capture("btrfs-healthy", BTRFS_DATA, BTRFS_SINGLE.unmount, BTRFS_DATA.create, BTRFS_DATA.write);
  await capture("btrfs-pulled", BTRFS_DATA, BTRFS_DATA.pullDisk);
  await capture("btrfs-pulled-written", BTRFS_DATA, BTRFS_DATA.write);
  await capture("btrfs-degraded", BTRFS_DATA, BTRFS_DATA.unmount, BTRFS_DATA.mountDegraded);
  await machine.run(`${BTRFS_DATA.unmount}\n${RETURN_DISKS}`);
}

async function captureDrives() {
  // smartctl's exit code has a bit for each thing that is wrong with the drive.
  const smartctl = (path) => `smartctl --all --json $(realpath ${path}) >smartctl.json || true`;
  const read = (path, name, bytes, cdb) => `sg_raw --request=${bytes} --outfile=${name}.bin ${path} ${cdb}`;

  const [nvme] = NVME_DRIVES;
  const nvmeScript = `
    nvme id-ctrl --raw-binary ${nvme} >identify-controller.bin
    nvme smart-log --raw-binary ${nvme} >log-02.bin
    ${smartctl(nvme)}`;
  await captureInto("drives/nvme-healthy", nvmeScript);
  await machine.setNvmeWarning(0, NVME_RELIABILITY_DEGRADED);
  await captureInto("drives/nvme-failed", nvmeScript);

  // These are ATA PASS-THROUGH (16). Commands without data return the drive's registers as sense data.
  const [sata] = SATA_DISKS;
  const sense = (name, cdb) => `
    sg_raw -vvv ${sata} ${cdb} >/tmp/reply 2>&1 || true
    printf "$(grep -A2 'Raw sense' /tmp/reply | tail -2 | grep -oE '[0-9a-f]{2}' | sed 's/^/\\\\x/' | tr -d '\\n')" >${name}.bin`;
  const sataScripts = [
    read(sata, "inquiry", 96, "12 00 00 00 60 00"),
    read(sata, "identify", 512, "85 08 0e 00 00 00 01 00 00 00 00 00 00 00 ec 00"),
    read(sata, "smart-data", 512, "85 08 0e 00 d0 00 01 00 00 00 4f 00 c2 00 b0 00"),
    read(sata, "smart-thresholds", 512, "85 08 0e 00 d1 00 01 00 01 00 4f 00 c2 00 b0 00"),
    sense("smart-status-sense", "85 06 2c 00 da 00 00 00 00 00 4f 00 c2 00 b0 00"),
    sense("power-mode-sense", "85 06 2c 00 00 00 00 00 00 00 00 00 00 00 e5 00"),
    smartctl(sata),
  ];
  await captureInto("drives/sata-healthy", sataScripts.join("\n"));

  const [{ path: sas }] = await addSasDisks(machine, 1);
  const requestSense = read(sas, "request-sense", 18, "03 00 00 00 12 00");
  const sasScript = [
    read(sas, "inquiry", 96, "12 00 00 00 60 00"),
    ...["80", "b1"].map((page) => `sg_vpd --raw --page=0x${page} ${sas} >vpd-${page}.bin`),
    ...["00", "0d", "2f"].map((page) => `sg_logs --raw --page=0x${page} ${sas} >log-${page}.bin`),
    requestSense,
    smartctl(sas),
  ].join("\n");
  await captureInto("drives/sas-healthy", sasScript);
  await captureInto("drives/sas-stopped", `sg_start --stop ${sas}; ${requestSense}; sg_start --start ${sas}`);
  await captureInto("drives/sas-failed", `${predictSasFailures(sas)}\n${sasScript}`);
}

async function captureBmc() {
  await captureInto("bmc", "ipmitool sdr dump sdr.bin");

  // Each line has a sensor's number, and the reply to Get Sensor Reading after its completion code, all in hex.
  const numbers = SENSORS.map((sensor) => sensor.number.toString(16).padStart(2, "0"));
  const script = `
    for number in ${numbers.join(" ")}; do echo "$number$(ipmitool raw 0x04 0x2d 0x$number)"; done >readings.txt
    ipmitool sdr elist >ipmitool.txt
    ${IPMIMONITORING} >ipmimonitoring.csv`;
  await captureInto("bmc/healthy", script);

  machine.bmc.set("FAN1", 0);
  machine.bmc.set("FAN2", 10);
  machine.bmc.set("CPU1 Temp", 92);
  machine.bmc.set("Inlet Temp", 172);
  machine.bmc.set("12V", 150);
  machine.bmc.set("PS1 Status", [SUPPLY.present, SUPPLY.inputLost]);
  machine.bmc.set("PS2 Status", [SUPPLY.present, SUPPLY.failed]);
  machine.bmc.set("PS Redundancy", [REDUNDANT.lost]);
  await captureInto("bmc/failed", script);
}
