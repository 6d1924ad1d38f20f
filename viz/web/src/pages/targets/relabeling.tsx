// A target's labels as discovered, and after each rule of `relabel_configs`.

import type { VNode } from "preact";
import { get } from "../../api/client";
import type { RelabelStep, ScrapeTarget } from "../../api/generated";
import { useQuery } from "../../api/query";
import { counted } from "../../ui/format";
import { CodeList } from "../../ui/list";
import { QueryView } from "../../ui/query-view";
import { Hint, Tag } from "../../ui/status";

/** The steps change only with a reload or with discovery. */
const POLL_MS = 10_000;

export function Relabeling({ id, pool }: Pick<ScrapeTarget, "id" | "pool">): VNode {
  const query = useQuery(
    (signal) => get("/api/strobe/v1/targets", { pool, search: id, steps: "1" }, signal),
    [id, pool],
    { everyMs: POLL_MS },
  );
  return (
    <div class="entry-details">
      <QueryView subject="the relabeling steps" query={query}>
        {({ targets }) => {
          const target = targets.find((it) => it.id === id);
          return target ? <Steps target={target} /> : <Hint>This target no longer exists.</Hint>;
        }}
      </QueryView>
    </div>
  );
}

export function labelTexts(labels: ScrapeTarget["labels"]): string[] {
  return Object.entries(labels).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
}

function Steps({ target: { discovered_labels, steps } }: { target: ScrapeTarget }): VNode {
  return (
    <>
      <section class="relabel-step">
        <h3>Discovered labels</h3>
        <CodeList texts={labelTexts(discovered_labels)} />
      </section>
      {steps.map((step, i) => (
        <section key={i} class="relabel-step">
          <h3>
            Step {i + 1}, line {step.line}: <code>{step.rule}</code>
          </h3>
          <StepResult before={steps[i - 1]?.labels ?? discovered_labels} step={step} />
        </section>
      ))}
      {steps.length === 0 && <Hint>This job has no relabeling rules.</Hint>}
    </>
  );
}

/** As in a diff, a changed label appears as removed and added. */
function StepResult({ before, step }: { before: RelabelStep["labels"]; step: RelabelStep }): VNode {
  if (!step.is_kept) return <Tag tone="warn">Dropped by this rule</Tag>;

  const previous = labelTexts(before);
  const current = labelTexts(step.labels);
  const removed = previous.filter((text) => !current.includes(text));
  const added = current.filter((text) => !previous.includes(text));
  return (
    <>
      {removed.map((text) => (
        <del key={text} class="code" data-tone="alarm">
          − {text}
        </del>
      ))}
      {added.map((text) => (
        <ins key={text} class="code" data-tone="good">
          + {text}
        </ins>
      ))}
      {removed.length + added.length === 0 && <Hint>No change.</Hint>}
      <details>
        <summary>{counted(current.length, "label")} after this step</summary>
        <CodeList texts={current} />
      </details>
    </>
  );
}
