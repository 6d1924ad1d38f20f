//! The configuration that is in force, and those before it: numbered from 1 without holes.
//!
//! ```text
//!  put ---------------------> in force      (at once, everywhere)
//!  begin --> on trial --end-> in force      (one host or broker runs it; `rollouts`)
//!                      \\-end-> taken back
//! ```
//!
//! A new version names the version in force on which it is based. Of two concurrent edits the second is
//! refused, so nothing is overwritten unseen. At most one version is on trial, and no other can be added
//! meanwhile. The last `VERSIONS_KEPT` versions are kept, besides the one in force.

use crate::records::{AgreedKind, EncodedCommand, decode_command, key, load, load_all, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// One version of the fleet's configuration.
#[derive(Clone, PartialEq, Message)]
pub struct ConfigVersion {
    /// Its number, from 1.
    #[prost(uint64, tag = "1")]
    pub number: u64,
    /// Who made the change.
    #[prost(string, tag = "2")]
    pub author: String,
    /// The author's reason for it.
    #[prost(string, tag = "3")]
    pub reason: String,
    /// The text of the configuration.
    #[prost(string, tag = "4")]
    pub text: String,
    /// When the change was made.
    #[prost(int64, tag = "5")]
    pub at_ms: i64,
    /// Its [`VersionStage`]; 0 if it came into force without a trial.
    #[prost(enumeration = "VersionStage", tag = "6")]
    pub stage: i32,
    /// The host or broker of its trial: `host:32 hex` or `broker:NUMBER`.
    #[prost(string, tag = "7")]
    pub canary: String,
    /// Why the trial ended as it did.
    #[prost(string, tag = "8")]
    pub told: String,
}

/// The stage of a version's rollout.
#[derive(Clone, Copy, PartialEq, Eq, Debug, prost::Enumeration)]
#[repr(i32)]
pub enum VersionStage {
    /// It is in force, or was until the next.
    InForce = 0,
    /// One host or broker runs it.
    OnTrial = 1,
    /// Its trial failed, and nobody may run it.
    TakenBack = 2,
}

/// The command that puts a new version into force at once.
#[derive(Clone, PartialEq, Message)]
pub struct VersionChange {
    /// Its number is that of the version it was made from.
    #[prost(message, optional, tag = "1")]
    made_from: Option<ConfigVersion>,
}

impl VersionChange {
    /// Puts a version based on number `from` into force. The outcome is its own number.
    #[must_use]
    pub fn put(from: u64, author: &str, reason: &str, text: &str, at_ms: i64) -> EncodedCommand {
        let (author, reason, text) = (author.to_owned(), reason.to_owned(), text.to_owned());
        let version =
            ConfigVersion { number: from, author, reason, text, at_ms, ..ConfigVersion::default() };
        EncodedCommand::encode(KIND, &Self { made_from: Some(version) })
    }
}

/// The newest version, whatever became of it.
#[must_use]
pub fn last(state: &AgreedState) -> Option<ConfigVersion> {
    load(state, &key(KIND, &newest_number(state).to_be_bytes()))
}

/// The version in force.
#[must_use]
pub fn in_force(state: &AgreedState) -> Option<ConfigVersion> {
    history(state).into_iter().rev().find(|version| version.stage() == VersionStage::InForce)
}

/// The version on trial.
#[must_use]
pub fn on_trial(state: &AgreedState) -> Option<ConfigVersion> {
    last(state).filter(|version| version.stage() == VersionStage::OnTrial)
}

/// Returns a fingerprint that changes whenever a version does.
#[must_use]
pub fn mark(state: &AgreedState) -> u128 {
    state.hash_of(KIND)
}

/// The versions that are kept, oldest first.
#[must_use]
pub fn history(state: &AgreedState) -> Vec<ConfigVersion> {
    load_all(state, KIND)
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let change: VersionChange = decode_command(body)?;
    let version = change.made_from.ok_or(CommandRefusal::Malformed)?;

    // Trials go through `rollouts`, so whatever this command says about one is discarded.
    let plain = ConfigVersion { stage: 0, canary: String::new(), told: String::new(), ..version };
    add(state, plain)
}

/// Stores a version under the next number. On entry, `version.number` names the one it is based on.
pub(super) fn add(
    state: &mut AgreedState,
    mut version: ConfigVersion,
) -> Result<u64, CommandRefusal> {
    let base = in_force(state).map_or(0, |version| version.number);
    if version.number != base || on_trial(state).is_some() {
        return Err(CommandRefusal::Version);
    }
    let metadata_bytes = version.author.len() + version.reason.len() + version.canary.len();
    if METADATA_BYTES_MAX < metadata_bytes || TEXT_BYTES_MAX < version.text.len() {
        return Err(CommandRefusal::TooMuch);
    }

    // Numbers go on from the newest version, so that of a failed trial is not used again.
    version.number = newest_number(state) + 1;
    save(state, key(KIND, &version.number.to_be_bytes()), &version);

    // After many failed trials the version in force is the oldest, and it must not be pruned.
    let current = in_force(state).map_or(0, |version| version.number);
    let mut others: Vec<u64> = history(state).iter().map(|version| version.number).collect();
    others.retain(|number| *number != current);
    for old in others.iter().take(others.len().saturating_sub(VERSIONS_KEPT)) {
        state.remove(&key(KIND, &old.to_be_bytes()));
    }
    Ok(version.number)
}

/// Ends the trial of a version.
pub(super) fn end_trial(
    state: &mut AgreedState,
    number: u64,
    stage: VersionStage,
    reason: &str,
) -> Result<u64, CommandRefusal> {
    let mut version =
        on_trial(state).filter(|v| v.number == number).ok_or(CommandRefusal::Missing)?;

    // A long reason is cut rather than refused, so that the trial still ends.
    version.set_stage(stage);
    version.told = reason.chars().take(VERDICT_CHARS_MAX).collect();
    save(state, key(KIND, &number.to_be_bytes()), &version);
    Ok(number)
}

fn newest_number(state: &AgreedState) -> u64 {
    let last = state.scan(&[KIND]).last().and_then(|(_, value)| ConfigVersion::decode(value).ok());
    last.map_or(0, |version| version.number)
}

pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: None, apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::VERSIONS;
/// The version in force is kept in addition to these.
const VERSIONS_KEPT: usize = 99;
const TEXT_BYTES_MAX: usize = 64 << 10;
const METADATA_BYTES_MAX: usize = 4096;
const VERDICT_CHARS_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_have_no_holes_and_nothing_is_overwritten_unseen() {
        let mut state = AgreedState::default();
        let mut run = |from| apply(&mut state, &VersionChange::put(from, "a", "b", "c", 1).body);
        assert_eq!((run(0), run(0), run(1)), (Ok(1), Err(CommandRefusal::Version), Ok(2)));
        for from in 2..150 {
            run(from).unwrap();
        }
        assert_eq!(last(&state).unwrap().number, 150);
        assert_eq!(history(&state).len(), 100);
    }
}
