// One named value in a description list.

import type { ComponentChildren } from "preact";

interface FigureProps {
  name: string;
  tone?: "warn" | "alarm" | false;
  /** A small line below the value. */
  note?: string;
  /** False, null and undefined stand for an unknown value. */
  children: ComponentChildren;
}

export function Figure({ name, tone = false, note, children }: FigureProps) {
  return (
    <div>
      <dt>{name}</dt>
      <dd data-kind={tone || undefined}>{children === false ? "–" : (children ?? "–")}</dd>
      {note && <dd class="figure-note">{note}</dd>}
    </div>
  );
}
