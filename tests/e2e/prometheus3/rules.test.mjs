// The rule lists of Prometheus' and Loki's APIs, and the commands that change alerting without a file.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { programPath, startBroker, stopAll, temporaryDir, until } from "./support/servers.mjs";

const GRAFANA = { "user-agent": "Grafana/12.0.0" };
const GROUPS = [
  { name: "metrics", rules: [{ alert: "ShopIdle", expr: "orders == 0" }] },
  { name: "logs", rules: [{ alert: "ShopPanic", expr: 'count_over_time({service_name="shop"} |= "panic" [5m]) > 0' }] },
];

let strobe;
before(async () => {
  // These arguments replace the usual ones, which turn the default rules off.
  strobe = await startBroker([], { args: ["--no-agent"], rules: { groups: GROUPS } });
  await untilLoaded("ShopIdle");
});
after(stopAll);

// Grafana has two data sources for Strobe, and must not list LogQL rules under both.
test("Grafana finds each rule once, and other clients find all in Prometheus' list", async () => {
  const shopRules = async (prefix, headers) =>
    (await ruleNames(prefix, headers)).filter((name) => name.startsWith("Shop")).sort();
  assert.deepEqual(await shopRules("", GRAFANA), ["ShopIdle"]);
  assert.deepEqual(await shopRules("/prometheus", GRAFANA), ["ShopPanic"]);
  assert.deepEqual(await shopRules(""), ["ShopIdle", "ShopPanic"]);
});

// The collector fails when D-Bus dies, which says nothing about the service.
test("a stopped service alerts until it runs, also while its collector fails", () => {
  const series = {
    'up{instance="a"}': "1x12",
    'node_scrape_collector_success{instance="a",collector="systemd"}': "1 1 0x9 1",
    'node_systemd_units{instance="a",state="active"}': "9 8 stale _x9 9",
    'node_systemd_unit_state{instance="a",name="nginx.service",state="active"}': "1 0 stale _x9 1",
  };
  const firing = [{ exp_labels: { instance: "a" } }];
  const expected = { "0m": [], "1m": firing, "10m": firing, "12m": [] };
  const story = {
    interval: "1m",
    input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
    alert_rule_test: Object.entries(expected).map(([time, alerts]) => ({
      eval_time: time,
      alertname: "Nginx",
      exp_alerts: alerts,
    })),
  };

  const dir = temporaryDir();
  const rules = [{ alert: "Nginx", stopped: { service: "nginx", hosts: ["a"] } }];
  writeFileSync(`${dir}/rules.yml`, JSON.stringify({ groups: [{ name: "services", rules }] }));
  writeFileSync(`${dir}/test.yml`, JSON.stringify({ rule_files: ["rules.yml"], tests: [story] }));
  assert.doesNotThrow(() => execFileSync(programPath("strobe"), ["rules", "test", `${dir}/test.yml`]));
});

test("added rules, adjusted default rules and recurring silences survive a crash", async () => {
  const run = (line, ...words) => strobe.command(...line.split(" "), ...words);
  await run("rules add DiskHigh --watch filesystem --above 80 --except web-1 --force");
  await run("rules disable ClockOff");
  await run("rules disable SwapStorm --host web-1");
  await run("rules set DiskFull --threshold 7");
  await run("silence add --zone Asia/Tokyo --comment backups --repeat", "sun 22:00-06:00");

  await strobe.kill("SIGKILL");
  await strobe.restart();
  await untilLoaded("DiskHigh");
  assert.match(await run("rules show DiskHigh.yml"), /instance!="web-1"/);
  assert.ok(!(await ruleNames()).includes("ClockOff"));

  const defaults = Object.fromEntries((await strobe.get("rules/defaults")).rules.map((rule) => [rule.name, rule]));
  assert.deepEqual(defaults.SwapStorm.except_hosts, ["web-1"]);
  assert.equal(defaults.DiskFull.threshold.value, 7);
  assert.match(await run("silence export"), /--repeat='sun 22:00-06:00' --zone='Asia\/Tokyo'/);
});

function untilLoaded(name) {
  return until(`${name} is loaded`, async () => (await ruleNames()).includes(name));
}

async function ruleNames(prefix = "", headers = {}) {
  const response = await fetch(`${strobe.url}${prefix}/api/v1/rules`, { headers: { connection: "close", ...headers } });
  const { data } = await response.json();
  return (data?.groups ?? []).flatMap((group) => group.rules.map((rule) => rule.name));
}
