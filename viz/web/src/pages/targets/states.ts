// The names and colours of a target's states.

import type { ScrapeTarget } from "../../api/generated";
import type { Tone } from "../../ui/tone";

export const STATE_NAMES: Record<ScrapeTarget["state"], string> = {
  up: "Up",
  down: "Down",
  unknown: "Unknown",
  dropped: "Dropped",
};

export const STATE_TONES: Record<ScrapeTarget["state"], Tone> = {
  up: "good",
  down: "alarm",
  unknown: "info",
  dropped: "quiet",
};
