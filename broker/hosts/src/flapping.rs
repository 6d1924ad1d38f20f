//! Notices a check that fails often, although successes keep ending its runs of failures.

use std::collections::VecDeque;

/// The last results of one check.
#[derive(Debug, Default)]
pub(super) struct FlapDetector {
    /// Whether each has succeeded, oldest first. It begins with a failure, and is empty while all is well.
    results: VecDeque<bool>,
    is_flapping: bool,
}

impl FlapDetector {
    /// Takes the result of one attempt. `strikes_max` is the number of failures in a row after which a check is down.
    pub(super) fn record(&mut self, is_success: bool, strikes_max: u32) {
        let strikes_max = strikes_max as usize;
        self.results.push_back(is_success);
        while self.results.len() > ATTEMPTS || self.results.front() == Some(&true) {
            self.results.pop_front();
        }
        let runs = Vec::from_iter(self.results.make_contiguous().chunk_by(|a, b| a == b));

        if !is_success {
            // One outage is no flapping, however long it is.
            let failed_runs = runs.iter().filter(|run| !run[0]);
            let failures: usize = failed_runs.map(|run| run.len().min(RUN_FAILURES_MAX)).sum();
            self.is_flapping |= failures >= FAILURES_MIN.max(2 * strikes_max);
            return;
        }

        // The rarer the failures were, the more successes it takes to show that they are over.
        let mut successes = runs.iter().filter(|run| run[0]).map(|run| run.len());
        let latest = successes.next_back().unwrap_or(ATTEMPTS);
        let needed = (PAUSE_FACTOR * successes.max().unwrap_or(0)).clamp(1, SUCCESSES_MAX);
        self.is_flapping &= latest < needed.max(strikes_max);
    }

    /// Returns whether a verdict is open, which a few more attempts would settle.
    pub(super) fn has_failures(&self) -> bool {
        let recent = self.results.iter().rev().take(SUSPECT_ATTEMPTS);
        let is_repeated = recent.filter(|is_success| !**is_success).count() > 1;
        self.is_flapping || self.results.back() == Some(&false) || is_repeated
    }

    /// Returns whether the check counts as down, whatever its last result was.
    pub(super) fn is_flapping(&self) -> bool {
        self.is_flapping
    }
}

/// A site that fails a third of its checks has 10 failures among these. One that fails 2 % hardly ever has 8.
const ATTEMPTS: usize = 30;
const FAILURES_MIN: usize = 8;
const RUN_FAILURES_MAX: usize = 3;
const PAUSE_FACTOR: usize = 3;
const SUCCESSES_MAX: usize = 18;
const SUSPECT_ATTEMPTS: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::random::SeededRandom;

    #[test]
    fn a_check_that_fails_often_flaps_until_its_failures_are_overdue() {
        for (results, wanted) in [
            ("xxx.xxx.xxx.xxx...", "         FFFFFFFF "),
            ("xx.xx.xx.xx.xx.xx.", "          FFFFFFFF"),
            ("x.x.x.x.x.x.x.x.x.", "              FFFF"),
            ("x..x..x..x..x..x..x..x......", "                     FFFFFF "),
            // One outage, and two.
            ("xxxxxxxxxxxxxxx...", "                  "),
            ("xxxxx...xxxxx.....", "                  "),
        ] {
            let mut detector = FlapDetector::default();
            let verdicts = results.chars().map(|result| {
                detector.record(result == '.', 3);
                if detector.is_flapping() { 'F' } else { ' ' }
            });
            assert_eq!(verdicts.collect::<String>(), wanted, "{results}");
        }
    }

    #[test]
    fn a_random_third_of_failures_is_a_fault_and_a_fiftieth_is_none() {
        let flapping_count = |share: f64| {
            let mut random = SeededRandom::new(1);
            let mut detector = FlapDetector::default();
            let attempts = (0..10_000).filter(|_| {
                detector.record(random.fraction() >= share, 3);
                detector.is_flapping()
            });
            attempts.count()
        };
        assert!(flapping_count(1.0 / 3.0) > 9000);
        assert_eq!(flapping_count(0.02), 0);
    }
}
