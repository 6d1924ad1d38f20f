// What the pages say about hardware and about ZFS' cache, without a browser. diagnosis/hardware.mjs runs the queries.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import test from "node:test";
import { load } from "./load.mjs";

const [{ buildReport }, { hostFinder }, { FAULT_CHECKS, selectorFor }, { GROUPS }, { assemble }] = await Promise.all(
  ["hardware/report", "hardware/exporters", "hardware/faults", "chart-specs", "terms"].map((name) =>
    load(`pages/host/${name}`),
  ),
);

/** `series` are triples of name, labels and value. */
function reportOf(series) {
  const read = (metric) =>
    series.filter(([name]) => name === metric).map(([, labels, value = 1]) => ({ labels, value }));
  const { groups, gaps } = buildReport({ read, faults: [], atMs: 0, hasAgent: true });
  return {
    statuses: groups.flatMap(({ parts }) => parts.map(({ status }) => status)),
    gaps: gaps.map(({ text, command }) => command ?? text).join(),
  };
}

test("a drive is healthy only while it is being read", () => {
  const statusOf = (state, up) =>
    reportOf([
      ["strobe_hardware_up", {}, up],
      ["strobe_drive_state", { device: "sda", state }],
      ["smartctl_device_smart_status", { device: "sda" }],
    ]).statuses[0];
  assert.equal(statusOf("read", 1), "healthy");
  assert.equal(statusOf("read", 0), "healthy when last read");
  assert.equal(statusOf("asleep", 1), "asleep");
  assert.equal(statusOf("error", 1), "unreadable");
});

test("the helper is suggested only for physical drives that nothing reports on", () => {
  const disk = ["node_disk_info", { device: "sda" }];
  const guest = ["node_dmi_info", { system_vendor: "QEMU" }];
  const nvme = (model) => ["node_nvme_info", { device: "nvme0", model }];
  assert.match(reportOf([disk]).gaps, /^systemctl enable --now strobe-hardware$/);
  assert.match(reportOf([guest, nvme("Samsung SSD 980")]).gaps, /systemctl enable/);
  assert.deepEqual(reportOf([guest, disk, nvme("Amazon Elastic Block Store")]), { statuses: [], gaps: "" });
  assert.equal(reportOf([disk, ["smartctl_device", { device: "sda" }]]).gaps, "");
  assert.match(reportOf([["strobe_hardware_exporter", { exporter: "smartctl" }]]).gaps, /--drives on/);
});

test("an exporter belongs to the host of its name, or to the agent that scrapes it on loopback", () => {
  const hostOf = hostFinder(["db-1", "web.east:9100", "10.0.0.1:9100"]);
  const expected = {
    "db-1.example.com:9633": "db-1",
    "web:9633": "web.east:9100",
    "web.west:9633": undefined,
    "10.0.0.1:9633": "10.0.0.1:9100",
    "10.0.0.2:9633": undefined,
    "127.0.0.1:9633": "scraper",
  };
  for (const [instance, host] of Object.entries(expected))
    assert.equal(hostOf({ instance, agent_host: "scraper" }), host, instance);
});

test("ZFS' cache counts as cache between its samples too", () => {
  const { terms, finish } = GROUPS.flatMap(({ charts }) => charts).find(({ id }) => id === "memory");
  const values = { total: [128, 128, 128], available: [8, 8, 8], arc: [null, 100, null], "arc-min": [null, 4, null] };
  const answer = terms.map(({ key }) => ({ "": values[key] ?? [] }));
  assert.deepEqual(assemble(terms, answer, { from: 0, step: 1000, count: 3 }, finish).lines.get("Used"), [24, 24, 24]);
});

test("the checks of faults use the names and the exceptions of the default rules", () => {
  const rules = readFileSync(new URL("../../../crates/rules/src/default_rules/default.yml", import.meta.url), "utf8");
  for (const { alertName, query } of FAULT_CHECKS) {
    const wanted = alertName ? [`alert: ${alertName}\n`] : (query(selectorFor([])).match(/\w*name[=!]~"[^"]+"/g) ?? []);
    for (const text of wanted) assert.ok(rules.includes(text), text);
  }
});
