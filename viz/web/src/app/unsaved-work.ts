// Keeps the unsaved work of editors and dialogs across the reload that follows the end of a session. It stays in this
// tab, and only the same user gets it back.

import { account } from "../api/account";

interface StoredWork {
  owner: string;
  work: unknown;
}

const KEY_PREFIX = "strobe-unsaved-work ";

/** By name. A dialog may be open above an editor. */
const offered = new Map<string, unknown>();

/** An editor calls this after each change. Returns the function that withdraws the work. */
export function offerUnsavedWork(name: string, work: unknown): () => void {
  offered.set(name, work);
  return () => void offered.delete(name);
}

/** `owner` is the user whose session has ended. */
export function storeUnsavedWork(owner: string): void {
  for (const [name, work] of offered) {
    try {
      sessionStorage.setItem(KEY_PREFIX + name, JSON.stringify({ owner, work } satisfies StoredWork));
    } catch {
      // Storage is off or full, and the work is lost with the page.
    }
  }
}

/** Returns the work that was stored under `name`, once. */
export function takeUnsavedWork<Work>(name: string): Work | null {
  try {
    const stored = JSON.parse(sessionStorage.getItem(KEY_PREFIX + name) ?? "null") as StoredWork | null;
    sessionStorage.removeItem(KEY_PREFIX + name);
    return stored?.owner === account().identity ? (stored.work as Work) : null;
  } catch {
    return null;
  }
}
