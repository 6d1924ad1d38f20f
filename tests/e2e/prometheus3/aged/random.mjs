// Seeded random numbers. Each use has its own stream, so leaving out a series or a query does not change the others.

import { createHash } from "node:crypto";
import { seededRandom } from "../../../../viz/web/test/random.mjs";

export const SEED = process.env.AGED_SEED ?? "65";
const RESOLUTION = 2 ** 24;

export function randomStream(name) {
  const digest = createHash("sha256").update(`${SEED} ${name}`).digest();
  const { below } = seededRandom(1 + (digest.readUInt32LE() >>> 2));
  const fraction = () => below(RESOLUTION) / RESOLUTION;
  return {
    chance: (probability) => fraction() < probability,
    between: (low, high) => low + fraction() * (high - low),
    /** Every order of magnitude is equally likely. */
    logBetween: (low, high) => low * (high / low) ** fraction(),
  };
}
