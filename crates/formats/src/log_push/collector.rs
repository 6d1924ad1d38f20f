//! Gathers the entries of one request by stream, and rejects those that cannot be stored.

use super::PUSH_BYTES_MAX;
use super::attributes::{with_distinct_names, with_shorter_values};
use super::keys::{EntryIdentity, RequestKeys, stream_key};
use crate::protobuf::MalformedProtobuf;
use foldhash::{HashMap, HashSet};
use std::ops::RangeInclusive;
use strobe_wire::limits::{LABEL_NAME_BYTES_MAX, LABEL_VALUE_BYTES_MAX, LABELS_MAX};
use strobe_wire::logs::{
    ENTRY_METADATA_BYTES_MAX, ENTRY_TEXT_BYTES_MAX, EntryBuffer, LogEntry, LogLabel, LogMetadata,
};
use strobe_wire::utc::rfc3339;

/// What a request may store.
pub struct PushPolicy<'a> {
    /// The time of entries that have none.
    pub now_ns: i64,
    /// Returns the timestamps that are accepted in a stream with these labels.
    pub accepted_ns: &'a dyn Fn(&[LogLabel]) -> RangeInclusive<i64>,
    /// Says why the sender may not write to a stream with these labels.
    pub forbid: &'a dyn Fn(&[LogLabel]) -> Option<String>,
}

/// Receives what a decoder finds in a request.
#[derive(Debug)]
pub struct PushCollector<'a> {
    policy: PushPolicy<'a>,
    logs: PushedLogs,
    streams: HashMap<Vec<LogLabel>, AcceptedStream>,
    keys: RequestKeys,
    /// Kept for its allocation.
    name_hashes: Vec<u64>,
    bytes: usize,
    bytes_max: usize,
    cuts_metadata: bool,
    /// Every stream gets it.
    added_label: Option<LogLabel>,
}

/// The content of a request.
#[derive(Debug, Default)]
pub struct PushedLogs {
    /// The accepted entries. Streams may be empty.
    pub streams: Vec<PushedStream>,
    /// The number of rejected entries.
    pub rejected: u64,
    /// Why the first of them was rejected.
    pub first_rejection: Option<String>,
    /// The keys that only name documents without an `_id`. They must be replaced by 0 before the entries are stored.
    pub temporary_keys: HashSet<u64>,
}

/// The entries of one stream, in the order in which they were sent.
#[derive(Debug)]
pub struct PushedStream {
    /// Valid, sorted by name, and with a `service_name`.
    pub labels: Vec<LogLabel>,
    /// The entries.
    pub entries: EntryBuffer,
    /// For each entry, what recognises it in a resend, or 0 if nothing does.
    pub keys: Vec<u64>,
}

/// Why a request is refused whole.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum PushError {
    /// It is not what its content type says.
    #[error("{0}")]
    Malformed(String),
    /// It is over [`PUSH_BYTES_MAX`].
    #[error("the request expands to more than {} MiB; send smaller batches", PUSH_BYTES_MAX >> 20)]
    TooLarge,
}

/// A stream of the collector, or the reason why its entries are rejected.
#[derive(Clone, Debug)]
pub(super) struct StreamHandle(Result<AcceptedStream, String>);

#[derive(Clone, Debug)]
struct AcceptedStream {
    /// In [`PushedLogs::streams`].
    index: usize,
    key: u64,
    accepted_ns: RangeInclusive<i64>,
}

impl<'a> PushCollector<'a> {
    /// Returns an empty collector.
    #[must_use]
    pub fn new(policy: PushPolicy<'a>) -> Self {
        Self {
            policy,
            logs: PushedLogs::default(),
            streams: HashMap::default(),
            keys: RequestKeys::default(),
            name_hashes: Vec::new(),
            bytes: 0,
            bytes_max: PUSH_BYTES_MAX,
            cuts_metadata: false,
            added_label: None,
        }
    }

    /// Lowers the size beyond which a request is [too large](PushError::TooLarge).
    #[must_use]
    pub fn with_room(self, bytes_max: usize) -> Self {
        Self { bytes_max: bytes_max.min(PUSH_BYTES_MAX), ..self }
    }

    /// Gives every stream this label, in place of any of the same name.
    #[must_use]
    pub fn with_label(self, added_label: Option<LogLabel>) -> Self {
        Self { added_label, ..self }
    }

    /// Returns whether entries or streams were left out for want of room.
    #[must_use]
    pub fn is_over_room(&self) -> bool {
        self.bytes > self.bytes_max
    }

    /// From now on an entry with too much metadata, such as a stack trace, is cut and marked instead of rejected.
    pub(super) fn cut_long_metadata(&mut self) {
        self.cuts_metadata = true;
    }

    /// Returns what has been collected.
    #[must_use]
    pub fn finish(self) -> PushedLogs {
        self.logs
    }

    /// Returns a key that no other entry of the request has, but by a hash's chance.
    pub(super) fn temporary_key(&self) -> u64 {
        self.logs.temporary_keys.len() as u64 + 1
    }

    pub(super) fn now_ns(&self) -> i64 {
        self.policy.now_ns
    }

    pub(super) fn stream(&mut self, mut labels: Vec<LogLabel>) -> StreamHandle {
        if let Some(added) = self.added_label.as_ref().filter(|_| !labels.is_empty()) {
            labels.retain(|label| label.name != added.name);
            labels.push(added.clone());
        }

        StreamHandle(normalize(labels).and_then(|labels| {
            if let Some(known) = self.streams.get(&labels) {
                return Ok(known.clone());
            }
            (self.policy.forbid)(&labels).map_or(Ok(()), Err)?;

            let sizes = labels.iter().map(|label| label.name.len() + label.value.len());
            self.bytes += sizes.map(|size| 2 * (size + size_of::<LogLabel>())).sum::<usize>();
            self.bytes += STREAM_OVERHEAD_BYTES;
            // A stream may have no entry that would notice the excess. The next entry of any stream does.
            if self.is_over_room() {
                return Err(PushError::TooLarge.to_string());
            }

            let stream = AcceptedStream {
                index: self.logs.streams.len(),
                key: stream_key(&labels),
                accepted_ns: (self.policy.accepted_ns)(&labels),
            };
            self.streams.insert(labels.clone(), stream.clone());
            self.logs.streams.push(PushedStream {
                labels,
                entries: EntryBuffer::default(),
                keys: Vec::new(),
            });
            Ok(stream)
        }))
    }

    /// Adds an entry. Returns why it was rejected, if it was.
    pub(super) fn push(
        &mut self,
        stream: &StreamHandle,
        sent: LogEntry<'_>,
        identity: EntryIdentity,
    ) -> Result<Option<String>, PushError> {
        let is_long = sent.metadata.0.len() > ENTRY_METADATA_BYTES_MAX;
        let cut =
            (is_long && self.cuts_metadata).then(|| with_shorter_values(sent.metadata)).flatten();
        let metadata = cut.as_deref().map_or(sent.metadata, LogMetadata);
        let fits = metadata.0.len() <= ENTRY_METADATA_BYTES_MAX;
        let renamed = fits.then(|| with_distinct_names(metadata, &mut self.name_hashes)).flatten();
        let mut entry =
            LogEntry { metadata: renamed.as_deref().map_or(metadata, LogMetadata), ..sent };
        entry.marks.is_truncated |= cut.is_some();
        if let Some(kept) = entry.text.get(..ENTRY_TEXT_BYTES_MAX)
            && kept.len() < entry.text.len()
        {
            entry.text = kept;
            entry.marks.is_truncated = true;
        }

        // Rejected entries count too: shared attributes are copied for each before it gets here.
        self.bytes += entry.text.len() + sent.metadata.0.len() + ENTRY_OVERHEAD_BYTES;
        if self.is_over_room() {
            return Err(PushError::TooLarge);
        }

        match stream.0.clone().and_then(|accepted| accepted.check(&entry).map(|()| accepted)) {
            Ok(accepted) => {
                if let Some(stream) = self.logs.streams.get_mut(accepted.index)
                    && let Some(key) = self.keys.next(accepted.key, &sent, identity)
                {
                    stream.entries.push(&entry);
                    stream.keys.push(key);
                    if matches!(identity, EntryIdentity::Temporary(_)) {
                        self.logs.temporary_keys.insert(key);
                    }
                }
                Ok(None)
            }
            Err(why) => {
                self.reject(&why);
                Ok(Some(why))
            }
        }
    }

    pub(super) fn reject(&mut self, why: &str) {
        self.logs.rejected += 1;
        self.logs.first_rejection.get_or_insert_with(|| why.to_owned());
    }
}

impl AcceptedStream {
    fn check(&self, entry: &LogEntry<'_>) -> Result<(), String> {
        let show = |time_ns: i64| rfc3339(time_ns.div_euclid(1_000_000));
        let accepted_ns = &self.accepted_ns;
        if entry.time_ns < *accepted_ns.start() {
            return Err(format!(
                "timestamp too old: {}; the oldest acceptable timestamp is {} (broker.logs.retention, or retention_rules)",
                show(entry.time_ns),
                show(*accepted_ns.start())
            ));
        }
        if entry.time_ns > *accepted_ns.end() {
            let time = show(entry.time_ns);
            return Err(format!("timestamp too new: {time}; check the sender's clock"));
        }
        if entry.metadata.0.len() > ENTRY_METADATA_BYTES_MAX {
            let limit = ENTRY_METADATA_BYTES_MAX >> 10;
            return Err(format!(
                "structured metadata too large: the limit is {limit} KiB an entry"
            ));
        }
        Ok(())
    }
}

impl StreamHandle {
    pub(super) fn rejected(why: String) -> Self {
        Self(Err(why))
    }
}

impl std::fmt::Debug for PushPolicy<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("PushPolicy").finish_non_exhaustive()
    }
}

impl From<MalformedProtobuf> for PushError {
    fn from(error: MalformedProtobuf) -> Self {
        Self::Malformed(format!("{error}; for JSON, set Content-Type: application/json"))
    }
}

impl From<serde_json::Error> for PushError {
    fn from(error: serde_json::Error) -> Self {
        Self::Malformed(format!("invalid JSON: {:.300}", error.to_string()))
    }
}

/// Checks and sorts a stream's labels, and adds `service_name` as Loki does.
fn normalize(mut labels: Vec<LogLabel>) -> Result<Vec<LogLabel>, String> {
    labels.retain(|label| !label.value.is_empty());
    if labels.is_empty() {
        return Err("at least one label pair is required per stream".to_owned());
    }
    if labels.len() > PUSHED_LABELS_MAX {
        return Err(format!(
            "a stream has {} labels; the limit is {PUSHED_LABELS_MAX}",
            labels.len()
        ));
    }
    labels.iter().try_for_each(check_label)?;

    let value_of = |name: &str| labels.iter().find(|label| label.name == name);
    if value_of(SERVICE_NAME).is_none() {
        let source = SERVICE_NAME_SOURCES.into_iter().find_map(value_of);
        let value = source.map_or("unknown_service", |label| &label.value).to_owned();
        labels.push(LogLabel::new(SERVICE_NAME, value));
    }

    labels.sort();
    match labels.array_windows().find(|[first, second]| first.name == second.name) {
        Some([label, _]) => Err(format!("a stream has the label {} twice", label.name)),
        None => Ok(labels),
    }
}

fn check_label(LogLabel { name, value }: &LogLabel) -> Result<(), String> {
    let is_valid = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.len() <= LABEL_NAME_BYTES_MAX
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if !is_valid {
        return Err(format!(
            "invalid label name {:?}: use at most {LABEL_NAME_BYTES_MAX} letters, digits and underscores",
            format!("{name:.60}")
        ));
    }
    if value.len() > LABEL_VALUE_BYTES_MAX {
        return Err(format!("the value of label {name} is over {LABEL_VALUE_BYTES_MAX} bytes"));
    }
    Ok(())
}

/// The label that every stream has.
pub const SERVICE_NAME: &str = "service_name";
/// The labels from which Loki takes a missing `service_name`, in its order (`discover_service_name`).
const SERVICE_NAME_SOURCES: [&str; 13] = [
    "service",
    "app",
    "application",
    "app_name",
    "name",
    "app_kubernetes_io_name",
    "container",
    "container_name",
    "k8s_container_name",
    "component",
    "workload",
    "job",
    "k8s_job_name",
];
/// Leaves room for `service_name` and for the label that lists demoted ones.
const PUSHED_LABELS_MAX: usize = LABELS_MAX - 2;
/// What an entry is charged besides its bytes, which bounds the number of empty ones.
const ENTRY_OVERHEAD_BYTES: usize = 32;
/// A stream's places in the list and in the index, and the allocations of its labels.
const STREAM_OVERHEAD_BYTES: usize = 256;
