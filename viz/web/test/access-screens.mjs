// Pictures of the access pages, wide and narrow, light and dark: `node test/access-screens.mjs DIR`. They are for
// looking at. The program is real; its users and keys are made up here.
import { confirm, fill, press, signIn, startGuardedStrobe } from "./access-kit.mjs";
import { launch } from "./browser-kit.mjs";
import { clientOf } from "./strobe-kit.mjs";

const dir = process.argv[2] ?? "/tmp/strobe-screens";
const kit = await launch();
const page = await kit.browser.newPage({ ignoreHTTPSErrors: true });
try {
  await withStrobe(["--https", "always", "--no-agent"], shootFirstStart);
  await withStrobe(["--set", "agent.instance=shop-1"], shootDailyUse);
} finally {
  await kit.close();
}

async function withStrobe(args, act) {
  const strobe = await startGuardedStrobe({ args });
  await act(strobe).finally(strobe.stop);
}

async function shoot(name, ready) {
  await page.locator(ready).first().waitFor();
  await page.evaluate(() => document.querySelector(".toast")?.remove());
  for (const width of [360, 1280]) {
    await page.setViewportSize({ width, height: 720 });
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `${dir}/${name}-${width}-${colorScheme}.png`, fullPage: ready !== "dialog" });
    }
  }
}

async function shootFirstStart({ url, firstLink }) {
  await page.goto(url);
  await shoot("sign-in", ".entrance > .hint a");
  await page.goto(`${url}/#/trust`);
  await page.getByText("macOS").click();
  await shoot("trust", ".fingerprint");
  await page.goto(firstLink);
  await shoot("setup", ".entrance > .hint a");
}

async function shootDailyUse(strobe) {
  await strobe.addUser("admin", "administrator");
  await strobe.addUser("shop-team", "viewer");
  await strobe.addUser("wall-display", "viewer");
  await strobe.postForm("keys/create", { name: "prometheus", role: "writer", only: 'team="shop"', for: "9d" });
  await strobe.postForm("users/set", { name: "shop-team", role: "operator", only: 'instance=~"shop-.*"' });
  await clientOf(strobe.url)
    .postForm("sign-in", { name: "admin", password: "not the password" })
    .catch(() => undefined);
  await strobe.fire([{ labels: { alertname: "CheckoutSlow", instance: "shop-1" } }]);
  const open = (path) => page.goto(`${strobe.url}/#/${path}`);

  await open("");
  await signIn(page, "shop-team");
  await shoot("limited-fleet", ".host");
  await page.context().clearCookies();

  await signIn(page, "admin");
  await open("access");
  await shoot("account", ".entries");
  await open("access/sessions");
  await shoot("sessions", "h3:text('shop-team')");
  await open("access/users");
  await shoot("users", "h3:text('wall-display')");
  await press(page, "Add user");
  await shoot("user-dialog", "dialog");

  await open("access/keys");
  await press(page, "New key");
  await fill(page, { Name: "grafana" });
  await confirm(page, "Create key");
  await shoot("keys", "h3:text-is('grafana')");
  await open("access/audit");
  await press(page, /users.set/);
  await shoot("audit", ".changes");
}
