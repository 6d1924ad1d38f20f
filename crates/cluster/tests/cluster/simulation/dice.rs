//! Randomness from a seed.

use strobe_wire::random::SeededRandom;

/// Returns a die; who has one of its own is not moved by what others throw.
pub(crate) fn new_die(seed: u64, whose: u64) -> SeededRandom {
    let x = (seed << 8 | whose).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let x = (x ^ (x >> 32)).wrapping_mul(0xd6e8_feb8_6659_fd93);
    SeededRandom::from_state(x ^ (x >> 32))
}
