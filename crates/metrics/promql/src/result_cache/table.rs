//! The cached results. When they take too much memory, those that were used longest ago go.

use super::CacheableQuery;
use crate::context::{Evaluation, QueryAudience};
use crate::limits::QueryLimits;
use crate::value::{RawSeries, StepGrid};
use crate::version::PromQlVersion;
use std::sync::{Arc, Mutex};
use strobe_store::ChangeMark;
use strobe_wire::bounded_cache::{BoundedCache, CacheRoom};
use strobe_wire::sync::lock;

/// The results of one engine and its clones.
#[derive(Debug, Default)]
pub(crate) struct ResultCache(Mutex<BoundedCache<Arc<ResultKey>, Arc<CachedResult>>>);

/// All that a step's value depends on, besides its time and the samples.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct ResultKey {
    text: String,
    scope: String,
    is_version_3: bool,
    is_for_chart: bool,
    subquery_step_ms: Option<i64>,
    lookback_ms: Option<i64>,
    step_ms: i64,
    /// How far the steps lie after multiples of the step.
    phase_ms: i64,
    /// Keeps a short range from displacing a long one.
    count_log2: u32,
}

#[derive(Debug)]
pub(super) struct CachedResult {
    pub(super) steps: StepGrid,
    pub(super) matrix: Vec<RawSeries>,
    /// The limits that it was within.
    pub(super) limits: QueryLimits,
    pub(super) notes: Vec<String>,
    /// One for each store, taken before it was read.
    pub(super) marks: Vec<ChangeMark>,
}

impl ResultKey {
    pub(super) fn new(query: &CacheableQuery<'_>, evaluation: &Evaluation<'_>) -> Self {
        let StepGrid { start_ms, step_ms, count } = query.steps;
        Self {
            text: query.text.to_owned(),
            scope: evaluation.scope.as_str().to_owned(),
            is_version_3: evaluation.version == PromQlVersion::V3,
            is_for_chart: evaluation.audience == QueryAudience::Chart,
            subquery_step_ms: evaluation.options.subquery_step_ms,
            lookback_ms: evaluation.options.lookback_ms,
            step_ms,
            phase_ms: start_ms.rem_euclid(step_ms),
            count_log2: count.ilog2(),
        }
    }
}

impl ResultCache {
    pub(super) fn find(&self, key: &ResultKey) -> Option<Arc<CachedResult>> {
        lock(&self.0).find(key).cloned()
    }

    /// Keeps what `make` returns, unless its series, of `series_bytes`, would displace too many others.
    pub(super) fn insert(
        &self,
        key: ResultKey,
        series_bytes: usize,
        bytes_max: usize,
        make: impl FnOnce() -> CachedResult,
    ) {
        let bytes = series_bytes + key.text.len() + key.scope.len() + ENTRY_BYTES;
        if bytes > bytes_max / ENTRY_SHARE_MAX {
            return;
        }
        let result = Arc::new(make());
        lock(&self.0).insert(Arc::new(key), result, CacheRoom { entry_bytes: bytes, bytes_max });
    }

    /// Returns about how much memory the results take.
    pub(crate) fn bytes(&self) -> usize {
        lock(&self.0).bytes()
    }
}

/// An entry without its series and texts, with its notes and marks.
const ENTRY_BYTES: usize = 1024;
/// One entry takes at most the cache's size divided by this.
const ENTRY_SHARE_MAX: usize = 2;
