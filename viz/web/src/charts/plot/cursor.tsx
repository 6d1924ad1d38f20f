// The interactive layer of a plot: the cursor with its tooltip, and the selection of a time range. It works with a
// mouse, by touch (a vertical swipe still scrolls the page) and by keyboard.

import { type Signal, signal, useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { announce } from "../../app/announcer";
import type { ChartSubject } from "../../app/log-links";
import type { TimeWindow } from "../../app/time-window";
import type { ChartMark } from "../data";
import { hideLinks, showLinks, showRangeLinks } from "./link-bar";
import { markColor, marksAt } from "./overlays";
import { type Area, type Point, positionOfTime, type Readout, type Scene, timeAt } from "./scene";
import { Tooltip } from "./tooltip";

export interface CursorSettings {
  /** Holds the time under the cursor. Charts with the same signal share a cursor: see `sharedCursor`. */
  cursorMs?: Signal<number | null> | undefined;
  marks?: readonly ChartMark[] | undefined;
  /** What the links of a selected range are about. */
  subject?: (() => ChartSubject) | undefined;
  /** Zooms to a selected range. */
  onZoom?: ((window: TimeWindow) => void) | undefined;
  /** Called on a double click. */
  onReset?: (() => void) | undefined;
  /** Receives the time under the cursor, or null when it leaves. */
  onCursor?: ((ms: number | null) => void) | undefined;
}

interface CursorProps extends CursorSettings {
  scene: Scene;
  area: Area;
  label: string;
}

interface CursorState {
  point: Signal<Point | null>;
  /** Where a selection began. */
  anchorX: Signal<number | null>;
}

const DRAG_PX_MIN = 8;
const KEY_STEP = 0.02;
const KEY_MOVES: Record<string, Point> = {
  ArrowLeft: { x: -KEY_STEP, y: 0 },
  ArrowRight: { x: KEY_STEP, y: 0 },
  ArrowUp: { x: 0, y: 0.05 },
  ArrowDown: { x: 0, y: -0.05 },
  Home: { x: -1, y: 0 },
  End: { x: 1, y: 0 },
};

const cursors = new Map<string, Signal<number | null>>();

export function sharedCursor(key: string): Signal<number | null> {
  if (!cursors.has(key)) cursors.set(key, signal(null));
  return cursors.get(key)!;
}

export function Cursor(props: CursorProps): VNode {
  const { scene, area, label, cursorMs } = props;
  const element = useRef<HTMLDivElement>(null);
  const state: CursorState = { point: useSignal(null), anchorX: useSignal(null) };
  const point = state.point.value;
  const anchorX = state.anchorX.value;

  // On a live chart, the time under a resting pointer changes too.
  const ownMs = point && scene.time ? timeAt(scene.time, point.x) : null;
  useLayoutEffect(() => {
    if (ownMs === null) return undefined;
    publish(props, ownMs);
    return () => publish(props, null);
  }, [ownMs]);

  const sharedMs = point ? null : (cursorMs?.value ?? null);
  const x = point?.x ?? (scene.time && sharedMs !== null ? positionOfTime(scene.time, sharedMs) : -1);
  const readout = point && readoutAt(props, point);
  const px = (share: number) => `${Math.round(share * area.width)}px`;
  const hint = scene.time ? "Arrow keys read values; with Shift they select a range." : "Arrow keys read values.";

  return (
    <div
      class="u-over"
      ref={element}
      role="application"
      aria-label={`${label}. ${hint}`}
      // biome-ignore lint/a11y/noNoninteractiveTabindex: the arrow keys move the cursor.
      tabIndex={0}
      style={{ left: `${area.left}px`, top: `${area.top}px`, width: px(1), height: `${area.height}px` }}
      {...pointerHandlers(props, state)}
      {...keyHandlers(props, state)}
    >
      {point && anchorX !== null && (
        <div class="plot-selection" style={{ left: px(Math.min(anchorX, x)), width: px(Math.abs(anchorX - x)) }} />
      )}
      {scene.time && x >= 0 && x <= 1 && <div class="u-cursor-x" style={{ transform: `translateX(${px(x)})` }} />}
      {readout?.dots?.map((dot, i) => (
        <i key={i} class="plot-dot" style={{ left: px(dot.x), bottom: `${dot.y * 100}%`, background: dot.color }} />
      ))}
      {point && readout && readout.rows.length > 0 && anchorX === null && (
        <Tooltip readout={readout} over={element.current!} point={point} />
      )}
    </div>
  );
}

function publish({ cursorMs, onCursor }: CursorProps, ms: number | null): void {
  if (cursorMs) cursorMs.value = ms;
  onCursor?.(ms);
}

function readoutAt({ scene, area, marks = [] }: CursorProps, point: Point): Readout | null {
  const readout = scene.inspect(point, area);
  const near = scene.time ? marksAt(marks, scene.time, area, point.x, point.y) : [];
  const rows = near.slice(0, 5).flatMap((mark) => {
    const name = mark.description ?? mark.name;
    return name ? [{ name, text: "", color: markColor(mark) }] : [];
  });
  return rows.length === 0 ? readout : { title: "", ...readout, rows: [...rows, ...(readout?.rows ?? [])] };
}

/** Ends a selection. Returns false if it was too narrow to be one. */
function finishSelection({ scene, area, subject, onZoom }: CursorProps, { point, anchorX }: CursorState): boolean {
  const ends = [anchorX.value, point.value?.x].filter((x) => typeof x === "number").sort((a, b) => a - b);
  anchorX.value = null;
  if (!scene.time || ends.length < 2 || (ends[1]! - ends[0]!) * area.width < DRAG_PX_MIN) return false;

  const window = { from: Math.round(timeAt(scene.time, ends[0]!)), to: Math.round(timeAt(scene.time, ends[1]!)) };
  onZoom?.(window);
  showRangeLinks(window, subject?.() ?? { labels: {} });
  return true;
}

function offerLinks(props: CursorProps, point: Point | null): void {
  const readout = point && props.scene.inspect(point, props.area);
  const links = readout?.links?.() ?? [];
  if (readout && links.length > 0) showLinks(readout.title, links);
}

function pointerHandlers(props: CursorProps, state: CursorState) {
  const { point, anchorX } = state;
  const move = (event: PointerEvent) => {
    const box = (event.currentTarget as HTMLElement).getBoundingClientRect();
    point.value = clamped((event.clientX - box.left) / box.width, (box.bottom - event.clientY) / box.height);
  };
  const leave = () => {
    point.value = null;
    anchorX.value = null;
  };

  return {
    onPointerMove: move,
    onPointerCancel: leave,
    onBlur: leave,
    // A finger leaves as soon as it is lifted. Its tooltip stays until the focus moves.
    onPointerLeave: (event: PointerEvent) => event.pointerType === "mouse" && leave(),
    onPointerDown: (event: PointerEvent) => {
      if (event.button !== 0 || !event.isPrimary) return;
      move(event);
      if (props.scene.time) anchorX.value = point.value!.x;
      (event.currentTarget as HTMLElement).setPointerCapture(event.pointerId);
    },
    onPointerUp: (event: PointerEvent) => {
      if (event.button !== 0) return;
      move(event);
      if (!finishSelection(props, state)) offerLinks(props, point.value);
      else if (event.pointerType !== "mouse") leave();
    },
    onDblClick: () => {
      hideLinks();
      props.onReset?.();
    },
  };
}

function keyHandlers(props: CursorProps, state: CursorState) {
  const { point, anchorX } = state;
  return {
    onKeyDown: (event: KeyboardEvent) => {
      if (event.key === "Enter") offerLinks(props, point.value);
      if (event.key === "Escape") point.value = null;
      const step = KEY_MOVES[event.key];
      if (!step || event.altKey || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      event.stopPropagation();

      const { x, y } = point.value ?? { x: 1, y: 0.5 };
      if (event.shiftKey && props.scene.time) anchorX.value ??= x;
      point.value = clamped(x + step.x, y + step.y);
      const readout = readoutAt(props, point.value);
      const rows = readout?.rows.slice(0, 5).map(({ name, text }) => `${name} ${text}`) ?? [];
      announce(readout ? [readout.title, ...rows].join(", ") : "No value");
    },
    onKeyUp: (event: KeyboardEvent) => event.key === "Shift" && finishSelection(props, state),
  };
}

function clamped(x: number, y: number): Point {
  return { x: Math.min(1, Math.max(0, x)), y: Math.min(1, Math.max(0, y)) };
}
