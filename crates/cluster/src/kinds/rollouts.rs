//! Trials of a configuration version: one host or broker, the canary, runs it first. This kind has only
//! commands; the records are those of [`super::versions`].
//!
//! A trial is in the agreed state from beginning to end, so the next leader can continue it. The first
//! verdict counts: a command that ends a finished trial is refused.

use super::versions::{ConfigVersion, VersionStage, add, end_trial};
use crate::records::{AgreedKind, EncodedCommand, decode_command};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// The command that begins or ends a trial.
#[derive(Clone, PartialEq, Message)]
pub struct RolloutChange {
    /// Its number is that of the version in force that it was made from.
    #[prost(message, optional, tag = "1")]
    begin: Option<ConfigVersion>,
    #[prost(message, optional, tag = "2")]
    end: Option<TrialEnd>,
}

/// The end of a trial.
#[derive(Clone, PartialEq, Message)]
struct TrialEnd {
    #[prost(uint64, tag = "1")]
    number: u64,
    #[prost(bool, tag = "2")]
    has_passed: bool,
    #[prost(string, tag = "3")]
    reason: String,
}

impl RolloutChange {
    /// Begins the trial of a version based on number `version.number`. The outcome is its own number.
    #[must_use]
    pub fn begin(version: ConfigVersion) -> EncodedCommand {
        EncodedCommand::encode(KIND, &Self { begin: Some(version), end: None })
    }

    /// Ends a trial as passed (`Ok`) or failed (`Err`), with the reason.
    #[must_use]
    pub fn end(number: u64, outcome: Result<&str, &str>) -> EncodedCommand {
        let reason = outcome.unwrap_or_else(|why| why).to_owned();
        let end = Some(TrialEnd { number, has_passed: outcome.is_ok(), reason });
        EncodedCommand::encode(KIND, &Self { begin: None, end })
    }
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    match decode_command(body)? {
        RolloutChange { begin: Some(mut version), end: None } => {
            if version.canary.is_empty() {
                return Err(CommandRefusal::Malformed);
            }

            // The proposer sends a whole record, but may not choose its stage or its verdict.
            version.set_stage(VersionStage::OnTrial);
            version.told = String::new();
            add(state, version)
        }
        RolloutChange { begin: None, end: Some(TrialEnd { number, has_passed, reason }) } => {
            let stage = if has_passed { VersionStage::InForce } else { VersionStage::TakenBack };
            end_trial(state, number, stage, &reason)
        }
        _ => Err(CommandRefusal::Malformed),
    }
}

pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: None, apply, is_kept_from_standalone: false };
const KIND: u8 = super::numbers::ROLLOUTS;

#[cfg(test)]
mod tests {
    use super::super::versions::{self, history, in_force, on_trial};
    use super::*;

    fn trial(from: u64) -> EncodedCommand {
        let (author, canary) = ("a".to_owned(), "host:7".to_owned());
        RolloutChange::begin(ConfigVersion {
            number: from,
            author,
            canary,
            ..ConfigVersion::default()
        })
    }

    fn numbers(state: &AgreedState) -> (u64, u64) {
        let number = |version: Option<ConfigVersion>| version.map_or(0, |version| version.number);
        (number(in_force(state)), number(on_trial(state)))
    }

    #[test]
    fn a_trial_ends_once_and_nothing_begins_beside_it() {
        let mut state = AgreedState::default();
        let put = |from| versions::VersionChange::put(from, "a", "b", "c", 1);
        assert_eq!(state.run(&put(0)), Ok(1));
        assert_eq!(state.run(&trial(0)), Err(CommandRefusal::Version));
        assert_eq!(state.run(&trial(1)), Ok(2));
        assert_eq!(numbers(&state), (1, 2));
        assert_eq!(state.run(&trial(1)), Err(CommandRefusal::Version));
        assert_eq!(state.run(&put(1)), Err(CommandRefusal::Version));
        assert_eq!(state.run(&RolloutChange::end(1, Ok(""))), Err(CommandRefusal::Missing));
        assert_eq!(state.run(&RolloutChange::end(2, Err("it fell"))), Ok(2));
        assert_eq!(state.run(&RolloutChange::end(2, Ok("late"))), Err(CommandRefusal::Missing));
        assert_eq!(numbers(&state), (1, 0));
        assert_eq!(history(&state).last().map(|v| v.told.clone()).as_deref(), Some("it fell"));
        // What was taken back is no version to go on from; the number is not given again.
        assert_eq!(state.run(&put(2)), Err(CommandRefusal::Version));
        assert_eq!(state.run(&trial(1)), Ok(3));
        assert_eq!(state.run(&RolloutChange::end(3, Ok("well"))), Ok(3));
        assert_eq!(numbers(&state), (3, 0));
    }

    #[test]
    fn the_version_in_force_outlives_a_thousand_that_failed() {
        let mut state = AgreedState::default();
        assert_eq!(state.run(&versions::VersionChange::put(0, "a", "b", "keep me", 1)), Ok(1));
        for _ in 0..1_000 {
            let number = state.run(&trial(1)).unwrap();
            assert_eq!(state.run(&RolloutChange::end(number, Err("no"))), Ok(number));
        }
        assert_eq!(in_force(&state).unwrap().text, "keep me");
        assert_eq!(history(&state).len(), 100);
    }
}
