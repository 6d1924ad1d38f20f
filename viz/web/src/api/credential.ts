// The credential that a local sign-in link gives this browser.
//
// A cookie would also go to every other port of localhost. Local storage belongs to the origin with its port.

import { preference, setPreference } from "../app/preferences";

/** Empty if this browser has none. */
export function localCredential(): string {
  return preference("credential");
}

export function storeLocalCredential(credential: string): void {
  setPreference("credential", credential);
}

/** Forgets `credential`, unless another tab has stored a newer one. */
export function dropLocalCredential(credential: string): void {
  if (credential !== "" && credential === localCredential()) setPreference("credential", "");
}
