// The table panel. It scrolls inside the panel, and renders only the rows that are in view.

import { useMemo, useState } from "preact/hooks";
import { displayName } from "../../../dashboards/field-names";
import type { Frame } from "../../../dashboards/frame";
import { asNumber, asText, lookUp } from "../../../dashboards/json";
import type { PanelProps } from "../../../dashboards/panel-type";
import { applyFieldConfig } from "../../fields/apply";
import { clamp } from "../values/fit-text";
import { type Column, columnsOf, footerOf, savedSort, selectRows } from "./columns";
import { Header } from "./header";
import { isOldTable, styleOldTable } from "./old-table";
import { Row } from "./row";
import { columnWidths, contentWidth } from "./widths";

export { upgradeTable as upgrade } from "./old-table";

interface ChosenSort {
  key: string;
  isDescending: boolean;
}

const ROW_HEIGHTS: Record<string, number> = { sm: 30, md: 38, lg: 46 };
const COLUMNS_MAX = 100;
const FRAMES_MAX = 500;
/** Browsers limit an element's height to some millions of pixels. */
const ROWS_MAX = 200_000;
/** Wrapped rows differ in height, so all of them are rendered. A longer table does not wrap. */
const WRAPPED_ROWS_MAX = 200;
const OVERSCAN_ROWS = 6;
const PICKER_PX = 34;
const NOTE_PX = 20;
const SCROLLBAR_PX = 16;

export function View(props: PanelProps) {
  const { panel, data, width, height, interpolate } = props;
  const [chosen, setChosen] = useState<number | undefined>(undefined);
  const frames = useMemo(() => {
    const styled = isOldTable(panel) ? styleOldTable(data.frames, panel, interpolate) : data.frames;
    const filled = styled.filter(({ fields }) => fields[0]?.values.length);
    return applyFieldConfig(filled, panel, interpolate);
  }, [panel, data, interpolate]);

  const index = clamp(chosen ?? asNumber(panel.options?.["frameIndex"]) ?? 0, 0, frames.length - 1);
  const frame = frames[index];
  if (!frame) return <p class="value-empty">{asText(panel.fieldConfig?.defaults?.noValue) || "No data"}</p>;

  return (
    <div class="table-panel" style={{ width: `${width}px`, height: `${height}px` }}>
      <Table {...props} frame={frame} height={frames.length > 1 ? height - PICKER_PX : height} />
      {frames.length > 1 && (
        <select
          aria-label="Result shown"
          value={index}
          onChange={(event) => setChosen(Number(event.currentTarget.value))}
        >
          {frames.slice(0, FRAMES_MAX).map((it, position) => (
            <option key={position} value={position}>
              {`${position + 1} of ${frames.length}: ${frameName(it, frames)}`}
            </option>
          ))}
        </select>
      )}
    </div>
  );
}

function Table({ panel, frame, width, height, interpolate }: PanelProps & { frame: Frame }) {
  const [chosenSort, setChosenSort] = useState<ChosenSort | undefined>(undefined);
  const [filters, setFilters] = useState<Record<string, string>>({});
  const [topRow, setTopRow] = useState(0);
  const { columns, sort, rows, footer, note } = useContents({ panel, frame }, chosenSort, filters);
  const widths = useMemo(() => columnWidths(columns, width - SCROLLBAR_PX, footer), [columns, width, footer]);
  const textWidths = useMemo(
    () => columns.map((it) => (it.cell["type"] === "gauge" || it.points ? contentWidth(it) : 0)),
    [columns],
  );

  const rowPx = lookUp(ROW_HEIGHTS, asText(panel.options?.["cellHeight"])) ?? 30;
  const isWrapping = columns.some(({ isWrapped }) => isWrapped) && rows.length <= WRAPPED_ROWS_MAX;
  const count = isWrapping ? rows.length : Math.ceil(height / rowPx) + 2 * OVERSCAN_ROWS;
  const first = clamp(topRow - OVERSCAN_ROWS, 0, rows.length - count);
  const shown = rows.slice(first, first + count);
  const sortBy = ({ key, field }: Column) =>
    setChosenSort({ key, isDescending: sort[0]?.field === field ? !sort[0].isDescending : field.type !== "string" });

  const style = { minWidth: `${widths.reduce((sum, it) => sum + it, 0)}px`, "--row-height": `${rowPx}px` };
  const header = { columns, filters, sort: sort[0], isHidden: panel.options?.["showHeader"] === false };
  return (
    <>
      <div
        class="table-scroll"
        style={{ height: `${note ? height - NOTE_PX : height}px` }}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, which needs the focus.
        tabIndex={0}
        onScroll={(event) => setTopRow(Math.floor(event.currentTarget.scrollTop / rowPx))}
      >
        <table style={style} aria-rowcount={rows.length + (footer ? 2 : 1)} data-wrapping={isWrapping || undefined}>
          <colgroup>
            {columns.map(({ key }, index) => (
              <col key={key} style={{ width: `${widths[index]}px` }} />
            ))}
          </colgroup>
          <Header {...header} onSort={sortBy} onFilters={setFilters} />
          <tbody
            style={{ "--before": `${first * rowPx}px`, "--after": `${(rows.length - first - shown.length) * rowPx}px` }}
          >
            {shown.map((row, index) => (
              <Row key={row} {...{ columns, textWidths, frame, row, interpolate }} position={first + index + 2} />
            ))}
          </tbody>
          {footer && <Footer columns={columns} footer={footer} position={rows.length + 2} />}
        </table>
      </div>
      {note && <p class="value-omitted">{note}</p>}
    </>
  );
}

/** Scrolling renders the table again, and must not sort it again. */
function useContents(
  { panel, frame }: Pick<PanelProps, "panel"> & { frame: Frame },
  chosenSort: ChosenSort | undefined,
  filters: Record<string, string>,
) {
  return useMemo(() => {
    const all = columnsOf(frame);
    const columns = all.slice(0, COLUMNS_MAX);
    const field = columns.find(({ key }) => key === chosenSort?.key)?.field;
    const sort = field && chosenSort ? [{ field, isDescending: chosenSort.isDescending }] : savedSort(panel, frame);
    const rows = selectRows(columns, sort, filters);

    const notes = [
      all.length > COLUMNS_MAX && `Showing ${COLUMNS_MAX} of ${all.length} columns.`,
      rows.length > ROWS_MAX && `Showing the first ${ROWS_MAX.toLocaleString("en")} rows.`,
      rows.length === 0 && (columns.length === 0 ? "All columns are hidden." : "No rows match the filter."),
    ];
    const note = notes.filter(Boolean).join(" ");
    return { columns, sort, rows: rows.slice(0, ROWS_MAX), footer: footerOf(panel, columns, rows), note };
  }, [panel, frame, chosenSort, filters]);
}

function Footer({ columns, footer, position }: { columns: Column[]; footer: string[][]; position: number }) {
  return (
    <tfoot>
      <tr aria-rowindex={position}>
        {columns.map(({ key, align }, index) => (
          <td key={key} style={{ textAlign: align }}>
            {footer[index]?.join("\n")}
          </td>
        ))}
      </tr>
    </tfoot>
  );
}

function frameName(frame: Frame, frames: Frame[]): string {
  const value = frame.fields.find(({ type }) => type === "number");
  return frame.name || (value && displayName(value, frame, frames)) || frame.refId || "";
}
