// External programs as processors and outputs.

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { afterEach, test } from "node:test";
import { fileURLToPath } from "node:url";
import {
  aggregatorFlag,
  doctor,
  fileWith,
  lines,
  ownMetric,
  sequence,
  startBroker,
  stopAll,
  untilEqual,
  writeLines,
} from "./support.mjs";

afterEach(stopAll);

const EXAMPLE = fileURLToPath(new URL("../../../packaging/config/fahrenheit.py", import.meta.url));

test("a processor's lines are stored, and reach no processor again", async () => {
  const strobe = await startBroker([
    aggregatorFlag({
      plugins: [
        { name: "f", type: "processor", command: ["python3", EXAMPLE], match: '{__name__=~".+_celsius"}' },
        { name: "copy", type: "processor", command: ["cat"] },
      ],
    }),
  ]);
  await writeLines(strobe, ["air,room=a\\ b celsius=100"]);
  await untilEqual(
    () => lines(strobe, '{room="a b"}', {}, ["room"]),
    ["air_celsius{strobe_processor=copy} 100", "air_celsius{} 100", "air_fahrenheit{strobe_processor=f} 212"],
  );
});

test("programs that exit, hang or are missing hold up nothing, and end with the broker", async () => {
  const [out, pid] = [fileWith(""), fileWith("")];
  const shell = (name, script, match) => ({
    name,
    type: "output",
    command: ["sh", "-c", script],
    match,
    restart_delay: "100ms",
  });
  const strobe = await startBroker([
    aggregatorFlag({
      plugins: [
        shell("once", `head -1 >>${out}; echo done$STROBE_PROMQL. >&2`, "one_v"),
        shell("deaf", `echo $$ >${pid}; exec sleep 120`),
        { name: "absent", type: "output", command: ["./absent"] },
      ],
    }),
  ]);
  await writeLines(
    strobe,
    sequence(10_000, (at) => `many,at=${at} v=1`),
  );
  for (const round of [1, 2]) {
    await writeLines(strobe, [`one v=${round}`]);
    await untilEqual(() => ownMetric(strobe, 'output_failures_total{output="plugin/once"}'), round);
  }
  assert.match(readFileSync(out, "utf8"), /^one_v value=1.0 \d{19}\none_v value=2.0 \d{19}\n$/);
  assert.match(strobe.output(), /plug-in once: done\./);
  assert.match(await doctor(strobe), /cannot run .\/absent/);

  await strobe.kill("SIGTERM");
  assert.ok(!existsSync(`/proc/${Number(readFileSync(pid, "utf8"))}`));
});
