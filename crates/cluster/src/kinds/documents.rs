//! The files that alerting is configured by: rule files, and `alertmanager.yml` with its templates.
//!
//! Any broker may change them. A change names the revision that it was made from, so of two concurrent edits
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

/// Rules over logs. They need no new command, but an older leader would fail to load their files.
#[doc(hidden)]
pub const LOG_RULES: ClusterFeature = ClusterFeature {
    name: "log rules",
    is_in_use: |state| records(state).iter().any(|it| it.key == LOG_RULES_KEY.as_bytes()),
};
/// The record that is written with the first such rule.
#[doc(hidden)]
pub const LOG_RULES_KEY: &str = "log-rules";
/// Channels with filters or beside a file, recurring silences, adjusted default rules, and the rule keys that came with
/// them. An older leader would ignore or refuse these.
#[doc(hidden)]
pub const ALERT_FORMS: ClusterFeature = ClusterFeature {
    name: "alert forms",
    is_in_use: |state| records(state).iter().any(|record| record.key == ALERT_FORMS_KEY.as_bytes()),
};
/// The record that is written with the first of them.
#[doc(hidden)]
pub const ALERT_FORMS_KEY: &str = "alert-forms";
/// `ends_when`, `defers_to`, `for_share` and `definitions` in rule files. An older leader would refuse such a file.
#[doc(hidden)]
pub const RULE_EPISODES: ClusterFeature = ClusterFeature {
    name: "rule ends and deferrals",
    is_in_use: |state| {
        records(state).iter().any(|record| record.key == RULE_EPISODES_KEY.as_bytes())
    },
};
/// The record that is written with the first such file.
#[doc(hidden)]
pub const RULE_EPISODES_KEY: &str = "rule-episodes";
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
