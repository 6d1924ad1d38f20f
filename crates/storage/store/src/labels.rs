//! How a series' labels are divided between the series and its source.
//!
//! A source's labels (`job`, `instance`, and what the operator added) are stored once and apply to all its
//! series. A series' own label overrides the source's. A *guest* is a series with a `job` or `instance` of
//! its own, such as one that the host's agent scraped from another target.

use crate::names::NameRef;
use sha2::{Digest, Sha256};
use strobe_wire::schema::Labels;

/// A series within its source.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct SeriesName {
    pub(crate) name: String,
    pub(crate) labels: Labels,
}

/// A remote-write series' labels, divided between the series and its source.
pub(crate) struct RemoteIdentity {
    pub(crate) series: SeriesName,
    /// Its `job` and `instance`.
    pub(crate) source_labels: Labels,
}

impl SeriesName {
    pub(crate) fn view(&self) -> NameRef<'_> {
        NameRef::Plain(&self.name, &self.labels)
    }
}

/// Returns all labels of a series: `__name__`, its own, and those of its source that it does not override.
pub(crate) fn full_labels(series: NameRef<'_>, source: &Labels) -> Labels {
    let mut pairs = Vec::with_capacity(1 + series.labels().size_hint().0 + source.0.len());
    pairs.push((METRIC_NAME.to_owned(), series.metric().to_owned()));
    pairs.extend(series.labels().cloned());
    let taken = |name: &str| series.value(name).is_some();
    pairs.extend(source.0.iter().filter(|(name, _)| !taken(name)).cloned());
    Labels::new(pairs)
}

/// Returns whether `name` is the source's `job` or `instance`, which only guests override.
pub(crate) fn is_source_identity(name: &str, source: &Labels) -> bool {
    (name == "job" || name == "instance") && source.value(name).is_some()
}

/// Divides the labels of a remote-write series. Returns `None` if it has no `__name__`.
pub(crate) fn split_remote(labels: &Labels) -> Option<RemoteIdentity> {
    let name = labels.value(METRIC_NAME)?.to_owned();
    let of_source = |key: &str| key == "job" || key == "instance";
    let own = labels.0.iter().filter(|(key, _)| !of_source(key) && key != METRIC_NAME).cloned();
    let source = labels.0.iter().filter(|(key, _)| of_source(key)).cloned();

    let series = SeriesName { name, labels: Labels::new(own.collect()) };
    Some(RemoteIdentity { series, source_labels: Labels::new(source.collect()) })
}

/// Returns the labels of all of a host's series. `job` and `instance` override entries of `labels`.
pub(crate) fn host_labels(job: &str, instance: &str, labels: &[(String, String)]) -> Labels {
    let own = |name: &str| !["job", INSTANCE, HISTORY_LABEL].contains(&name);
    let mut pairs: Vec<(String, String)> =
        labels.iter().filter(|(name, _)| own(name)).cloned().collect();

    pairs.push(("job".to_owned(), job.to_owned()));
    pairs.push(("instance".to_owned(), instance.to_owned()));
    Labels::new(pairs)
}

/// The id of a remote-write source: a hash of its labels.
#[must_use]
pub fn remote_id(labels: &Labels) -> u128 {
    let mut hash = Sha256::new();
    hash.update(b"remote");

    // The separators keep ("ab", "c") apart from ("a", "bc"). Ids are stored, so this must not change.
    for (name, value) in &labels.0 {
        hash.update([0]);
        hash.update(name);
        hash.update([0]);
        hash.update(value);
    }

    let mut first = [0; 16];
    first.copy_from_slice(&hash.finalize()[..16]);
    u128::from_le_bytes(first)
}

pub(crate) const METRIC_NAME: &str = "__name__";
pub(crate) const INSTANCE: &str = "instance";
/// Where a source's labels are stored, this one has its [history](crate::label_history).
pub(crate) const HISTORY_LABEL: &str = "__former__";
