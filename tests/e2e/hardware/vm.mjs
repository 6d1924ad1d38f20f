// The drills' machine, for debugging. It has no network. Files in DIR/share are in the guest's /share.
//
//   node tests/e2e/hardware/vm.mjs boot DIR                   Runs the machine until this process is ended
//   node tests/e2e/hardware/vm.mjs run DIR SCRIPT             Runs a bash script in it, up to the first error
//   node tests/e2e/hardware/vm.mjs qmp DIR COMMAND [JSON]     Sends a command to QEMU
//   node tests/e2e/hardware/vm.mjs bmc DIR SENSOR READING     Sets a raw reading such as 3, or bits such as [0,1]
//   node tests/e2e/hardware/vm.mjs bmc DIR repair|pause|resume

import { mkdirSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join, resolve } from "node:path";
import { json } from "node:stream/consumers";
import { Machine } from "./support/machine.mjs";

const [verb, path, ...words] = process.argv.slice(2);
const VERBS = { boot, run, qmp, bmc };
if (!(verb in VERBS) || !path) throw new Error("usage: vm.mjs boot|run|qmp|bmc DIR ...");
await VERBS[verb](resolve(path));

async function boot(dir) {
  mkdirSync(dir, { recursive: true });
  for (const name of ["commands.sock", "bmc.sock"]) rmSync(join(dir, name), { force: true });
  const machine = await Machine.boot(dir);

  createServer(async (socket) => {
    try {
      const [name, reading] = await json(socket);
      if (reading === undefined) machine.bmc[name]();
      else machine.bmc.set(name, JSON.parse(reading));
    } catch (error) {
      console.error(error.message);
    }
  }).listen(join(dir, "bmc.sock"));
  console.log(`The machine is ready. To end it: kill ${process.pid}`);
}

async function run(dir) {
  const { code, output } = await new Machine(dir).tryRun(words.join(" "));
  process.stdout.write(output);
  process.exitCode = code;
}

async function qmp(dir) {
  console.log(await new Machine(dir).qmp(words[0], JSON.parse(words[1] ?? "{}")));
}

function bmc(dir) {
  connect(join(dir, "bmc.sock")).end(JSON.stringify(words));
}
