// The patterns and the top values on the Logs page, against a real Strobe.
// With STROBE_SCREENS=FOLDER, it saves screenshots.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { checkAccessibility, launch, visitPage } from "./browser-kit.mjs";
import { startStrobe } from "./strobe-kit.mjs";

const to = Math.floor(Date.now() / 60_000) * 60_000 - 60_000;
const from = to - 600_000;
const FAILURE = 'ERROR cannot render "<img src=x onerror=alert(document)>" for <guest> \\ again';
const SSH_LINES = [
  "Failed password for root from 192.0.2.7 port 4000 ssh2",
  "Jan  4 09:00:00 web-1 sshd[7]: Failed password for invalid user a from 10.9.9.9 port 1 from 192.0.2.7 port 4001 ssh2",
  "Failed keyboard-interactive/pam for ann from 2001:db8::1 port 4002 ssh2",
  "Invalid user bob from 192.0.2.8 port 4003",
  "Connection closed by invalid user bob 192.0.2.8 port 4003 [preauth]",
  "Accepted password for ann from 192.0.2.9 port 4004 ssh2",
];
const ACCESS_LINES = [
  '192.0.2.1 - - [04/Jan/2027:09:00:00 +0000] "GET /cart?id=1 HTTP/1.1" 200 512 "-" "curl/8.5"',
  '192.0.2.1 - ann [04/Jan/2027:09:00:00 +0000] "POST /pay HTTP/2.0" 200 - "https://a/" "A \\"B\\" C"',
  'shop:443 192.0.2.2 - - [04/Jan/2027:09:00:00 +0000] "GET /x HTTP/1.1" 200 0',
  '192.0.2.3 - - [04/Jan/2027:09:00:00 +0000] "\\x16\\x03" 400 0 "-" "-"',
];

let strobe;
let kit;

function stream(service, count, fromMs, line) {
  const values = Array.from({ length: count }, (_, i) => [`${fromMs + i * 1000}000000`, line(i)]);
  return { stream: { service_name: service, instance: "web-1" }, values };
}

before(async () => {
  strobe = await startStrobe({});
  const streams = [
    stream("shop", 600, from, (i) => `level=info msg="served request" status=${i % 6 ? 200 : 404} took=${i}ms`),
    stream("shop", 3, to - 60_000, () => FAILURE),
    stream("sshd", 90, from + 200_000, (i) => `Connection closed by 10.0.0.${i} port ${4000 + i} [preauth]`),

    // These are older than the time range of the other tests.
    stream("auth", 12, from - 60_000, (i) => SSH_LINES[i % SSH_LINES.length]),
    stream("nginx", 12, from - 60_000, (i) => ACCESS_LINES[i % ACCESS_LINES.length]),
  ];
  const request = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ streams }),
  };
  assert.equal((await fetch(`${strobe.url}/loki/api/v1/push`, request)).status, 204);
  kit = await launch();
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
});

const visit = (query, act, options) =>
  visitPage(kit.browser, `#/logs?from=${from}&to=${to}&${query}`, act, { at: strobe.url, ...options });
const heading = (page, name) => page.getByRole("heading", { name, exact: true }).waitFor();

test("patterns have counts and samples, can be hidden, and lead to their lines", () =>
  visit("", async (page) => {
    await page.getByRole("radio", { name: "Patterns" }).click();
    await heading(page, "3 patterns");
    const rows = page.locator(".log-pattern");
    assert.deepEqual(await rows.locator(".log-count b").allTextContents(), ["600", "90", "3"]);

    await rows.first().getByRole("button", { name: "Hide" }).click();
    await heading(page, "2 patterns");
    await rows.last().getByRole("button", { name: "Samples" }).click();
    assert.equal(await page.locator(".log-samples code").textContent(), FAILURE);

    await rows.last().getByRole("button", { name: "Show lines" }).click();
    await heading(page, "3 matching lines");
    assert.equal(await page.locator(".log-text").first().textContent(), FAILURE);
  }));

test("top values count a field of the lines, and become filters", () =>
  visit("show=top", async (page) => {
    await heading(page, "2 values");
    await page.getByLabel("Label or field").selectOption("status");
    await page.locator(".log-top-value code", { hasText: "404" }).waitFor();
    assert.deepEqual(await page.locator(".log-count b").allTextContents(), ["500", "100"]);

    await page.getByRole("button", { name: "Show only lines with status = 404" }).click();
    await heading(page, "100 matching lines");
  }));

test("failed SSH logins are counted by address, and requests by status, with clicks alone", () => {
  const act = async (page) => {
    const counts = async (name) => {
      await page.locator(".log-facet-name", { hasText: name }).click();
      const values = page.getByRole("list", { name: `Values of ${name}` }).locator(".log-facet-value");
      await values.first().waitFor();
      return values.evaluateAll((all) =>
        all.map((one) => `${one.firstChild.textContent}: ${one.lastChild.textContent}`),
      );
    };
    assert.deepEqual(await counts("failed_address"), ["192.0.2.7: 4", "2001:db8::1: 2"]);
    assert.deepEqual(await counts("preauth_address"), ["192.0.2.8: 2"]);
    assert.deepEqual(await counts("access_status"), ["200: 9", "400: 3"]);
    await checkAccessibility(page, ".log-facets");
    if (process.env.STROBE_SCREENS) await page.screenshot({ path: `${process.env.STROBE_SCREENS}/formats.png` });

    await page.locator(".log-facet-value", { hasText: "200" }).last().click();
    await heading(page, "9 matching lines");
    await page.getByRole("radio", { name: "Top values" }).click();
    await page.getByLabel("Label or field").selectOption("access_address");
    await heading(page, "2 values");
    assert.deepEqual(await page.locator(".log-count b").allTextContents(), ["6", "3"]);
  };
  return visitPage(kit.browser, `#/logs?from=${from - 60_000}&to=${from}`, act, { at: strobe.url, axe: true });
});

test("axe finds nothing and nothing sticks out", async () => {
  for (const [view, ready] of Object.entries({ patterns: ".log-pattern", top: ".log-top-value" })) {
    const act = async (page) => {
      if (view === "patterns") await page.getByRole("button", { name: "Samples" }).first().click();
      for (const [colorScheme, width] of Object.entries({ light: 1280, dark: 360 })) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize({ width, height: 900 });
        await checkAccessibility(page, ready);
        const folder = process.env.STROBE_SCREENS;
        if (folder) await page.screenshot({ path: `${folder}/${view}-${colorScheme}-${width}.png`, fullPage: true });
      }
    };
    await visit(`show=${view}`, act, { axe: true });
  }
});
