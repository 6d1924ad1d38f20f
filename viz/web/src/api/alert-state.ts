// How a firing alert is shown whose condition has ended. `keep_firing_for` holds it for a while, in case that returns.

import { shortTime } from "../ui/text";
import type { Tone } from "../ui/tone";
import { toneOf } from "./alert-summary";
import type { FiringAlert } from "./generated";

/** Such as "Recovering since 14:02", or null while the condition holds. The summary then describes the past. */
export function recoveryText({ recovering_since_ms: sinceMs }: FiringAlert): string | null {
  return sinceMs ? `Recovering since ${shortTime(sinceMs)}` : null;
}

/** An alert has the colour of its severity only while it needs somebody. */
export function alertTone(alert: FiringAlert): Tone {
  return alert.state === "firing" && !recoveryText(alert) ? toneOf(alert.severity) : "quiet";
}
