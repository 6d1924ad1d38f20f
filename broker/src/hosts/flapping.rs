//! Notices a check that fails most of the time, although single successes keep ending its run of failures.

/// Counts by how many the failures of one check exceed its successes.
#[derive(Debug, Default)]
pub(super) struct FlapDetector {
    excess_failures: u32,
    successes_in_a_row: u32,
    /// Whether a failure has followed a success. Without that it is one outage, which ends with the first success.
    has_relapsed: bool,
    is_flapping: bool,
}

impl FlapDetector {
    /// Takes the result of one attempt. `strikes_max` is the number of failures in a row after which a check is down.
    pub(super) fn record(&mut self, is_success: bool, strikes_max: u32) {
        if is_success {
            self.successes_in_a_row += 1;
            self.excess_failures = self.excess_failures.saturating_sub(1);
            if self.successes_in_a_row >= strikes_max || self.excess_failures == 0 {
                *self = Self::default();
            }
            return;
        }

        let excess_max = 2 * strikes_max;
        self.has_relapsed |= std::mem::take(&mut self.successes_in_a_row) > 0;
        self.excess_failures = excess_max.min(self.excess_failures + 1);
        self.is_flapping |= self.has_relapsed && self.excess_failures == excess_max;
    }

    /// Returns whether failures are remembered, which a few successes would settle.
    pub(super) fn has_failures(&self) -> bool {
        self.excess_failures > 0
    }

    /// Returns whether the check counts as down, whatever its last result was.
    pub(super) fn is_flapping(&self) -> bool {
        self.is_flapping
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_that_mostly_fails_flaps_until_it_has_passed_three_times() {
        for (results, wanted) in [
            ("xxx.xxx.xxx.xxx...", "         FFFFFFFF "),
            ("xx.xx.xx.xx.xx.xx.", "             FFFFF"),
            ("xxxxxxxx.xxxxxxxx.", "         FFFFFFFFF"),
            // One outage, every other attempt, and outages that are far apart.
            ("xxxxxxxxxxxxxxx...", "                  "),
            ("x.x.x.x.x.x.x.x.x.", "                  "),
            ("xxxxx...xxxxx...xx", "                  "),
        ] {
            let mut detector = FlapDetector::default();
            let verdicts = results.chars().map(|result| {
                detector.record(result == '.', 3);
                if detector.is_flapping() { 'F' } else { ' ' }
            });
            assert_eq!(verdicts.collect::<String>(), wanted, "{results}");
        }
    }
}
