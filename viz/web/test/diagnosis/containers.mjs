// Which container of the fleet is throttled.

import assert from "node:assert/strict";
import test from "node:test";
import {
  assertShows,
  button,
  checkLayouts,
  expectFirstRows,
  HOST,
  link,
  MIB,
  promql,
  readTable,
  visit,
  writeContainers,
} from "./kit.mjs";

test("the fleet's containers have their limits and throttling, and lead to their charts and their host", async () => {
  await writeContainers();
  const act = async (page) => {
    await link(page, "Containers").click();
    const table = page.getByRole("table", { name: "Containers" });
    await expectFirstRows(table, ["db", "api"]);
    await button(table, "Throttled").click();
    await expectFirstRows(table, ["api"]);

    // The samples end before now, so the rates are compared where they fill the window.
    const [api] = await readTable(table);
    const rateOf = (name) => `rate(container_cpu_${name}_total{name="api"}[1m] offset 5m)`;
    assertShows(api.CPU, await promql(rateOf("usage_seconds")), 0.01);
    assertShows(api.Throttled, await promql(`${rateOf("cfs_throttled_periods")} / ${rateOf("cfs_periods")}`));
    assert.match(api.CPU, / of 50 %$/);
    assert.deepEqual([api.Host, api.Memory], [HOST, "300 MiB of 512 MiB"]);
    assert.equal(await promql('container_memory_working_set_bytes{name="api"}'), 300 * MIB);

    await button(table, "api").click();
    await table.locator(".legend", { hasText: /Limit\s*50\.0 %Throttled\s*40\.0 %/ }).waitFor();
    await checkLayouts(page, "containers", ".usage-details canvas");

    // The link has only the host's name, which turns out to be an agent's.
    await link(table.locator(".usage-details"), HOST).click();
    await page.waitForURL(/#\/host\/(?!instance)/);
    await expectFirstRows(page.getByRole("table", { name: "Containers" }), ["api"]);
  };
  await visit("#/", act, { axe: true });
});

test("on a phone, a container has its host under its name, and lost hosts are named", async () => {
  await writeContainers();
  const lost = [{ id: "1", instance: "db-9", state: "lost" }];
  const prepare = (page) => page.route("**/api/strobe/v1/hosts", (route) => route.fulfill({ json: lost }));
  const act = async (page) => {
    await link(page.getByRole("rowheader", { name: "api" }), HOST).waitFor();
    await page.getByText(/^The containers of \d lost hosts? are old or missing: db-9/).waitFor();
    await link(page, "File systems").click();
    await page.getByText(/^The file systems of \d lost hosts? are old or missing: db-9/).waitFor();
    await checkLayouts(page, "lost-hosts", ".notice");
  };
  await visit("#/containers", act, { prepare, axe: true, viewport: { width: 360, height: 740 } });
});

test("a fleet with too many containers lists those of some hosts", async () => {
  await writeContainers();

  // So many real ones would take long to write, so only their count is replaced.
  const result = [{ metric: { strobe_figure: "0" }, values: [[0, "20000"]] }];
  const countsAll = ({ searchParams }) => searchParams.get("query")?.includes('count(container_last_seen{instance!=""');
  const prepare = (page) => page.route(countsAll, (route) => route.fulfill({ json: { data: { result } } }));
  const act = async (page) => {
    await page.getByText("20,000 containers are too many to list").waitFor();
    await page.getByLabel("Host name contains").fill("web");
    const rows = await readTable(page.getByRole("table", { name: "Containers" }));
    assert.deepEqual(
      rows.map(({ name }) => name),
      ["api"],
    );
  };
  await visit("#/containers", act, { prepare });
});
