// Units, colours, mappings, overrides and links, and the logic of the panels that show single values and tables.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { load } from "./load.mjs";
import { seededRandom } from "./random.mjs";

const { formatUnit, UNIT_CHOICES } = await load("charts/fields/units");
const { applyFieldConfig } = await load("charts/fields/apply");
const { displayValue } = await load("charts/fields/display");
const { resolveColor, seriesColor, colorSchemeOf } = await load("charts/fields/colors");
const { contrast, filledStyle, readable } = await load("charts/fields/color-math");
const { dataLinks } = await load("charts/fields/links");
const { unusablePatterns } = await load("charts/fields/patterns");
const { safeUrl } = await load("ui/safe-url");
const { toCsv } = await load("ui/download");
const { readingsOf } = await load("charts/panels/values/readings");
const { tileLayout } = await load("charts/panels/values/tiles");
const { upgradeFieldOptions } = await load("charts/panels/values/old-options");
const { slicesOf, totalSize, upgradePie } = await load("charts/panels/pie-slices");
const { columnsOf, footerOf, savedSort, selectRows } = await load("charts/panels/table/columns");
const { styleOldTable } = await load("charts/panels/table/old-table");
const singlestat = await load("charts/panels/single-stat");

const interpolate = (text) => text.replaceAll("$host", "web-1");
const column = (name, values, config = {}) => ({ name, type: typeof values[0], values, config });
const series = (name, values, refId = "A") => ({
  refId,
  fields: [
    { name: "Time", type: "time", values: values.map((_, index) => index * 1000), config: {} },
    { ...column("Value", values, { displayNameFromDS: name }), labels: { job: name } },
  ],
});
const override = (id, options, properties) => ({
  matcher: { id, options },
  properties: Object.entries(properties).map(([id, value]) => ({ id, value })),
});
const propsOf = (panel, frames) => ({ panel, data: { frames }, interpolate });
const shown = (panel, frames) =>
  readingsOf(propsOf(panel, frames)).readings.map((it) => `${it.name}=${it.display.text}`);

test("units scale and round their values", () => {
  const cases = [
    [0.12345, undefined, "0.123"],
    [1234.5, "none", "1235"],
    [-0.001, "none", "0.00", 2],
    [999.9, "short", "1 K"],
    [-2_500_000, "short", "-2.5 Mil"],
    [0.4217, "percentunit", "42.2%"],
    [1536, "bytes", "1.50 KiB", 2],
    [1000, "bytes", "1000 B"],
    [2048, "mbytes", "2 GiB"],
    [0.5, "Bps", "0.5 B/s"],
    [1500, "KBs", "1.5 MB/s"],
    [1500, "reqps", "1.5K req/s"],
    [0.00025, "s", "250 µs"],
    [0, "ms", "0 ms"],
    [90_000, "ms", "1.5 mins"],
    [48, "h", "2 days"],
    [93_784, "dtdurations", "1 day, 2 hours", 1],
    [93_784, "dthms", "26:03:04"],
    [93_784, "dtdhms", "1 d 02:03:04"],
    [61_005, "clockms", "01m:01s:005ms"],
    [0.02, "volt", "20 mV"],
    [1500, "kwatt", "1.5 MW"],
    [1500, "lengthm", "1.5 km"],
    [21.5, "celsius", "21.5 °C"],
    [-1200, "currencyUSD", "-$1.2K"],
    [255, "hex0x", "0xFF"],
    [0, "bool_on_off", "Off"],
    [3, "prefix:~", "~3"],
    [3, "suffix: jobs", "3 jobs"],
    [3000, "si:mF", "3 F"],
    [3000, "count:rows", "3K rows"],
    [1234567, "currency:financial:€:suffix", "1,234,567€"],
    [3, "constructor", "3 constructor"],
    [new Date(2024, 2, 1, 15, 4).getTime(), "time: MMMM Do, YYYY LT", "March 1st, 2024 3:04 PM"],
    [-Infinity, "bytes", "-∞"],
  ];
  for (const [value, unit, text, decimals] of cases) assert.equal(formatUnit(value, unit, decimals), text);
});

test("each unit that the editor offers is known, and formats any number", () => {
  const random = seededRandom(31);
  for (const unit of Object.keys(UNIT_CHOICES)) {
    assert.notEqual(formatUnit(123456, unit), `123456 ${unit}`);
    for (let round = 0; round < 200; round++) {
      const value = (random.fraction() - 0.5) * 10 ** (random.fraction() * 60 - 30);
      assert.doesNotMatch(
        formatUnit(value, unit, [null, -3, 2, 500][round % 4]),
        /undefined|NaN|^$/,
        `${value} ${unit}`,
      );
    }
  }
});

test("a threshold applies from its value up, and percentages refer to the range", () => {
  const steps = [
    { color: "#000001", value: 0 },
    { color: "#000002", value: 50 },
  ];
  const colorOf = (value, config) => displayValue(value, column("x", [0], config)).color;
  assert.deepEqual(
    [-1, 49.9, 50].map((it) => colorOf(it, { thresholds: { steps } })),
    ["#000001", "#000001", "#000002"],
  );

  const relative = { min: 100, max: 300, thresholds: { mode: "percentage", steps } };
  assert.deepEqual(
    [199, 200].map((it) => colorOf(it, relative)),
    ["#000001", "#000002"],
  );
});

test("the first mapping that matches applies, in either form", () => {
  const mappings = [
    { type: "value", options: { 1: { text: "Up", color: "#00ff00" } } },
    { type: "range", options: { from: 0, to: 5, result: { text: "Low" } } },
    { type: "special", options: { match: "null+nan", result: { text: "N/A" } } },
    { type: "regex", options: { pattern: "(.*):9100", result: { text: "$1" } } },
    { type: 1, value: "7", text: "Seven" },
    { type: 2, from: "8", to: "9", text: "High" },
  ];
  const texts = [1, 5, null, NaN, "db:9100", 7, 8.5, 10, "constructor"].map(
    (it) => displayValue(it, column("x", [0], { mappings })).text,
  );
  assert.deepEqual(texts, ["Up", "Low", "N/A", "N/A", "db", "Seven", "High", "10", "constructor"]);
  assert.equal(displayValue(1, column("x", [0], { mappings })).color, "#00ff00");
});

test("a label that looks like a number keeps its digits", () => {
  assert.equal(displayValue("9100", column("port", [""], { unit: "short" })).text, "9100");
  assert.equal(displayValue("2048", column("size", [""], { unit: "bytes" })).text, "2 KiB");
});

test("each matcher selects its fields", () => {
  const frames = [series("web-1", [1, 9]), series("web-2", [0, 0]), series("db", [3, 4], "B")];
  const matched = (id, options) =>
    applyFieldConfig(frames, { fieldConfig: { overrides: [override(id, options, { unit: "s" })] } }, interpolate)
      .flatMap(({ fields }) => fields.slice(1))
      .flatMap(({ config }) => (config.unit ? config.displayName : []));
  assert.deepEqual(matched("byName", "$host"), ["web-1"]);
  assert.deepEqual(matched("byNames", { mode: "exclude", names: ["db"] }), ["web-1", "web-2"]);
  assert.deepEqual(matched("byRegexp", "/web/"), ["web-1", "web-2"]);
  assert.deepEqual(matched("byRegexp", "web"), []);
  assert.deepEqual(matched("byRegexp", "("), []);
  assert.deepEqual(matched("byFrameRefID", "B"), ["db"]);
  assert.deepEqual(matched("byType", "string"), []);
  assert.deepEqual(matched("byValue", { reducer: "max", op: "gte", value: 4 }), ["web-1", "db"]);
  assert.deepEqual(matched("byValue", { reducer: "allIsZero", op: "gte", value: 0 }), ["web-2"]);
});

test("an override finds a renamed field, and changes neither the panel nor other fields", () => {
  const overrides = [
    override("byName", "a", { displayName: "$host $__cell_9" }),
    override("byName", "web-1 ", { "custom.stacking.mode": "none", "__proto__.polluted": 1 }),
  ];
  const panel = { fieldConfig: { defaults: { custom: { stacking: { mode: "normal" } } }, overrides } };
  const before = JSON.stringify(panel);
  const frames = applyFieldConfig([series("a", [1]), series("b", [2])], panel, interpolate);
  assert.deepEqual(
    frames.map(({ fields }) => fields[1].config.custom.stacking.mode),
    ["none", "normal"],
  );
  assert.equal(JSON.stringify(panel), before);
  assert.equal({}.polluted, undefined);
});

test("colours are always hexadecimal, and each listed colour mode exists", () => {
  assert.equal(resolveColor("rgba(255, 0, 0, 0.5)"), "#ff000080");
  assert.equal(resolveColor("url(//example.com/x)"), "#808080");
  assert.notEqual(resolveColor("dark-red"), resolveColor("red"));
  assert.equal(new Set(Array.from({ length: 48 }, (_, index) => seriesColor(column("x", [1]), index))).size, 48);

  const rules = JSON.parse(readFileSync(new URL("../src/dashboards/support/fields.json", import.meta.url)));
  for (const mode of rules
    .find(({ what }) => what === "colour mode")
    .values.filter((it) => it.startsWith("continuous")))
    assert.ok(colorSchemeOf(column("x", [1], { color: { mode } })), mode);
});

test("text is readable in or on any colour", () => {
  const random = seededRandom(7);
  for (let round = 0; round < 500; round++) {
    const color = `#${Math.floor(random.fraction() * 2 ** 24)
      .toString(16)
      .padStart(6, "0")}`;
    const fill = filledStyle(color, false);
    assert.ok(contrast(readable(color), "#ffffff") >= 4.5, color);
    assert.ok(contrast(fill.background, fill.color) >= 4.5, color);
  }
});

test("links take values from their row, and never become script", () => {
  const linksOf = (url, text) => {
    const field = column("pod", [text], { links: [{ url }] });
    const frame = { fields: [field, column("ns", ["prod"])] };
    return dataLinks({ field, frame, row: 0 }, interpolate).map(({ href }) => href);
  };
  const variable = (name) => `\${${name}}`;
  assert.deepEqual(linksOf(`/d/x?p=${variable("__value.raw")}&n=${variable("__data.fields.ns")}&h=$host`, "a&$host"), [
    "#/d/x?p=a%26%24host&n=prod&h=web-1",
  ]);
  assert.deepEqual(linksOf("https://example.com/$__cell_1/$__cell", "a"), ["https://example.com/prod/a"]);
  assert.deepEqual(linksOf(variable("__value.raw"), "javascript:alert(1)"), []);
  for (const url of ["JaVaScRiPt:1", " java\tscript:1", "\u0001javascript:1", "data:text/html,x", "blob:x", 5])
    assert.equal(safeUrl(url), undefined);
});

test("CSV cells never become formulas", () => {
  const csv = toCsv([["=1+1", "@x", "-2+3", " +1", "a;=1", -2.5, null, 'say "a,b"']]);
  assert.equal(csv, `'=1+1,'@x,'-2+3,' +1,"a;'=1",-2.5,,"say ""a,b"""\r\n`);
});

test("a stat reduces each series, or shows each row, or says that there is no data", () => {
  const reduce = (reduceOptions) => ({ options: { reduceOptions } });
  const table = { fields: [column("pod", ["a", "b", "c"]), column("Value", [1, 2, 3])] };
  assert.deepEqual(shown({}, [series("a", [1, 2, null])]), ["a=2"]);
  assert.deepEqual(shown(reduce({ calcs: ["sum"] }), [series("a", [1, 2]), series("b", [5])]), ["a=3", "b=5"]);
  assert.deepEqual(shown(reduce({ values: true, limit: 2 }), [table]), ["a=1", "b=2"]);
  assert.deepEqual(shown(reduce({ fields: "/^pod$/" }), [table]), ["pod=c"]);
  assert.deepEqual(shown({}, []), ["=No data"]);
  assert.deepEqual(shown({ fieldConfig: { defaults: { noValue: "0" } } }, []), ["=0"]);
});

test("old stats, gauges and pie charts keep their calculation, unit and colours", () => {
  const frames = [series("a", [1024, 3072])];
  const old = { format: "bytes", thresholds: "1000, 4000", colors: ["#000001", "#000002", "#000003"], postfix: "!" };
  const [reading] = readingsOf(propsOf(singlestat.upgrade(old), frames)).readings;
  assert.deepEqual([reading.display.text, reading.display.color], ["2 KiB", "#000002"]);

  const gauge = upgradeFieldOptions({ options: { fieldOptions: { calcs: ["max"], defaults: { unit: "bytes" } } } });
  assert.deepEqual(shown(gauge, frames), ["a=3 KiB"]);

  const pie = upgradePie({
    type: "grafana-piechart-panel",
    valueName: "total",
    format: "bytes",
    aliasColors: { a: "#123456" },
  });
  const [slice] = slicesOf(propsOf(pie, frames)).slices;
  assert.deepEqual([slice.text, slice.color], ["4 KiB", "#123456"]);
});

test("a pie of 1,000 series adds up the smallest, and keeps its total", () => {
  const frames = Array.from({ length: 1000 }, (_, index) => series(`s${index}`, [index + 1]));
  const { slices } = slicesOf(propsOf({}, frames));
  assert.deepEqual([slices.length, slices[0].name, slices.at(-1).name], [101, "s999", "900 others"]);
  assert.equal(totalSize(slices), 500_500);
});

test("tiles fit their panel, or else it scrolls", () => {
  const random = seededRandom(3);
  for (let round = 0; round < 500; round++) {
    const box = { width: 70 + random.fraction() * 1200, height: 30 + random.fraction() * 600 };
    const count = 1 + Math.floor(random.fraction() * 60);
    const orientation = ["auto", "horizontal", "vertical"][round % 3];
    const { columns, tile, isScrolling } = tileLayout(box, { count, orientation, min: { width: 64, height: 24 } });
    assert.ok(columns * tile.width <= box.width + 0.01);
    assert.ok(isScrolling || Math.ceil(count / columns) * tile.height <= box.height + 0.01);
    assert.ok(tile.height >= 24);
  }
});

test("a table sorts missing values last, and its footer follows the filter", () => {
  const panel = { options: { sortBy: [{ displayName: "n", desc: true }], footer: { show: true, reducer: ["sum"] } } };
  const [frame] = applyFieldConfig(
    [{ fields: [column("host", ["web-10", "db", "web-9"]), column("n", [1, null, 5])] }],
    panel,
    interpolate,
  );
  const columns = columnsOf(frame);
  assert.deepEqual(selectRows(columns, savedSort(panel, frame), {}), [2, 0, 1]);
  assert.deepEqual(selectRows(columns, [{ field: frame.fields[1], isDescending: false }], {}), [0, 2, 1]);
  assert.deepEqual(selectRows(columns, [{ field: frame.fields[0], isDescending: false }], {}), [1, 2, 0]);
  assert.deepEqual(footerOf(panel, columns, selectRows(columns, [], { [columns[0].key]: "B-9" })), [["Total"], ["5"]]);
});

test("an old table's column takes only the first style that matches", () => {
  const styles = [
    { pattern: "/Value #(.)/", alias: "Query $1", type: "number", unit: "s", decimals: 1 },
    { pattern: "/.*/", type: "hidden" },
  ];
  const [frame] = styleOldTable([{ fields: [column("job", ["a"]), column("Value #A", [2])] }], { styles }, interpolate);
  assert.deepEqual(
    columnsOf(frame).map(({ name, field }) => [name, displayValue(2, field).text]),
    [["Query A", "2.0 s"]],
  );
});

test("regular expressions that cannot be used are named", () => {
  const mappings = [{ type: "regex", options: { pattern: "(" } }];
  const overrides = [override("byRegexp", "/(a)\\1/", {}), override("byRegexp", "$host.*", { mappings })];
  const styles = [{ pattern: "/[/" }, { pattern: "CPU (" }];
  assert.deepEqual(
    unusablePatterns({ fieldConfig: { overrides }, styles }, interpolate),
    ["/(a)\\1/", "/[/", "("].map((pattern) => `regular expression "${pattern}"`),
  );
  assert.deepEqual(unusablePatterns({ fieldConfig: { defaults: null, overrides: 5 } }, interpolate), []);
});
