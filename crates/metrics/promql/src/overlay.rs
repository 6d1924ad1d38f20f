//! Series in memory that queries read instead of the stored ones of the same metric.
//!
//! A rehearsal puts there what recording rules would have written, a unit test its input series, and a
//! broker what has to be known even while its disk takes nothing. Peers are not asked for such a metric.

use crate::error::QueryError;
use crate::series_labels::NAME;
use crate::value::{Sample, SeriesLabels};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use strobe_store::{CompiledMatcher, LOOKBACK_MS, LabelMatcher, MatchOp, TimeRange};

/// Series in memory, by metric name. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct SeriesOverlay {
    metrics: Arc<RwLock<BTreeMap<String, OverlayMetric>>>,
    /// Whether it also answers selectors that name no metric, or one that it does not have.
    hides_store: bool,
    /// Filled only if it hides the store. Its owner then asks the same queries at every step, and soon drops it.
    compiled: Arc<Mutex<HashMap<LabelMatcher, Arc<CompiledMatcher>>>>,
}

#[derive(Debug)]
struct OverlayMetric {
    /// A query about an earlier time reads the store.
    from_ms: i64,
    series: BTreeMap<SeriesLabels, OverlayColumn>,
}

#[derive(Debug, Default)]
struct OverlayColumn {
    times: Vec<i64>,
    values: Vec<f64>,
}

/// The samples of one series in the range that was asked for, stale markers included.
pub(crate) struct OverlaySlice<'a> {
    pub(crate) labels: &'a SeriesLabels,
    pub(crate) times: &'a [i64],
    pub(crate) values: &'a [f64],
}

impl SeriesOverlay {
    /// Returns an empty overlay that answers every selector, so that the store is never read.
    #[must_use]
    pub fn hiding_store() -> Self {
        Self { hides_store: true, ..Self::default() }
    }

    /// Makes the overlay answer for `metric` from `from_ms` on, and drops the samples that an instant
    /// selector no longer needs then.
    pub fn cover(&self, metric: &str, from_ms: i64) {
        let mut metrics = self.metrics.write().unwrap_or_else(PoisonError::into_inner);
        let metric = metrics.entry(metric.to_owned()).or_insert_with(OverlayMetric::new);
        metric.from_ms = from_ms;

        let oldest_ms = from_ms.saturating_sub(LOOKBACK_MS);
        metric.series.retain(|_, column| {
            let dropped = column.times.partition_point(|time| *time < oldest_ms);
            column.times.drain(..dropped);
            column.values.drain(..dropped);
            !column.times.is_empty()
        });
    }

    /// Adds samples to a series. One of the same time is replaced. A new metric is covered for all time.
    pub fn insert(&self, labels: SeriesLabels, samples: impl IntoIterator<Item = Sample>) {
        let mut metrics = self.metrics.write().unwrap_or_else(PoisonError::into_inner);
        let metric =
            metrics.entry(labels.value(NAME).to_owned()).or_insert_with(OverlayMetric::new);
        let OverlayColumn { times, values } = metric.series.entry(labels).or_default();

        for Sample { at_ms, value } in samples {
            // Samples nearly always come in order, which needs no search.
            let is_newest = times.last().is_none_or(|last| *last < at_ms);
            match if is_newest { Err(times.len()) } else { times.binary_search(&at_ms) } {
                Ok(index) => {
                    if let Some(known) = values.get_mut(index) {
                        *known = value;
                    }
                }
                Err(index) => {
                    times.insert(index, at_ms);
                    values.insert(index, value);
                }
            }
        }
    }

    /// Returns whether the overlay answers a selector that needs the samples of `range`.
    pub(crate) fn answers(&self, metric: Option<&str>, range: TimeRange) -> bool {
        let metrics = self.metrics.read().unwrap_or_else(PoisonError::into_inner);
        let reaches_back =
            |metric: &OverlayMetric| metric.from_ms.saturating_sub(LOOKBACK_MS) <= range.start_ms;
        self.hides_store || metric.and_then(|name| metrics.get(name)).is_some_and(reaches_back)
    }

    /// Calls `visit` for each matching series that has samples in `range`.
    pub(crate) fn scan(
        &self,
        matchers: &[LabelMatcher],
        range: TimeRange,
        mut visit: impl FnMut(OverlaySlice<'_>) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        let filters = matchers.iter().map(|matcher| self.compile(matcher));
        let filters = filters.collect::<Result<Vec<_>, _>>()?;
        let name = matchers.iter().find(|it| it.name == NAME && it.op == MatchOp::Equal);
        let metrics = self.metrics.read().unwrap_or_else(PoisonError::into_inner);
        let candidates: Vec<&OverlayMetric> = match name {
            Some(name) => metrics.get(&name.value).into_iter().collect(),
            None => metrics.values().collect(),
        };

        for (labels, column) in candidates.into_iter().flat_map(|metric| &metric.series) {
            let first = column.times.partition_point(|time| *time < range.start_ms);
            let end = column.times.partition_point(|time| *time <= range.end_ms);
            if first < end
                && filters.iter().all(|filter| filter.matches(labels.value(&filter.name)))
            {
                let times = column.times.get(first..end).unwrap_or(&[]);
                let values = column.values.get(first..end).unwrap_or(&[]);
                visit(OverlaySlice { labels, times, values })?;
            }
        }
        Ok(())
    }

    fn compile(&self, matcher: &LabelMatcher) -> Result<Arc<CompiledMatcher>, QueryError> {
        if !self.hides_store || !matches!(matcher.op, MatchOp::Regex | MatchOp::NotRegex) {
            return Ok(Arc::new(CompiledMatcher::new(matcher)?));
        }

        let mut compiled = self.compiled.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = compiled.get(matcher) {
            return Ok(Arc::clone(known));
        }
        let new = Arc::new(CompiledMatcher::new(matcher)?);
        if compiled.len() < COMPILED_PATTERNS_MAX {
            compiled.insert(matcher.clone(), Arc::clone(&new));
        }
        Ok(new)
    }
}

impl OverlayMetric {
    fn new() -> Self {
        Self { from_ms: i64::MIN, series: BTreeMap::new() }
    }
}

const COMPILED_PATTERNS_MAX: usize = 128;
