// The surface of every chart: one canvas, and above it the cursor. The style sheet decides its size. A new scene is
// painted on the same canvas, so a live update creates no elements.

import type { VNode } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { colorScheme } from "../../app/theme";
import { timeZone } from "../../app/time-zone";
import { Cursor, type CursorSettings } from "./cursor";
import { drawMarks } from "./overlays";
import { paintScene, type Size } from "./paint";
import type { Area, Scene } from "./scene";

export interface PlotProps extends CursorSettings {
  /** Pass a new object only when it changes. Null leaves the plot empty. */
  scene: Scene | null;
  /** The accessible name. */
  label: string;
  describedBy?: string | undefined;
  /** Shades the whole period of each mark, instead of only marking its start. */
  shadesMarks?: boolean | undefined;
}

export function Plot(props: PlotProps): VNode {
  const { scene, label, describedBy, marks, shadesMarks } = props;
  const container = useRef<HTMLDivElement>(null);
  const canvas = useRef<HTMLCanvasElement>(null);
  const size = useRef<Size | null>(null);
  const [area, setArea] = useState<Area | null>(null);

  const paint = () => {
    if (!scene || !canvas.current || !size.current?.width) return;
    const next = paintScene(canvas.current, size.current, scene);
    const context = canvas.current.getContext("2d")!;
    if (scene.time && marks) drawMarks(context, next, scene.time, marks, shadesMarks ? "area" : "edge");
    setArea((before) => (JSON.stringify(before) === JSON.stringify(next) ? before : next));
  };
  const latestPaint = useRef(paint);
  latestPaint.current = paint;

  // The observer reports the first size too, before the browser paints. Measuring here instead would force one
  // layout for each chart of a dashboard.
  useLayoutEffect(() => {
    const observer = new ResizeObserver((entries) => {
      const { width, height } = entries.at(-1)!.contentRect;
      size.current = { width: Math.floor(width), height: Math.floor(height) };
      latestPaint.current();
    });
    observer.observe(container.current!);
    return () => observer.disconnect();
  }, []);

  const marksKey = useMemo(() => JSON.stringify(marks), [marks]);
  useLayoutEffect(paint, [scene, marksKey, shadesMarks, colorScheme.value, timeZone.value]);

  // The canvas has whole pixels, which a size in per cent would blur.
  const style = size.current && { width: `${size.current.width}px`, height: `${size.current.height}px` };
  return (
    <div class="plot" ref={container}>
      {scene && (
        <canvas ref={canvas} style={style ?? undefined} role="img" aria-label={label} aria-describedby={describedBy} />
      )}
      {scene && area && <Cursor {...props} scene={scene} area={area} />}
    </div>
  );
}
