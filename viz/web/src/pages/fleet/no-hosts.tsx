// What the fleet page says in place of an empty table.

import type { VNode } from "preact";
import { account } from "../../api/account";
import { strobeCommand } from "../../api/command";
import { useBrokerAddress } from "./broker-address";
import type { FleetStore, Inventory } from "./store";

interface NoHostsProps {
  store: FleetStore;
  inventory: Inventory;
  filter: string;
  /** The hosts that have no agent are not known yet. */
  isLoading: boolean;
}

export function NoHosts({ store, inventory, filter, isLoading }: NoHostsProps): VNode {
  const note = (text: string) => <p class="note page-note">{text}</p>;
  if (filter && store.active(inventory).length > 0) return note(`No host matches “${filter}”.`);
  if (store.nowMs.value === 0 || isLoading) return note("Waiting for hosts…");
  return account().only ? note("No host has the labels that your account is limited to.") : <FirstSteps />;
}

function FirstSteps(): VNode {
  const broker = useBrokerAddress()?.reachable ?? "HOST:PORT";
  return (
    <p class="note page-note">
      No host has reported yet. Run “{strobeCommand("token create")}” on the broker's machine. Then start an agent on
      each host with “STROBE_TOKEN=TOKEN strobe-agent --broker {broker}”. The host appears here within seconds, as does
      one whose node_exporter is scraped.
    </p>
  );
}
