// For tests and pictures of the access pages: a Strobe that asks for sign-in, and the steps that people take in it.

import { clientOf, startStrobe } from "./strobe-kit.mjs";

export const PASSWORD = "a long test password";
/** What Chromium logs on a slow machine, where the fleet's page starts before it knows that it has to sign in. */
export const BEFORE_SIGN_IN = /status of 401|WebSocket/;

/** Its client has an administrator's key. `firstLink` makes the first administrator, and is not used yet. */
export async function startGuardedStrobe({ args = [], ...options } = {}) {
  const strobe = await startStrobe({ ...options, args: ["--sign-in", "always", "--default-rules", "false", ...args] });
  try {
    const [firstLink] = /http\S+#\/setup\S+/.exec(await strobe.command("user", "link", strobe.url));
    const [key] = /strobe_\w{40,}/.exec(await strobe.command("key", "create", "tests", "--role", "administrator"));
    const client = clientOf(strobe.url, { authorization: `Bearer ${key}` });
    const addUser = (name, role, more) => client.postForm("users/add", { name, role, password: PASSWORD, ...more });
    return { ...strobe, ...client, firstLink, addUser };
  } catch (error) {
    await strobe.stop();
    throw error;
  }
}

export const sees = (page, words) => page.locator("main").getByText(words).first().waitFor();
export const press = (scope, name) => scope.getByRole("button", { name, exact: true }).click();
export const follow = (scope, name) => scope.getByRole("link", { name, exact: true }).click();
export const field = (scope, label) => scope.getByLabel(label, { exact: true });
export const isOn = (page, name) => page.getByRole("heading", { level: 1, name, exact: true }).waitFor();

/** Fills in fields by their labels. */
export async function fill(scope, values) {
  for (const [label, value] of Object.entries(values)) await field(scope, label).fill(value);
}

/** Presses a button of the open dialog, and waits until that has closed. */
export async function confirm(page, verb) {
  await press(page.getByRole("dialog"), verb);
  await page.locator("dialog").waitFor({ state: "detached" });
}

export async function signIn(page, name, password = PASSWORD) {
  await isOn(page, "Sign in");
  await fill(page, { Name: name, Password: password });
  await page.keyboard.press("Enter");
  await page.locator("#account").waitFor();
}
