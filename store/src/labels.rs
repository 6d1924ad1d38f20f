//! How a series' labels are divided between the series and its source.
//!
//! A source's labels (`job`, `instance`, and what the operator added) are stored once and apply to all its
//! series. A series' own label overrides the source's. A *guest* is a series with a `job` or `instance` of
//! its own, such as one that the host's agent scraped from another target.

use strobe_wire::schema::{Labels, Schema};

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

/// Returns all labels of a series: `__name__`, its own, and those of its source that it does not override.
pub(crate) fn full_labels(name: &str, labels: &Labels, source: &Labels) -> Labels {
    let mut pairs = Vec::with_capacity(1 + labels.0.len() + source.0.len());
    pairs.push((METRIC_NAME.to_owned(), name.to_owned()));
    pairs.extend(labels.0.iter().cloned());
    let taken = |name: &str| labels.value(name).is_some();
    pairs.extend(source.0.iter().filter(|(name, _)| !taken(name)).cloned());
    Labels::new(pairs)
}

/// Whether a schema has series with a `job` or `instance` of their own.
pub(crate) fn has_guests(schema: &Schema) -> bool {
    let own = |name: &String| name == "job" || name == INSTANCE;
    schema.columns.iter().any(|column| column.labels.0.iter().any(|(name, _)| own(name)))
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
    let own = |name: &str| name != "job" && name != "instance";
    let mut pairs: Vec<(String, String)> =
        labels.iter().filter(|(name, _)| own(name)).cloned().collect();

    pairs.push(("job".to_owned(), job.to_owned()));
    pairs.push(("instance".to_owned(), instance.to_owned()));
    Labels::new(pairs)
}

pub(crate) const METRIC_NAME: &str = "__name__";
pub(crate) const INSTANCE: &str = "instance";
