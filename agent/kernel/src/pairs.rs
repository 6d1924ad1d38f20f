//! The totals of the pairs of victim and culprit that have waited most of late.
//!
//! A thousand cgroups make a million pairs. So the kernel's map is emptied at each reading, and the small ones are dropped.

use crate::tables::LineNumbers;
use foldhash::HashMap;

/// The totals, by the keys of victim and culprit.
#[derive(Debug, Default)]
pub(crate) struct TopPairs(pub(crate) HashMap<[u64; 2], PairTotal>);

/// How long one cgroup has waited behind another, since the pair entered the list.
#[derive(Debug)]
pub(crate) struct PairTotal {
    pub(crate) line: u64,
    pub(crate) waited_ns: u64,
    /// The same, but fading.
    recent_ns: u64,
}

impl TopPairs {
    pub(crate) fn add(&mut self, key: [u64; 2], waited_ns: u64, numbers: &mut LineNumbers) {
        let pair = self.0.entry(key).or_insert_with(|| PairTotal {
            line: numbers.take(),
            waited_ns: 0,
            recent_ns: 0,
        });
        pair.waited_ns = pair.waited_ns.wrapping_add(waited_ns);
        pair.recent_ns += waited_ns;
    }

    /// Ends a reading, and drops the pairs that have no room.
    pub(crate) fn trim(&mut self) {
        // Waits come in whole units, so many are equal. The older pair wins then.
        let rank = |pair: &PairTotal| [u64::MAX - pair.recent_ns, pair.line];
        if self.0.len() > PAIRS_MAX {
            let mut ranks: Vec<_> = self.0.values().map(rank).collect();
            let first_dropped = *ranks.select_nth_unstable(PAIRS_MAX).1;
            self.0.retain(|_, pair| rank(pair) < first_dropped);
        }
        self.0.values_mut().for_each(|pair| pair.recent_ns -= pair.recent_ns / FADING_READINGS);
    }
}

const PAIRS_MAX: usize = 1024;
const FADING_READINGS: u64 = 8;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_pair_stays_whole_among_ever_new_small_ones() {
        let mut pairs = TopPairs::default();
        let mut numbers = LineNumbers(0);
        for reading in 1..=20 {
            (0..4000).for_each(|culprit| pairs.add([reading, culprit], 100, &mut numbers));
            pairs.add([0, 0], 1000, &mut numbers);
            pairs.trim();
            assert_eq!(pairs.0.len(), PAIRS_MAX);
        }
        assert_eq!(pairs.0[&[0, 0]].waited_ns, 20_000);
    }
}
