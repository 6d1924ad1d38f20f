//! Streams, their order in a segment, and selectors.

use crate::bloom;
use crate::demoted::{DEMOTED_LABEL, demoted_names, is_guard_for_last_release};
use crate::error::LogStoreError;
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use strobe_store::{CompiledMatcher, LabelMatcher};
use strobe_wire::limits::LABELS_MAX;
use strobe_wire::logs::{LogLabel, LogMetadata, varint};

/// A set of labels.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogStream {
    /// A hash of the labels. It is never stored, because it may change with the version.
    pub id: u64,
    /// Sorted by name.
    pub labels: Vec<LogLabel>,
}

/// Compiled label matchers, all of which must hold.
#[derive(Debug, Default)]
pub struct StreamSelector {
    matchers: Vec<CompiledMatcher>,
    /// A selected stream has one [`label_key`] of each list.
    required_keys: Vec<Vec<u64>>,
}

/// Which of a stream's entries a selector selects.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StreamMatch {
    /// None of them.
    Nothing,
    /// It tests a demoted label, so each entry has to be tested.
    ByEntry,
    /// All of them.
    Everything,
}

impl LogStream {
    /// Returns the stream with these labels.
    #[must_use]
    pub fn new(mut labels: Vec<LogLabel>) -> Self {
        labels.sort_unstable();
        Self { id: stream_id(&labels), labels }
    }

    /// Returns a label's value, which is empty if the label is absent.
    #[must_use]
    pub fn label(&self, name: &str) -> &str {
        own_label(&self.labels, name).unwrap_or_default()
    }

    pub(crate) fn service(&self) -> &str {
        self.label("service_name")
    }

    /// Orders streams so that those with similar lines are neighbours.
    pub(crate) fn storage_order(&self, other: &Self) -> Ordering {
        if self.id == other.id {
            return Ordering::Equal;
        }
        self.service().cmp(other.service()).then_with(|| self.labels.cmp(&other.labels))
    }

    /// Returns bytes that sort as [`Self::storage_order`] does, unless a label has a NUL.
    pub(crate) fn sort_key(&self) -> Vec<u8> {
        let mut key = Vec::with_capacity(256);
        let texts = self.labels.iter().flat_map(|label| [label.name.as_str(), &label.value]);
        for text in std::iter::once(self.service()).chain(texts) {
            key.extend_from_slice(text.as_bytes());
            key.push(0);
        }
        key
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        let labels = self.labels.iter().map(|label| label.name.len() + label.value.len() + 80);
        labels.sum::<usize>() as u64 + 64
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        varint::put(out, self.labels.len() as u64);
        for label in &self.labels {
            varint::put_bytes(out, label.name.as_bytes());
            varint::put_bytes(out, label.value.as_bytes());
        }
    }

    pub(crate) fn take(input: &mut &[u8]) -> Option<Self> {
        let count = usize::try_from(varint::take(input)?).ok()?;
        let mut labels = Vec::with_capacity(count.min(LABELS_MAX));
        for _ in 0..count {
            labels.push(LogLabel::new(varint::take_text(input)?, varint::take_text(input)?));
        }
        Some(Self::new(labels))
    }

    /// Returns the bytes that [`Self::take`] would read.
    pub(crate) fn take_encoded<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
        let whole = *input;
        for _ in 0..varint::take(input)?.checked_mul(2)? {
            varint::take_bytes(input)?;
        }
        whole.get(..whole.len() - input.len())
    }
}

impl Hash for LogStream {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.id);
    }
}

impl StreamSelector {
    /// Compiles the matchers of a selector.
    ///
    /// # Errors
    /// One is invalid.
    pub fn new(matchers: &[LabelMatcher]) -> Result<Self, LogStoreError> {
        let heeded = matchers.iter().filter(|matcher| !is_guard_for_last_release(matcher));
        let matchers: Vec<_> = heeded.map(CompiledMatcher::new).collect::<Result<_, _>>()?;
        let keys_of = |matcher: &CompiledMatcher| {
            let values = matcher.listed_values().unwrap_or_else(|| vec![""]);
            let keys = values.into_iter().map(|value| label_key(&matcher.name, value));
            keys.chain([label_key(DEMOTED_LABEL, "")]).collect()
        };
        let required_keys =
            matchers.iter().filter(|matcher| !matcher.matches("")).map(keys_of).collect();
        Ok(Self { matchers, required_keys })
    }

    /// Tests a stream by its own labels.
    #[must_use]
    pub fn test(&self, labels: &[LogLabel]) -> StreamMatch {
        let mut found = StreamMatch::Everything;
        for matcher in &self.matchers {
            match own_label(labels, &matcher.name) {
                None if is_demoted(labels, &matcher.name) => found = StreamMatch::ByEntry,
                value if matcher.matches(value.unwrap_or_default()) => {}
                _ => return StreamMatch::Nothing,
            }
        }
        found
    }

    /// Returns whether it may select any of a stream's entries.
    #[must_use]
    pub fn may_select(&self, labels: &[LogLabel]) -> bool {
        self.test(labels) != StreamMatch::Nothing
    }

    /// Tests one entry by the labels that it was sent with.
    #[must_use]
    pub fn selects(&self, labels: &[LogLabel], metadata: LogMetadata<'_>) -> bool {
        self.matchers.iter().all(|matcher| {
            let name = matcher.name.as_str();
            let demoted = || {
                let field = metadata.fields().find(|field| field.name == name)?;
                is_demoted(labels, name).then_some(field.value)
            };
            matcher.matches(own_label(labels, name).or_else(demoted).unwrap_or_default())
        })
    }

    /// Returns `false` only if it selects nothing of a stream, and `None` if that is malformed.
    pub(crate) fn may_select_encoded(&self, stream: &[u8]) -> Option<bool> {
        for matcher in &self.matchers {
            let value = encoded_label(stream, &matcher.name)?;
            if !matcher.matches(value)
                && (!value.is_empty() || encoded_label(stream, DEMOTED_LABEL)?.is_empty())
            {
                return Some(false);
            }
        }
        Some(true)
    }

    /// Tests the keys of some streams.
    pub(crate) fn may_match_keys(&self, known: &BTreeSet<u64>) -> bool {
        self.required_keys.iter().all(|keys| keys.iter().any(|key| known.contains(key)))
    }

    /// Tests a Bloom filter of the keys of some streams.
    pub(crate) fn may_match(&self, filter: &[u8]) -> bool {
        self.required_keys.iter().all(|keys| keys.iter().any(|key| bloom::may_have(filter, *key)))
    }
}

/// Returns what stands for a label in a stored filter. With an empty value, it stands for the name.
pub(crate) fn label_key(name: &str, value: &str) -> u64 {
    u64::from(crc32c::crc32c(name.as_bytes())) << 32 | u64::from(crc32c::crc32c(value.as_bytes()))
}

fn own_label<'a>(labels: &'a [LogLabel], name: &str) -> Option<&'a str> {
    labels.iter().find(|label| label.name == name).map(|label| label.value.as_str())
}

fn is_demoted(labels: &[LogLabel], name: &str) -> bool {
    demoted_names(labels).any(|demoted| demoted == name)
}

fn encoded_label<'a>(mut stream: &'a [u8], name: &str) -> Option<&'a str> {
    let input = &mut stream;
    for _ in 0..varint::take(input)? {
        if varint::take_bytes(input)? == name.as_bytes() {
            return varint::take_text(input);
        }
        varint::take_bytes(input)?;
    }
    Some("")
}

/// Uses SipHash, so that a sender cannot choose labels that have the id of another's stream.
pub(crate) fn stream_id(sorted_labels: &[LogLabel]) -> u64 {
    let mut hasher = DefaultHasher::new();
    // One long write is several times faster than many short ones. No UTF-8 has the separator.
    let mut joined = Vec::with_capacity(512);
    for text in sorted_labels.iter().flat_map(|label| [&label.name, &label.value]) {
        joined.extend_from_slice(text.as_bytes());
        joined.push(0xff);
    }
    hasher.write(&joined);
    hasher.finish()
}
