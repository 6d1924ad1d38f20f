// Reads the host page's charts as a person does: by their pixels.

import assert from "node:assert/strict";
import { until } from "./strobe-kit.mjs";

/** Fewer coloured pixels than this are no line. */
const LINE_PIXELS_MIN = 100;

export async function chartsLoaded(page) {
  // A chart is drawn only near the screen, and on a phone the summary fills that.
  await page.waitForFunction(() => {
    const first = document.querySelector(".card");
    if (first?.getBoundingClientRect().top > innerHeight) first.scrollIntoView({ block: "nearest" });
    return document.querySelector(".card canvas");
  });
  await page.waitForFunction(() => !document.querySelector(".card[data-busy]"));
}

/** Waits until each card of `selector` shows a line, or a note that matches `orNote`. Returns how many there are. */
export async function expectDrawn(page, selector, { orNote } = {}) {
  const cards = await page.locator(selector).all();
  for (const card of cards) {
    const id = await card.getAttribute("id");
    let shown;
    await until(`${id} is drawn`, async () => {
      shown = await card.evaluate(readCard);
      return shown.note ? orNote?.test(shown.note) : shown.pixels > LINE_PIXELS_MIN;
    }).catch((error) => assert.fail(`${error.message}: ${JSON.stringify(shown)}`));
  }
  return cards.length;
}

/** Runs in the page. Axes and grid are grey, so only coloured pixels count. */
function readCard(card) {
  // A chart is drawn only while it is in view.
  card.scrollIntoView({ block: "center" });
  const note = card.querySelector(".note");
  if (note && !note.hidden) return { note: note.textContent };

  const canvas = card.querySelector("canvas");
  if (!canvas) return { pixels: 0 };
  const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
  let pixels = 0;
  for (let i = 0; i < data.length; i += 4) {
    const spread = Math.max(data[i], data[i + 1], data[i + 2]) - Math.min(data[i], data[i + 1], data[i + 2]);
    if (data[i + 3] > 60 && spread > 40) pixels += 1;
  }
  return { pixels };
}

/** Counts the gaps in the memory chart's lowest area. Unlike a rate, used memory is never near zero by chance. */
export async function countHoles(page) {
  await expectDrawn(page, "#chart-memory");
  return page.locator("#chart-memory").evaluate((card) => {
    const canvas = card.querySelector("canvas");
    const over = card.querySelector(".u-over").getBoundingClientRect();
    const left = Math.round(over.left - canvas.getBoundingClientRect().left);
    const { data } = canvas.getContext("2d").getImageData(left, Math.round(over.height) - 6, Math.round(over.width), 1);
    const row = Array.from({ length: data.length / 4 }, (_, i) =>
      Math.abs(data[i * 4] - data[i * 4 + 2]) > 40 ? "x" : " ",
    ).join("");
    return row.trim().split(/ {4,}/).length - 1;
  });
}
