// The fleet table, the host's charts (live and from history) and the rule form give one value for each quantity.
//
// They did not: a bond was added to its links, and the form counted reserved blocks as used and I/O wait as busy.
// The host here has all that makes definitions differ. Its agent scrapes it from this file. Build the program first.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import WebSocket from "ws";
import { launch, visitPage } from "./browser-kit.mjs";
import { load } from "./load.mjs";
import { temporaryDir } from "./process-kit.mjs";
import { startStrobe, until, WAIT_LIMIT_MS } from "./strobe-kit.mjs";

const [{ PRESETS }, quantities, charts, terms] = await Promise.all(
  ["pages/alerts/editor/presets", "api/quantities", "pages/host/chart-specs", "pages/host/terms"].map(load),
);
const MIB = 2 ** 20;
const GIB = 2 ** 30;

/** The MiB/s of each link, and the files of /sys. The host's traffic is 2 MiB/s each time. */
const HOSTS = {
  "whose kernel says what its devices are": {
    links: { lo: 9, left: 1, right: 1, eth0: 2, eth1: 2 },
    sysfs: ["net/left/device", "net/right/device", "net/eth0/lower_left", "net/eth1/lower_eth0"].concat([
      "block/sda/device",
      "block/sdb/device",
      "block/cache0/slaves/sda",
    ]),
    moreDisks: { cache0: 6 },
  },
  "of which only names are known": { links: { lo: 9, eno1: 1, eno2: 1, bond0: 2, "bond0.5": 2, br0: 2, veth1: 1 } },
  "whose only link is a veth": { links: { lo: 9, veth7: 2 } },
};

/** The value of each preset, and where else it is shown. */
const QUANTITIES = {
  "File system used, %": { is: 25, row: "fs", scale: 0.01, chart: ["filesystems", "/"] },
  "Inodes used, %": { is: 10 },
  "Memory used, %": { is: 50, row: "mem", scale: 0.01, chart: ["memory", "Used"], chartScale: 0.08 * GIB },
  "Swap used, %": { is: 25, row: "swap", scale: 0.01, chart: ["swap", "Used"], chartScale: 0.04 * GIB },
  "CPU busy, %": { is: 30, row: "cpu", scale: 0.01, chart: ["cores", "Core 0"] },
  "Disk busy, %": { is: 40, row: "disk_busy", scale: 0.01, chart: ["disk-busy", "sda"] },
  "Disk reads, MiB/s": { is: 6, scale: MIB, chart: ["disk-throughput", "Total read"] },
  "Disk writes, MiB/s": { is: 6, scale: MIB, chart: ["disk-throughput", "Total written"] },
  "Network in, MiB/s": { is: 2, row: "rx", scale: MIB, chart: ["network", "Total in"] },
  "Network out, MiB/s": { is: 2, row: "tx", scale: MIB, chart: ["network", "Total out"] },
};

function exposition({ links, moreDisks }, seconds) {
  const lines = [];
  const gauge = (name, labels, value) => lines.push(`# TYPE node_${name} gauge`, `node_${name}{${labels}} ${value}`);
  const counter = (name, labels, rate) =>
    lines.push(`# TYPE node_${name} counter`, `node_${name}{${labels}} ${rate * seconds}`);

  for (const [mode, share] of Object.entries({ user: 0.2, steal: 0.1, iowait: 0.4, idle: 0.3 }))
    counter("cpu_seconds_total", `cpu="0",mode="${mode}"`, share);
  // Most of what is cached is shared memory, which is not available.
  const memory = { MemTotal: 8, MemFree: 1, Cached: 6, MemAvailable: 4, SwapTotal: 4, SwapFree: 3 };
  for (const [name, gib] of Object.entries(memory)) gauge(`memory_${name}_bytes`, "", gib * GIB);
  const filesystems = {
    'mountpoint="/",fstype="ext4"': { size_bytes: 1000, free_bytes: 910, avail_bytes: 270, files: 100, files_free: 90 },
    'mountpoint="/run",fstype="tmpfs"': { size_bytes: 10, free_bytes: 0, avail_bytes: 0, files: 10, files_free: 0 },
  };
  for (const [labels, values] of Object.entries(filesystems))
    for (const [name, value] of Object.entries(values)) gauge(`filesystem_${name}`, labels, value);

  for (const [device, mib] of Object.entries(links))
    for (const way of ["receive", "transmit"]) counter(`network_${way}_bytes_total`, `device="${device}"`, mib * MIB);
  for (const [device, mib] of Object.entries({ sda: 3, sdb: 3, sda1: 3, md0: 6, "dm-0": 6, loop0: 5, ...moreDisks })) {
    for (const way of ["read", "written"]) counter(`disk_${way}_bytes_total`, `device="${device}"`, mib * MIB);
    counter("disk_io_time_seconds_total", `device="${device}"`, device === "loop0" ? 0.9 : 0.4);
  }
  return `${[...new Set(lines)].join("\n")}\n`;
}

async function startHost(t, host) {
  const exporter = createServer((_, response) => response.end(exposition(host, performance.now() / 1000)));
  await once(exporter.listen(0, "127.0.0.1"), "listening");
  t.after(() => exporter.close().closeAllConnections());

  const tree = temporaryDir();
  for (const path of (host.sysfs ?? []).map((it) => join(tree, "class", it))) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, "");
  }

  const settings = {
    instance: "web-1",
    procfs: tree,
    sysfs: tree,
    "intervals.netclass": "2s",
    "intervals.device_mapper": "2s",
    "scrape.node": `http://127.0.0.1:${exporter.address().port}/metrics interval=1s job=node instance=web-1`,
  };
  const args = Object.entries(settings).flatMap(([name, value]) => ["--set", `agent.${name}=${value}`]);
  const strobe = await startStrobe({ args: ["--default-rules", "false", ...args] });
  t.after(strobe.stop);
  return strobe;
}

/** Rates wobble with the moment of each scrape, so `read` is repeated until it is near. Wrong ones are far off. */
async function reaches(what, wanted, read) {
  let last;
  await until(what, async () => {
    last = await read();
    return Math.abs(Math.abs(last) / wanted - 1) < 0.05;
  }).catch((error) => assert.fail(`${what} is ${last}, not ${wanted} (${error.message})`));
}

/** Returns the host's row of the fleet table, which is kept up to date. */
async function fleetRow(t, strobe) {
  const row = {};
  const socket = new WebSocket(`${strobe.url.replace("http", "ws")}/live`);
  t.after(() => socket.terminate());
  socket.on("message", (text) => Object.assign(row, JSON.parse(text).hosts?.[0]));
  await once(socket, "open");
  socket.send(JSON.stringify({ watch: { fleet: true } }));
  await until("the host is listed", () => row.id);
  return row;
}

async function ruleValue(strobe, name) {
  const metric = Object.keys(PRESETS).find((expression) => PRESETS[expression] === name);
  const rule = { alert: "A", threshold: { metric, where: { instance: "web-1" }, above: 0 } };
  const { expression } = await strobe.postJson("rules/compile", { rule });

  // The host is younger than a minute.
  const query = new URLSearchParams({ query: `max(${expression.replaceAll("[1m]", "[5s]")})` });
  const { data } = await (await fetch(`${strobe.url}/api/v1/query?${query}`)).json();
  return Number(data.result[0]?.value[1]);
}

async function historyValue(strobe, host, [id, line]) {
  const chart = charts.GROUPS.flatMap((group) => group.charts).find((it) => it.id === id);
  const wish = { host, range_ms: 30_000, pixels: 100, terms: chart.terms.map(terms.historyTerm) };
  const { data } = await strobe.postJson("history", wish);
  return terms.assemble(chart.terms, data.terms, data, chart.finish).lines.get(line)?.at(-1);
}

async function legendValue(page, [id, line]) {
  // A chart is drawn only while it is in view. Playwright's own scrolling fails if the page replaces the chart meanwhile.
  await page.locator(`#chart-${id}`).evaluate((chart) => chart.scrollIntoView());
  const entries = await page.locator(`#chart-${id} .legend li`).allTextContents();
  const [, number, unit] =
    /([\d.]+) (\S+?)(\/s)?$/.exec(entries.find((it) => it.startsWith(line))?.slice(line.length)) ?? [];
  return number * { "%": 0.01, MiB: MIB, GiB: GIB }[unit];
}

let kit;

before(async () => {
  kit = await launch();
});
after(() => kit?.close());

for (const [name, host] of Object.entries(HOSTS))
  test(`pages and rules agree on a host ${name}`, async (t) => {
    const strobe = await startHost(t, host);
    const row = await fleetRow(t, strobe);

    // The page is opened first, so that the ends of its lines come from live rows.
    const compare = async (page) => {
      for (const [what, { is, row: field, scale, chart, chartScale = scale }] of Object.entries(QUANTITIES)) {
        await reaches(`${what} in a rule`, is, () => ruleValue(strobe, what));
        if (field) await reaches(`${what} in the fleet table`, is * scale, () => row[field]);
        if (!chart) continue;
        await reaches(`${what} in the history`, is * chartScale, () => historyValue(strobe, row.id, chart));
        await reaches(`${what} in the chart`, is * chartScale, () => legendValue(page, chart));
      }
    };
    await visitPage(kit.browser, `#/host/${row.id}?range=5m`, compare, { at: strobe.url });
  });

test("the pages and the broker have the same filters of devices", () => {
  const rust = readFileSync(new URL("../../../broker/hosts/src/devices.rs", import.meta.url), "utf8");
  const found = rust.replaceAll(/\\\n\s*/g, "").matchAll(/is_negated: (true|false),\s+"(.*)"/g);
  const { LINKS, DISKS, FILESYSTEMS_SHOWN } = quantities;
  assert.deepEqual(
    [...found].map(([, not, pattern]) => `${not} ${pattern}`),
    [...LINKS.filters, ...DISKS.filters, FILESYSTEMS_SHOWN].map(({ not, pattern }) => `${not} ${pattern}`),
  );
});

test("a rule with a former preset runs as it is written, is pointed out, and is corrected by saving it", async (t) => {
  const strobe = await startStrobe({ args: ["--no-agent", "--default-rules", "false"] });
  t.after(strobe.stop);
  const metric = "100 * (1 - node_filesystem_avail_bytes / node_filesystem_size_bytes)";
  const { yaml } = await strobe.postJson("rules/compile", {
    rule: { alert: "Full", threshold: { metric, above: 70 } },
  });
  await strobe.postJson("rules/save", { name: "Full.yml", yaml, create: true });
  const expression = async () => (await strobe.get("rules")).groups[0].rules[0].expression;

  const correct = async (page) => {
    page.setDefaultTimeout(WAIT_LIMIT_MS);
    await page.getByText("counts reserved blocks as used").waitFor();
    assert.equal(await expression(), `(${metric}) > 70`);

    await page.getByRole("button", { name: "Full" }).click();
    await page.getByRole("link", { name: "Edit", exact: true }).click();
    await page.getByText("The form has corrected that").waitFor();
    await page.getByRole("button", { name: "Save rule" }).click();

    // The rehearsal finds no data, which may be asked about.
    const anyway = page.getByRole("button", { name: "Save anyway" });
    await until("it is saved", async () => {
      if (await anyway.isVisible()) await anyway.click();
      return /node_filesystem_free_bytes.* > 70$/.test(await expression());
    });
  };
  await visitPage(kit.browser, "#/alerts/rules", correct, { at: strobe.url });
});
