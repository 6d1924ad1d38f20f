// The warning in the top bar while alerts reach no channel.

import type { VNode } from "preact";
import { account } from "../api/account";
import { get } from "../api/client";
import { useQuery } from "../api/query";
import { unroutedTitle } from "../api/unrouted-text";
import { visit } from "./router";

const REFRESH_MS = 30_000;

export function NotificationsOff(): VNode | null {
  // An account that is limited by labels cannot list the channels. The connection banner reports a failure.
  const { may, only } = account();
  const isEnabled = visit.value !== null && may.read && only === null;
  const { data } = useQuery((signal) => get("/api/strobe/v1/channels", {}, signal), [], {
    everyMs: REFRESH_MS,
    isEnabled,
  });

  const reason = data?.channels.length === 0 ? "Alerts reach no channel. Add one." : data?.why_not_sending;
  const unrouted = data?.unrouted_alerts ?? 0;
  if (!isEnabled || (!reason && unrouted === 0)) return null;

  const title =
    reason ?? ["These alerts match the filter of no channel:", ...data!.unrouted.map(unroutedTitle)].join("\n");
  return (
    <a id="notifications-off" class="tag" data-tone="warn" href="#/settings" title={title}>
      {reason ? "Notifications off" : `${unrouted} not sent`}
    </a>
  );
}
