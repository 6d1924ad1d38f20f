// The small mark of a result that was approximated from rollups, such as "≈ 1 min".

import type { VNode } from "preact";
import { coarsestRollup } from "../api/promql-results";
import { Popover } from "../ui/popover";
import { sentence } from "../ui/text";

const MARKS = { minute: "≈ 1 min", hour: "≈ 1 h" };

/** A mouse shows the reasons as a tooltip. It is a button, so that the keyboard and a finger can open them too. */
export function ApproximationMark({ approximations = [] }: { approximations: string[] | undefined }): VNode | null {
  const unit = coarsestRollup(approximations);
  if (!unit) return null;

  const reasons = [...new Set(approximations)].map((info) => sentence(info));
  const mark = <span title={reasons.join("\n")}>{MARKS[unit]}</span>;
  return (
    <Popover class="approximation" button={mark} label={`${MARKS[unit]}. ${reasons.join(" ")}`}>
      {() => reasons.map((reason) => <p key={reason}>{reason}</p>)}
    </Popover>
  );
}
