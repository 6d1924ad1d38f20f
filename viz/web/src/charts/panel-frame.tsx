// What surrounds every panel: its title and menu, its queries, and whatever went wrong or was left out.
//
// A panel loads its code and its data when it first comes into view. Out of view it keeps what it has, and neither
// queries nor renders, so a live dashboard costs only as much as its visible panels.

import type { ReadonlySignal, Signal } from "@preact/signals";
import type { ComponentChildren, RefObject, VNode } from "preact";
import { useErrorBoundary, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { timeZone } from "../app/time-zone";
import type { PanelData, TimeRange } from "../dashboards/frame";
import type { Panel } from "../dashboards/model";
import type { PanelModule, PanelProps, TimeMark } from "../dashboards/panel-type";
import { useEmptyReason, usePanelData } from "../dashboards/queries";
import { unsupportedFeatures } from "../dashboards/support";
import { extendScope, interpolate, type VariableSet } from "../dashboards/variables";
import type { VariableOption, VariableScope } from "../dashboards/variables/scope";
import type { MenuItem } from "../ui/popover";
import { errorSentence, sentence } from "../ui/text";
import { useVisibility } from "../ui/use-visibility";
import { unusablePatterns } from "./fields/patterns";
import { PanelHead } from "./panel-head";
import { usePanelModule } from "./panel-module";
import { usePanelPeaks } from "./panel-peaks";

/** What the panels of a dashboard share. */
export interface PanelEnvironment {
  variables: VariableSet;
  range: ReadonlySignal<TimeRange>;
  /** A new number loads everything again. */
  reloadCount: Signal<number>;
  showsLastWeek: ReadonlySignal<boolean>;
  marks: ReadonlySignal<readonly TimeMark[]>;
  onZoom(range: TimeRange): void;
}

export interface PanelFrameProps {
  panel: Panel;
  environment: PanelEnvironment;
  /** The values of the variables that this copy is repeated over. */
  repeated: Record<string, VariableOption>;
  /** The first entries of its menu. */
  actions?: MenuItem[];
  /** Shown before the title. */
  handle?: ComponentChildren;
  onPickColor?: PanelProps["onPickColor"];
}

interface Size {
  width: number;
  height: number;
}

const WEEK_MS = 7 * 86_400_000;
/** In lines of the grid. A lower panel shows errors and warnings only in its head. */
const NOTE_HEIGHT_MIN = 5;
const NO_DATA = { frames: [], lines: [], errors: [], warnings: [] };

export function PanelFrame(props: PanelFrameProps): VNode {
  const root = useRef<HTMLDivElement>(null);
  const isVisible = useVisibility(root);
  const wasSeen = useRef(false);
  wasSeen.current ||= isVisible;

  // Malformed queries or options must not take the page with them.
  const [error, retry] = useErrorBoundary();
  useLayoutEffect(() => void (error && retry()), [props.panel]);
  return (
    <div ref={root} class="panel-slot">
      {error ? (
        <div class="panel-card" data-state="failed">
          <Failure text={`${props.panel.title || "This panel"} cannot be drawn: ${errorSentence(error)}`} />
        </div>
      ) : (
        <PanelCard {...props} isVisible={isVisible} wasSeen={wasSeen.current} />
      )}
    </div>
  );
}

function PanelCard(props: PanelFrameProps & { isVisible: boolean; wasSeen: boolean }): VNode {
  const { panel: stored, environment, repeated, isVisible, wasSeen } = props;
  const { module, error: moduleError } = usePanelModule(stored.type, wasSeen);
  const { panel, upgradeError } = useMemo(() => upgradePanel(stored, module), [stored, module]);
  const body = useRef<HTMLDivElement>(null);
  const size = useSize(body, wasSeen);

  const shared = useWhile(isVisible, () => ({
    scope: environment.variables.scope(),
    isReady: environment.variables.isReady.value,
    range: environment.range.value,
    refreshKey: environment.reloadCount.value,
    marks: environment.marks.value,
    showsLastWeek: environment.showsLastWeek.value && panel.type === "timeseries",
  }));
  const scope = useMemo(() => extendScope(shared.scope, repeated), [shared.scope, JSON.stringify(repeated)]);
  const { range, refreshKey, marks, showsLastWeek } = shared;
  const isEnabled = isVisible && shared.isReady && size.width > 0 && module !== undefined && !module.isStatic;
  const request = { panel, scope, range, refreshKey, widthPx: size.width };
  const loaded = usePanelData({ ...request, isEnabled });
  const { isLoading } = loaded;
  const { data, menuItems } = usePanelPeaks(panel, loaded, isEnabled);

  // A panel with its own text for "no value" expects to be empty.
  const reason = useEmptyReason(loaded, isEnabled && !panel.fieldConfig?.defaults?.noValue);
  const lastWeek = usePanelData({ ...request, isEnabled: isEnabled && showsLastWeek, shiftMs: WEEK_MS }).data;

  const expand = useInterpolation(scope);
  const unsupported = useMemo(
    () => (module ? [...unsupportedFeatures(stored), ...unusablePatterns(panel, expand)] : []),
    [stored, module, expand],
  );
  const emptyData = useMemo(() => ({ ...NO_DATA, range }), [range]);
  const shown: PanelData | undefined = module?.isStatic ? emptyData : data;
  const failure = moduleError ?? upgradeError ?? queryFailure(shown);
  const view = {
    panel,
    marks,
    interpolate: expand,
    onZoom: environment.onZoom,
    onPickColor: props.onPickColor,
    ...size,
  };
  const state = failure ? "failed" : module && shown && size.width > 0 ? "drawn" : "waiting";

  return (
    <div
      class="panel-card"
      data-state={state}
      data-transparent={stored["transparent"] === true || undefined}
      aria-busy={isEnabled && isLoading}
    >
      <PanelHead
        {...props}
        {...{ panel, scope, expand }}
        viewItems={menuItems}
        data={module?.isStatic ? undefined : data}
        body={body}
      />
      <div ref={body} class="panel-body">
        <div class="panel-content">
          {failure && <Failure text={failure} />}
          {state === "drawn" && (
            <SafeView {...view} View={module!.View} data={shown!} lastWeek={showsLastWeek ? lastWeek : undefined} />
          )}
        </div>
      </div>
      {reason && (
        <p class="panel-reason" title={reason} data-low={panel.gridPos.h < NOTE_HEIGHT_MIN || undefined}>
          {reason}
        </p>
      )}
      <Note unsupported={unsupported} data={failure || panel.gridPos.h < NOTE_HEIGHT_MIN ? undefined : shown} />
    </div>
  );
}

/** The line at a panel's foot, which says why it may not show everything. */
function Note({ unsupported, data }: { unsupported: string[]; data: PanelData | undefined }): VNode | null {
  const text =
    unsupported.length > 0 ? `Not supported: ${unsupported.join(", ")}` : (data?.errors[0] ?? data?.warnings[0]);
  return text ? (
    <p class={unsupported.length > 0 ? "panel-unsupported" : "panel-warning"} title={text}>
      {text}
    </p>
  ) : null;
}

/** If drawing fails, the panel keeps its menu and its queries, and tries again with the next data. */
function SafeView({ View, ...props }: PanelProps & Pick<PanelModule, "View">): VNode {
  const [error, retry] = useErrorBoundary();
  useLayoutEffect(() => void (error && retry()), [props.panel, props.data]);
  return error ? (
    <Failure text={`This panel cannot be drawn: ${errorSentence(error)}`} />
  ) : (
    <View key={timeZone.value} {...props} />
  );
}

function Failure({ text }: { text: string }): VNode {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a long message scrolls, which the keyboard must be able to do.
    <p class="panel-failure" title={text} tabIndex={0}>
      {text}
    </p>
  );
}

/** If some queries succeeded, their result is drawn, and the head shows the errors. */
function queryFailure(data: PanelData | undefined): string | undefined {
  return data?.errors[0] && data.frames.length === 0 ? sentence(data.errors[0]) : undefined;
}

function upgradePanel(stored: Panel, module: PanelModule | undefined): { panel: Panel; upgradeError?: string } {
  try {
    return { panel: module?.upgrade?.(stored) ?? stored };
  } catch (error) {
    return { panel: stored, upgradeError: `This panel has malformed options: ${errorSentence(error)}` };
  }
}

function useInterpolation(scope: VariableScope): PanelProps["interpolate"] {
  return useMemo(
    () => (text, extra, format) => interpolate(text, extra ? extendScope(scope, extra) : scope, format),
    [scope],
  );
}

/** Calls `read` only while `isActive`, and at first. Otherwise its signals do not render the component. */
function useWhile<T>(isActive: boolean, read: () => T): T {
  const latest = useRef<T | null>(null);
  if (isActive || latest.current === null) latest.current = read();
  return latest.current;
}

function useSize(element: RefObject<HTMLElement | null>, isEnabled: boolean): Size {
  const [size, setSize] = useState({ width: 0, height: 0 });
  useLayoutEffect(() => {
    if (!isEnabled) return undefined;
    const observer = new ResizeObserver((entries) => {
      const { width, height } = entries.at(-1)!.contentRect;
      setSize({ width: Math.floor(width), height: Math.floor(height) });
    });
    observer.observe(element.current!);
    return () => observer.disconnect();
  }, [isEnabled]);
  return size;
}
