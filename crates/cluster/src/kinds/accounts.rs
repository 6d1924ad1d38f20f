//! The users and the keys that may use the API.
//!
//! A change names the revision that it was made from, so a rule about all accounts, such as that one administrator
//! stays, holds even if two brokers change them at once. The records' contents are the broker's business.

use crate::batches::{self, BatchTable, RECORDS, RecordView, RecordWrite};
use crate::records::{AgreedKind, ClusterFeature, EncodedCommand, decode_command};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;

/// Returns the commands that make the revision after `revision`. Each must be applied before the next.
#[must_use]
pub fn change(revision: u64, writes: Vec<RecordWrite>) -> Vec<EncodedCommand> {
    let parts = batches::split(revision, writes);
    parts.iter().map(|part| EncodedCommand::encode(KIND, part)).collect()
}

/// Returns how often the accounts have been changed.
#[must_use]
pub fn revision(state: &AgreedState) -> u64 {
    TABLE.last_batch(state)
}

/// Returns a fingerprint that changes whenever an account does.
#[must_use]
pub fn mark(state: &AgreedState) -> u128 {
    state.hash_of(KIND)
}

/// Returns all records, ordered by key.
#[must_use]
pub fn records(state: &AgreedState) -> Vec<RecordView<'_>> {
    TABLE.records(state)
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    TABLE.apply(state, &decode_command(body)?)
}

/// Users, keys and sessions. They were released together with alerting, so a cluster that uses one supports both.
pub(crate) const FEATURE: ClusterFeature = ClusterFeature {
    name: "accounts",
    is_in_use: |state| revision(state) != 0 || super::alerts::FEATURE.is_in_use(state),
};
pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: Some(FEATURE), apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::ACCOUNTS;
/// An account takes about 350 bytes, so this is room for more than 20,000.
const TABLE: BatchTable = BatchTable { prefix: &[KIND, RECORDS], bytes_max: 8 << 20 };
