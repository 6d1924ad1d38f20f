//! Dashboards and their earlier versions.
//!
//! Any broker may change them. A change names the revision that it was made from, so of two concurrent changes
//! the second is refused. The records' contents are the broker's business.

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

/// Returns how often the dashboards have been changed.
#[must_use]
pub fn revision(state: &AgreedState) -> u64 {
    TABLE.last_batch(state)
}

/// Returns the value of one record.
#[must_use]
pub fn record<'a>(state: &'a AgreedState, key: &[u8]) -> Option<&'a [u8]> {
    state.get(&[TABLE.prefix, key].concat())
}

/// Returns all records, ordered by key.
#[must_use]
pub fn records(state: &AgreedState) -> Vec<RecordView<'_>> {
    TABLE.records(state)
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    TABLE.apply(state, &decode_command(body)?)
}

const FEATURE: ClusterFeature =
    ClusterFeature { name: "dashboards", is_in_use: |state| revision(state) != 0 };
pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: Some(FEATURE), apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::DASHBOARDS;
const TABLE: BatchTable = BatchTable { prefix: &[KIND, RECORDS], bytes_max: BYTES_MAX };
/// The size of all records together. They are part of every snapshot, which is limited to 256 MiB.
pub const BYTES_MAX: usize = 32 << 20;
