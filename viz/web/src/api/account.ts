// Who is signed in, and what they may do. The broker decides that; the pages only leave out what it would refuse.
//
// It is asked at the start, at intervals (which renews the session), and whenever something has been refused.

import { signal } from "@preact/signals";
import { get, onRefusal, ResponseError } from "./client";
import { dropLocalCredential, localCredential } from "./credential";
import type { RequesterDescription } from "./generated";

/** Assumed until the broker has answered, and of a broker too old to know of sign-in. */
const OPEN: RequesterDescription = {
  role: "anonymous",
  identity: null,
  via: null,
  only: null,
  has_password: false,
  sign_in: { required: false, needs_setup: false, sso: null, problem: null, has_local_link: false, local_user: null },
  may: { read: true, alerting: true, rules: true, administer: false, hosts: false, write: false },
  address: null,
  session: null,
  has_authorization: false,
  has_cookie: false,
  command: null,
};
const CHECK_MS = 60_000;
/** Other labels narrow the stream and the answers without any refusal, so only asking tells of them. */
const SIGNED_IN_CHECK_MS = 5000;
const RETRY_MS = 3000;
const TIMEOUT_MS = 30_000;

const current = signal(OPEN);
const refusal = signal("");
let listener: (before: RequesterDescription) => void = () => undefined;
let queue: Promise<unknown> = Promise.resolve();
let waitingCheck: Promise<void> | null = null;
let timer = 0;

export function account(): RequesterDescription {
  return current.value;
}

/** Whether the browser is admitted without a credential, and has none. */
export function isGuest({ identity, sign_in }: RequesterDescription = account()): boolean {
  return identity === null && !sign_in.required;
}

/** Whether `description` only stands in for the broker's answer. */
export function isAssumed(description: RequesterDescription): boolean {
  return description === OPEN;
}

/** Why Strobe does not even say who is signed in; empty if it does, or cannot be reached. */
export function accountRefusal(): string {
  return refusal.value;
}

/** Calls `changed` whenever the person or their rights change. Resolves after the first check. */
export function watchAccount(changed: (before: RequesterDescription) => void): Promise<void> {
  listener = changed;
  onRefusal(() => void checkAccount());

  // Another tab may have signed in or out.
  document.addEventListener("visibilitychange", () => document.hidden || void checkAccount());
  addEventListener("storage", () => void checkAccount());
  return checkAccount();
}

/** Asks the broker again. Calls that come while one waits for its turn share it. */
export function checkAccount(): Promise<void> {
  waitingCheck ??= inTurn(() => {
    waitingCheck = null;
    return check();
  });
  return waitingCheck;
}

/** Sends a request that replaces the cookie. A check beside it would take the old cookie's end for a sign-out. */
export async function changeSession(send: () => Promise<unknown>): Promise<void> {
  await inTurn(send);
  await checkAccount();
}

function inTurn<T>(act: () => Promise<T>): Promise<T> {
  const result = queue.then(act);
  queue = result.catch(() => undefined);
  return result;
}

async function check(): Promise<void> {
  const before = current.value;
  const credential = localCredential();
  let nextMs = CHECK_MS;
  try {
    const answer = await get("/api/strobe/v1/whoami", {}, AbortSignal.timeout(TIMEOUT_MS));
    const latest = answer.sign_in ? answer : OPEN;

    // A broker that has restarted no longer knows the credential.
    if (latest.via !== "link") dropLocalCredential(credential);

    // An unchanged answer must not render every component that reads the account.
    if (JSON.stringify(latest) !== JSON.stringify(before)) current.value = latest;
    refusal.value = "";
    if (latest.identity !== null) nextMs = SIGNED_IN_CHECK_MS;
  } catch (error) {
    // The credential would replace the password that the browser sends to a proxy.
    if (error instanceof ResponseError && error.status === 401) dropLocalCredential(credential);

    // A broker that is away has signed nobody out, so what was known stays. An old one has no such route.
    const isOldBroker = error instanceof ResponseError && error.status === 404;
    refusal.value = error instanceof ResponseError && !isOldBroker ? error.message : "";
    if (!isOldBroker) nextMs = RETRY_MS;
  }

  clearTimeout(timer);
  timer = window.setTimeout(() => void checkAccount(), nextMs);
  if (essenceOf(before) !== essenceOf(current.value)) listener(before);
}

/** What decides which pages are shown, and with what data. */
function essenceOf({ identity, role, only, may, sign_in }: RequesterDescription): string {
  return JSON.stringify([identity, role, only, may.read, !identity && sign_in.required && sign_in.needs_setup]);
}
