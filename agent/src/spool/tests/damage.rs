//! What happens to files, from a seed.

use std::ops::Range;
use strobe_wire::random::SeededRandom;

/// Cuts a file off, flips some bits or fills some blocks; which bytes that were.
pub(super) fn spoil(random: &mut SeededRandom, bytes: &mut Vec<u8>, how: u32) -> Vec<Range<usize>> {
    let at = random.index(bytes.len().max(1));
    match how {
        0 => {
            bytes.truncate(at);
            std::iter::once(at..usize::MAX).collect()
        }
        1 => (0..=random.index(4))
            .map(|_| {
                let at = random.index(bytes.len().max(1));
                bytes[at] ^= 1 << random.index(8);
                at..at + 1
            })
            .collect(),
        // Blocks that were never written, or hold what was there before.
        _ => {
            let at = at / 512 * 512;
            let end = bytes.len().min(at + 512 * (1 + random.index(4)));
            let fill = [0, random.byte()][random.index(2)];
            bytes[at..end].fill(fill);
            std::iter::once(at..end).collect()
        }
    }
}
