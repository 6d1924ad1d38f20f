// The time controls of the pages that keep a `TimeSelection` in their URL: the picker, Pause and Share.

import type { ReadonlySignal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { moment } from "../ui/format";
import { currentQuery, setQuery } from "./router";
import { ShareButton, type ShareProps } from "./share";
import { describe, TimePicker } from "./time-picker";
import {
  currentWindow,
  fixedAt,
  parseTimeSelection,
  selectionOf,
  type TimeSelection,
  textsOf,
  timeFields,
  windowTexts,
} from "./time-selection";
import type { TimeWindow } from "./time-window";

interface TimeControlsProps extends Partial<Pick<ShareProps, "shown" | "query">> {
  selection: TimeSelection;
  /** False on a page that never follows the clock. */
  canPause?: boolean;
}

interface TimeToolbarProps {
  selection: TimeSelection;
  /** The window that the charts show. While live, it moves with the newest sample. */
  shown: ReadonlySignal<TimeWindow>;
  /** The time under the cursor. */
  cursorMs: ReadonlySignal<number | null>;
  /** More controls, after those of the time. */
  children?: ComponentChildren;
}

/** The selection of Explore and Logs, which look further back than a host's charts. */
export function urlSelection(): TimeSelection {
  return parseTimeSelection(currentQuery(), "1h");
}

/** `mode` says whether Back should undo the change. */
export function selectTime(selection: TimeSelection, mode: "push" | "replace" = "push"): void {
  setQuery(timeFields(selection), mode);
}

export function backToLive({ range }: TimeSelection): void {
  selectTime({ range, fixed: null });
}

export function TimeControls(props: TimeControlsProps): VNode {
  const { selection, shown = () => currentWindow(selection), query, canPause = true } = props;
  const isLive = selection.fixed === null;
  const togglePause = () => (isLive ? selectTime(fixedAt(selection, shown()), "replace") : backToLive(selection));
  return (
    <div class="actions time-controls">
      <TimePicker value={textsOf(selection)} onChange={(texts) => selectTime(selectionOf(texts, selection.range))} />
      {canPause && (
        <button type="button" class="action pause" data-live={isLive} onClick={togglePause}>
          {isLive ? "Pause" : "Back to live"}
        </button>
      )}
      <ShareButton time={textsOf(selection)} shown={shown} query={query} />
    </div>
  );
}

/** Stays above charts whose legends show the values at the cursor, and says which time that is. */
export function TimeToolbar({ selection, shown, cursorMs, children }: TimeToolbarProps): VNode {
  return (
    <section class="toolbar" aria-label="Time">
      <TimeControls selection={selection} shown={() => shown.peek()} />
      {children}
      <Times shown={shown} cursorMs={cursorMs} />
    </section>
  );
}

function Times({ shown, cursorMs }: Pick<TimeToolbarProps, "shown" | "cursorMs">): VNode {
  return (
    <p class="times">
      <span class="at" aria-hidden="true">
        {cursorMs.value === null ? "" : `at ${moment(cursorMs.value).slice(11)}`}
      </span>
      <span class="when">{describe(windowTexts(shown.value))}</span>
    </p>
  );
}
