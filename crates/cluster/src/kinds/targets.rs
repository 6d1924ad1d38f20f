//! Machines that were discovered or named by an operator, whether an agent runs on them or not.
//!
//! Discovery never undoes what an operator set. A known machine keeps its tags, its group, its retirement,
//! and its address if an operator gave it.

use crate::records::{AgreedKind, EncodedCommand, decode_command, key, load, load_all, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// A machine that an operator named or that was found.
#[derive(Clone, PartialEq, Message)]
pub struct TargetRecord {
    /// Its name. An agent whose `instance` is this name runs on it.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Its address. If this is empty, the name is used.
    #[prost(string, tag = "2")]
    pub address: String,
    /// Where the record came from: `operator`, or the method of discovery.
    #[prost(string, tag = "3")]
    pub source: String,
    /// Free-form tags.
    #[prost(string, repeated, tag = "4")]
    pub tags: Vec<String>,
    /// The one group that it belongs to, or empty.
    #[prost(string, tag = "5")]
    pub group: String,
    /// Its checks, in addition to those that all machines get.
    #[prost(string, repeated, tag = "6")]
    pub checks: Vec<String>,
    /// When it was first recorded.
    #[prost(int64, tag = "7")]
    pub first_ms: i64,
    /// When it was retired, or 0 if it is in use.
    #[prost(int64, tag = "8")]
    pub retired_ms: i64,
    /// When its agent's host was removed, or 0. That host is in no list until it sends again.
    #[prost(int64, tag = "9")]
    pub removed_ms: i64,
}

/// A change of one machine.
#[derive(Clone, PartialEq, Message)]
pub struct TargetChange {
    #[prost(message, optional, tag = "1")]
    target: Option<TargetRecord>,
    #[prost(enumeration = "TargetVerb", tag = "2")]
    verb: i32,
    /// The record that the change was made from, which is empty if there was none. Any other one refuses the change.
    #[prost(message, optional, tag = "3")]
    expected: Option<TargetRecord>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, prost::Enumeration)]
#[repr(i32)]
enum TargetVerb {
    /// An operator sets the record.
    Put = 0,
    /// Discovery found the machine.
    Found = 1,
    Remove = 2,
}

impl TargetRecord {
    /// Returns whether the record is only a tombstone for a removed host.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        self.removed_ms != 0 && self.first_ms <= self.removed_ms
    }

    /// Returns whether the record only holds checks, and describes no machine.
    #[must_use]
    pub fn is_only_checks(&self) -> bool {
        self.source == CHECK
    }

    /// Returns whether the record is small enough to be kept.
    #[must_use]
    pub fn fits(&self) -> bool {
        self.encoded_len() <= TARGET_BYTES_MAX
            && self.tags.len() + self.checks.len() <= TAGS_AND_CHECKS_MAX
    }
}

impl TargetChange {
    /// Adds or replaces a machine on behalf of an operator.
    #[must_use]
    pub fn put(target: TargetRecord) -> EncodedCommand {
        Self::command(target, TargetVerb::Put)
    }

    /// Records that discovery found a machine.
    #[must_use]
    pub fn found(name: &str, address: &str, source: &str, now_ms: i64) -> EncodedCommand {
        let (name, address, source) = (name.to_owned(), address.to_owned(), source.to_owned());
        let target =
            TargetRecord { name, address, source, first_ms: now_ms, ..TargetRecord::default() };
        Self::command(target, TargetVerb::Found)
    }

    /// Removes the record of a machine.
    #[must_use]
    pub fn remove(name: &str) -> EncodedCommand {
        Self::command(
            TargetRecord { name: name.to_owned(), ..TargetRecord::default() },
            TargetVerb::Remove,
        )
    }

    /// Replaces or removes a record, unless it has changed since it was `before`: then the command is refused with
    /// [`CommandRefusal::Version`].
    #[must_use]
    pub fn replace(before: Option<&TargetRecord>, after: Option<TargetRecord>) -> EncodedCommand {
        let verb = if after.is_some() { TargetVerb::Put } else { TargetVerb::Remove };
        let target = after.or_else(|| before.cloned());
        let expected = Some(before.cloned().unwrap_or_default());
        EncodedCommand::encode(KIND, &Self { target, verb: verb.into(), expected })
    }

    fn command(target: TargetRecord, verb: TargetVerb) -> EncodedCommand {
        EncodedCommand::encode(
            KIND,
            &Self { target: Some(target), verb: verb.into(), expected: None },
        )
    }
}

/// Returns all machines, ordered by name.
#[must_use]
pub fn targets(state: &AgreedState) -> Vec<TargetRecord> {
    load_all(state, KIND)
}

/// The machine of this name, if it is known.
#[must_use]
pub fn target(state: &AgreedState, name: &str) -> Option<TargetRecord> {
    load(state, &key(KIND, name.as_bytes()))
}

/// Returns a fingerprint that changes whenever a machine's record does.
#[must_use]
pub fn mark(state: &AgreedState) -> u128 {
    state.hash_of(KIND)
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let change: TargetChange = decode_command(body)?;
    let verb = change.verb();
    let mut target = change.target.ok_or(CommandRefusal::Malformed)?;

    if target.name.is_empty() {
        return Err(CommandRefusal::Malformed);
    }
    if !target.fits() {
        return Err(CommandRefusal::TooMuch);
    }

    let record_key = key(KIND, target.name.as_bytes());
    let before: Option<TargetRecord> = load(state, &record_key);
    if change.expected.is_some_and(|expected| expected != before.clone().unwrap_or_default()) {
        return Err(CommandRefusal::Version);
    }

    match (verb, before) {
        (TargetVerb::Remove, before) => {
            state.remove(&record_key);
            return before.map(|_| 0).ok_or(CommandRefusal::Missing);
        }
        (_, None) if TARGETS_MAX <= state.scan(&[KIND]).count() => {
            return Err(CommandRefusal::TooMuch);
        }
        // A name that only had checks becomes a machine, and keeps them.
        (TargetVerb::Found, Some(before)) if before.is_only_checks() => {
            target =
                TargetRecord { checks: before.checks, removed_ms: before.removed_ms, ..target };
        }
        // The machine is back, but the removed host stays removed.
        (TargetVerb::Found, Some(before)) if before.is_removed() => {
            target.removed_ms = before.removed_ms;
        }
        (TargetVerb::Found, Some(before)) => {
            // Discovery may update only the address, and not one that an operator gave.
            let is_set_by_operator = before.source == OPERATOR && !before.address.is_empty();
            let address = if is_set_by_operator { before.address.clone() } else { target.address };
            target = TargetRecord { address, ..before };
        }
        (TargetVerb::Put, Some(before)) => target.first_ms = before.first_ms,
        (TargetVerb::Put | TargetVerb::Found, None) => {}
    }

    save(state, record_key, &target);
    Ok(0)
}

/// The [`TargetRecord::source`] of a record that an operator set.
pub const OPERATOR: &str = "operator";
/// The [`TargetRecord::source`] of a record that only holds checks.
pub const CHECK: &str = "check";
pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: None, apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::TARGETS;
const TARGETS_MAX: usize = 20_000;
const TARGET_BYTES_MAX: usize = 4096;
const TAGS_AND_CHECKS_MAX: usize = 32;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_found_does_not_undo_what_an_operator_said() {
        let mut state = AgreedState::default();
        let mut run = |command: EncodedCommand| apply(&mut state, &command.body);
        assert_eq!(run(TargetChange::found("a", "10.0.0.1", "mdns", 5)), Ok(0));
        assert_eq!(run(TargetChange::found("a", "10.0.0.2", "scan", 6)), Ok(0));
        let said = TargetRecord {
            name: "a".into(),
            address: "10.0.0.9".into(),
            source: OPERATOR.into(),
            tags: vec!["db".into()],
            retired_ms: 8,
            ..TargetRecord::default()
        };
        assert_eq!(run(TargetChange::put(said.clone())), Ok(0));
        assert_eq!(run(TargetChange::found("a", "10.0.0.3", "mdns", 7)), Ok(0));
        assert_eq!(run(TargetChange::found("b", "10.0.0.4", "mdns", 7)), Ok(0));
        assert_eq!(run(TargetChange::found("b", "10.0.0.5", "srv", 8)), Ok(0));
        assert_eq!(run(TargetChange::remove("c")), Err(CommandRefusal::Missing));
        assert_eq!(run(TargetChange::remove("")), Err(CommandRefusal::Malformed));
        assert_eq!(target(&state, "a"), Some(TargetRecord { first_ms: 5, ..said }));
        let found = target(&state, "b").unwrap();
        let told = (found.address.as_str(), found.source.as_str(), found.first_ms);
        assert_eq!((told, targets(&state).len()), (("10.0.0.5", "mdns", 7), 2));
    }

    #[test]
    fn a_machine_that_is_found_after_its_host_was_removed_is_known_again() {
        let mut state = AgreedState::default();
        let removed = TargetRecord {
            name: "a".into(),
            first_ms: 1,
            removed_ms: 5,
            retired_ms: 5,
            ..TargetRecord::default()
        };
        apply(&mut state, &TargetChange::put(removed).body).unwrap();
        assert!(target(&state, "a").unwrap().is_removed());
        apply(&mut state, &TargetChange::found("a", "10.0.0.1", "scan", 9).body).unwrap();
        let found = target(&state, "a").unwrap();
        assert_eq!((found.is_removed(), found.removed_ms, found.retired_ms), (false, 5, 0));
    }

    #[test]
    fn of_two_changes_from_the_same_record_the_second_is_refused() {
        let mut state = AgreedState::default();
        let mut run = |before, after| apply(&mut state, &TargetChange::replace(before, after).body);
        let [first, second] = ["tcp:1", "tcp:2"].map(|check| TargetRecord {
            name: "a".into(),
            checks: vec![check.into()],
            ..TargetRecord::default()
        });

        assert_eq!(run(None, Some(first.clone())), Ok(0));
        assert_eq!(run(None, Some(second.clone())), Err(CommandRefusal::Version));
        assert_eq!(run(Some(&first), Some(second.clone())), Ok(0));
        assert_eq!(run(Some(&first), None), Err(CommandRefusal::Version));
        assert_eq!(run(Some(&second), None), Ok(0));
        assert_eq!(run(Some(&second), Some(first.clone())), Err(CommandRefusal::Version));
    }

    #[test]
    fn a_machine_has_a_bound() {
        let mut state = AgreedState::default();
        let mut run = |target| apply(&mut state, &TargetChange::put(target).body);
        let named = |name: &str| TargetRecord { name: name.to_owned(), ..TargetRecord::default() };
        assert_eq!(run(named(&"x".repeat(5000))), Err(CommandRefusal::TooMuch));
        let tags = vec![String::new(); 33];
        assert_eq!(run(TargetRecord { tags, ..named("a") }), Err(CommandRefusal::TooMuch));
        assert_eq!(run(named("a")), Ok(0));
    }
}
