// The button that marks a PC or a laptop as not always on, so that it raises no alert when it is off.

import type { VNode } from "preact";
import { account } from "../../api/account";
import { get, postJson } from "../../api/client";
import { useQuery } from "../../api/query";
import { Button } from "../../ui/button";
import { errorSentence } from "../../ui/text";
import { confirmChange, toast } from "../../ui/toast";
import { HOST_LOST_RULE } from "../fleet/not-always-on";

export function AlwaysOnButton({ instance }: { instance: string }): VNode | null {
  // An account that is limited by labels cannot read or change the default rules.
  const load = (signal: AbortSignal) => get("/api/strobe/v1/rules/defaults", {}, signal);
  const { data } = useQuery(load, [], { isEnabled: account().only === null });
  const rule = data?.rules.find(({ name }) => name === HOST_LOST_RULE);
  if (!data?.can_change || !account().may.alerting || !rule?.is_enabled) return null;

  const isMarked = rule.not_always_on.includes(instance);
  const toggle = async (): Promise<void> => {
    try {
      await postJson("/api/strobe/v1/rules/adjust", {
        name: HOST_LOST_RULE,
        hosts: [instance],
        is_always_on: isMarked,
      });
      confirmChange(
        isMarked ? `${instance} raises an alert when it is down.` : `${instance} may be off without an alert.`,
      );
    } catch (error) {
      toast(`Cannot change ${instance}. ${errorSentence(error)}`);
    }
  };
  return (
    <Button onClick={toggle} title={isMarked ? "It now raises no alert when it is off" : "No alert when it is off"}>
      {isMarked ? "Mark as always on" : "Mark as not always on"}
    </Button>
  );
}
