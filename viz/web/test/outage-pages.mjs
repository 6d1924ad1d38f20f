// The pages when something is in the way: a proxy, a separate dashboard, or a server that is down.
// Build the programs first.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { hostPath, launch, pickTime, visitPage } from "./browser-kit.mjs";
import { chartsLoaded, expectDrawn } from "./chart-kit.mjs";
import { load } from "./load.mjs";
import { RECIPE, startNginx } from "./nginx-kit.mjs";
import { startSeparateDashboard, startStrobe, until } from "./strobe-kit.mjs";

/** What Chromium logs of requests that fail. One that is under way when the broker stops gets 502. */
const FAILED_REQUEST = /WebSocket|ERR_|status of 50[23]/;
const NO_BROKER = "broker is not connected";

const { GROUPS } = await load("pages/host/chart-specs");

let kit;
let strobe;

before(async () => {
  kit = await launch();
  strobe = await startStrobe({ args: ["--default-rules", "false", "--set", "agent.instance=this-machine"] });
  await until("its agent reports", async () => (await strobe.get("hosts")).some((host) => host.state === "fresh"));
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
});

const visit = (at, path, act) => visitPage(kit.browser, path, act, { at, tolerate: FAILED_REQUEST });
const isLive = (page) => page.locator("#connection[data-state=open]").waitFor();

/** Ends `server` with `signal`, runs `act`, and starts the server again. */
async function whileDown(server, signal, act) {
  await server.kill(signal);
  try {
    await act();
  } finally {
    await server.restart();
  }
}

test("a lost connection is reported, and restored without a reload", () =>
  visit(strobe.url, "#/", async (page) => {
    await page.locator(".host-card").waitFor();
    await whileDown(strobe, "SIGKILL", async () => {
      await page.locator("#banner").getByText("Strobe is not responding").waitFor();
      await page.locator("#announcer").getByText("Disconnected").waitFor({ state: "attached" });
    });
    await isLive(page);
    assert.equal(await page.locator("#banner").isVisible(), false);
  }));

test("an empty fleet is told apart from a broker that is down", async (t) => {
  const empty = await startStrobe({ args: ["--no-agent", "--default-rules", "false"] });
  t.after(empty.stop);
  await visit(await startSeparateDashboard(t, empty), "#/", async (page) => {
    const noHosts = page.getByText("No host has reported yet");
    const noBroker = page.locator("main").getByText(NO_BROKER);
    await noHosts.waitFor();
    await whileDown(empty, "SIGTERM", async () => {
      await noBroker.waitFor();
      await noHosts.waitFor({ state: "hidden" });
    });
    await noHosts.waitFor();
    assert.equal(await noBroker.isVisible(), false);
  });
});

test("the host and cluster pages say why they have no data, and recover without a reload", async (t) => {
  const at = await startSeparateDashboard(t, strobe);
  await visit(at, await hostPath(strobe.url, "this-machine"), async (host, context) => {
    await chartsLoaded(host);
    const cluster = await context.newPage();
    await cluster.goto(`${at}/#/cluster`);
    await cluster.locator(".broker").waitFor();
    const reasons = [host.locator(".card"), cluster.locator("main")].map((it) => it.getByText(NO_BROKER).first());

    await whileDown(strobe, "SIGTERM", async () => {
      await reasons[1].waitFor();
      await pickTime(host, "Last 15 minutes");
      await reasons[0].waitFor();
    });
    for (const reason of reasons) await reason.waitFor({ state: "hidden" });
    await chartsLoaded(host);
  });
});

test("a separate dashboard below the path of a proxy shows this machine, live and in the past", async (t) => {
  const dashboard = new URL(await startSeparateDashboard(t, strobe, ["--sign-in", "never"]));
  const port = await startNginx(t, RECIPE.replace("127.0.0.1:7800", dashboard.host), "http");
  const act = async (page) => {
    await isLive(page);
    await page.getByRole("link", { name: "Settings" }).click();
    await page.getByRole("link", { name: "Cluster" }).click();
    await page.locator(".broker .badge").waitFor();
    await page.getByRole("link", { name: "Fleet" }).click();
    await page.locator(".host-cards").getByRole("link", { name: "this-machine" }).click();
    await pickTime(page, "Last 1 minute");
    await chartsLoaded(page);

    // A real machine may have no swap or no disk, and its chart then says so.
    const charts = GROUPS.flatMap((group) => group.charts).map(({ id }) => `#chart-${id}`);
    assert.equal(await expectDrawn(page, charts.join(), { orNote: /^(This|No)/ }), 14);
    const live = await page.locator(".when").innerText();
    await page.waitForFunction((old) => document.querySelector(".when").innerText !== old, live);

    await page.getByRole("button", { name: "Pause" }).click();
    await page.waitForURL(/from=\d+&to=\d+/);
    await page.reload();
    await chartsLoaded(page);
    await expectDrawn(page, "#chart-memory");
  };
  await visitPage(kit.browser, "#/", act, { at: `http://127.0.0.1:${port}/strobe` });
});
