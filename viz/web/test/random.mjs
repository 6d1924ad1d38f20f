// Seeded random numbers for all tests and benchmarks in JavaScript. The generator is Park and Miller's MINSTD.

const MULTIPLIER = 48_271;
const MODULUS = 2 ** 31 - 1;

/** @param {number} seed A whole number from 1 to 2^31 - 2. With 0, every number would be 0. */
export function seededRandom(seed) {
  let state = seed;
  const next = () => {
    state = (state * MULTIPLIER) % MODULUS;
    return state;
  };
  const below = (limit) => next() % limit;
  return {
    /** Returns a whole number from 0 to `limit` - 1. */
    below,
    /** Returns a number between 0 and 1. */
    fraction: () => next() / MODULUS,
    pick: (choices) => choices[below(choices.length)],
  };
}
