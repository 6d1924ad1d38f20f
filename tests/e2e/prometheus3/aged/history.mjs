// Scrapes the targets through the whole history, and encodes the samples as one remote-write request for each day.

import { sequence } from "../support/float-data.mjs";
import { encode, STALE, snappy } from "../support/remote-write.mjs";
import { createTargets } from "./targets.mjs";
import { daysAgo, HISTORY_DAYS, SECOND_MS } from "./timeline.mjs";

/** Returns `{ endMs, body, sampleCount }` for each day, oldest first. `isWanted` selects metrics by name. */
export function generateHistory(isWanted) {
  const scrapers = createTargets().map((target) => createScraper(target, isWanted));
  const days = sequence(HISTORY_DAYS, (index) => {
    const endMs = daysAgo(HISTORY_DAYS - 1 - index);
    const series = scrapers.flatMap((scrapeUntil) => scrapeUntil(endMs));
    const sampleCount = series.reduce((sum, { samples, histograms }) => sum + (samples ?? histograms).length, 0);
    return { endMs, body: snappy(encode(series, 1)), sampleCount };
  });
  return days.filter((day) => day.sampleCount > 0);
}

/** Returns a function that gives the target's series from its previous call up to `endMs`. */
function createScraper(target, isWanted) {
  const wanted = target.series.filter(({ labels }) => isWanted(labels.__name__));
  const scrapes = scrapesOf(target);
  let next = scrapes.next();

  return (endMs) => {
    const due = [];
    for (; !next.done && next.value.atMs < endMs; next = scrapes.next()) due.push(next.value);
    if (due.length === 0) return [];

    return wanted.map(({ labels, signal, isHistogram }) => {
      const points = due.map((scrape) => [scrape.atMs, scrape.isStale ? STALE : signal(scrape)]);
      return isHistogram ? { labels, histograms: points } : { labels, samples: points };
    });
  };
}

/** Scrapes have a random phase, and 1 in 10 is a few milliseconds late. */
function* scrapesOf({ fromMs, toMs, seconds, uptimeMs, hasStaleMarkers, random }) {
  const intervalMs = seconds * SECOND_MS;
  let restartMs = fromMs;
  for (let dueMs = fromMs + Math.round(random.between(0.1, 0.9) * intervalMs); dueMs < toMs; dueMs += intervalMs) {
    const isRestart = dueMs >= restartMs;
    if (isRestart) restartMs = dueMs + uptimeMs * random.between(0.9, 1.1);

    const delayMs = random.chance(0.1) ? Math.round(random.between(1, 20)) : 0;
    const isLast = dueMs + intervalMs >= toMs;
    yield { atMs: dueMs + delayMs, seconds, isRestart, isStale: isLast && hasStaleMarkers };
  }
}
