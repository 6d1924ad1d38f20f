// What a new user does first: from an empty state directory to a notification about a site that is down.
// Nothing is configured outside the browser, and the rule is the default one. check-pages.mjs runs it.

import assert from "node:assert/strict";
import { confirm, field, fill, follow, press, sees } from "./access-kit.mjs";
import { visitPage } from "./browser-kit.mjs";
import { startStrobe, startWebhook } from "./strobe-kit.mjs";

/** CheckFailing is evaluated every 15 s and pends for a minute, and its group then waits up to 30 s. */
const DELIVERY_MS_MAX = 240_000;

/** `siteUrl` must answer with the status 503. */
export async function notifyOfFailedSite(browser, siteUrl) {
  const webhook = await startWebhook();
  let strobe;
  try {
    strobe = await startStrobe({});
    const [path] = /#\/local-sign-in\S+/.exec(await strobe.command("user", "link", "--browser"));
    await visitPage(browser, path, (page) => setUpAndWait(page, { siteUrl, webhookUrl: webhook.url }), {
      at: strobe.url,
    });

    const alert = webhook.messages
      .flatMap(({ alerts }) => alerts)
      .find(({ labels }) => labels.alertname === "CheckFailing");
    assert.equal(alert.status, "firing");
    assert.equal(alert.labels.check, siteUrl);
    assert.match(alert.annotations.summary, /status 503/);
  } finally {
    await strobe?.stop();
    webhook.stop();
  }
}

async function setUpAndWait(page, { siteUrl, webhookUrl }) {
  const menu = page.getByRole("banner");
  await page.waitForURL((url) => !url.hash.includes("local-sign-in"));

  await follow(menu, "Checks");
  await press(page, "Add check");
  await fill(page.getByRole("dialog"), { URL: siteUrl, Interval: "1 second" });
  await confirm(page, "Add");
  await sees(page, "status 503");

  await follow(menu, "Settings");
  await press(page, "Add channel");
  await field(page, "Kind").selectOption("webhook");
  await fill(page.getByRole("dialog"), { Name: "ops", "Webhook URL": webhookUrl });
  await confirm(page, "Add");

  const delivery = page.locator("[data-key=log] .entry", { hasText: /CheckFailing.*to ops.*Delivered/ });
  await delivery.first().waitFor({ timeout: DELIVERY_MS_MAX });
}
