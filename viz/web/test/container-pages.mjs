// A host's table of containers, and the links from containers to their logs, against a real Strobe.
// With STROBE_SCREENS=FOLDER, it saves screenshots.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { checkAccessibility, hostPath, launch, visitPage } from "./browser-kit.mjs";
import { startStrobe, until } from "./strobe-kit.mjs";

const HOST = "dense-1";
const MIB = 2 ** 20;
const to = Math.floor(Date.now() / 1000) * 1000 - 60_000;
const POD = { namespace: "shop", pod: "cart-7d9f" };

let strobe;
let kit;

/** `valueAt` takes the seconds since the first sample. */
function series(name, labels, valueAt) {
  const samples = [0, 60, 120].map((seconds) => [to - 121_000 + seconds * 1000, valueAt(seconds)]);
  return { labels: { __name__: name, instance: HOST, job: "written", ...labels }, samples };
}

function container(labels, { cores, memory = MIB, limit = 0, traffic }) {
  const network = (direction) =>
    series(`container_network_${direction}_bytes_total`, { ...labels, interface: "eth0" }, (s) => (1000 + s) * traffic);
  return [
    series("container_last_seen", labels, () => to / 1000),
    series("container_cpu_usage_seconds_total", { ...labels, cpu: "total" }, (s) => 1000 + s * cores),
    series("container_memory_working_set_bytes", labels, () => memory),
    series("container_spec_memory_limit_bytes", labels, () => limit),
    ...(traffic ? ["receive", "transmit"].map(network) : []),
  ];
}

async function pushLine(stream, line, fields = {}) {
  const streams = [{ stream: { instance: HOST, ...stream }, values: [[`${to - 5000}000000`, line, fields]] }];
  const request = { method: "POST", headers: { "content-type": "application/json" } };
  const response = await fetch(`${strobe.url}/loki/api/v1/push`, { ...request, body: JSON.stringify({ streams }) });
  assert.equal(response.status, 204);
}

before(async () => {
  strobe = await startStrobe({ args: ["--default-rules", "false"], env: { STROBE_INSTANCE: HOST } });
  await until("the host reports", async () => (await strobe.get("hosts")).some(({ instance }) => instance === HOST));

  const db = { name: "db", image: "postgres:17" };
  const dbUsage = { cores: 2, memory: 512 * MIB, limit: 1024 * MIB };
  await strobe.writeAll([
    ...container(db, dbUsage),
    ...container({ ...db, job: "cadvisor" }, dbUsage),
    ...container({ name: "proxy", image: "nginx" }, { cores: 0.5, memory: 900 * MIB }),
    ...container(POD, { cores: 1 }),
    ...container({ ...POD, name: "5a", image: "pause" }, { cores: 0, traffic: 1024 }),
    ...container({ ...POD, name: "6b", container: "app", image: "cart:2" }, { cores: 1 }),
    series("strobe_container_restarts_total", { ...POD, container: "app" }, () => 2),
    series("strobe_container_restarts_total", { name: "crasher" }, () => 9),
  ]);
  for (let i = 0; i < 996; i += 83) {
    const workers = Array.from({ length: 83 }, (_, j) => ({ name: `worker-${i + j}`, image: "worker:1" }));
    await strobe.writeAll(workers.flatMap((labels) => container(labels, { cores: 0.01 })));
  }

  await pushLine({ service_name: "db", container: "db" }, "from a file");
  await pushLine({ service_name: "db", container: "db", instance: "other" }, "from another host");
  await pushLine({ service_name: "docker", input: "journal" }, "from the journal", { container_name: "proxy" });
  await pushLine({ service_name: "docker", input: "journal" }, "from another container", { container_name: "x" });
  await pushLine({ service_name: "app", ...POD, container: "app" }, "from a pod");
  kit = await launch();
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
});

const visit = (path, act, options) => visitPage(kit.browser, path, act, { at: strobe.url, ...options });
const hostAt = (ms) => hostPath(strobe.url, HOST, `from=${ms - 300_000}&to=${ms}`);
const tableOf = (page) => page.locator("table[aria-labelledby=group-containers]");
const rowsOf = (page) => tableOf(page).locator("tbody tr");
const cellsOf = (page, index) => rowsOf(page).nth(index).locator("th, td").allTextContents();

async function expectOnlyLine(page, line) {
  await page.locator(".log-volume h2", { hasText: /^1 matching line/ }).waitFor();
  await page.getByText(line, { exact: true }).waitFor();
}

test("the busiest of 1,000 containers come first, and can be sorted and filtered", async () =>
  visit(await hostAt(to), async (page) => {
    await page.getByText("Showing 15 of 1,000.").waitFor();
    assert.equal(await rowsOf(page).count(), 15);
    assert.deepEqual(await cellsOf(page, 0), ["db", "postgres:17", "200 %", "–", "512 MiB of 1 GiB", "–", "–"]);
    const [title, , , , , network, restarts] = await cellsOf(page, 1);
    assert.deepEqual([title, restarts], ["shop/cart-7d9f/app", "2"]);
    assert.match(network, /^2(\.00)? KiB\/s$/);

    const sortBy = (name) => tableOf(page).getByRole("button", { name }).click();
    await sortBy("Memory");
    assert.equal((await cellsOf(page, 0))[0], "proxy");
    await sortBy("Restarts");
    assert.deepEqual((await cellsOf(page, 0)).slice(0, 2), ["crasher", "Not running"]);

    await page.getByLabel("Filter containers").fill("WORKER 995");
    await page.getByText("1 of 1,000 matches.").waitFor();
    await page.getByLabel("Filter containers").fill("pause");
    await page.getByText("Nothing matches the filter.").waitFor();
  }));

test("a container leads to its own lines in a file, in the journal and in a pod", async () => {
  const lines = { db: "from a file", proxy: "from the journal", "shop/cart-7d9f/app": "from a pod" };
  for (const [title, line] of Object.entries(lines)) {
    await visit(await hostAt(to), async (page) => {
      await tableOf(page).getByRole("button", { name: title, exact: true }).click();
      await page.getByRole("link", { name: "View logs" }).click();
      await expectOnlyLine(page, line);
    });
  }
});

test("an alert about a container leads to its lines", async () => {
  await strobe.fire([{ labels: { alertname: "ContainerRestarting", instance: HOST, name: "db" } }]);
  await visit("#/alerts", async (page) => {
    await page.locator(".alert .entry-title button").click();
    await page.getByRole("link", { name: "View logs" }).click();
    await expectOnlyLine(page, "from a file");
  });
});

test("pods in trouble come first with their reason, and a deleted pod does not run", async () => {
  // The Containers page shows the present, so these series end now.
  const end = Date.now();
  const recent = (name, labels, values = [1, 1, 1, 1, 1]) => ({
    labels: { __name__: name, namespace: "k8s", ...labels },
    samples: values.map((value, index) => [end - 160_000 + index * 40_000, value]),
  });
  const source = { job: "strobe-kubernetes", instance: "kubernetes" };
  const state = (name, pod, labels, values) => recent(`kube_pod_${name}`, { ...source, pod, ...labels }, values);
  const app = (name, pod, labels, values) =>
    state(`container_status_${name}`, pod, { container: "app", ...labels }, values);
  const cadvisor = (pod, values) =>
    ["last_seen", "cpu_usage_seconds_total", "memory_working_set_bytes"].map((name) => {
      const labels = { job: "cadvisor", instance: "node1", pod, container: "app", name: pod, image: "app:1" };
      return recent(`container_${name}`, labels, values);
    });
  await strobe.writeAll([
    ...["loop", "oom", "typo", "init", "done"].map((pod) => state("info", pod, { node: "node1" })),
    app("restarts_total", "loop", {}, [7, 7, 8, 8, 8]),
    app("restarts_total", "loop", { job: "kube-state-metrics" }, [7, 7, 8, 8, 8]),
    app("waiting_reason", "loop", { reason: "CrashLoopBackOff" }),
    app("last_terminated_reason", "loop", { reason: "Error" }),
    app("last_terminated_exitcode", "loop", {}, [3, 3, 3, 3, 3]),
    ...cadvisor("oom"),
    app("restarts_total", "oom", {}, [3, 3, 4, 4, 4]),
    app("last_terminated_reason", "oom", { reason: "OOMKilled" }),
    state("status_phase", "typo", { phase: "Pending" }),
    app("waiting_reason", "typo", { reason: "ImagePullBackOff" }),
    state("init_container_status_waiting_reason", "init", { container: "load", reason: "CreateContainerConfigError" }),
    state("info", "huge"),
    state("status_phase", "huge", { phase: "Pending" }),
    state("status_unschedulable", "huge"),
    state("status_phase", "done", { phase: "Failed" }),
    app("terminated_reason", "done", { reason: "Error" }),
    ...cadvisor("deleted", [1, 2]),
  ]);

  const check = async (page) => {
    const rows = page.getByRole("table", { name: "Containers" }).locator("tbody tr");
    await rows.first().waitFor();
    const read = (row) => row.locator("th button, .row-note, td").allTextContents();
    const cells = await Promise.all((await rows.all()).map(read));
    assert.deepEqual(
      cells.map((row) => [...row.slice(0, -5), row.at(-1)]),
      [
        ["k8s/oom/app", "Restarted: out of memory", "node1", "app:1", "4"],
        ["k8s/huge", "Pending: no node fits", "–", "Not running", "–"],
        ["k8s/init/load", "Cannot start: invalid configuration", "node1", "Not running", "–"],
        ["k8s/loop/app", "Crash loop: exit code 3", "node1", "Not running", "8"],
        ["k8s/typo/app", "Cannot pull its image", "node1", "Not running", "–"],
        ["k8s/deleted/app", "node1", "Not running", "–"],
      ],
    );
    await checkAccessibility(page, ".row-note");
    const path = `${process.env.STROBE_SCREENS}/pods-${page.viewportSize().width}.png`;
    if (process.env.STROBE_SCREENS) await page.screenshot({ path });
  };
  for (const width of [1280, 360]) {
    await visit("#/containers?container.q=k8s/", check, { axe: true, viewport: { width, height: 900 } });
  }
});

test("there is no table without containers", async () =>
  visit(await hostAt(to - 3_600_000), async (page) => {
    await page.getByText("This host reports no processes").waitFor();
    assert.equal(await tableOf(page).count(), 0);
  }));

test("the table is accessible and fits, wide and narrow", async () => {
  for (const width of [1280, 360]) {
    const check = async (page) => {
      await checkAccessibility(page, "[aria-labelledby=group-containers] tbody tr");
      const path = `${process.env.STROBE_SCREENS}/containers-${width}.png`;
      if (process.env.STROBE_SCREENS) await tableOf(page).screenshot({ path });
    };
    await visit(await hostAt(to), check, { axe: true, viewport: { width, height: 900 } });
  }
});
