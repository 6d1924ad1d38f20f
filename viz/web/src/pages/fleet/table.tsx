// The table of hosts. A small fleet is rendered whole, so that the browser's search finds every host. Of a large one,
// only the rows near the viewport are rendered.

// biome-ignore-all lint/a11y/noRedundantRoles: browsers may drop implicit roles when the rows are laid out as grids

import type { ReadonlySignal, Signal } from "@preact/signals";
import type { Ref, VNode } from "preact";
import { useCallback, useImperativeHandle, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { ListedCheck } from "../../api/generated";
import { useVirtualList, type VirtualList } from "../../ui/virtual-list";
import { GroupRow } from "./group";
import { HostRow } from "./row";
import type { HostGroup } from "./selection";
import { direction, nextSort, type Sort } from "./sort";
import type { HostEntry, Inventory } from "./store";
import type { FleetView } from "./view";

export interface FleetTableHandle {
  focusRow(index: number): void;
  /** Whether the pointer or the focus is on a row. */
  isInUse(): boolean;
}

interface FleetTableProps {
  handle: Ref<FleetTableHandle>;
  groups: HostGroup[];
  view: FleetView;
  /** The label columns. */
  columns: string[];
  inventory: Inventory;
  checksByHost: ReadonlyMap<string, ListedCheck[]>;
  selected: Signal<ReadonlySet<string>>;
  isNarrow: boolean;
  nowMs: ReadonlySignal<number>;
  onSort(sort: Sort): void;
  /** Called when the up arrow is pressed on the first row. */
  onLeave(): void;
}

/** The titles by sort key. */
const FIGURE_COLUMNS = {
  cpu: "CPU",
  memory: "Memory",
  disk: "Disk busy",
  full: "Disk full",
  network: "Network",
  pressure: "Pressure",
};
const PLAIN_ROWS_MAX = 200;
const ROW_PX = { wide: 24, narrow: 44, narrowWithLabels: 62 };
const OVERSCAN_ROWS = 6;

/** A virtual list keeps the positions that it has computed, so another row height needs a new one. */
export function FleetTable(props: FleetTableProps): VNode {
  const rowPx = !props.isNarrow ? ROW_PX.wide : props.columns.length > 0 ? ROW_PX.narrowWithLabels : ROW_PX.narrow;
  return <SizedTable key={rowPx} rowPx={rowPx} {...props} />;
}

function SizedTable(props: FleetTableProps & { rowPx: number }): VNode {
  const { groups, view, columns, inventory, selected, nowMs, rowPx } = props;
  const [collapsed, setCollapsed] = useState<ReadonlySet<string>>(new Set());
  const rows = useMemo(() => flatten(groups, view.groupBy, collapsed), [groups, collapsed]);
  const toggle = useCallback((key: string) => setCollapsed((before) => toggled(before, key)), []);

  const isVirtual = rows.length > PLAIN_ROWS_MAX;
  const list = useVirtualList({ count: isVirtual ? rows.length : 0, rowHeight: rowPx, overscan: OVERSCAN_ROWS });
  const table = useRef<HTMLTableElement>(null);
  const onKeyDown = useRowFocus(table, list, rows.length, props);

  const renderRow = (index: number) => {
    const row = rows[index]!;
    if ("entries" in row) {
      const id = groupId(view.groupBy, row);
      const group = { id, index, nowMs, group: row, groupBy: view.groupBy, isOpen: !collapsed.has(id) };
      return <GroupRow key={id} {...group} onToggle={toggle} />;
    }
    const { id, instance } = row.host.peek();
    const faults = inventory.faults.get(instance);
    return (
      <HostRow
        key={id}
        entry={row}
        info={inventory.hosts?.get(id)}
        checks={props.checksByHost.get(instance)}
        faults={faults}
        mayBeOff={inventory.notAlwaysOn.has(instance)}
        {...{ index, columns, selected, nowMs }}
      />
    );
  };

  return (
    <table
      ref={table}
      class="fleet"
      role="table"
      aria-rowcount={rows.length + 1}
      data-labels={columns.length}
      style={{ "--row": `${rowPx}px` }}
    >
      <caption class="sr">Hosts. Those that need attention come first, unless the table is sorted by a column.</caption>
      <TableHead sort={view.sort} columns={columns} onSort={props.onSort} />
      <tbody
        ref={list.containerRef}
        role="rowgroup"
        style={isVirtual ? { paddingTop: `${list.before}px`, height: `${rows.length * rowPx}px` } : {}}
        onClick={openClickedRow}
        onKeyDown={onKeyDown}
      >
        {(isVirtual ? list.indexes : [...rows.keys()]).map(renderRow)}
      </tbody>
    </table>
  );
}

/** Implements the table's handle, and returns the handler of the keys that move between rows. */
function useRowFocus(
  table: { current: HTMLTableElement | null },
  list: VirtualList,
  count: number,
  { handle, onLeave }: FleetTableProps,
): (event: KeyboardEvent) => void {
  // A row that is far away exists only after the list has scrolled to it.
  const wanted = useRef<number | null>(null);
  const applyFocus = () => {
    if (wanted.current === null) return;
    const target = table.current?.querySelector<HTMLElement>(`tr[data-index="${wanted.current}"] :is(a, button)`);
    if (!target) return;
    wanted.current = null;
    target.focus();
  };
  useLayoutEffect(applyFocus);

  const focusRow = (index: number) => {
    wanted.current = Math.min(index, count - 1);
    applyFocus();
    if (wanted.current !== null) list.scrollTo(wanted.current);
  };
  const isInUse = () => table.current?.tBodies[0]?.matches(":hover, :focus-within") ?? false;
  useImperativeHandle(handle, () => ({ focusRow, isInUse }));

  return (event) => {
    const index = Number((event.target as Element).closest("tr")?.dataset["index"]);
    const target = { ArrowDown: index + 1, ArrowUp: index - 1, Home: 0, End: count - 1 }[event.key];
    if (target === undefined) return;
    event.preventDefault();
    if (target < 0) onLeave();
    else focusRow(target);
  };
}

function TableHead({ sort, columns, onSort }: { sort: Sort } & Pick<FleetTableProps, "columns" | "onSort">): VNode {
  const labels = columns.map((name) => [`label:${name}`, name] as const);
  const heads = [["host", "Host"], ["state", "State"], ...labels, ...Object.entries(FIGURE_COLUMNS)] as const;
  return (
    <thead role="rowgroup">
      <tr role="row" aria-rowindex={1}>
        {heads.map(([key, title]) => (
          <th
            key={key}
            scope="col"
            role="columnheader"
            data-column={key.split(":")[0]}
            aria-sort={direction(sort, key)}
          >
            <button type="button" onClick={() => onSort(nextSort(sort, key))}>
              {title}
            </button>
          </th>
        ))}
      </tr>
    </thead>
  );
}

function flatten(groups: HostGroup[], groupBy: string, collapsed: ReadonlySet<string>): (HostGroup | HostEntry)[] {
  if (!groupBy) return groups[0]?.entries ?? [];
  return groups.flatMap((group) => (collapsed.has(groupId(groupBy, group)) ? [group] : [group, ...group.entries]));
}

function groupId(groupBy: string, { value }: HostGroup): string {
  return `${groupBy}=${value}`;
}

function toggled(set: ReadonlySet<string>, key: string): ReadonlySet<string> {
  const next = new Set(set);
  if (!next.delete(key)) next.add(key);
  return next;
}

function openClickedRow(event: MouseEvent): void {
  const target = event.target as Element;
  if (target.closest("a, button, label") || getSelection()?.toString()) return;
  target.closest("tr")?.querySelector<HTMLElement>("a, button")?.click();
}
