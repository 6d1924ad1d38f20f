// A healthy server with odd sensors and firmware RAID raises nothing. Then everything breaks, and is repaired.

import assert from "node:assert/strict";
import { firing, resolved } from "../../drills/support/timeline.mjs";
import { lines } from "../../prometheus3/support/client.mjs";
import { assembleFrom, BTRFS_BACKUP, BTRFS_DATA, IMSM, RAID0, RAID1, RAID5, RETURN_DISKS } from "../support/arrays.mjs";
import { ALERT_S, bootHost, deviceOf, GUEST, startStrobe } from "../support/host.mjs";
import { NVME_DRIVES, NVME_RELIABILITY_DEGRADED, SATA_DISKS, VIRTUAL_DISKS } from "../support/machine.mjs";
import { compareWithIpmimonitoring, compareWithSmartctl } from "../support/oracles.mjs";
import { addSasDisks } from "../support/sas.mjs";
import { REDUNDANT, SUPPLY } from "../support/sensors.mjs";

/** Longer than the `for` of any rule that the odd sensors or the container could set off. */
const HEALTHY_S = 5 * 60;

const CREATE_BOND = `
  ip link add bond0 type bond mode active-backup miimon 1000
  ip link set eth1 master bond0
  ip link set eth2 master bond0
  ip link set bond0 up`;

const CREATE_BACKUP_UNIT = String.raw`
  printf '[Service]\nType=oneshot\nExecStart=test ! -e /run/backup-fails\n' >/etc/systemd/system/backup.service`;

/** These resolve soon after the repair. */
const PROMPT_ALERTS = [
  ["RaidDegraded", { device: RAID1.name }],
  ["RaidDegraded", { uuid: BTRFS_DATA.uuid }],
  ["RaidDegraded", { uuid: BTRFS_BACKUP.uuid }],
  ["RaidFailed", { device: RAID0.name }],
  ["RaidFailed", { device: RAID5.name }],
  ["BondDegraded", { master: "bond0" }],
  ["SystemdUnitFailed", { name: "backup.service" }],
  ["PowerSupplyFailed", { name: "PS1 Status" }],
  ["PowerSupplyFailed", { name: "PS2 Status" }],
];

/** These keep firing for 10 minutes or more, so any resolution within the drill is too early. */
const lingeringAlerts = (nvme) => [
  ["DiskFailing", { device: nvme }],
  ["FanFailed", { name: "FAN1" }],
  ["Overheating", { name: "CPU1 Temp" }],
];

/** @type {import("../../drills/table.mjs").Row} */
export const FAILURES_ROW = {
  name: "failures",
  setups: ["qemu"],
  minutes: 25,
  async run(installation, step, check) {
    const [broker] = installation.brokers;
    const machine = await bootHost(installation, { hasArrayDisks: true });
    const arrays = [RAID1, RAID0, RAID5, IMSM, BTRFS_DATA, BTRFS_BACKUP];
    for (const script of [...arrays.map((array) => array.create), CREATE_BOND, CREATE_BACKUP_UNIT]) {
      await machine.run(script);
    }
    const [sas] = await addSasDisks(machine, 1);
    const nvme = await deviceOf(machine, NVME_DRIVES[0]);
    const drives = [nvme, await deviceOf(machine, SATA_DISKS[0]), sas.name];
    await startStrobe(installation, machine);

    const askOracles = async () => {
      await check("the drives' values are smartctl's", () => compareWithSmartctl(machine, drives));
      await check("the sensors' values are ipmimonitoring's", () => compareWithIpmimonitoring(machine));
    };
    await Promise.all([step("the machine is healthy", () => {}, { lastsS: HEALTHY_S }), askOracles()]);
    await check("all drives and sensors are watched, and no virtual disk", () => assertHealthy(broker));

    const expecting = (status, alerts) =>
      alerts.map(([name, labels]) => status(name, ALERT_S, { ...GUEST, ...labels }));
    const breakAll = async () => {
      await breakDevices(machine);
      await breakArrays(machine);
      await check("mdadm and btrfs see the failures", () => assertArraysBroken(machine));
    };
    await step("everything breaks", breakAll, {
      expect: expecting(firing, [...PROMPT_ALERTS, ...lingeringAlerts(nvme)]),
    });
    await askOracles();

    const repairAll = async () => {
      await repairDevices(machine);
      await repairArrays(machine);
    };
    await step("everything is repaired", repairAll, { expect: expecting(resolved, PROMPT_ALERTS) });
    await check("all drives and sensors are healthy again", () => assertHealthy(broker));
  },
};

async function breakDevices(machine) {
  machine.bmc.set("FAN1", 0);
  machine.bmc.set("CPU1 Temp", 92);

  // One supply is pulled, which clears all its bits, and the other fails.
  machine.bmc.set("PS1 Status", []);
  machine.bmc.set("PS2 Status", [SUPPLY.present, SUPPLY.failed]);
  machine.bmc.set("PS Redundancy", [REDUNDANT.lost]);

  await machine.setNvmeWarning(0, NVME_RELIABILITY_DEGRADED);
  await machine.setLink("eth2", false);
  await machine.run("touch /run/backup-fails; ! systemctl start backup");
}

async function repairDevices(machine) {
  machine.bmc.repair();
  await machine.setNvmeWarning(0, 0);
  await machine.setLink("eth2", true);
  await machine.run("rm /run/backup-fails; systemctl start backup");
}

async function breakArrays(machine) {
  for (const array of [RAID1, RAID0, BTRFS_DATA]) await machine.run(`${array.pullDisk}\n${array.write}`);
  await machine.run([BTRFS_BACKUP.unmount, BTRFS_BACKUP.pullDisk, BTRFS_BACKUP.mountDegraded].join("\n"));
  await machine.run(`${RAID5.stop}\n${assembleFrom(RAID5.disks.slice(0, 1))}`);
}

async function repairArrays(machine) {
  await machine.run(BTRFS_DATA.replaceDisk(VIRTUAL_DISKS[9]));
  await machine.run(BTRFS_BACKUP.replaceDisk(SATA_DISKS[4]));
  await machine.run(assembleFrom(RAID5.disks.slice(1)));

  // udev starts to assemble the RAID0 from the disk that returns.
  await machine.run([RAID0.stop, RETURN_DISKS, assembleFrom(RAID0.disks.slice(0, 1))].join("\n"));

  // udev may have put the RAID1's disk back already. The array resynchronizes once it is written to.
  await machine.run(`
    grep -q "^${RAID1.name} .* $(basename $(realpath ${RAID1.disks[1]}))\\[" /proc/mdstat ||
      mdadm ${RAID1.path} --add ${RAID1.disks[1]}
    ${RAID1.write}`);
}

async function assertArraysBroken(machine) {
  assert.match(await machine.run(RAID1.detail), /State : .*degraded/);
  assert.match(await machine.run(RAID0.detail), /State : .*FAILED/);
  assert.match(await machine.run(RAID5.detail), /State : inactive/);
  for (const btrfs of [BTRFS_DATA, BTRFS_BACKUP]) assert.match(await machine.run(btrfs.detail), /MISSING/);
}

/** Silence proves nothing unless the series are there. */
async function assertHealthy(broker) {
  const counts = {
    "strobe_hardware_up == 1": 1,
    strobe_drive_state: NVME_DRIVES.length + SATA_DISKS.length + 1,
    "smartctl_device_smart_status == 1": NVME_DRIVES.length + SATA_DISKS.length + 1,
    'ipmi_fan_speed_state{name="FAN1"} == 0': 1,
    'ipmi_temperature_state{name="CPU1 Temp"} == 0': 1,
    // The empty fan bay and the intrusion switch.
    "ipmi_sensor_state == 2": 2,
    'node_md_state{state="inactive"} == 1': 1,
  };
  for (const [expression, count] of Object.entries(counts)) {
    const found = await lines(broker, expression);
    assert.equal(found.length, count, `${expression} has ${found.length} series, not ${count}: ${found}`);
  }
}
