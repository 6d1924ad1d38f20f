// What this browser remembers of its user. Where storage is off, it lasts as long as the page.

type PreferenceName = "name" | "sound" | "notify" | "rule-draft" | "time-zone" | "credential" | "hide-next-steps";

const unsaved = new Map<PreferenceName, string>();

/** Returns the empty text if nothing is remembered. */
export function preference(name: PreferenceName): string {
  try {
    return unsaved.get(name) ?? localStorage.getItem(`strobe-${name}`) ?? "";
  } catch {
    return "";
  }
}

export function setPreference(name: PreferenceName, value: string): void {
  try {
    localStorage.setItem(`strobe-${name}`, value);
    unsaved.delete(name);
  } catch {
    unsaved.set(name, value);
  }
}
