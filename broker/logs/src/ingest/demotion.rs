//! Stores a label that has too many values as structured metadata, so that its lines are kept in few streams.
//!
//! Values that are known stay labels, and only new ones are demoted. A value is forgotten after one to two hours
//! without use. A stream lists what was demoted from it in [`DEMOTED_LABEL`], by which readers restore it.
//!
//! A label stays if the stream owes it its retention, its durability, or a reader, so that such lines are stored apart.
//!
//! Values are counted for each *owner*: the limited writers who may have sent a stream. So none of them can get the labels
//! of another team demoted.

use crate::redis::gated_writer::GatedLogWriter;
use foldhash::fast::RandomState;
use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher;
use strobe_broker_base::http::tenant::TENANT_LABEL;
use strobe_formats::log_push::{PushedStream, SERVICE_NAME};
use strobe_log_store::DEMOTED_LABEL;
use strobe_promql::LabelScope;
use strobe_wire::limits::LABEL_VALUE_BYTES_MAX;
use strobe_wire::logs::{
    ENTRY_METADATA_BYTES_MAX, EntryBuffer, LogEntry, LogLabel, LogMetadata, MetadataField,
};

/// The recent values of each label name, as hashes.
#[derive(Debug)]
pub(super) struct LabelDemotion {
    pub(super) values_max: usize,
    /// By a hash of the writers' scopes.
    owners: HashMap<u64, OwnerValues>,
    hasher: RandomState,
    hour: i64,
}

#[derive(Debug, Default)]
struct OwnerValues {
    names: HashMap<String, RecentValues>,
    /// The size of all sets together.
    tracked: usize,
}

/// How many values an owner may have.
#[derive(Clone, Copy)]
struct ValueLimits {
    of_label: usize,
    in_all: usize,
}

/// The limited scopes of users and keys.
#[derive(Debug, Default)]
pub struct AccountScopes {
    pub all: Vec<LabelScope>,
    pub writers: Vec<LabelScope>,
}

/// Returns the scopes, if they have changed. They belong to a feature above this one.
pub struct ScopeWatcher(pub Box<dyn FnMut() -> Option<AccountScopes> + Send>);

/// What depends on a stream's labels.
pub(super) struct LabelDependents<'a> {
    pub(super) writer: &'a GatedLogWriter,
    pub(super) scopes: &'a AccountScopes,
    /// Those of the sender's host.
    pub(super) host_labels: &'a [LogLabel],
}

/// Which of the labels that may go are demoted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum DemotedLabels {
    /// Those that have too many values.
    Crowded,
    All,
}

#[derive(Debug, Default)]
struct RecentValues {
    this_hour: HashSet<u64>,
    /// Those that have not been seen again yet.
    last_hour: HashSet<u64>,
    reported: Vec<CrowdedLabel>,
}

/// What becomes of a new value of a label that has too many.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CrowdedLabel {
    Demoted,
    KeptForRule,
    KeptForReader,
}

impl LabelDemotion {
    pub(super) fn new(values_max: usize) -> Self {
        let hasher = RandomState::default();
        Self { values_max, owners: HashMap::new(), hasher, hour: 0 }
    }

    /// Moves labels into each entry's metadata. Returns whether there were any.
    pub(super) fn apply(
        &mut self,
        stream: &mut PushedStream,
        which: DemotedLabels,
        dependents: &LabelDependents<'_>,
        now_ns: i64,
    ) -> bool {
        self.advance(now_ns);
        let owner = self.owner_of(&stream.labels, &dependents.scopes.writers);
        let sharers = if owner == NO_WRITER { 1 } else { dependents.scopes.writers.len() };
        let limits = ValueLimits {
            of_label: self.values_max,
            in_all: (TRACKED_MAX / sharers).max(2 * self.values_max),
        };
        let values = self.owners.entry(owner).or_default();

        // Each label is tried without those before it, since two may each be dispensable and yet not both.
        let mut demoted: Vec<LogLabel> = Vec::new();
        for label in &stream.labels {
            let is_fixed = [SERVICE_NAME, DEMOTED_LABEL, TENANT_LABEL]
                .contains(&label.name.as_str())
                || dependents.host_labels.contains(label);
            if is_fixed
                || which == DemotedLabels::Crowded
                    && values.admit(&label.name, self.hasher.hash_one(&label.value), limits)
            {
                continue;
            }
            let stays = |other: &&LogLabel| *other != label && !demoted.contains(other);
            let kept: Vec<_> = stream.labels.iter().filter(stays).cloned().collect();
            let outcome = if dependents.is_read_by(&stream.labels, label) {
                CrowdedLabel::KeptForReader
            } else if !dependents.writer.treats_alike(&stream.labels, &kept) {
                CrowdedLabel::KeptForRule
            } else {
                demoted.push(label.clone());
                CrowdedLabel::Demoted
            };
            if which == DemotedLabels::Crowded {
                values.report(&label.name, outcome);
            }
        }
        !demoted.is_empty() && demote(stream, &demoted)
    }

    fn advance(&mut self, now_ns: i64) {
        let hour = now_ns / 3_600_000_000_000;
        if hour == self.hour {
            return;
        }
        let is_next = hour == self.hour + 1;
        self.hour = hour;
        self.owners.retain(|_, owner| {
            owner.begin_hour();
            is_next && owner.tracked > 0
        });
    }

    fn owner_of(&self, labels: &[LogLabel], writers: &[LabelScope]) -> u64 {
        let allowing = writers.iter().filter(|scope| scope.allows(|name| value_of(labels, name)));
        let owner = allowing
            .fold(NO_WRITER, |hash, scope| hash.wrapping_add(self.hasher.hash_one(scope.as_str())));

        // Scopes that overlap make many combinations.
        let has_room = self.owners.len() <= OWNERS_PER_WRITER * writers.len();
        if owner == NO_WRITER || has_room || self.owners.contains_key(&owner) {
            owner
        } else {
            OTHER_WRITERS
        }
    }
}

impl OwnerValues {
    fn begin_hour(&mut self) {
        self.names.retain(|_, values| {
            let last_hour = std::mem::take(&mut values.this_hour);
            *values = RecentValues { last_hour, ..RecentValues::default() };
            !values.last_hour.is_empty()
        });
        self.tracked = self.names.values().map(|values| values.last_hour.len()).sum();
    }

    /// Returns whether the value with this hash may stay a label.
    fn admit(&mut self, name: &str, hash: u64, limits: ValueLimits) -> bool {
        if !self.names.contains_key(name) && self.names.len() < NAMES_MAX {
            self.names.insert(name.to_owned(), RecentValues::default());
        }
        let Some(values) = self.names.get_mut(name) else { return false };

        if values.this_hour.contains(&hash) || values.last_hour.remove(&hash) {
            values.this_hour.insert(hash);
            return true;
        }

        let count = values.this_hour.len() + values.last_hour.len();
        if count < limits.of_label && self.tracked < limits.in_all {
            self.tracked += 1;
            values.this_hour.insert(hash);
            return true;
        }
        false
    }

    /// Logs what becomes of a label's new values, once an hour for each outcome.
    fn report(&mut self, name: &str, outcome: CrowdedLabel) {
        let Some(values) = self.names.get_mut(name) else { return };
        if values.reported.contains(&outcome) {
            return;
        }
        values.reported.push(outcome);

        let count = values.this_hour.len() + values.last_hour.len();
        let effect = match outcome {
            CrowdedLabel::Demoted => "new ones are stored as structured metadata",
            CrowdedLabel::KeptForRule => {
                "those on which a rule for retention or durability depends stay labels, and count towards \
                 broker.logs.streams_max"
            }
            CrowdedLabel::KeptForReader => {
                "those that the rights of a user or key require stay labels, and count towards broker.logs.streams_max"
            }
        };
        log::warn!(
            "the log label {name} has {count} values; {effect} (broker.logs.label_values_max)"
        );
    }
}

impl LabelDependents<'_> {
    /// Returns whether somebody may read a stream by a scope that requires `label`. A scope that only excludes some
    /// values does not count, since it would keep all others from ever being demoted.
    fn is_read_by(&self, labels: &[LogLabel], label: &LogLabel) -> bool {
        let value_of = |name: &str| value_of(labels, name);
        let value_without = |name: &str| if name == label.name { None } else { value_of(name) };
        self.scopes.all.iter().any(|scope| scope.allows(value_of) && !scope.allows(value_without))
    }
}

pub(crate) fn value_of<'a>(labels: &'a [LogLabel], name: &str) -> Option<&'a str> {
    labels.iter().find(|label| label.name == name).map(|label| label.value.as_str())
}

/// Moves labels into each entry's metadata. Returns whether they fit.
fn demote(stream: &mut PushedStream, demoted: &[LogLabel]) -> bool {
    let mut added = Vec::new();
    let mut names: Vec<&str> = demoted.iter().map(|label| label.name.as_str()).collect();
    for LogLabel { name, value } in demoted {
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

/// Owners that are no hash.
const NO_WRITER: u64 = 0;
const OTHER_WRITERS: u64 = 1;
const OWNERS_PER_WRITER: usize = 2;
const NAMES_MAX: usize = 1000;
/// About 20 MB of hashes. Limited writers share as many again.
const TRACKED_MAX: usize = 1_000_000;
/// What copying labels into the entries of one stream may add.
const ADDED_BYTES_MAX: usize = 8 << 20;
