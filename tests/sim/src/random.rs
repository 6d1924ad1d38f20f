//! Seeded random numbers. Each kind of decision has its own stream, so that an extra draw of one kind does
//! not shift the others.

use strobe_wire::random::SeededRandom;

/// Returns the stream for one kind of decision.
pub(crate) fn random_stream(seed: u64, kind: u64) -> SeededRandom {
    // The multiplication and the first draws spread neighbouring seeds apart.
    let state = (16 * seed + kind).wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let mut random = SeededRandom::from_state(state);
    for _ in 0..8 {
        random.bits();
    }
    random
}
