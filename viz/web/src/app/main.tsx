// The entry point: renders the layout, finds out who is signed in, and shows the page of the URL.

import { render } from "preact";
import { account, checkAccount, isAssumed, isGuest, watchAccount } from "../api/account";
import { startAlertSummary } from "../api/alert-summary";
import type { RequesterDescription } from "../api/generated";
import { live } from "../api/live";
import { refreshQueries } from "../api/query";
import { toast } from "../ui/toast";
import { notify, startSignals } from "./alert-signal";
import { Layout } from "./layout";
import { preference } from "./preferences";
import { matchRoute } from "./route-match";
import { showLocation, visit } from "./router";
import { ROUTES } from "./routes";
import { leaveSignOutNote, takeSignOutNote } from "./sign-out-note";
import { startTheme } from "./theme";
import { storeUnsavedWork } from "./unsaved-work";

/** A busy broker may be slow to say who is signed in. Live pages wait no longer than this. */
const FIRST_CHECK_MS_MAX = 1500;

void main();

async function main(): Promise<void> {
  startTheme();
  render(<Layout />, document.querySelector("#app")!);
  addEventListener("keydown", focusFilterOnSlash);
  superviseConnection();

  // The page's code loads while the account is checked. The layout reports a failure.
  const { route } = matchRoute(ROUTES, location.hash);
  route.load().catch(() => undefined);

  // A late response mounts the page again, which would empty a form. So most pages wait for it.
  const checked = watchAccount(onAccountChange);
  const deadline = new Promise((resolve) => setTimeout(resolve, FIRST_CHECK_MS_MAX));
  await (route.startsEarly ? Promise.race([checked, deadline]) : checked);

  startAlertSummary();
  startSignals();
  addEventListener("hashchange", () => showLocation(ROUTES));
  showLocation(ROUTES);

  // A guest is not sent to the sign-in page, which would show the note.
  await checked;
  const signOutNote = isGuest() ? takeSignOutNote() : "";
  if (signOutNote) toast(signOutNote);
}

function superviseConnection(): void {
  addEventListener("online", () => live.retryNow());
  document.addEventListener("visibilitychange", () => document.hidden || live.retryNow());

  // The socket also closes when its session ends, and a browser does not reveal why a new one is refused.
  live.connection.subscribe(({ state }) => state === "waiting" && void checkAccount());
}

function onAccountChange(before: RequesterDescription): void {
  if (!visit.value) return;

  // A local link does not change which hosts may be seen. The page stays, with what was typed into its forms.
  const both = [before, account()];
  if (both.every(({ via, identity, may }) => may.read && (via === "link" || identity === null))) {
    refreshQueries();
    return;
  }

  if (before.identity !== null) storeUnsavedWork(before.identity);
  live.stop();
  visit.value = null;

  // A guest has read the whole fleet, which may be more than the account may see.
  const hasReadAsGuest = isGuest(before) && !isAssumed(before);
  if (before.identity === null && !hasReadAsGuest) {
    refreshQueries();
    showLocation(ROUTES);
    return;
  }

  if (isGuest()) {
    leaveSignOutNote("Your session has ended.");
  } else if (account().identity === null) {
    leaveSignOutNote("Your session has ended. Sign in to continue.");

    // Somebody who relies on a background tab must not mistake its silence for the absence of alerts.
    if (document.hidden && preference("notify"))
      notify("Signed out of Strobe", { body: "New alerts no longer appear here." }, location.hash);
  }

  // Only a reload is sure to drop everything that was read with the former permissions.
  location.reload();
}

function focusFilterOnSlash(event: KeyboardEvent): void {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.altKey) return;
  const filter = document.querySelector<HTMLElement>("main #filter");
  if (!filter || (event.target as Element).closest("input, textarea, select, dialog")) return;
  event.preventDefault();
  filter.focus();
}
