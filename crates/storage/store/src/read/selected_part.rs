//! The result of a selection for one source. Full label sets are built only on request.

use super::finder::SeriesLocation;
use crate::TimeRange;
use crate::labels::{METRIC_NAME, full_labels, is_source_identity};
use crate::names::NameRef;
use crate::write::head::{SeriesSource, SourceOrigin};
use crate::write::revision::Revision;
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};
use strobe_wire::schema::Labels;

/// The matching series of one source.
#[derive(Clone, Debug)]
pub struct SelectedPart {
    pub(crate) source: Arc<SeriesSource>,
    /// The labels that all series of the source have.
    pub(crate) source_labels: Arc<Labels>,
    /// When the source has had them. Scans leave out the samples of other times, and end the series.
    pub(crate) period: TimeRange,
    pub(crate) locations: Arc<Vec<SeriesLocation>>,
    /// When these series have samples, if `locations` may be those of another source.
    pub(super) shared_span: Option<TimeRange>,
    /// `locations` lack no section that had samples of these series before this revision.
    pub(crate) selected_at: Revision,
    /// The same source's rows that another broker sent.
    pub(crate) peer_source: Option<Arc<SeriesSource>>,
    /// The stores whose brokers have answered, and whose blocks are therefore not fetched from Redis.
    pub(crate) answered: Arc<BTreeSet<u64>>,
}

impl SelectedPart {
    pub(crate) fn new(
        source: &Arc<SeriesSource>,
        source_labels: &Arc<Labels>,
        locations: Arc<Vec<SeriesLocation>>,
    ) -> Self {
        let (source, source_labels) = (Arc::clone(source), Arc::clone(source_labels));
        let selected_at = Revision::default();
        Self {
            source,
            source_labels,
            period: TimeRange::ALL,
            locations,
            selected_at,
            shared_span: None,
            peer_source: None,
            answered: Arc::clone(&NOBODY),
        }
    }

    /// Returns the number of series.
    #[must_use]
    pub fn len(&self) -> usize {
        self.locations.len()
    }

    /// Returns whether it has no series.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.locations.is_empty()
    }

    /// Returns all labels of a series, counted from 0. They are empty if it is out of range.
    #[must_use]
    pub fn labels(&self, series: usize) -> Labels {
        let location = self.locations.get(series);
        let labels = |location: &SeriesLocation| full_labels(location.name(), &self.source_labels);
        location.map_or_else(Labels::default, labels)
    }

    /// Returns a series' own labels, which override [`Self::source_pairs`].
    pub fn own_pairs(&self, series: usize) -> impl Iterator<Item = (&str, &str)> {
        let name = self.locations[series].name();
        let labels = name.labels().map(|(name, value)| (name.as_str(), value.as_str()));
        std::iter::once((METRIC_NAME, name.metric())).chain(labels)
    }

    /// The labels of the source.
    pub fn source_pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.source_labels.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Returns for each series about when it has samples.
    pub fn spans(&self) -> impl Iterator<Item = TimeRange> {
        self.locations.iter().map(|location| self.shared_span.unwrap_or(location.span))
    }

    /// Returns a copy of the locations, with the spans of this source.
    pub(super) fn own_locations(&self) -> impl Iterator<Item = SeriesLocation> {
        self.locations
            .iter()
            .zip(self.spans())
            .map(|(location, span)| SeriesLocation { span, ..location.clone() })
    }

    /// The value of one label of a series, as in [`Self::labels`].
    #[must_use]
    pub fn label(&self, series: usize, name: &str) -> Option<&str> {
        self.column(series)?.value_in(&self.source_labels, name)
    }

    /// Returns whether `name` is the source's `job` or `instance`.
    pub(crate) fn is_owned(&self, name: &str) -> bool {
        is_source_identity(name, &self.source_labels)
    }

    /// Identifies its list of series. Parts with the same list differ only in their sources' labels.
    #[must_use]
    pub fn list(&self) -> usize {
        Arc::as_ptr(&self.locations).addr()
    }

    /// Identifies its source. The parts of one source are of different times.
    #[must_use]
    pub fn source_key(&self) -> usize {
        Arc::as_ptr(&self.source).addr()
    }

    /// Returns when its series end because their host has got other labels, if that is within `range`.
    pub(super) fn end_within(&self, range: TimeRange) -> Option<i64> {
        (self.period.end_ms < range.end_ms).then(|| self.period.end_ms + 1)
    }

    /// Returns the rollup rows of `range` that are its own. The row in which the labels change has the new ones.
    pub(super) fn rows_within(&self, range: TimeRange, step_ms: i64) -> TimeRange {
        let last_row_until = |time_ms: i64| time_ms - time_ms.rem_euclid(step_ms);
        let mut rows = range;
        if range.start_ms < self.period.start_ms {
            rows.start_ms = range.start_ms.max(last_row_until(self.period.start_ms - 1) + 1);
        }
        if self.period.end_ms < range.end_ms {
            rows.end_ms = last_row_until(self.period.end_ms);
        }
        rows
    }

    /// Returns whether the source has a `job` and an `instance` that no series overrides. Its series are
    /// then distinct from each other, and from those of any such part with another `job` or `instance`.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        is_source_identity("job", &self.source_labels)
            && is_source_identity("instance", &self.source_labels)
            && !self.locations.iter().any(|location| {
                location.name().labels().any(|(name, _)| self.is_owned(name) || name == METRIC_NAME)
            })
    }

    /// Returns a part with the series from `first` on.
    pub(crate) fn starting_at(&self, first: usize) -> Self {
        let rest = self.locations.get(first..).unwrap_or(&[]);
        Self { locations: Arc::new(rest.to_vec()), ..self.clone() }
    }

    /// Puts the series into an order that folds and seals do not change: those of the agent as they are, so that
    /// column groups stay together, and then the others by name.
    pub(crate) fn in_stable_order(mut self) -> Self {
        if self.locations.iter().any(SeriesLocation::is_remote) {
            Arc::make_mut(&mut self.locations).sort_by(|a, b| {
                let by_name = || a.name().cmp(&b.name());
                if a.is_remote() && b.is_remote() {
                    by_name()
                } else {
                    a.is_remote().cmp(&b.is_remote())
                }
            });
        }
        self
    }

    /// Returns a checksum of the names of the first `count` series, in any order.
    pub(crate) fn checksum_of_first(&self, count: usize) -> u32 {
        let of_series = |location: &SeriesLocation| {
            let texts = location.name().labels().flat_map(|(name, value)| [name, value]);
            let name = crc32c::crc32c(location.name().metric().as_bytes());
            texts.fold(name, |sum, text| crc32c::crc32c_append(sum, text.as_bytes()))
        };
        self.locations.iter().take(count).map(of_series).fold(0, u32::wrapping_add)
    }

    /// Returns a series' name and own labels.
    pub(crate) fn column(&self, series: usize) -> Option<NameRef<'_>> {
        self.locations.get(series).map(SeriesLocation::name)
    }

    /// Returns the sources that hold what peers sent for this part.
    pub(super) fn peer_sources(&self) -> impl Iterator<Item = &SeriesSource> {
        let peer_only = Some(&self.source).filter(|source| source.origin != SourceOrigin::Local);
        peer_only.into_iter().chain(&self.peer_source).map(|source| &**source)
    }
}

static NOBODY: LazyLock<Arc<BTreeSet<u64>>> = LazyLock::new(Arc::default);
