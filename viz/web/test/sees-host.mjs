// Whether the first page of a Strobe shows a host, as somebody who has just installed it looks:
//   node test/sees-host.mjs URL INSTANCE
import { launch } from "./browser-kit.mjs";
import { WAIT_LIMIT_MS } from "./process-kit.mjs";

const [url, instance] = process.argv.slice(2);
const kit = await launch();
try {
  const page = await kit.browser.newPage();
  await page.goto(url);
  await page.getByText(instance, { exact: true }).first().waitFor({ timeout: WAIT_LIMIT_MS });
} finally {
  await kit.close();
}
