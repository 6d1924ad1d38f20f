//! The kinds of things that the cluster agrees on. Each is one file with its records, its commands, and
//! what a command does to the state.
//!
//! To add a kind, give it a number in `numbers.rs`, write such a file with an `ENTRY`, and add that to `KINDS`
//! below. The entry names a new `ClusterFeature`, since a broker stops at a command that it does not know.
//! Protobuf tags are in logs, snapshots and other brokers, so they never change. A
//! command must do the same on every node: it may read the state and itself, but no clock. It must make all
//! its checks before its first write, because a refusal rolls nothing back.

pub mod accounts;
pub mod alerts;
pub mod audit;
pub mod copies;
pub mod dashboards;
pub mod deletions;
pub mod documents;
pub mod grants;
pub mod host_notes;
pub mod hosts;
pub mod job_runs;
pub mod members;
pub mod mixed_series;
mod numbers;
pub mod replicas;
pub mod revocations;
pub mod rollouts;
pub mod shards;
pub mod sign_ins;
pub mod targets;
pub mod tokens;
pub mod versions;

pub use crate::batches::{RecordView, RecordWrite};
pub use crate::records::{ClusterFeature, EncodedCommand};

use crate::records::AgreedKind;
use crate::refusal::CommandRefusal;
use crate::session;
use crate::state::AgreedState;
use bytes::Bytes;
use std::collections::BTreeSet;

/// Every kind, in the order of their numbers.
const KINDS: &[AgreedKind] = &[
    members::ENTRY,
    shards::ENTRY,
    hosts::ENTRY,
    versions::ENTRY,
    tokens::ENTRY,
    revocations::ENTRY,
    targets::ENTRY,
    rollouts::ENTRY,
    audit::ENTRY,
    documents::ENTRY,
    alerts::ENTRY,
    accounts::ENTRY,
    sign_ins::ENTRY,
    dashboards::ENTRY,
    replicas::ENTRY,
    copies::ENTRY,
    deletions::ENTRY,
    grants::ENTRY,
    job_runs::ENTRY,
    host_notes::ENTRY,
    mixed_series::ENTRY,
];

// Two kinds with one number would get each other's commands and overwrite each other's records.
const _: () = {
    let (mut previous, mut rest) = (session::KIND, KINDS);
    while let [kind, tail @ ..] = rest {
        assert!(previous < kind.number, "the numbers in KINDS must be unique and ascend");
        (previous, rest) = (kind.number, tail);
    }
};

impl AgreedState {
    /// Applies a command directly, for a standalone broker, which has no log.
    ///
    /// # Errors
    /// The command was refused, and changed nothing.
    pub fn run(&mut self, command: &EncodedCommand) -> Result<u64, CommandRefusal> {
        let outcome = apply(self, command.kind, &command.body);

        // No store asks such a state what has changed, so the list would grow with every new key.
        self.forget_changes();
        outcome.unwrap_or(Err(CommandRefusal::Malformed))
    }

    /// Copies the records of a standalone broker into the state of the cluster that it founds.
    pub(crate) fn copy_from_standalone(&mut self, standalone: &Self) {
        for kind in KINDS.iter().filter(|kind| kind.is_kept_from_standalone) {
            for (key, value) in standalone.scan(&[kind.number]) {
                self.put(key.to_vec(), value.to_vec());
            }
        }
    }
}

impl EncodedCommand {
    /// Whether it is a command of [`documents`] or [`alerts`].
    #[must_use]
    pub fn is_about_alerting(&self) -> bool {
        [documents::ENTRY.number, alerts::ENTRY.number].map(u32::from).contains(&self.kind)
    }

    /// Returns the feature that every broker must support before this is proposed.
    #[must_use]
    pub fn feature(&self) -> Option<ClusterFeature> {
        KINDS.iter().find(|kind| u32::from(kind.number) == self.kind)?.feature
    }

    /// Encodes the command for the log of a standalone broker.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        let kind = u8::try_from(self.kind).expect("every command is made from a kind's number");
        [&[kind], self.body.as_ref()].concat()
    }

    /// Reads what [`Self::to_bytes`] has returned.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (kind, body) = bytes.split_first()?;
        Some(Self { kind: u32::from(*kind), body: Bytes::copy_from_slice(body) })
    }
}

/// Applies a command and returns its outcome, or `None` if this version does not know the kind.
pub(crate) fn apply(
    state: &mut AgreedState,
    kind: u32,
    body: &Bytes,
) -> Option<Result<u64, CommandRefusal>> {
    let kind = KINDS.iter().find(|known| u32::from(known.number) == kind)?;
    Some((kind.apply)(state, body))
}

/// Returns the features that this version's kinds need.
pub fn features() -> impl Iterator<Item = ClusterFeature> {
    KINDS.iter().filter_map(|kind| kind.feature)
}

/// Returns the names of the features that this version supports.
#[must_use]
pub fn feature_names() -> BTreeSet<String> {
    let names = features().chain([SINCE_0_1_3]).map(|feature| feature.name());
    names.chain(RELEASED_FEATURES).map(str::to_owned).collect()
}

/// What version 0.1.3 would misread although no kind is new: the resets in rollups, and deletions that writes end.
pub const SINCE_0_1_3: ClusterFeature =
    ClusterFeature { name: "formats of 0.2", is_in_use: |_| false };

/// Returns whether a broker with these features is older than the last release.
#[must_use]
pub fn is_outdated(features: &BTreeSet<String>) -> bool {
    !RELEASED_FEATURES.iter().all(|name| features.contains(*name))
}

/// What version 0.1.3 reports, and asks of the other members. Strobe works only beside brokers that have all of these.
pub const RELEASED_FEATURES: [&str; 17] = [
    "accounts",
    "alert forms",
    "alerting",
    "copies",
    "dashboards",
    "ha-pairs",
    "host-notes",
    "job-checks",
    "log configuration",
    "log rules",
    "mixed-series",
    "repeatable enrolment",
    "reusable-tokens",
    "rule ends and deferrals",
    "series with over 64 labels",
    "series-deletion",
    "site-checks",
];

/// Returns a fingerprint that changes whenever the members or the owners of shards do.
#[must_use]
pub fn placement(state: &AgreedState) -> [u128; 2] {
    [state.hash_of(members::ENTRY.number), state.hash_of(shards::ENTRY.number)]
}

/// Returns a fingerprint that changes whenever users, keys or sessions do.
pub(crate) fn access_mark(state: &AgreedState) -> [u128; 2] {
    [accounts::mark(state), sign_ins::mark(state)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{CommandEnvelope, apply};
    use prost::Message;

    /// A log of every command, as version 1 wrote it, makes the state that version 1 made of it.
    /// A change that breaks this breaks rolling upgrades: give the new meaning a tag of its own.
    #[test]
    fn the_golden_log_makes_the_golden_state() {
        let mut state = members::first_state(1, "10.0.0.1:7801", 0x1111);
        let token = [7; 32];
        let commands = [
            members::MemberChange::add("10.0.0.2:7801", 0x2222),
            members::MemberChange::promote(2),
            members::MemberChange::report(2, false),
            shards::ShardChange::reassign([
                shards::ShardMove { shard: 17, epoch: 0, to: 1 },
                shards::ShardMove { shard: 255, epoch: 0, to: 1 },
            ]),
            shards::ShardChange::reassign([shards::ShardMove { shard: 17, epoch: 1, to: 2 }]),
            hosts::HostChange::put(9, "web-1", "eu,db", 1_000),
            hosts::HostChange::put(8, "web-2", "", 2_000),
            hosts::HostChange::forget(9),
            versions::VersionChange::put(0, "ann", "first", "interval = 1", 5_000),
            tokens::TokenChange::issue(token, 90_000, 5_000),
            tokens::TokenChange::redeem(token, 6_000),
            members::MemberChange::drain(2),
        ];
        let mut log = String::new();
        for (number, command) in (1..).zip(commands) {
            let EncodedCommand { kind, body } = command;
            let envelope =
                CommandEnvelope { broker: 1, life: 1, number, settled: number, kind, body };
            let bytes = envelope.encode_to_vec();
            let applied = apply(&mut state, &bytes).unwrap().unwrap();
            log += &format!("{} {:?}\n", hex(&bytes), applied.outcome);
        }
        log += &format!("{}\n{:032x}\n", hex(&state.image()), state.hash());
        let golden = include_str!("golden.txt");
        assert!(golden == log, "the state or log differs from version 1's; now:\n{log}");
    }

    /// The same for the commands of alerting.
    #[test]
    fn documents_and_alerts_keep_their_encoding() {
        let mut state = members::first_state(1, "a:1", 1);
        let writes = || vec![RecordWrite { key: b"k".to_vec(), value: Some(b"v".to_vec()) }];
        let held = alerts::AlertingFence { epoch: 1, holder: 1 };
        let commands = [
            documents::change(0, writes()),
            vec![alerts::fence(&state).claim(1)],
            held.write(0, writes()),
            vec![held.release()],
        ];

        let mut log = String::new();
        for command in commands.concat() {
            log += &format!("{} {:?}\n", hex(&command.to_bytes()), state.run(&command));
        }
        log += &format!("{}\n", hex(&state.image()));
        assert!(include_str!("golden_alerting.txt") == log, "the encoding differs; now:\n{log}");
    }

    /// The same for dashboards. Their table has the format of the documents', under its own number.
    #[test]
    fn dashboards_keep_their_encoding_and_need_their_feature() {
        let mut state = AgreedState::default();
        let write = RecordWrite { key: b"k".to_vec(), value: Some(b"v".to_vec()) };
        let command = dashboards::change(0, vec![write]).remove(0);
        let feature = command.feature().unwrap();
        assert_eq!(hex(&command.to_bytes()), "1a110df6ae5d35e1a28220012a080a060a016b120176");
        assert_eq!(feature.name(), "dashboards");
        assert!(!feature.is_in_use(&state));

        assert_eq!(state.run(&command), Ok(1));
        let entries = state.scan(&[]).map(|(key, value)| format!("{}={}", hex(key), hex(value)));
        assert_eq!(Vec::from_iter(entries), ["1a00=08011002", "1a026b=76"]);
        assert!(feature.is_in_use(&state));
    }

    /// A kind without a feature could be proposed while an older broker is a member, and would stop it.
    #[test]
    fn every_kind_after_the_first_release_names_a_feature() {
        for kind in KINDS {
            assert_eq!(
                kind.feature.is_some(),
                kind.number > numbers::AUDIT,
                "kind {}",
                kind.number
            );
        }
    }

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }
}
