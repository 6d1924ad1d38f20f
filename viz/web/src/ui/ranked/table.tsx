// A card with a table that shows the first rows of a long list. It sorts and filters, and a row can open.
//
// Its state is in the URL, under the table's name: `process.sort=-memory`, `process.q=java`, `process.open=KEY`.

import { type ComponentChildren, Fragment, type VNode } from "preact";
import { useState } from "preact/hooks";
import { currentQuery, setQuery } from "../../app/router";
import { Button } from "../button";
import { Disclosure } from "../list";
import { filterRows, parseOrder, type RankOrder, type SortableColumn, sortRows } from "./ranking";

export interface RankedColumn<Row> extends SortableColumn<Row> {
  title: string;
  cell(row: Row): ComponentChildren;
  /** Text is aligned to the left, and cut if it is long. A trend has no visible heading. */
  kind?: "text" | "trend";
  /** The largest screen that has no room for it. */
  hiddenOn?: "phone" | "tablet";
}

interface RankedTableProps<Row> {
  /** The prefix of its URL parameters. */
  name: string;
  /** The id of its heading. */
  labelledBy: string;
  /** What the rows are, such as "processes". */
  plural: string;
  /** The first names the row. */
  columns: readonly RankedColumn<Row>[];
  defaultSort: string;
  rows: readonly Row[];
  keyOf(row: Row): string;
  searchText(row: Row): string;
  shownCount: number;
  /** Rows that are shown wherever they rank, unless the user has chosen an order. */
  pinned?: readonly Row[];
  /** Such rows come first, unless the user has chosen an order. */
  isUrgent?(row: Row): boolean;
  /** Stands under a row's name, where every screen has room for it. */
  noteOf?(row: Row): ComponentChildren;
  /** Sums up the rows that are not shown, as a last row named "All others". */
  sumOthers?(hidden: Row[]): Row | null;
  details?(row: Row): ComponentChildren;
  /** Stands beside the filter. */
  children: ComponentChildren;
}

const MORE_ROWS = 100;

export function RankedTable<Row>(props: RankedTableProps<Row>): VNode {
  const { name, plural, columns, defaultSort, rows, keyOf, isUrgent, pinned = [] } = props;
  const [shownCount, setShownCount] = useState(props.shownCount);
  const filter = currentQuery().get(`${name}.q`) ?? "";
  const sort = currentQuery().get(`${name}.sort`) ?? defaultSort;
  const openKey = currentQuery().get(`${name}.open`);
  const order = parseOrder(sort, columns) ?? parseOrder(defaultSort, columns)!;

  const matching = sortRows(filterRows(rows, filter, props.searchText), order, keyOf);
  if (isUrgent && !currentQuery().has(`${name}.sort`)) {
    matching.sort((a, b) => Number(isUrgent(b)) - Number(isUrgent(a)));
  }

  const isShown = (row: Row, rank: number) =>
    rank < shownCount || keyOf(row) === openKey || (sort === defaultSort && pinned.includes(row));
  const shown = matching.filter(isShown);
  const others = filter === "" && props.sumOthers?.(matching.filter((row, rank) => !isShown(row, rank)));

  const sortBy = (key: string) => setQuery({ [`${name}.sort`]: key === sort ? `-${key}` : key });
  const toggle = (key: string) => setQuery({ [`${name}.open`]: key === openKey ? null : key });
  return (
    <div class="ranked">
      <div class="ranked-head">
        {props.children}
        <div class="filter">
          <input
            type="search"
            placeholder={`Filter ${plural}`}
            aria-label={`Filter ${plural}`}
            autocapitalize="off"
            spellcheck={false}
            value={filter}
            onInput={(event) => setQuery({ [`${name}.q`]: event.currentTarget.value || null })}
          />
        </div>
      </div>
      <table aria-labelledby={props.labelledBy} hidden={shown.length === 0 && !others}>
        <TableHead columns={columns} order={order} onSort={sortBy} />
        <tbody>
          {shown.map((row) => (
            <TableRow key={keyOf(row)} {...props} row={row} isOpen={keyOf(row) === openKey} onToggle={toggle} />
          ))}
          {others && (
            <tr data-others>
              <th scope="row">All others</th>
              {cellsOf(others, columns)}
            </tr>
          )}
        </tbody>
      </table>
      <div class="ranked-foot">
        <p role="status">{describeCount({ shown: shown.length, matching: matching.length, all: rows.length })}</p>
        {shown.length < matching.length && (
          <Button variant="plain" onClick={() => setShownCount(shownCount + MORE_ROWS)}>
            Show more<span class="sr"> {plural}</span>
          </Button>
        )}
      </div>
    </div>
  );
}

interface TableHeadProps<Row> {
  columns: readonly RankedColumn<Row>[];
  order: RankOrder<Row>;
  onSort(key: string): void;
}

function TableHead<Row>({ columns, order, onSort }: TableHeadProps<Row>): VNode {
  const direction = order.isAscending ? "ascending" : "descending";
  return (
    <thead>
      <tr>
        {columns.map((column) => (
          <th
            key={column.key}
            scope="col"
            aria-sort={column === order.column ? direction : undefined}
            {...looks(column)}
          >
            {column.sortValue ? (
              <button type="button" onClick={() => onSort(column.key)}>
                {column.title}
              </button>
            ) : (
              <span class="sr">{column.title}</span>
            )}
          </th>
        ))}
      </tr>
    </thead>
  );
}

interface TableRowProps<Row> extends Pick<RankedTableProps<Row>, "columns" | "keyOf" | "noteOf" | "details"> {
  row: Row;
  isOpen: boolean;
  onToggle(key: string): void;
}

function TableRow<Row>({ row, columns, keyOf, noteOf, details, isOpen, onToggle }: TableRowProps<Row>): VNode {
  const title = columns[0]!.cell(row);
  return (
    <Fragment>
      <tr>
        <th scope="row">
          {details ? (
            <Disclosure isOpen={isOpen} onToggle={() => onToggle(keyOf(row))}>
              {title}
            </Disclosure>
          ) : (
            title
          )}
          {noteOf?.(row)}
        </th>
        {cellsOf(row, columns)}
      </tr>
      {isOpen && details && (
        <tr class="ranked-details">
          <td colSpan={columns.length}>{details(row)}</td>
        </tr>
      )}
    </Fragment>
  );
}

function cellsOf<Row>(row: Row, columns: readonly RankedColumn<Row>[]): VNode[] {
  return columns.slice(1).map((column) => (
    <td key={column.key} {...looks(column)}>
      {column.cell(row)}
    </td>
  ));
}

function looks<Row>({ key, kind, hiddenOn }: RankedColumn<Row>) {
  return { "data-column": key, "data-kind": kind, "data-hidden-on": hiddenOn };
}

function describeCount({ shown, matching, all }: Record<"shown" | "matching" | "all", number>): string {
  const count = (value: number) => value.toLocaleString("en");
  if (shown < matching) return `Showing ${count(shown)} of ${count(matching)}.`;
  if (matching === all) return "";
  if (matching === 0) return "Nothing matches the filter.";
  return `${count(matching)} of ${count(all)} ${matching === 1 ? "matches" : "match"}.`;
}
