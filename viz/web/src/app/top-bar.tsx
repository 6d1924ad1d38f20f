// The bar at the top of every page: the menu, the connection status, the theme and the account.

import type { VNode } from "preact";
import { account, isAssumed, isGuest } from "../api/account";
import { now } from "../api/clock";
import { useIsPhone } from "../ui/phone";
import { Popover } from "../ui/popover";
import { AlertCount } from "./alert-count";
import { ConnectionStatus } from "./connection";
import { NotificationsOff } from "./notifications-off";
import { basePath, type Route, substituteFor } from "./route-match";
import { link, visit } from "./router";
import { ROUTES } from "./routes";
import { chooseTheme, type ThemeChoice, themeChoice } from "./theme";
import { BROWSER_ZONE, timeZone, zoneOffsetText } from "./time-zone";

const NEXT_THEME: Record<ThemeChoice, ThemeChoice> = { system: "dark", dark: "light", light: "system" };
const THEME_NAMES: Record<ThemeChoice, string> = { system: "Auto theme", light: "Light theme", dark: "Dark theme" };

export function TopBar(): VNode {
  const isFolded = useIsPhone() && account().may.read;
  return (
    <header class="top">
      <a class="brand" href="#/">
        <img src="icon.svg" width="24" height="24" alt="" />
        <span class="label">Strobe</span>
      </a>
      {!isFolded && <Menu />}
      <NotificationsOff />
      <ZoneTag />
      <ConnectionStatus />
      {!isFolded && <ThemeButton />}
      {!isFolded && <SignInLink />}
      <AccountLink />
      {isFolded && <FoldedMenu />}
    </header>
  );
}

function Menu(): VNode {
  return (
    <nav class="pages" aria-label="Pages" hidden={!account().may.read}>
      {menuEntries().map((route) => (
        <a key={route.path} href={link(basePath(route))} aria-current={ariaCurrent(basePath(route))}>
          {route.title} {route.badge && <route.badge />}
        </a>
      ))}
    </nav>
  );
}

/** The button has the count of alerts, which must be visible while the menu is closed. */
function FoldedMenu(): VNode {
  const button = (
    <>
      <span aria-hidden="true">☰</span> Menu <AlertCount />
    </>
  );
  return (
    <nav class="pages" aria-label="Pages">
      <Popover button={button}>
        {(close) => (
          <>
            {menuEntries().map((route) => (
              <a
                key={route.path}
                href={link(basePath(route))}
                aria-current={ariaCurrent(basePath(route))}
                onClick={close}
              >
                {route.title}
              </a>
            ))}
            <SignInLink onClick={close} />
            <ThemeButton />
          </>
        )}
      </Popover>
    </nav>
  );
}

function menuEntries(): Route[] {
  return ROUTES.filter((route) => route.isInMenu && substituteFor(route, account()) === null);
}

/** Every page's times are in this zone, so it must not be mistaken for the browser's. */
function ZoneTag(): VNode | null {
  if (timeZone.value === BROWSER_ZONE) return null;
  return (
    <span id="time-zone" class="tag" data-tone="quiet" title={`Times are shown in ${timeZone.value}`}>
      UTC{zoneOffsetText(now()).replace("+00:00", "")}
    </span>
  );
}

function ThemeButton(): VNode {
  const choice = themeChoice.value;
  const next = NEXT_THEME[choice];
  const label = `${THEME_NAMES[choice]}. Switch to ${THEME_NAMES[next].toLowerCase()}`;
  return (
    <button id="theme" type="button" class="theme" aria-label={label} title={label} onClick={() => chooseTheme(next)}>
      <span aria-hidden="true">◐</span>
      <span class="label">{THEME_NAMES[choice]}</span>
    </button>
  );
}

/** Where sign-in is required, its form takes the place of every page. Elsewhere this leads to it. */
function SignInLink({ onClick }: { onClick?(): void }): VNode | null {
  if (!isGuest() || isAssumed(account())) return null;
  return (
    <a class="sign-in" href={link("/sign-in")} onClick={onClick}>
      Sign in
    </a>
  );
}

function AccountLink(): VNode | null {
  const { identity, role } = account();
  if (identity === null) return null;
  return (
    <a
      id="account"
      class="account"
      href="#/access"
      title={`${identity}, ${role}`}
      aria-label={`Account of ${identity}, ${role}`}
      aria-current={ariaCurrent("/access")}
      data-initial={/[\p{L}\p{N}]/u.exec(identity)?.[0] ?? "?"}
    >
      <span class="label">{identity}</span>
    </a>
  );
}

function ariaCurrent(path: string): "page" | "true" | undefined {
  const route = visit.value?.route;
  if (route?.menuPath === path) return "true";
  return route && basePath(route) === path ? "page" : undefined;
}
