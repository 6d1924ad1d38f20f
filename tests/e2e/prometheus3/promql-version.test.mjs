// `--promql` chooses the version in a broker and in rule tests. The default is 2.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, test } from "node:test";
import { instant, query, values } from "./support/client.mjs";
import { minute, sequence } from "./support/float-data.mjs";
import { write } from "./support/remote-write.mjs";
import { Program, programPath, prometheusPath, startBroker, stopAll, temporaryDir } from "./support/servers.mjs";

// The sample at the start of the window counts only in version 2.
const EDGE_QUERY = "count_over_time(level[2m])";

afterEach(stopAll);

for (const { name, flags, version, count } of [
  { name: "by default", flags: [], version: 2, count: 3 },
  { name: "with --promql 3", flags: ["--promql", "3"], version: 3, count: 2 },
]) {
  test(`a broker has version ${version} ${name}`, async () => {
    const strobe = await startBroker(flags, { env: {} });
    await write(strobe, [{ labels: { __name__: "level" }, samples: sequence(3, (at) => [minute(at), at]) }]);

    const when = instant(minute(2));
    assert.deepEqual(await values(strobe, EDGE_QUERY, when), [count]);
    assert.deepEqual(await values(strobe, "limitk(1, count_over_time(level[2 * 60]))", when), [count]);
    assert.equal("infos" in (await query(strobe, "rate(level[5m])", when)), version === 3);
    const build = await (await fetch(`${strobe.url}/api/v1/status/buildinfo`)).json();
    assert.equal(Number.parseInt(build.data.version, 10), version);
  });

  test(`rule tests agree with promtool ${version} ${name}`, async () => {
    for (const expected of [2, 3]) {
      const file = writeRuleTest(expected);
      const theirs = new Program(prometheusPath("promtool", version), ["test", "rules", file]);
      const ours = new Program(programPath("strobe"), ["rules", "test", ...flags, file]);
      for (const { code, output } of [await theirs.ended, await ours.ended]) {
        assert.equal(code, expected === count ? 0 : 1, output);
      }
    }
  });
}

function writeRuleTest(value) {
  const dir = temporaryDir();
  const groups = [{ name: "edges", rules: [{ record: "level:count", expr: EDGE_QUERY }] }];
  const checks = [EDGE_QUERY, "sum(level:count)"].map((expr) => ({
    expr,
    eval_time: "3m",
    exp_samples: [{ labels: "{}", value }],
  }));
  const tests = [{ interval: "1m", input_series: [{ series: "level", values: "0+1x5" }], promql_expr_test: checks }];
  writeFileSync(join(dir, "rules.yml"), JSON.stringify({ groups }));
  writeFileSync(join(dir, "test.yml"), JSON.stringify({ rule_files: ["rules.yml"], tests }));
  return join(dir, "test.yml");
}
