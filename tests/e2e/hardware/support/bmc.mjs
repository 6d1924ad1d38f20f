// A BMC: OpenIPMI's ipmi_sim, which QEMU connects to the guest's KCS interface.
// Unlike QEMU's own simulator, it compares readings with thresholds, and it can be made to hang.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { freeAddress } from "../../../../viz/web/test/process-kit.mjs";
import { startEmulator } from "./emulators.mjs";
import { recordOf, SENSORS, THRESHOLD } from "./sensors.mjs";

const ADDRESS = "0x20";
const DISCRETE_BITS = 15;

export class Bmc {
  #program;

  static async start(dir) {
    const [host, port] = (await freeAddress("tcp")).split(":");
    const config = ['name "bmc"', `set_working_mc ${ADDRESS}`, `serial 15 ${host} ${port} codec VM`, "startnow false"];
    const commands = [
      `mc_setbmc ${ADDRESS}`,
      `mc_add ${ADDRESS} 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02`,
      `sel_enable ${ADDRESS} 1000 0x0a`,
      ...SENSORS.flatMap(commandsToAdd),
      `mc_enable ${ADDRESS}`,
    ];
    writeFileSync(join(dir, "bmc.conf"), `${config.join("\n")}\n`);
    writeFileSync(join(dir, "bmc.emu"), `${commands.join("\n")}\n`);

    const args = ["--config-file=bmc.conf", "--command-file=bmc.emu", `--state-dir=${dir}`, "--nopersist"];
    const program = startEmulator("ipmi_sim", args, { cwd: dir, stdin: "pipe" });
    await program.waitUntil("the BMC shows its prompt", () => program.output().includes(">"));
    return new Bmc(program, `socket,id=bmc,host=${host},port=${port},reconnect=1`);
  }

  constructor(program, chardev) {
    this.#program = program;
    this.qemuArgs = [
      ...["-chardev", chardev],
      ...["-device", "ipmi-bmc-extern,id=bmc,chardev=bmc"],
      ...["-device", "isa-ipmi-kcs,bmc=bmc"],
    ];
  }

  /** Sets a threshold sensor's raw reading, or a discrete sensor's list of bits. */
  set(name, reading) {
    const sensor = SENSORS.find((candidate) => candidate.name === name);
    assert.ok(sensor, `no sensor is named ${name}`);
    this.#program.child.stdin.write(`${commandsToSet(sensor, reading).join("\n")}\n`);
  }

  /** Gives all sensors their healthy readings. */
  repair() {
    const commands = SENSORS.flatMap((sensor) => commandsToSet(sensor, sensor.raw ?? sensor.bits));
    this.#program.child.stdin.write(`${commands.join("\n")}\n`);
  }

  pause() {
    this.#program.child.kill("SIGSTOP");
  }

  resume() {
    this.#program.child.kill("SIGCONT");
  }
}

const idOf = (sensor) => `${ADDRESS} 0 ${sensor.number}`;

function commandsToAdd(sensor) {
  const reading = sensor.raw ?? sensor.bits;
  const scanning = reading === undefined ? "no-scanning" : "scanning";
  const noEvents = Array(4).fill("0".repeat(DISCRETE_BITS)).join(" ");
  return [
    `main_sdr_add ${ADDRESS} ${recordOf(sensor).join(" ")}`,
    `sensor_add ${idOf(sensor)} ${sensor.type} ${sensor.kind}`,
    `sensor_set_event_support ${idOf(sensor)} enable ${scanning} per-state ${noEvents}`,
    ...(sensor.kind === THRESHOLD ? [commandForThresholds(sensor)] : []),
    ...commandsToSet(sensor, reading),
  ];
}

function commandForThresholds(sensor) {
  const { lower, upper } = sensor;
  const enabled = (upper ? "111" : "000") + (lower ? "111" : "000");
  const values = [...(lower ?? [0, 0, 0]), ...(upper ?? [0, 0, 0])].reverse();
  return `sensor_set_threshold ${idOf(sensor)} settable ${enabled} ${values.join(" ")}`;
}

function commandsToSet(sensor, reading) {
  if (sensor.kind === THRESHOLD) return [`sensor_set_value ${idOf(sensor)} ${reading ?? 0} 0`];

  const setBit = (_, bit) => `sensor_set_bit ${idOf(sensor)} ${bit} ${reading.includes(bit) ? 1 : 0} 0`;
  return Array.from({ length: DISCRETE_BITS }, setBit);
}
