// An ordered list of a panel's overrides or transformations, each on a card that can be moved up or removed.

import type { ComponentChildren, VNode } from "preact";
import type { JsonObject } from "../../../dashboards/model";
import { Actions, IconButton } from "../../../ui/button";

interface StepListProps {
  steps: JsonObject[];
  titleOf(step: JsonObject, index: number): string;
  onChange(steps: JsonObject[]): void;
  children(step: JsonObject, onStep: (step: JsonObject) => void, index: number): ComponentChildren;
}

export function StepList({ steps, titleOf, onChange, children }: StepListProps): VNode {
  const card = (step: JsonObject, index: number) => {
    const title = titleOf(step, index);
    return (
      <section key={index} class="sheet padded column step-card" aria-label={title}>
        <div class="actions">
          <h3 class="grow">{title}</h3>
          <Actions>
            {index > 0 && (
              <IconButton icon="↑" label={`Move ${title} up`} onClick={() => onChange(movedUp(steps, index))} />
            )}
            <IconButton icon="×" label={`Remove ${title}`} onClick={() => onChange(replacedAt(steps, index))} />
          </Actions>
        </div>
        {children(step, (changed) => onChange(replacedAt(steps, index, changed)), index)}
      </section>
    );
  };
  return <>{steps.map(card)}</>;
}

/** Without a replacement, it removes the item. */
export function replacedAt<T>(items: readonly T[], index: number, ...replacement: T[]): T[] {
  return [...items.slice(0, index), ...replacement, ...items.slice(index + 1)];
}

export function movedUp<T>(items: readonly T[], index: number): T[] {
  return [...items.slice(0, index - 1), items[index]!, items[index - 1]!, ...items.slice(index + 1)];
}
