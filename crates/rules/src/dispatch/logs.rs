//! The history of alerts and the log of deliveries. When one is full, its oldest entries go.

use super::record::{ChangeTracker, RecordTable};
use crate::labels::{LabelFingerprint, LabelSet};
use crate::notification::{ChannelId, DeliveryStatus};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// An alert that has ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HistoryEntry {
    pub fingerprint: LabelFingerprint,
    pub labels: LabelSet,
    pub summary: String,
    pub starts_ms: i64,
    pub ends_ms: i64,
    pub rule_id: Option<String>,
    pub chart_expression: Option<String>,
    pub acknowledged_by: Option<String>,
}

/// An entry of the history as it is stored. As JSON it is one object, which reads as either type.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HistoryRecord {
    /// The alert and its times.
    #[serde(flatten)]
    pub entry: HistoryEntry,
    /// The last value of an alert without a summary, as Prometheus prints it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// Why it has ended, if its fault was not seen to end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolution: Option<String>,
}

/// An attempt to send a notification, and its result.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DeliveryEntry {
    pub at_ms: i64,
    pub channel: ChannelId,
    /// The id of the notification.
    pub id: String,
    pub group_labels: LabelSet,
    pub firing: usize,
    pub resolved: usize,
    /// Counts from 1. It is 0 if the message was given up before its first attempt.
    pub attempt: u32,
    pub status: DeliveryStatus,
    pub answer: String,
    pub may_be_repeat: bool,
}

#[derive(Debug)]
pub(super) struct BoundedLog<T> {
    table: RecordTable,
    entries: BTreeMap<u64, T>,
    bytes: usize,
}

impl<T: Serialize> BoundedLog<T> {
    pub(super) fn new(table: RecordTable) -> Self {
        Self { table, entries: BTreeMap::new(), bytes: 0 }
    }

    /// Appends an entry, and returns its key.
    pub(super) fn push(&mut self, entry: T, changes: &mut ChangeTracker) -> u64 {
        let key = self.entries.last_key_value().map_or(0, |(last, _)| last + 1);
        self.insert(key, entry);
        changes.mark(self.table, key);

        while (ENTRIES_MAX < self.entries.len() || BYTES_MAX < self.bytes)
            && let Some(oldest) = self.entries.keys().next()
        {
            self.remove(*oldest, changes);
        }
        key
    }

    pub(super) fn insert(&mut self, key: u64, entry: T) {
        self.bytes += stored_bytes(&entry);
        self.entries.insert(key, entry);
    }

    pub(super) fn remove(&mut self, key: u64, changes: &mut ChangeTracker) {
        if let Some(entry) = self.entries.remove(&key) {
            self.bytes -= stored_bytes(&entry);
            changes.mark(self.table, key);
        }
    }

    pub(super) fn entries(&self) -> &BTreeMap<u64, T> {
        &self.entries
    }
}

/// Cuts a text to the length that logs and notices keep.
pub(super) fn excerpt(text: &str) -> String {
    match text.chars().nth(EXCERPT_CHARS_MAX) {
        Some(_) => format!("{text:.EXCERPT_CHARS_MAX$}…"),
        None => text.to_owned(),
    }
}

fn stored_bytes(entry: &impl Serialize) -> usize {
    serde_json::to_vec(entry).map_or(0, |json| json.len())
}

const ENTRIES_MAX: usize = 10_000;
const BYTES_MAX: usize = 6 << 20;
const EXCERPT_CHARS_MAX: usize = 500;
