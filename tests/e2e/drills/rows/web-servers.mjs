// The requests to a web server fail, or become slow.

import { setTimeout as sleep } from "node:timers/promises";
import { firingFor, OTHER_S, resolvedFor, startFindingAgent, URGENT_S } from "../support/found-services.mjs";
import {
  Application,
  BLOG_URL,
  SHOP_URL,
  startNginx,
  startVisits,
  USUAL_DELAY_MS,
  visit,
} from "../support/web-server.mjs";

const MINUTE_S = 60;
const VISIT_INTERVAL_MS = 500;

/** @type {import("../table.mjs").Row[]} */
export const WEB_SERVER_ROWS = [
  {
    name: "requests-fail",
    setups: ["strobe-1"],
    minutes: 19,
    async run(installation, step, check) {
      const { nginx, application } = await startShop(installation);
      const checkCounted = (claim, labels, comparison) =>
        check(claim, () =>
          installation.untilStored(`strobe_http_requests_total{${labels}} ${comparison}`).then(() => ""),
        );

      const deploy = async () => {
        application.stop();
        await sleep(10_000);
        await application.start();
      };
      await step("a deploy causes 10 s of 502", deploy, { lastsS: URGENT_S });
      await checkCounted("the agent has counted them", 'status="502"', ">= 15");

      let endScan;
      const scan = async () => {
        endScan = startVisits(`${SHOP_URL}/wp-login.php`, VISIT_INTERVAL_MS / 2);
        await visit(`${BLOG_URL}/broken`);
      };
      await step("a scanner gets 404s, and the idle blog fails its only request", scan, { lastsS: URGENT_S });
      endScan();
      await checkCounted("the agent has counted the 404s", 'status="404"', ">= 300");
      await checkCounted("it has counted the failure", 'status="500",log=~".*blog.*"', "== 1");

      const failOneIn = (count) => () => Object.assign(application, { failsOneIn: count });
      await step("a third of the requests get 500", failOneIn(3), {
        expect: [firingFor(nginx, "RequestsFailing", URGENT_S, "fail with status 500")],
      });
      await step("the bug is fixed", failOneIn(Number.POSITIVE_INFINITY), {
        expect: [resolvedFor(nginx, "RequestsFailing")],
      });

      await step("the upstream dies", () => application.stop(), {
        expect: [firingFor(nginx, "RequestsFailing", URGENT_S, "status 502", "its upstream is down")],
      });
      await step("it starts", () => application.start(), { expect: [resolvedFor(nginx, "RequestsFailing")] });
    },
  },
  {
    name: "requests-slow",
    setups: ["strobe-1"],
    minutes: 19,
    async run(installation, step, check) {
      const { nginx, application } = await startShop(installation);
      await step("the agent learns the usual duration", () => {}, { lastsS: 3 * MINUTE_S });

      await step("a slow download starts every 10 s", () => startVisits(`${SHOP_URL}/download`, 10_000), {
        lastsS: 6 * MINUTE_S,
      });
      await check("the agent has counted their durations", async () => {
        await installation.untilStored("strobe_http_request_duration_seconds_sum > 1000");
      });

      const delayBy = (delayMs) => () => Object.assign(application, { delayMs });
      await step("requests take ten times as long", delayBy(10 * USUAL_DELAY_MS), {
        expect: [firingFor(nginx, "RequestsSlow", OTHER_S, /take \d+ times as long as usual/)],
      });
      await step("they are fast again", delayBy(USUAL_DELAY_MS), { expect: [resolvedFor(nginx, "RequestsSlow")] });
    },
  },
];

/** Returns once the agent counts the shop's visitors. */
async function startShop(installation) {
  const application = await new Application().start();
  const nginx = await startNginx(installation);
  startVisits(SHOP_URL, VISIT_INTERVAL_MS);
  await startFindingAgent(installation);
  await installation.untilStored('strobe_http_requests_total{status="200"} > 0');
  return { nginx, application };
}
