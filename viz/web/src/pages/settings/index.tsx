// The first page of Settings: the notification channels.

import type { VNode } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { account } from "../../api/account";
import { Page } from "../../ui/page";
import { ChannelsSection } from "../alerts/channels/section";
import { SettingsTabs } from "./tabs";

export default function SettingsPage(): VNode {
  // Channels serve every team, so an account that is limited by labels starts at the next page.
  const isLimited = account().only !== null;
  useLayoutEffect(() => {
    if (isLimited) location.replace("#/targets");
  }, [isLimited]);

  return (
    <Page title="Channels">
      <SettingsTabs path="/settings" />
      {!isLimited && <ChannelsSection />}
    </Page>
  );
}
