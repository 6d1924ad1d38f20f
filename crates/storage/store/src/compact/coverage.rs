//! Tracks the times for which a store has all frames of a host. Its rollup of such a time is *whole*:
//! whatever another store has of that time is a duplicate.
//!
//! ```text
//! seq   1 2 3 4 5 6 7 8          A: runs 1..=5          both have 4 and 5: on their way to A when it died,
//! A     x x x x x                B: runs 4..=8          and sent again to B
//! B           x x x x x
//! ```
//!
//! A host's (boot, seq) has no holes, so an unbroken run of sequence numbers is everything that the host
//! sent between the run's first and last frame. Frames can carry slightly older samples (bursts, slow
//! collectors), so a run covers only times at least [`SLACK_MS`] from its ends. Lost frames are not part of
//! a run, since another broker may have them. Underestimating coverage costs bytes but never correctness:
//! uncovered samples are kept individually ([`crate::read::rollup_merge`]).

use strobe_wire::frame::FrameHeader;

/// The runs of one host. The one that was extended most recently is last.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FrameCoverage(pub(super) Vec<FrameRun>);

/// Consecutive frames of one boot: the sequence numbers and times of the first and the last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FrameRun {
    pub(super) boot: u128,
    pub(super) seqs: (u64, u64),
    pub(super) times: (i64, i64),
}

impl FrameCoverage {
    /// Records that a frame is stored.
    pub(crate) fn note(&mut self, header: &FrameHeader) {
        let (seq, time) = (header.seq.0, header.wall_ns.div_euclid(1_000_000));
        self.add(FrameRun { boot: header.boot.0, seqs: (seq, seq), times: (time, time) });
    }

    pub(super) fn add(&mut self, mut new: FrameRun) {
        if let Some(last) = self.0.last_mut()
            && last.boot == new.boot
            && last.seqs.1.checked_add(1) == Some(new.seqs.0)
        {
            // The usual case. The clock may have been set back, so the last frame's time counts, not the
            // highest.
            (last.seqs.1, last.times.1) = (new.seqs.1, new.times.1);
            return;
        }

        // The new run may close a hole, so it absorbs every run that it touches.
        self.0.retain(|old| {
            let (first, last) = old.seqs;
            let apart = last.saturating_add(1) < new.seqs.0 || new.seqs.1.saturating_add(1) < first;
            if old.boot != new.boot || apart {
                return true;
            }
            if first <= new.seqs.0 {
                (new.seqs.0, new.times.0) = (first, old.times.0);
            }
            if new.seqs.1 <= last {
                (new.seqs.1, new.times.1) = (last, old.times.1);
            }
            false
        });

        // Forgetting a run is safe: its samples are then only kept in finer form.
        if RUNS_MAX <= self.0.len() {
            let oldest = self.0.iter().enumerate().min_by_key(|(_, run)| run.times.1);
            if let Some((at, _)) = oldest {
                self.0.remove(at);
            }
        }
        self.0.push(new);
    }

    /// Returns whether this store has all frames of `(end_ms - step_ms, end_ms]`.
    pub(crate) fn is_whole(&self, end_ms: i64, step_ms: i64) -> bool {
        self.0.iter().any(|run| {
            let (first, last) = run.times;
            first.saturating_add(SLACK_MS) <= end_ms - step_ms
                && end_ms <= last.saturating_sub(SLACK_MS)
        })
    }
}

/// How much older than its frame a sample can be: one minute's burst is sent during the next.
const SLACK_MS: i64 = 180_000;
/// The bound on one host's runs. Each boot or move to another broker starts one.
const RUNS_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    fn run(seqs: (u64, u64), times: (i64, i64)) -> FrameRun {
        FrameRun { boot: 1, seqs, times: (times.0 * 60_000, times.1 * 60_000) }
    }

    #[test]
    fn a_run_vouches_for_what_lies_well_within_it() {
        let mut cover = FrameCoverage::default();
        cover.add(run((1, 60), (0, 10)));
        let whole = |cover: &FrameCoverage| {
            let whole = (1..40).filter(|end| cover.is_whole(end * 60_000, 60_000));
            whole.collect::<Vec<_>>()
        };
        assert_eq!(whole(&cover), [4, 5, 6, 7]);
        // Behind a hole begins another run, until the hole is filled.
        cover.add(run((70, 160), (12, 22)));
        assert_eq!(whole(&cover), [4, 5, 6, 7, 16, 17, 18, 19]);
        cover.add(run((61, 69), (11, 11)));
        assert_eq!(cover.0, [run((1, 160), (0, 22))]);
        // What is known already adds nothing, and another boot's numbers are others.
        cover.add(run((5, 9), (1, 2)));
        assert_eq!(cover.0, [run((1, 160), (0, 22))]);
        cover.add(FrameRun { boot: 2, ..run((161, 161), (23, 23)) });
        assert_eq!(cover.0.len(), 2);
        // A clock that was set back: nobody vouches for what lies before and was told by a run before.
        let mut back = FrameCoverage::default();
        back.add(run((1, 60), (20, 30)));
        back.add(run((61, 61), (5, 5)));
        assert_eq!(whole(&back), Vec::<i64>::new());
        // A bound: the oldest is forgotten.
        for n in 0..1000 {
            cover.add(run((1000 + n * 10, 1001 + n * 10), (30, 31)));
        }
        assert_eq!(cover.0.len(), RUNS_MAX);
    }
}
