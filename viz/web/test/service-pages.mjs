// The Services pages in a browser, on written series. With STROBE_SCREENS=FOLDER, it also saves pictures.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { BEFORE_SIGN_IN, follow, isOn, sees, signIn, startGuardedStrobe } from "./access-kit.mjs";
import { checkAccessibility, launch, untilFitsWidth, visitPage } from "./browser-kit.mjs";
import { until } from "./strobe-kit.mjs";

const HOST = "web-1";
const MIB = 2 ** 20;
const GRANT = `sudo -u postgres psql -c "create role strobe login in role pg_monitor"`;

const env = { STROBE_INSTANCE: HOST, STROBE_FIND_SERVICES: "false", STROBE_CONTAINERS: "false" };
const [strobe, kit] = await Promise.all([startGuardedStrobe({ env }), launch()]);
after(() => Promise.all([kit.close(), strobe.stop()]));

const nowMs = Date.now();
const SECONDS = Array.from({ length: 121 }, (_, i) => i * 15);

/** The last 30 minutes of a source. A key is a metric with its labels, and a function gives a value by the second. */
function seriesOf(source, metrics) {
  return Object.entries(metrics).map(([text, value]) => {
    const [__name__, ...pairs] = text.split(",");
    const labels = { __name__, job: "node", ...source, ...Object.fromEntries(pairs.map((pair) => pair.split("="))) };
    return { labels, samples: SECONDS.map((s) => [nowMs + (s - 1800) * 1000, value.call?.(null, s) ?? value]) };
  });
}
const rising = (rate) => (second) => rate * (1000 + second);
const processes = (cores) => ({
  strobe_service_cpu_seconds_total: rising(cores),
  strobe_service_resident_bytes: 200 * MIB,
});

await strobe.writeAll([
  ...seriesOf({ instance: HOST, service: "worker" }, { strobe_service_info: 1, ...processes(2) }),
  ...seriesOf({ instance: HOST, service: "cron" }, { strobe_service_info: 1, ...processes(0.01) }),
  ...seriesOf(
    { instance: HOST, service: "nginx" },
    {
      "strobe_service_info,kind=nginx,unit=nginx.service": 1,
      ...processes(0.25),
      "strobe_service_listener,port=443": 1,
      "strobe_service_listener,port=80": 1,
      "strobe_http_requests_total,log=/var/log/nginx/access.log,status=200": rising(6.3),
      "strobe_http_requests_total,log=/var/log/nginx/access.log,status=502": rising(4.2),
    },
  ),
  ...seriesOf(
    { instance: "db-1", service: "postgresql" },
    {
      "strobe_service_info,kind=postgresql": 1,
      [`strobe_service_unreadable,reason=the role strobe does not exist,command=${GRANT}`]: 1,
    },
  ),
  ...seriesOf(
    { instance: "db-1", service: "mariadb" },
    { "strobe_service_info,kind=mysql": 1, "strobe_service_down,reason=was killed": 1 },
  ),
  // Neither is a service: a small group of processes, and a port whose owner is unknown.
  ...seriesOf(
    { instance: HOST },
    { "strobe_service_processes,service=sleep": 1, "strobe_service_listener,port=22": 1 },
  ),
  ...seriesOf({ instance: "cache-1:9121" }, { "strobe_service_listener,port=22": 1 }),
  // The agent of db-1 reads this server too.
  ...seriesOf({ instance: "db-1:9187", job: "postgres" }, { pg_up: 1 }),
  ...seriesOf(
    { instance: "cache-1:9121", job: "sessions" },
    { redis_up: 1, redis_memory_used_bytes: 30 * MIB, redis_memory_max_bytes: 40 * MIB },
  ),
]);
await strobe.fire([
  { labels: { alertname: "RequestsFailing", severity: "critical", instance: HOST, service: "nginx" } },
]);
await strobe.writeLine({ instance: HOST, unit: "nginx.service" }, "upstream is dead");
await strobe.addUser("ann", "viewer");
await strobe.addUser("dba", "viewer", { only: 'instance="db-1"' });
await until("the host reports", async () => (await strobe.get("hosts")).some(({ state }) => state === "fresh"));

function visitAs(user, act) {
  const signInAndAct = async (page) => {
    await signIn(page, user);
    await act(page);
  };
  return visitPage(kit.browser, "#/services", signInAndAct, { at: strobe.url, axe: true, tolerate: BEFORE_SIGN_IN });
}

async function rowsOf(page) {
  const rows = page.locator(".service-table tbody tr");
  await rows.first().waitFor();
  return (await rows.allInnerTexts()).map((text) => text.trim().replace(/\s*[\t\n]\s*/g, " | "));
}

async function chartTitles(page) {
  await page.locator(".card h3").first().waitFor();
  return page.locator(".card h3").allTextContents();
}

async function checkLayouts(page, name, ready) {
  for (const width of [390, 1366]) {
    await page.setViewportSize({ width, height: 1400 });
    await untilFitsWidth(page);
    await checkAccessibility(page, ready);
    if (process.env.STROBE_SCREENS)
      await page.screenshot({ path: `${process.env.STROBE_SCREENS}/${name}-${width}.png` });
  }
}

test("services are listed worst first, and each has a page that its host and its alerts link to", () =>
  visitAs("ann", async (page) => {
    assert.deepEqual(await rowsOf(page), [
      "nginx | RequestsFailing | web-1 | Alerting | nginx | 80, 443 | 40.0 % 5xx of 10.5/s | 25.0 % | 200 MiB",
      "mariadb | was killed | db-1 | Down | MySQL | – | – | – | –",
      "postgresql | the role strobe does not exist | db-1 | Needs access | PostgreSQL | – | – | – | –",
      "sessions | cache-1:9121 | Up | Redis | – | 75 % of maxmemory | – | –",
      "worker | web-1 | Up | – | – | – | 200 % | 200 MiB",
      "cron | web-1 | Up | – | – | – | 1.0 % | 200 MiB",
    ]);
    await checkLayouts(page, "services", ".service-table");

    await page.getByLabel("Filter services").fill("redis");
    await sees(page, "1 of 6 matches.");
    await follow(page, "sessions");
    assert.deepEqual(await chartTitles(page), ["Memory used"]);

    await page.goto(`${strobe.url}/#/host/instance:${HOST}`);
    const changes = await page.getByRole("link", { name: "What changed?" }).getAttribute("href");
    assert.match(changes, /^#\/changes\?range=\w+&instance=web-1$/);
    await follow(page.getByRole("region", { name: "Services" }), "nginx");
    await sees(page, "upstream is dead");
    assert.deepEqual(await chartTitles(page), ["Requests", "Server errors", "Failed requests", "CPU", "Memory"]);
    await checkLayouts(page, "service", ".legend button");

    await follow(page, "RequestsFailing");
    await follow(page, "View service");
    await isOn(page, "nginx");
  }));

test("an account that is limited by labels sees its own services, and the command that grants access", () =>
  visitAs("dba", async (page) => {
    assert.equal((await rowsOf(page)).length, 2);
    await follow(page, "postgresql");
    assert.equal(await page.locator(".copyable pre").textContent(), GRANT);
    await sees(page, "--journal");
    await checkLayouts(page, "service-access", ".copyable");
  }));
