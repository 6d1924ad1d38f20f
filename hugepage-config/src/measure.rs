//! Measures whether huge pages pay off on this host, by timing the same walk on plain and on huge pages.
//!
//! The walk visits all cache lines of a region in one random cycle, each line holding the index of the
//! next, so that neither prefetching nor overlapping loads hide the cost of address translation. With more
//! pages than the TLB holds, most steps on plain pages need a page-table lookup. A ring is read in order,
//! which is the friendliest case, so the result is an upper bound of the gain.

use crate::{MemoryRegion, ObtainedPages, WantedPages};

/// The timings for one size of region.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct PageTiming {
    /// Bytes of the region.
    pub bytes: usize,
    /// A step on plain pages, in ns: the median of the rounds.
    pub plain_ns: f64,
    /// A step on huge pages, in ns, if any were available.
    pub huge_ns: Option<f64>,
    /// The kind of pages that the huge region got.
    pub got: ObtainedPages,
    /// Whether the plain region lay on huge pages too, because the kernel makes them unasked.
    pub plain_is_huge: bool,
}

impl PageTiming {
    /// Returns the share of the plain time that huge pages save; negative if they are slower.
    #[must_use]
    pub fn gain(&self) -> Option<f64> {
        self.huge_ns.map(|huge_ns| 1.0 - huge_ns / self.plain_ns).filter(|gain| gain.is_finite())
    }
}

/// Walks over `bytes` on both kinds of pages; `clock` is a monotonic clock in ns.
///
/// # Errors
/// The regions cannot be mapped.
pub fn measure(bytes: usize, clock: fn() -> u64) -> Result<PageTiming, crate::RegionError> {
    let mut plain = MemoryRegion::map(bytes, WantedPages::Plain)?;
    let mut huge = MemoryRegion::map(bytes, WantedPages::Hugetlb)?;
    for region in [&mut plain, &mut huge] {
        region.prefault();
        link_lines(region.as_mut_slice());
    }

    // The kernel may ignore a request for transparent huge pages, so check what it really assigned.
    let got = huge.obtained_pages();
    let is_huge = got != ObtainedPages::Plain && bytes / 2 <= huge.huge_bytes();
    let plain_is_huge = 0 < plain.huge_bytes();

    let (mut plain_ns, mut huge_ns) = (Vec::new(), Vec::new());
    // Alternate, so that a busy moment of the machine affects both.
    for _ in 0..ROUNDS {
        plain_ns.push(walk(plain.as_mut_slice(), clock));
        huge_ns.push(walk(huge.as_mut_slice(), clock));
    }

    let huge_ns = is_huge.then(|| median(huge_ns));
    Ok(PageTiming { bytes, plain_ns: median(plain_ns), huge_ns, got, plain_is_huge })
}

/// Writes the index of the next line into each, forming one cycle through all (Sattolo's shuffle).
fn link_lines(bytes: &mut [u8]) {
    let lines = u32::try_from(bytes.len() / LINE_BYTES).unwrap_or(u32::MAX);
    let mut next: Vec<u32> = (0..lines).collect();

    // Xorshift with a fixed seed: both regions get the same walk.
    let mut random = 0x9e37_79b9_7f4a_7c15_u64;
    for last in (1..next.len()).rev() {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        let other = usize::try_from(random % u64::try_from(last).unwrap_or(1)).unwrap_or(0);
        next.swap(last, other);
    }

    for (line, next) in bytes.chunks_exact_mut(LINE_BYTES).zip(next) {
        if let Some(place) = line.first_chunk_mut() {
            *place = next.to_le_bytes();
        }
    }
}

/// Follows the cycle and returns the mean time of a step, in ns.
fn walk(bytes: &mut [u8], clock: fn() -> u64) -> f64 {
    let mut line = 0_usize;
    let began = clock();
    for _ in 0..STEPS {
        let at = line * LINE_BYTES;
        let number = bytes.get(at..).and_then(<[u8]>::first_chunk).copied().unwrap_or_default();
        line = usize::try_from(u32::from_le_bytes(number)).unwrap_or(0);
    }

    // Without a use of the result, the compiler would remove the loop.
    std::hint::black_box(line);
    let took_ns = clock().saturating_sub(began);
    f64::from(u32::try_from(took_ns).unwrap_or(u32::MAX)) / f64::from(STEPS)
}

fn median(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all.get(all.len() / 2).copied().unwrap_or(f64::NAN)
}

const LINE_BYTES: usize = 64;
const STEPS: u32 = 1_000_000;
const ROUNDS: usize = 7;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_walk_goes_through_every_line_once() {
        let mut bytes = vec![0; 1000 * LINE_BYTES];
        link_lines(&mut bytes);
        let (mut line, mut seen) = (0_usize, vec![false; 1000]);
        for _ in 0..1000 {
            assert!(!std::mem::replace(&mut seen[line], true), "twice at {line}");
            line = u32::from_le_bytes(*bytes[line * LINE_BYTES..].first_chunk().unwrap()) as usize;
        }
        assert_eq!(line, 0, "and back");
    }

    #[test]
    fn a_gain_is_a_share_of_the_plain_time() {
        let of = |plain_ns, huge_ns| {
            PageTiming {
                bytes: 1,
                plain_ns,
                huge_ns,
                got: ObtainedPages::Hugetlb,
                plain_is_huge: false,
            }
            .gain()
        };
        assert_eq!((of(4.0, Some(3.0)), of(4.0, Some(5.0))), (Some(0.25), Some(-0.25)));
        assert_eq!((of(4.0, None), of(0.0, Some(0.0))), (None, None));
    }
}
