// One drive hangs while another sleeps. Then the helper itself hangs.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../viz/web/test/process-kit.mjs";
import { firing } from "../../drills/support/timeline.mjs";
import { result, values } from "../../prometheus3/support/client.mjs";
import { ALERT_S, bootHost, GUEST, startStrobe, untilStored } from "../support/host.mjs";
import { addSasDisks, hangSasDisk, stopSasDisk } from "../support/sas.mjs";
import { READING_COMMANDS, START_TRACE, tracedCommands } from "../support/trace.mjs";

/** The report counts as old after 3 minutes, and the rule waits for 10 more. */
const NOT_WATCHED_S = 15 * 60;
/** The helper reads every 60 s and the agent every 15 s. The rest is for a loaded machine. */
const READING_S = 100;

/** @type {import("../../drills/table.mjs").Row} */
export const HANGS_ROW = {
  name: "hangs",
  setups: ["qemu"],
  minutes: 25,
  async run(installation, step, check) {
    const [broker] = installation.brokers;
    const machine = await bootHost(installation);

    // The hanging disk is read before the other two.
    const [hanging, sleeping] = await addSasDisks(machine, 3);
    await machine.run(`${stopSasDisk(sleeping)}\n${START_TRACE}`);
    await startStrobe(installation, machine);
    await untilStored(broker, `smartctl_device_smart_status{device="${hanging.name}"}`);

    const hangs = step("a drive hangs", () => machine.run(hangSasDisk(hanging)), {
      expect: [firing("DiskFailing", ALERT_S, { ...GUEST, device: hanging.name })],
    });
    await sleep(READING_S * 1000);
    await check("new readings arrive meanwhile", () => assertReadingsArrive(broker, machine));
    await hangs;
    await check("the other drives are still read", () => assertOthersRead(broker, hanging));
    await check("the sleeping disk is not woken", () => assertAsleep(broker, machine, sleeping));
    await check("only commands that read were sent", () => assertOnlyReads(machine));

    // DiskFailing must not resolve for lack of news.
    const signalHelper = (signal) => machine.run(`systemctl kill --signal=${signal} strobe-hardware`);
    await step("the helper gets SIGSTOP", () => signalHelper("STOP"), {
      expect: [firing("HardwareNotWatched", NOT_WATCHED_S, { ...GUEST, cause: "helper" })],
    });

    // The alert keeps firing for 5 minutes.
    await step("it continues", () => signalHelper("CONT"));
    await check("it reports again", () => untilStored(broker, "strobe_hardware_up == 1"));
  },
};

/** Changes a sensor, which takes the same way to the broker as the drives' values do. */
async function assertReadingsArrive(broker, machine) {
  const delays = [];
  for (const celsius of [50, 55]) {
    machine.bmc.set("CPU1 Temp", celsius);
    const startMs = Date.now();
    const hasArrived = async () => (await values(broker, 'ipmi_temperature_celsius{name="CPU1 Temp"}'))[0] === celsius;
    await until(`${celsius} °C has arrived`, hasArrived, { timeoutMs: READING_S * 1000, intervalMsMax: 2000 });
    delays.push(`${Math.round((Date.now() - startMs) / 1000)} s`);
  }
  return `after ${delays.join(" and ")}`;
}

/** The helper reports a temperature only while it is recent, so it would have a gap if its drive had to wait. */
async function assertOthersRead(broker, hanging) {
  const temperatures = `smartctl_device_temperature{temperature_type="current", device!="${hanging.name}"}`;
  const steps = await result(broker, `count_over_time(${temperatures}[4m:15s]) >= 16`);
  const devices = steps.map(({ metric }) => metric.device).sort();
  assert.ok(devices.length >= 3, `the 2 NVMe drives and a SAS disk must have no gap, but only these do: ${devices}`);
  return devices.join(" ");
}

async function assertAsleep(broker, machine, disk) {
  const states = await result(broker, `strobe_drive_state{device="${disk.name}"}`);
  assert.deepEqual(
    states.map(({ metric }) => metric.state),
    ["asleep"],
  );

  // Any other command may start a real disk, although scsi_debug's would stay stopped.
  const commands = (await tracedCommands(machine)).filter(({ address }) => address === disk.address);
  const names = [...new Set(commands.map(({ name }) => name))].sort();
  assert.deepEqual(names, ["REQUEST SENSE", "TEST UNIT READY"]);
}

async function assertOnlyReads(machine) {
  const names = [...new Set((await tracedCommands(machine)).map(({ name }) => name))].sort();
  const others = names.filter((name) => !READING_COMMANDS.includes(name));
  assert.deepEqual(others, []);
  for (const name of ["LOG SENSE", "SMART READ DATA", "nvme_admin_get_log_page"]) {
    assert.ok(names.includes(name), `the trace lacks ${name}`);
  }
  return names.join(", ");
}
