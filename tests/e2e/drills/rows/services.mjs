// A site, a scrape target or a user's rule fails.

import { clientOf } from "../../../../viz/web/test/strobe-kit.mjs";
import { startSite } from "../../checks/support/sites.mjs";
import { QUEUE_ALERT_S } from "../support/queue.mjs";
import { firing, resolved } from "../support/timeline.mjs";

const MINUTE_S = 60;
/** Three checks 30 s apart, the rule's minute, and two evaluations. */
const CHECK_FAILING_S = 195;
/** How long a channel from the browser may wait for related alerts. */
const CHANNEL_WAIT_S = 30;

/** @type {import("../table.mjs").Row[]} */
export const SERVICE_ROWS = [
  {
    name: "second-site-fails",
    setups: ["strobe-1"],
    minutes: 8,
    // Only an administrator who is signed in can add a channel.
    options: { router: "none", args: ["--sign-in=always"] },
    async run({ brokers: [broker], receiver }, step) {
      const [key] = /strobe_\w+/.exec(await broker.command("key", "create", "drill", "--role=administrator"));
      const browser = clientOf(broker.url, { authorization: `Bearer ${key}` });
      await browser.postJson("channels/add", { name: "ops", kind: "webhook", settings: { url: receiver.url } });
      const shop = await startCheckedSite(broker, "shop");
      const blog = await startCheckedSite(broker, "blog");

      // A channel that waits 5 minutes between notifications would miss the second deadline by a minute.
      const withinS = CHECK_FAILING_S + CHANNEL_WAIT_S;
      await step("the shop fails", () => shop.fail(), { expect: [firing("CheckFailing", withinS, shop.labels)] });
      await step("the blog fails too", () => blog.fail(), { expect: [firing("CheckFailing", withinS, blog.labels)] });
      await step("both recover", () => [shop, blog].map((site) => site.recover()), {
        expect: [shop, blog].map((site) => resolved("CheckFailing", 300, site.labels)),
      });
    },
  },
  {
    name: "site-fails",
    setups: ["strobe-1", "alertmanager-1"],
    minutes: 4,
    async run({ brokers: [broker] }, step) {
      const shop = await startCheckedSite(broker, "shop");
      await step("the shop answers 503", () => shop.fail(), {
        expect: [firing("CheckFailing", CHECK_FAILING_S, shop.labels)],
      });
      await step("it recovers", () => shop.recover(), { expect: [resolved("CheckFailing", 270, shop.labels)] });
    },
  },
  {
    name: "site-comes-and-goes",
    setups: ["strobe-1"],
    minutes: 14,
    async run({ brokers: [broker] }, step) {
      const shop = await startCheckedSite(broker, "shop");
      await step("the shop fails 3 of 4 requests", () => shop.passOneIn(4), {
        expect: [firing("CheckFailing", 450, shop.labels)],
      });
      await step("it fails 8 of 9", () => shop.passOneIn(9), { lastsS: 5 * MINUTE_S });
      await step("it recovers", () => shop.passOneIn(1), { expect: [resolved("CheckFailing", 270, shop.labels)] });
    },
  },
  {
    name: "site-fails-a-third",
    setups: ["strobe-1"],
    minutes: 16,
    async run({ brokers: [broker] }, step) {
      const shop = await startCheckedSite(broker, "shop");

      // The eighth failure comes with the 24th check.
      await step("the shop fails every third check", () => shop.failOneIn(3), {
        expect: [firing("CheckFailing", 14 * MINUTE_S, shop.labels)],
      });
      await step("it goes on like that", () => {}, { lastsS: 2 * MINUTE_S });
    },
  },
  {
    name: "host-lost-silenced",
    setups: ["strobe-1"],
    minutes: 5,
    async run(installation, step) {
      const [broker] = installation.brokers;
      const host = await installation.startHost("web-1");
      const shop = await startCheckedSite(broker, "web-1");
      await broker.command("silence", "add", "HostLost", "--for=1h", "--comment=drill");

      await step("web-1 dies with its site", () => Promise.all([host.kill(), shop.fail()]), {
        expect: [firing("CheckFailing", 270, shop.labels)],
      });
    },
  },
  {
    name: "team-site-fails",
    setups: ["strobe-1", "alertmanager-1"],
    minutes: 4,
    async run(installation, step) {
      const [broker] = installation.brokers;
      await installation.startHost("web-1", { args: ["--labels=team=shop"] });
      const shop = await startCheckedSite(broker, "web-1");
      const blog = await startCheckedSite(broker, "blog", "--label=team=press");
      const alerts = [
        { ...shop.labels, team: "shop" },
        { ...blog.labels, team: "press" },
      ];

      await step("the sites of two teams fail", () => [shop, blog].map((site) => site.fail()), {
        expect: alerts.map((labels) => firing("CheckFailing", CHECK_FAILING_S, labels)),
      });
      await step("one recovers, and the other's check is paused", () => Promise.all([shop.recover(), blog.pause()]), {
        expect: [
          { ...resolved("CheckFailing", 270, alerts[0]), resolution: /^$/ },
          { ...resolved("CheckFailing", 270, alerts[1]), resolution: /paused/ },
        ],
      });
    },
  },
  {
    name: "target-dies",
    setups: ["strobe-1", "alertmanager-1"],
    minutes: 5,
    options: { hasQueue: true },
    async run({ queue }, step) {
      // Here the series is really gone, so the user's rules on missing data must fire.
      const onMissingData = (expectation) =>
        ["QueueMissing", "TooFewQueues"].map((name) => expectation(name, QUEUE_ALERT_S));
      const labels = { instance: queue.instance };
      await step("all is well", () => {}, { lastsS: MINUTE_S });
      await step("a scrape target stops", () => queue.stop(), {
        expect: [...onMissingData(firing), firing("HostLost", 195, labels)],
      });
      await step("it starts", () => queue.start(), {
        expect: [...onMissingData(resolved), resolved("HostLost", 255, labels)],
      });
    },
  },
  {
    name: "rule-fails",
    setups: ["strobe-1", "alertmanager-1"],
    quick: "alertmanager-1",
    minutes: 2,
    options: { hasQueue: true },
    async run(installation, step) {
      const { queue } = installation;
      const reportLimits = (...tiers) => {
        queue.extraMetrics = tiers.map((tier) => `queue_limit{tier="${tier}"} 100\n`).join("");
      };
      reportLimits("gold");
      await installation.applyRules("limits", [
        { alert: "QueueOverLimit", expr: "queue_length > on (instance) queue_limit" },
      ]);

      await step("a second series makes a rule's match ambiguous", () => reportLimits("gold", "silver"), {
        expect: [firing("StrobeRuleFailing", 120)],
      });
      await step("that series ends", () => reportLimits("gold"), { expect: [resolved("StrobeRuleFailing", 90)] });
    },
  },
  {
    name: "series-limit",
    setups: ["strobe-1", "alertmanager-1"],
    minutes: 1,
    // The default limit grows with the machine's memory.
    options: { hasQueue: true, args: ["--set=broker.series_max=1000"] },
    async run({ queue }, step) {
      const addRequestIds = () => {
        queue.extraMetrics = Array.from({ length: 2000 }, (_, id) => `queue_request{id="${id}"} 1\n`).join("");
      };

      // The drill ends before the resolution, which takes an hour.
      await step("a target reports a series for each request", addRequestIds, {
        expect: [firing("SeriesRefused", 90)],
      });
    },
  },
];

async function startCheckedSite(broker, name, ...flags) {
  const site = await startSite();
  const address = [`http://127.0.0.1:${site.port}/switched`, `--host=${name}`];
  await broker.command("checks", "add", ...address, ...flags);
  return {
    labels: { instance: name },
    pause: () => broker.command("checks", "pause", ...address),
    fail() {
      site.status = 503;
    },
    passOneIn(count) {
      let requests = 0;
      Object.defineProperty(site, "status", { get: () => (++requests % count === 0 ? 200 : 503), configurable: true });
    },
    failOneIn(count) {
      let requests = 0;
      Object.defineProperty(site, "status", { get: () => (++requests % count === 0 ? 503 : 200), configurable: true });
    },
    recover() {
      site.status = 200;
    },
  };
}
