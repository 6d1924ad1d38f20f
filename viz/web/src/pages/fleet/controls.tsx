// The controls above the fleet: the filter, grouping, label columns, the choice of the layout, and comparing.

import type { Signal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { COMPARED_HOSTS_MAX, compareLink } from "../../app/links";
import { Button, LinkButton } from "../../ui/button";
import { FormDialog, openDialog } from "../../ui/dialog";
import { RadioGroup, SelectField } from "../../ui/field";
import { Hint } from "../../ui/status";
import { type HostGroup, PROPERTIES } from "./selection";
import { type FleetLayout, type FleetView, HEAT_FIGURES, type HeatFigure, LABEL_COLUMNS_MAX } from "./view";

interface FleetControlsProps {
  view: FleetView;
  layout: FleetLayout;
  /** The fleet is small enough. */
  offersCards: boolean;
  /** The names of the fleet's labels. */
  labels: string[];
  /** The label columns that the table shows. */
  columns: string[];
  onChange(changes: Partial<FleetView>): void;
  /** Called when the down arrow is pressed in the filter. */
  onEnterTable(): void;
}

/** The width below which fleet.css gives each host 2 lines. */
const NARROW = "(max-width: 1240px)";
const LAYOUT_CHANGES: Record<FleetLayout, Partial<FleetView>> = {
  cards: { heat: null, wantsTable: false, sort: "", groupBy: "", columns: null },
  table: { heat: null, wantsTable: true },
  heat: { heat: "worst" },
};

export function FleetControls(props: FleetControlsProps): VNode {
  const { view, layout, offersCards, labels, columns, onChange, onEnterTable } = props;
  const names = [...new Set([...labels, ...PROPERTIES, ...columns])];
  const chooseColumns = () =>
    openDialog(<ColumnsDialog names={names} initial={columns} onChoose={(chosen) => onChange({ columns: chosen })} />);
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== "ArrowDown") return;
    event.preventDefault();
    onEnterTable();
  };

  return (
    <div class="fleet-controls">
      <search class="filter">
        <input
          type="search"
          id="filter"
          aria-label="Filter hosts by name, state, label, group, tag, note, check, address, kernel or version"
          placeholder="Filter hosts"
          autocomplete="off"
          spellcheck={false}
          defaultValue={view.filter}
          onInput={(event) => onChange({ filter: event.currentTarget.value.trim() })}
          onKeyDown={onKeyDown}
        />
      </search>
      <RadioGroup
        label="View"
        value={layout}
        choices={{ ...(offersCards && { cards: "Cards" }), table: "Table", heat: "Heat map" }}
        onValue={(chosen) => onChange(LAYOUT_CHANGES[chosen as FleetLayout])}
      />
      {layout !== "cards" && (
        <SelectField
          label="Group by"
          value={view.groupBy}
          choices={{ "": "nothing", ...Object.fromEntries(names.map((name) => [name, name])) }}
          onValue={(groupBy) => onChange({ groupBy })}
        />
      )}
      {view.heat && (
        <SelectField
          label="Colour"
          value={view.heat}
          choices={HEAT_FIGURES}
          onValue={(heat) => onChange({ heat: heat as HeatFigure })}
        />
      )}
      {layout === "table" && <Button onClick={chooseColumns}>Columns…</Button>}
    </div>
  );
}

interface CompareButtonProps {
  groups: HostGroup[];
  selected: Signal<ReadonlySet<string>>;
}

/** Without a selection, it compares the first hosts of the list. */
export function CompareButton({ groups, selected }: CompareButtonProps): VNode | null {
  if (selected.value.size > 0) {
    return (
      <div class="fleet-selection">
        <LinkButton variant="primary" href={compareLink([...selected.value])}>
          {`Compare ${selected.value.size} selected`}
        </LinkButton>
        <Button onClick={() => (selected.value = new Set())}>Clear</Button>
      </div>
    );
  }

  const first = groups.slice(0, COMPARED_HOSTS_MAX).flatMap(({ entries }) => entries.slice(0, COMPARED_HOSTS_MAX));
  const ids = first.slice(0, COMPARED_HOSTS_MAX).map(({ host }) => host.peek().id);
  return ids.length < 2 ? null : <LinkButton href={compareLink(ids)}>{`Compare first ${ids.length}`}</LinkButton>;
}

export function useIsNarrow(): boolean {
  const [media] = useState(() => matchMedia(NARROW));
  const [isNarrow, setNarrow] = useState(media.matches);
  useLayoutEffect(() => {
    const update = () => setNarrow(media.matches);
    media.addEventListener("change", update);
    return () => media.removeEventListener("change", update);
  }, []);
  return isNarrow;
}

interface ColumnsDialogProps {
  names: string[];
  initial: string[];
  onChoose(columns: string[]): void;
}

function ColumnsDialog({ names, initial, onChoose }: ColumnsDialogProps): VNode {
  const [chosen, setChosen] = useState(initial);
  const toggle = (name: string) =>
    setChosen(chosen.includes(name) ? chosen.filter((other) => other !== name) : [...chosen, name]);

  return (
    <FormDialog title="Label columns" verb="Show" onSubmit={async () => onChoose(chosen)}>
      <Hint>{`Choose up to ${LABEL_COLUMNS_MAX}.`}</Hint>
      <div class="column-choices">
        {names.map((name) => (
          <label key={name}>
            <input
              type="checkbox"
              checked={chosen.includes(name)}
              disabled={!chosen.includes(name) && chosen.length >= LABEL_COLUMNS_MAX}
              onInput={() => toggle(name)}
            />
            {name}
          </label>
        ))}
      </div>
    </FormDialog>
  );
}
