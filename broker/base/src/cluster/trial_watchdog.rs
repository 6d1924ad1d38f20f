//! Ends the trial of a configuration version whose canary never reports. The leader does this, a fixed time
//! after it first saw the trial.
//!
//! The time is monotonic, so setting a clock ends no trial. If the leader dies, the trial stays in the
//! agreed state, and the next leader allows it the full time again.

use std::time::{Duration, Instant};
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::{EncodedCommand, rollouts, versions};

#[derive(Debug, Default)]
pub(super) struct TrialWatchdog {
    /// The version on trial, and the moment from which its time counts.
    seen: Option<(u64, Instant)>,
}

impl TrialWatchdog {
    /// Returns the command that fails the trial, if its time is up.
    pub(super) fn due(
        &mut self,
        now: Instant,
        state: &AgreedState,
        is_leader: bool,
    ) -> Option<EncodedCommand> {
        // A follower keeps no timer, so a broker that becomes leader starts from zero.
        let trial = versions::on_trial(state).filter(|_| is_leader);
        let Some(number) = trial.map(|version| version.number) else {
            self.seen = None;
            return None;
        };

        let since = match self.seen {
            Some((seen, since)) if seen == number => since,
            _ => now,
        };
        self.seen = Some((number, since));
        if now < since + TRIAL_MAX {
            return None;
        }

        // The proposal may get lost. Moving the start makes the time run out again after a short pause.
        self.seen = Some((number, since + RETRY_AFTER));
        Some(rollouts::RolloutChange::end(
            number,
            Err(&format!("the canary did not report success within {} s", TRIAL_MAX.as_secs())),
        ))
    }
}

/// An agent takes up to a minute to decide that a version runs well.
const TRIAL_MAX: Duration = Duration::from_secs(90);
const RETRY_AFTER: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_cluster::kinds::versions::ConfigVersion;

    #[test]
    fn a_trial_that_nobody_ends_is_taken_back_by_whoever_leads() {
        #[expect(clippy::disallowed_methods, reason = "an Instant can only be made so")]
        let start = Instant::now();
        let at = |s| start + Duration::from_secs(s);
        let mut state = AgreedState::default();
        let canary = "host:1".to_owned();
        let begin =
            rollouts::RolloutChange::begin(ConfigVersion { canary, ..ConfigVersion::default() });
        assert_eq!(state.run(&begin), Ok(1));
        let (mut first, mut second) = (TrialWatchdog::default(), TrialWatchdog::default());
        assert_eq!(first.due(at(0), &state, true), None);
        assert_eq!(first.due(at(80), &state, true), None);
        // The first one dies; the next knows nothing of its 80 s.
        assert_eq!(second.due(at(80), &state, false), None);
        assert_eq!(second.due(at(81), &state, true), None);
        assert_eq!(second.due(at(170), &state, true), None);
        let end = second.due(at(171), &state, true).expect("90 s are over");
        assert_eq!(second.due(at(172), &state, true), None, "once is enough for a while");
        assert!(second.due(at(176), &state, true).is_some());
        assert_eq!(state.run(&end), Ok(1));
        assert_eq!(second.due(at(177), &state, true), None);
        assert!(versions::last(&state).unwrap().told.contains("90 s"));
    }
}
