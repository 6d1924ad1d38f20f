//! The files that alerting is configured by: rule files, and `alertmanager.yml` with its templates.
//!
//! Any broker may change them. A change names the revision that it was made from, so of two concurrent edits
//! the second is refused. The records' contents are the broker's business.

use crate::batches::{self, BatchTable, RECORDS, RecordView, RecordWrite};
use crate::records::{AgreedKind, EncodedCommand, decode_command};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;

/// Returns the commands that make the revision after `revision`. Each must be applied before the next.
#[must_use]
pub fn change(revision: u64, writes: Vec<RecordWrite>) -> Vec<EncodedCommand> {
    let parts = batches::split(revision, writes);
    parts.iter().map(|part| EncodedCommand::encode(KIND, part)).collect()
}

/// Returns how often the documents have been changed.
#[must_use]
pub fn revision(state: &AgreedState) -> u64 {
    TABLE.last_batch(state)
}

/// Returns all documents, ordered by key.
#[must_use]
pub fn records(state: &AgreedState) -> Vec<RecordView<'_>> {
    TABLE.records(state)
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    TABLE.apply(state, &decode_command(body)?)
}

pub(super) const ENTRY: AgreedKind = AgreedKind {
    number: KIND,
    feature: Some(super::alerts::FEATURE),
    apply,
    is_kept_from_standalone: true,
};
const KIND: u8 = super::numbers::DOCUMENTS;
const TABLE: BatchTable = BatchTable { prefix: &[KIND, RECORDS], bytes_max: BYTES_MAX };
/// The size of all documents together.
pub const BYTES_MAX: usize = 32 << 20;
