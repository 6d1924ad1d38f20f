// Keeps an editor's unsaved work across the reload that follows the end of a session. It stays in this tab, and only
// the same user gets it back.

import { account } from "../api/account";

interface StoredWork {
  owner: string;
  name: string;
  work: unknown;
}

const KEY = "strobe-unsaved-work";

let current: Omit<StoredWork, "owner"> | null = null;

/** An editor calls this after each change. Returns the function that withdraws the work. */
export function offerUnsavedWork(name: string, work: unknown): () => void {
  current = { name, work };
  return () => {
    current = null;
  };
}

/** `owner` is the user whose session has ended. */
export function storeUnsavedWork(owner: string): void {
  try {
    if (current) sessionStorage.setItem(KEY, JSON.stringify({ ...current, owner } satisfies StoredWork));
  } catch {
    // Storage is off or full, and the work is lost with the page.
  }
}

/** Returns the work that was stored under `name`, once. */
export function takeUnsavedWork<Work>(name: string): Work | null {
  try {
    const stored = JSON.parse(sessionStorage.getItem(KEY) ?? "null") as StoredWork | null;
    if (stored?.name !== name) return null;
    sessionStorage.removeItem(KEY);
    return stored.owner === account().identity ? (stored.work as Work) : null;
  } catch {
    return null;
  }
}
