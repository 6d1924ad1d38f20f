// Filters and sorts the rows of a ranked table.

export interface SortableColumn<Row> {
  /** Names the column in the URL. */
  key: string;
  /** Absent if the column does not sort. Rows with null come last in either direction. */
  sortValue?(row: Row): number | string | null;
  /** The first click sorts it upwards. Otherwise the largest come first. */
  isAscending?: boolean;
}

export interface RankOrder<Row> {
  column: SortableColumn<Row>;
  isAscending: boolean;
}

const compareTexts = new Intl.Collator("en", { numeric: true }).compare;

/** `sort` is a column's key, with a minus for the opposite of its first direction. Null if no column sorts so. */
export function parseOrder<Row>(sort: string, columns: readonly SortableColumn<Row>[]): RankOrder<Row> | null {
  const column = columns.find(({ key, sortValue }) => sortValue && key === sort.replace(/^-/, ""));
  return column ? { column, isAscending: Boolean(column.isAscending) !== sort.startsWith("-") } : null;
}

/** The rows whose text has every word of `filter`, in any case. */
export function filterRows<Row>(rows: readonly Row[], filter: string, textOf: (row: Row) => string): Row[] {
  const words = filter.toLowerCase().split(/\s+/);
  return rows.filter((row) => {
    const text = textOf(row).toLowerCase();
    return words.every((word) => text.includes(word));
  });
}

/** Equal rows are in the order of their keys, so that they stay in place between refreshes. */
export function sortRows<Row>(rows: readonly Row[], order: RankOrder<Row>, keyOf: (row: Row) => string): Row[] {
  const sign = order.isAscending ? 1 : -1;
  const compareValues = (a: number | string | null, b: number | string | null) => {
    if (a === null || b === null) return Number(a === null) - Number(b === null);
    return sign * (typeof a === "number" && typeof b === "number" ? a - b : compareTexts(String(a), String(b)));
  };
  return rows
    .map((row) => ({ row, key: keyOf(row), value: order.column.sortValue!(row) }))
    .sort((a, b) => compareValues(a.value, b.value) || compareTexts(a.key, b.key))
    .map(({ row }) => row);
}

/** The `count` rows with the highest values above zero, highest first. */
export function highest<Row>(rows: readonly Row[], count: number, read: (row: Row) => number | null): Row[] {
  return rows
    .filter((row) => (read(row) ?? 0) > 0)
    .sort((a, b) => read(b)! - read(a)!)
    .slice(0, count);
}
