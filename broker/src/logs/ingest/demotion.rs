//! Stores a label that has too many values as structured metadata, so that its lines are kept in few streams.
//!
//! Values that are known stay labels, and only new ones are demoted. A value is forgotten after one to two hours
//! without use. A stream lists what was demoted from it in [`DEMOTED_LABEL`], from which queries warn.

use foldhash::fast::RandomState;
use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher;
use strobe_formats::log_push::{PushedStream, SERVICE_NAME};
use strobe_wire::limits::LABEL_VALUE_BYTES_MAX;
use strobe_wire::logs::{
    ENTRY_METADATA_BYTES_MAX, EntryBuffer, LogEntry, LogLabel, LogMetadata, MetadataField,
};

/// The recent values of each label name, as hashes.
#[derive(Debug)]
pub(super) struct LabelDemotion {
    pub(super) values_max: usize,
    names: HashMap<String, RecentValues>,
    hasher: RandomState,
    /// The size of all sets together.
    tracked: usize,
    hour: i64,
}

#[derive(Debug, Default)]
struct RecentValues {
    this_hour: HashSet<u64>,
    /// Those that have not been seen again yet.
    last_hour: HashSet<u64>,
    was_reported: bool,
}

impl LabelDemotion {
    pub(super) fn new(values_max: usize) -> Self {
        let hasher = RandomState::default();
        Self { values_max, names: HashMap::new(), hasher, tracked: 0, hour: 0 }
    }

    /// Moves the labels that have too many values into each entry. Returns whether there were any.
    pub(super) fn apply(&mut self, stream: &mut PushedStream, now_ns: i64) -> bool {
        self.advance(now_ns);
        demote(stream, |label| !self.admit(label))
    }

    pub(super) fn advance(&mut self, now_ns: i64) {
        let hour = now_ns / 3_600_000_000_000;
        if hour == self.hour {
            return;
        }
        let is_next = hour == self.hour + 1;
        self.hour = hour;
        self.names.retain(|_, values| {
            let last_hour = std::mem::take(&mut values.this_hour);
            *values = RecentValues { last_hour, ..RecentValues::default() };
            is_next && !values.last_hour.is_empty()
        });
        self.tracked = self.names.values().map(|values| values.last_hour.len()).sum();
    }

    pub(super) fn admit(&mut self, label: &LogLabel) -> bool {
        if !self.names.contains_key(&label.name) && self.names.len() < NAMES_MAX {
            self.names.insert(label.name.clone(), RecentValues::default());
        }
        let Some(values) = self.names.get_mut(&label.name) else { return false };

        let hash = self.hasher.hash_one(&label.value);
        if values.this_hour.contains(&hash) || values.last_hour.remove(&hash) {
            values.this_hour.insert(hash);
            return true;
        }

        let count = values.this_hour.len() + values.last_hour.len();
        if count < self.values_max && self.tracked < TRACKED_MAX.max(2 * self.values_max) {
            self.tracked += 1;
            values.this_hour.insert(hash);
            return true;
        }
        if !std::mem::replace(&mut values.was_reported, true) {
            log::warn!(
                "the log label {} has {count} values; new ones are stored as structured metadata \
                 (broker.logs.label_values_max)",
                label.name
            );
        }
        false
    }
}

/// Moves the chosen labels into each entry's metadata. Returns whether there were any.
pub(super) fn demote(
    stream: &mut PushedStream,
    mut is_chosen: impl FnMut(&LogLabel) -> bool,
) -> bool {
    let is_fixed = |label: &LogLabel| [SERVICE_NAME, DEMOTED_LABEL].contains(&label.name.as_str());
    let demoted: Vec<LogLabel> =
        stream.labels.iter().filter(|it| !is_fixed(it) && is_chosen(it)).cloned().collect();
    if demoted.is_empty() {
        return false;
    }

    let mut added = Vec::new();
    let mut names: Vec<&str> = demoted.iter().map(|label| label.name.as_str()).collect();
    for LogLabel { name, value } in &demoted {
        MetadataField { name, value }.append_to(&mut added);
    }
    let earlier = stream.labels.iter().find(|label| label.name == DEMOTED_LABEL);
    names.extend(earlier.iter().flat_map(|label| label.value.split(',')));
    names.sort_unstable();
    let listed = LogLabel::new(DEMOTED_LABEL, names.join(","));

    // Where the result would be over a limit, the labels stay, and the limit on streams applies.
    let metadata_bytes = stream.entries.iter().map(|entry| entry.metadata.0.len()).max();
    if metadata_bytes.unwrap_or(0) + added.len() > ENTRY_METADATA_BYTES_MAX
        || added.len().saturating_mul(stream.entries.len()) > ADDED_BYTES_MAX
        || listed.value.len() > LABEL_VALUE_BYTES_MAX
    {
        return false;
    }

    let mut entries = EntryBuffer::default();
    for entry in stream.entries.iter() {
        let metadata = [added.as_slice(), entry.metadata.0].concat();
        entries.push(&LogEntry { metadata: LogMetadata(&metadata), ..entry });
    }
    stream.entries = entries;
    stream.labels.retain(|label| label.name != DEMOTED_LABEL && !demoted.contains(label));
    stream.labels.push(listed);
    stream.labels.sort();
    true
}

/// Names, comma-separated, the labels that a stream's entries have as metadata instead.
const DEMOTED_LABEL: &str = "strobe_demoted";
const NAMES_MAX: usize = 1000;
/// About 20 MB of hashes.
const TRACKED_MAX: usize = 1_000_000;
/// What copying labels into the entries of one stream may add.
const ADDED_BYTES_MAX: usize = 8 << 20;
