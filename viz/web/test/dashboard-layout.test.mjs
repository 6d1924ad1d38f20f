// Rows, repeats and the editing operations on the dashboard grid.

import assert from "node:assert/strict";
import { test } from "node:test";
import { load } from "./load.mjs";
import { seededRandom } from "./random.mjs";

const { layOut, PANELS_MAX, REPEATS_MAX } = await load("pages/dashboards/layout");
const edit = await load("pages/dashboards/edit/operations");

const panel = (id, x, y, w, h, more) => ({ id, type: "stat", gridPos: { x, y, w, h }, ...more });
const row = (id, y, more) => panel(id, 0, y, 24, 1, { type: "row", ...more });
const place = ({ gridPos: { x, y, w, h } }) => `${x},${y} ${w}x${h}`;
const places = (panels) => Object.fromEntries(panels.map((it) => [it.key ?? it.id, place(it)]));
const numbers = (count) => Array.from({ length: count }, (_, index) => index);

function layOutWith(panels, values = {}) {
  const valuesOf = (name) => (values[name] ?? []).map((value) => ({ text: String(value), value: String(value) }));
  return layOut(panels, { valuesOf, isCollapsed: (_, { collapsed }) => Boolean(collapsed) });
}

test("a row owns the panels below it, whatever their order in the file", () => {
  const hidden = row(4, 20, { collapsed: true, panels: [panel(5, 0, 21, 6, 4)] });
  const { sections } = layOutWith([panel(3, 6, 12, 6, 4), hidden, row(2, 9), panel(1, 0, 3, 6, 4)]);
  assert.deepEqual(
    sections.map(({ key, panelCount, panels }) => [key, panelCount, places(panels)]),
    [
      ["from-1", 1, { 1: "0,0 6x4" }],
      ["2", 1, { 3: "6,0 6x4" }],
      ["4", 1, {}],
    ],
  );
});

test("a horizontal repeat shares the width, and pushes the panels below it down", () => {
  const panels = [panel(1, 0, 0, 4, 3, { repeat: "v", maxPerRow: 2 }), panel(2, 0, 3, 24, 2)];
  const [section] = layOutWith(panels, { v: ["a", "b", "c=d"] }).sections;
  assert.deepEqual(places(section.panels), {
    "1=a": "0,0 12x3",
    "1=b": "12,0 12x3",
    "1=c%3Dd": "0,3 12x3",
    2: "0,6 24x2",
  });
});

test("a repeated row passes its value to the repeats inside it", () => {
  const panels = [row(1, 0, { repeat: "r" }), panel(2, 2, 1, 4, 3, { repeat: "p", repeatDirection: "v" })];
  const { sections } = layOutWith(panels, { r: ["x", "y"], p: ["a", "b"] });
  assert.deepEqual(places(sections[1].panels), { "2=y=a": "2,0 4x3", "2=y=b": "2,3 4x3" });
});

test("saved copies of a repeat are dropped, and a repeat without values shows its panel once", () => {
  const panels = [panel(1, 0, 0, 4, 3, { repeat: "v" }), panel(2, 4, 0, 4, 3, { repeatPanelId: 1 })];
  assert.deepEqual(places(layOutWith(panels).sections[0].panels), { 1: "0,0 4x3" });
});

test("nested repeats over 10,000 values stop at the limits, and say so", () => {
  const panels = [row(1, 0, { repeat: "a" }), panel(2, 0, 1, 4, 3, { repeat: "b" })];
  const { sections, omissions } = layOutWith(panels, { a: numbers(10_000), b: numbers(10_000) });
  assert.equal(sections[0].panels.length, REPEATS_MAX);
  assert.equal(sections.length + sections.flatMap((section) => section.panels).length, PANELS_MAX);
  assert.deepEqual(omissions, [
    "Repeats show the first 100 of 10,000 values of $a.",
    "Repeats show the first 100 of 10,000 values of $b.",
    "Only the first 1,000 panels and rows are shown.",
  ]);
});

test("a step down passes the panel below, and a step up undoes it", () => {
  const before = [panel(1, 0, 0, 12, 8), panel(2, 0, 8, 12, 3)];
  const after = edit.movePanel(before, 1, { x: 0, y: 1 });
  assert.deepEqual(places(after), { 1: "0,3 12x8", 2: "0,0 12x3" });
  assert.deepEqual(edit.movePanel(after, 1, { x: 0, y: -1 }), before);
});

test("a row moves with its panels", () => {
  const before = edit.settle([row(1, 0), panel(2, 0, 1, 6, 4), row(3, 5), panel(4, 0, 6, 6, 2)]);
  const after = edit.movePanel(before, 3, { x: 0, y: -1 });
  assert.deepEqual(
    after.map(({ id }) => id),
    [3, 4, 1, 2],
  );
  assert.deepEqual(edit.movePanel(after, 3, { x: 0, y: 1 }), before);
});

test("a panel below a collapsed row stays visible", () => {
  const { sections } = layOutWith([row(1, 0, { collapsed: true }), panel(2, 0, 1, 6, 4)]);
  assert.deepEqual(places(sections[1].panels), { 2: "0,0 6x4" });
});

test("removing a collapsed row keeps its panels", () => {
  const panels = [panel(1, 0, 0, 6, 4), row(2, 4, { collapsed: true, panels: [panel(3, 0, 5, 6, 4)] })];
  assert.deepEqual(places(edit.removePanel(panels, 2)), { 1: "0,0 6x4", 3: "0,4 6x4" });
});

test("no sequence of edits overlaps panels, or loses one or its unknown fields", () => {
  const { below } = seededRandom(31);
  const overlap = (a, b) => a.x < b.x + b.w && b.x < a.x + a.w && a.y < b.y + b.h && b.y < a.y + a.h;

  for (const round of numbers(100)) {
    const create = (id) =>
      below(4) ? panel(id, below(24), below(30), 1 + below(24), 1 + below(9)) : row(id, below(30));
    let panels = edit.settle(numbers(10).map((id) => ({ ...create(id), unknown: id })));
    for (const _ of numbers(30)) {
      const { id, type } = panels[below(panels.length)];
      const step = below(2) ? { x: below(2) * 2 - 1, y: 0 } : { x: 0, y: below(2) * 2 - 1 };
      const other = type === "row" ? edit.toggleRow : edit.resizePanel;
      panels = (below(2) ? edit.movePanel : other)(panels, id, step);

      const boxes = panels.map(({ gridPos }) => gridPos);
      assert.ok(
        boxes.every((a) => a.x >= 0 && a.x + a.w <= 24 && boxes.every((b) => a === b || !overlap(a, b))),
        `round ${round}`,
      );
      assert.deepEqual(
        edit
          .allPanels(panels)
          .map(({ unknown }) => unknown)
          .sort(),
        numbers(10),
        `round ${round}`,
      );
    }
  }
});

test("setting an option copies its path and nothing else", () => {
  const before = { options: { legend: null, other: 1 }, unknown: [1] };
  const after = edit.withValue(before, "options.legend.placement", "right");
  assert.deepEqual(after, { options: { legend: { placement: "right" }, other: 1 }, unknown: [1] });
  assert.equal(before.options.legend, null);
  assert.deepEqual(edit.withValue(after, "options.legend", undefined).options, { other: 1 });
});
