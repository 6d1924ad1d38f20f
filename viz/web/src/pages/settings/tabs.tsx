// The links between the pages of the menu's Settings entry.

import type { VNode } from "preact";
import { account, isGuest } from "../../api/account";
import { link } from "../../app/links";
import { Tabs } from "../../ui/tabs";

/** `path` is that of the current page. An account that may not read has no other page to go to. */
export function SettingsTabs({ path }: { path: string }): VNode | null {
  const { identity, may, only, via } = account();
  if (!may.read) return null;

  // Without sign-in, these pages say how to become an administrator.
  const offersAccess = may.administer || isGuest();
  const pages = [
    { label: "Channels", path: "/settings", isShown: only === null },
    { label: "Targets", path: "/targets", isShown: true },
    { label: "Cluster", path: "/cluster", isShown: only === null },
    { label: "Users", path: "/access/users", isShown: offersAccess },
    { label: "Keys", path: "/access/keys", isShown: offersAccess },
    { label: "Sessions", path: "/access/sessions", isShown: may.administer && via !== "link" },
    { label: "Audit log", path: "/access/audit", isShown: offersAccess },
    { label: "Account", path: "/access", isShown: identity !== null },
  ];
  const tabs = pages.filter((page) => page.isShown).map((page) => ({ label: page.label, href: link(page.path) }));
  return (
    <div class="settings-tabs">
      <Tabs label="Settings" tabs={tabs} current={link(path)} />
    </div>
  );
}
