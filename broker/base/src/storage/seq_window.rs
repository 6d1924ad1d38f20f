//! Which sequence numbers of one boot have been taken: everything up to a point, and a bounded set
//! beyond it.
//!
//! ```text
//!  1 ───────────────── through │ hole │ beyond … │ hole │ beyond …
//! ```
//!
//! A number is *taken* once: [`SeqWindow::admit`] says `New` the first time and `Duplicate` ever after.
//! `beyond` is bounded; when it is full the frame is refused (the agent keeps it). Holes that a
//! session skips are closed, and returned so that they can be recorded in the loss ledger.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// What became of a sequence number.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SeqAdmission {
    /// Never seen before; taken now.
    New,
    /// Taken before.
    Duplicate,
    /// Too many holes are open; not taken.
    Full,
}

/// The set of one boot's sequence numbers that have been taken.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SeqWindow {
    through: u64,
    beyond: SeqRanges,
}

/// Disjoint, non-adjacent inclusive ranges, as a map from first to last.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct SeqRanges(BTreeMap<u64, u64>);

impl SeqWindow {
    /// Returns the number up to which all are taken or given up. An acknowledgement may go this far.
    #[must_use]
    pub fn through(&self) -> u64 {
        self.through
    }

    /// Returns the end of the unbroken run that contains `first`, or a lower number if `first` is not
    /// taken.
    pub fn through_from(&self, first: u64) -> u64 {
        if first <= self.through.saturating_add(1) {
            return self.through;
        }
        let range = self.beyond.0.range(..=first).next_back().map(|(_, last)| *last);
        range.filter(|last| first <= *last).unwrap_or(0)
    }

    /// Closes all holes before `seq`, and returns them.
    ///
    /// A session sends in order from the oldest frame that it has, so holes before its first stay unfilled.
    pub fn close_holes_before(&mut self, seq: u64) -> Vec<RangeInclusive<u64>> {
        let mut holes = Vec::new();
        while self.through + 1 < seq {
            let hole_end = self.beyond.0.keys().next().map_or(seq, |first| seq.min(*first)) - 1;
            holes.push(self.through + 1..=hole_end);
            self.through = hole_end;
            self.advance();
        }
        holes
    }

    /// Takes `seq`, unless it was taken before.
    pub fn admit(&mut self, seq: u64) -> SeqAdmission {
        // The usual case needs no range, whose node would stay allocated for every boot.
        if self.beyond.0.is_empty() && seq.checked_sub(1) == Some(self.through) {
            self.through = seq;
            return SeqAdmission::New;
        }

        if seq <= self.through || self.beyond.contains(seq) {
            return SeqAdmission::Duplicate;
        }

        // The next number in line needs no new range, so even a full window can make progress.
        if BEYOND_MAX <= self.beyond.0.len() && seq != self.through + 1 {
            return SeqAdmission::Full;
        }

        self.beyond.insert(seq, seq);
        self.advance();
        SeqAdmission::New
    }

    /// Marks `first..=last` as taken, because those frames are lost or stored by other means.
    pub fn cover(&mut self, first: u64, last: u64) {
        if first == 0 || last < first {
            return;
        }
        if self.through < last && self.beyond.0.len() < BEYOND_MAX {
            self.beyond.insert(first.max(self.through + 1), last);
            self.advance();
        }
    }

    /// Frees `first..=last`, which were taken but could not be stored, so that they may come again.
    pub fn forget(&mut self, first: u64, last: u64) {
        self.beyond.remove_range(first, last);

        // If this opens a hole below `through`, the numbers after the hole become a range beyond it.
        if first <= self.through {
            let old = std::mem::replace(&mut self.through, first.saturating_sub(1));
            if last < old {
                self.beyond.insert(last + 1, old);
            }
        }
        self.advance();
    }

    /// Returns the ranges that are taken beyond [`Self::through`], in ascending order.
    pub(crate) fn ranges_beyond(&self) -> impl Iterator<Item = RangeInclusive<u64>> {
        self.beyond.0.iter().map(|(first, last)| *first..=*last)
    }

    /// Rebuilds a window from its saved form: `through`, and the first and last number of each range
    /// beyond.
    pub(crate) fn from_parts(through: u64, beyond: &[(u64, u64)]) -> Self {
        let mut window = Self { through, beyond: SeqRanges::default() };

        // The ranges come from a file, so the window's invariants are not taken for granted.
        for (first, last) in beyond.iter().take(BEYOND_MAX) {
            if through < *first && first <= last {
                window.beyond.insert(*first, *last);
            }
        }
        window.advance();
        window
    }

    /// Advances `through` over the ranges that touch it.
    fn advance(&mut self) {
        while let Some((&first, &last)) = self.beyond.0.first_key_value() {
            if self.through + 1 < first {
                break;
            }
            self.through = self.through.max(last);
            self.beyond.0.pop_first();
        }
    }
}

impl SeqRanges {
    fn contains(&self, seq: u64) -> bool {
        self.0.range(..=seq).next_back().is_some_and(|(_, last)| seq <= *last)
    }

    fn insert(&mut self, mut first: u64, mut last: u64) {
        // As ranges never touch, at most one that starts earlier can reach the new one.
        if let Some((a, b)) = self.0.range(..=first).next_back().map(|(a, b)| (*a, *b))
            && first <= b.saturating_add(1)
        {
            first = a;
            last = last.max(b);
        }

        // Any number of ranges may start inside it or right after it, and all of them merge into it.
        while let Some((a, b)) = self.0.range(first..=last.saturating_add(1)).next() {
            let (a, b) = (*a, *b);
            last = last.max(b);
            self.0.remove(&a);
        }
        self.0.insert(first, last);
    }

    fn remove_range(&mut self, first: u64, last: u64) {
        while let Some((a, b)) = self.0.range(..=last).next_back().map(|(a, b)| (*a, *b)) {
            if b < first {
                break;
            }

            // An overlapping range is removed whole, and the ends that stick out are put back.
            self.0.remove(&a);
            if last < b {
                self.0.insert(last + 1, b);
            }
            if a < first {
                self.0.insert(a, first - 1);
                break;
            }
        }
    }
}

/// Ranges beyond the first hole. An agent with one writer has at most one hole at a time.
const BEYOND_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    #[derive(Clone, Debug)]
    enum Step {
        Admit(u64),
        Cover(u64, u64),
        Forget(u64, u64),
        Skip(u64),
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            8 => (1..60_u64).prop_map(Step::Admit),
            1 => (1..60_u64, 0..9_u64).prop_map(|(a, n)| Step::Cover(a, a + n)),
            1 => (1..60_u64, 0..4_u64).prop_map(|(a, n)| Step::Forget(a, a + n)),
            1 => (1..60_u64).prop_map(Step::Skip),
        ]
    }

    proptest! {
        /// Against a plain set: nothing is taken twice, and `through` never passes an open hole
        /// that no session skipped and no loss covered.
        #[test]
        fn like_a_set(steps in prop::collection::vec(step(), 0..200)) {
            let mut window = SeqWindow::default();
            let (mut taken, mut given_up) = (BTreeSet::new(), BTreeSet::new());
            for step in steps {
                match step {
                    Step::Admit(seq) => {
                        let fresh = window.admit(seq) == SeqAdmission::New;
                        if fresh {
                            prop_assert!(taken.insert(seq), "{seq} was taken twice");
                        } else {
                            prop_assert!(taken.contains(&seq) || given_up.contains(&seq));
                        }
                    }
                    Step::Cover(first, last) => {
                        window.cover(first, last);
                        given_up.extend(first..=last);
                    }
                    Step::Forget(first, last) => {
                        window.forget(first, last);
                        for seq in first..=last {
                            taken.remove(&seq);
                            given_up.remove(&seq);
                            prop_assert_eq!(window.clone().admit(seq), SeqAdmission::New);
                        }
                        prop_assert!(window.through() < first);
                    }
                    Step::Skip(seq) => {
                        for holes in window.close_holes_before(seq) {
                            for hole in holes {
                                prop_assert!(!taken.contains(&hole), "{hole} is no hole");
                                prop_assert!(given_up.insert(hole), "{hole} is told already");
                            }
                        }
                    }
                }
                let through = window.through();
                let beyond: Vec<_> = window.ranges_beyond().map(RangeInclusive::into_inner).collect();
                prop_assert_eq!(&SeqWindow::from_parts(through, &beyond), &window);
                let open = (1..=through).find(|s| !taken.contains(s) && !given_up.contains(s));
                prop_assert_eq!(open, None, "acknowledged, but neither stored nor given up");
            }
        }
    }

    #[test]
    fn holes_that_a_session_skips_are_handed_out_once() {
        let mut window = SeqWindow::default();
        for seq in [1, 4, 7] {
            assert_eq!(window.admit(seq), SeqAdmission::New);
        }
        assert_eq!(window.close_holes_before(9), [2..=3, 5..=6, 8..=8]);
        assert_eq!((window.close_holes_before(9), window.through()), (vec![], 8));
        assert_eq!((window.admit(9), window.through()), (SeqAdmission::New, 9));
        assert_eq!(window.admit(3), SeqAdmission::Duplicate);
    }

    #[test]
    fn too_many_holes_are_refused_and_filling_the_first_is_not() {
        let mut window = SeqWindow::default();
        let most = 2 * u64::try_from(BEYOND_MAX).unwrap();
        for seq in (2..=most).step_by(2) {
            assert_eq!(window.admit(seq + 1), SeqAdmission::New);
        }
        assert_eq!(window.admit(most + 9), SeqAdmission::Full);
        assert_eq!((window.admit(1), window.through()), (SeqAdmission::New, 1));
        assert_eq!((window.admit(2), window.through()), (SeqAdmission::New, 3));
    }
}
