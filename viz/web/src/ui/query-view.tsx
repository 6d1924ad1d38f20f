// Shows the result of a polled query. When a refresh fails, the last result stays, marked as stale.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { moment } from "./format";
import { Loading, Notice } from "./status";
import { sentence } from "./text";

/** The `useQuery` options of a list that has filters or a pager. */
export const POLLED_LIST = { everyMs: 2000, keepsData: true };

interface QueryViewProps<T> {
  /** Completes "Cannot load …". */
  subject: string;
  query: { data: T | undefined; error: string | null; loadedAtMs: number | null };
  children(data: T): ComponentChildren;
}

export function QueryView<T>({ subject, query: { data, error, loadedAtMs }, children }: QueryViewProps<T>) {
  const content = useKeptFocus();
  const age = loadedAtMs ? ` Last loaded at ${moment(loadedAtMs).slice(11)}.` : "";
  return (
    <div class="column">
      <div role="alert">
        {error !== null && (
          <Notice tone="alarm">
            <b>Cannot load {subject}.</b> {sentence(error)}
            {age} Retrying.
          </Notice>
        )}
      </div>
      <div ref={content} class="column" data-stale={error !== null || undefined}>
        {data === undefined ? <Loading /> : children(data)}
      </div>
    </div>
  );
}

/**
 * Keeps the keyboard's place inside an element across renders. A row that moves loses the focus in browsers without
 * `moveBefore`. If the focused element is removed, its nearest remaining ancestor takes the focus.
 */
function useKeptFocus() {
  const root = useRef<HTMLDivElement>(null);
  const ancestry: HTMLElement[] = [];
  for (let at = document.activeElement; at && root.current?.contains(at); at = at.parentElement)
    ancestry.push(at as HTMLElement);

  useLayoutEffect(() => {
    const successor = ancestry.find((element) => element.isConnected);
    if (!successor || document.activeElement !== document.body) return;
    if (successor !== ancestry[0]) successor.tabIndex = -1;
    successor.focus({ preventScroll: true });
  });
  return root;
}
