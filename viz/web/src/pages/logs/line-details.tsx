// What an expanded line offers: its fields as filters, and the lines around it in its stream.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { useQuery } from "../../api/query";
import { Actions, Button } from "../../ui/button";
import { copyText } from "../../ui/copy";
import { FieldList, type LineField } from "../../ui/logs/field-list";
import type { Highlight } from "../../ui/logs/highlight";
import { LineRow } from "../../ui/logs/line-row";
import { printable } from "../../ui/logs/text";
import { Notice } from "../../ui/status";
import { sentence } from "../../ui/text";
import { FilterButton } from "./facets";
import { loadLineFields } from "./fields";
import type { FieldSource, LogFilter } from "./filters";
import { type KeyedLine, loadContext } from "./requests";

interface LineDetailsProps {
  line: KeyedLine;
  /** The search without its clicked filters. */
  base: string;
  highlights: readonly Highlight[];
  onFilter(filter: LogFilter): void;
}

/** The number of lines on each side, after each click. */
const CONTEXT_COUNTS = [0, 5, 25, 100];

export function LineDetails({ line, base, highlights, onFilter }: LineDetailsProps): VNode {
  const [step, setStep] = useState(0);
  return (
    <>
      <LineFields {...{ line, base, onFilter }} />
      <Actions>
        <Button aria-expanded={step > 0} onClick={() => setStep(step > 0 ? 0 : 1)}>
          {step > 0 ? "Hide" : "Show"} surrounding lines
        </Button>
        {step > 0 && (
          <Button disabled={step + 1 === CONTEXT_COUNTS.length} onClick={() => setStep(step + 1)}>
            Show more
          </Button>
        )}
        <Button onClick={() => copyText(printable(line.text), "the line")}>Copy line</Button>
      </Actions>
      {step > 0 && <Context line={line} highlights={highlights} count={CONTEXT_COUNTS[step]!} />}
    </>
  );
}

function LineFields({ line, base, onFilter }: Omit<LineDetailsProps, "highlights">): VNode {
  const { data: parsed = [], error, isLoading } = useQuery((signal) => loadLineFields(line, base, signal), []);
  const metadata = Object.entries(line.fields).filter(([name]) => !line.parsedNames.includes(name));
  const fields = Object.fromEntries([...metadata, ...parsed.map(({ name, value }) => [name, value])]);

  const sourceOf = ({ name, value, isLabel }: LineField): FieldSource => {
    if (isLabel && line.stream[name] === value) return "label";
    return parsed.find((field) => field.name === name)?.source ?? "field";
  };
  const filterButtons = (field: LineField) =>
    [false, true].map((isNegated) => {
      const filter = { source: sourceOf(field), name: field.name, value: field.value, isNegated };
      return <FilterButton key={isNegated} filter={filter} onFilter={onFilter} />;
    });
  return (
    <div aria-busy={isLoading}>
      <FieldList line={{ ...line, fields }} actions={filterButtons} />
      {error !== null && <Notice tone="alarm">Cannot load the line's fields. {sentence(error)}</Notice>}
    </div>
  );
}

function Context({
  line,
  highlights,
  count,
}: Pick<LineDetailsProps, "line" | "highlights"> & { count: number }): VNode {
  const { data, error } = useQuery((signal) => loadContext(line, count, signal), [count], { keepsData: true });
  return (
    <>
      {error !== null && <Notice tone="alarm">Cannot load the surrounding lines. {sentence(error)}</Notice>}
      {data?.warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          {sentence(warning)}
        </Notice>
      ))}
      {data && (
        <div class="log-context">
          {[...data.before, line, ...data.after].map((one) => (
            <div key={one.key} aria-current={one === line || undefined}>
              <LineRow line={one} highlights={highlights} />
            </div>
          ))}
        </div>
      )}
    </>
  );
}
