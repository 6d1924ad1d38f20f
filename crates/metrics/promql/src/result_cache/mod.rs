//! Keeps the results of range queries, so that a dashboard that refreshes computes only its new steps.
//!
//! ```text
//! cached   ├────────────────────────┤
//! asked        ├────────────────┬───────┤
//!                    copied     │ computed
//!                               └ the oldest sample that any store has changed since
//! ```
//!
//! Every request asks each store, here and at the peers, what has changed since the entry was made. So an entry does not
//! expire, and is never stale. It is of no use once other stores answer than those that it was made from.
//!
//! The last step is always computed. If that brings a warning, or other notes than the entry's, all steps are.
//! Not kept are answers with warnings, from rollups, from Redis or an overlay, over native histograms, and of queries with `@`.

mod changes;
mod table;

pub(crate) use changes::ChangesQuestion;
pub(crate) use table::ResultCache;

use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::syntax::{offset_ms, operands};
use crate::value::{ABSENT, SeriesLabels, StepGrid, StepSeries, Vector, drop_empty, is_absent};
use changes::StoreChanges;
use promql_parser::parser::Expr;
use std::collections::BTreeMap;
use table::{CachedResult, ResultKey};

/// A range query whose steps do not depend on the range.
pub(crate) struct CacheableQuery<'a> {
    pub(crate) text: &'a str,
    pub(crate) expr: &'a Expr,
    pub(crate) steps: StepGrid,
    /// See [`look_ahead_ms`].
    pub(crate) ahead_ms: i64,
}

impl Evaluation<'_> {
    /// Like [`Self::eval_range`], with the help of a cache.
    pub(crate) fn eval_cached(
        &self,
        cache: &ResultCache,
        query: &CacheableQuery<'_>,
    ) -> Result<Vector, QueryError> {
        let key = ResultKey::new(query, self);
        let cached = cache.find(&key);
        let marks = cached.as_ref().map_or(&[][..], |cached| &cached.marks);
        let Some(changes) = self.changes_since(marks)? else {
            return self.eval_range(query.expr, query.steps);
        };

        let extended = cached.map_or(Ok(None), |cached| self.extend(&cached, query, &changes))?;
        let vector = match extended {
            Some(vector) => vector,
            None => self.eval_range(query.expr, query.steps)?,
        };

        if self.may_be_cached(&vector) {
            let result = || CachedResult {
                steps: query.steps,
                vector: drop_empty(vector.clone()),
                notes: self.notes.all(),
                marks: changes.marks,
            };
            let bytes = vector.iter().map(StepSeries::bytes).sum();
            cache.insert(key, bytes, self.limits.cache_bytes_max(), result);
        }
        Ok(vector)
    }

    /// Copies the steps that still hold, and computes the others. Returns `None` if all have to be computed.
    fn extend(
        &self,
        cached: &CachedResult,
        query: &CacheableQuery<'_>,
        changes: &StoreChanges,
    ) -> Result<Option<Vector>, QueryError> {
        let steps = query.steps;
        let later_ms = steps.start_ms.checked_sub(cached.steps.start_ms);
        let skipped = later_ms.and_then(|ms| usize::try_from(ms / steps.step_ms).ok());
        let Some(skipped) = skipped else { return Ok(None) };
        let holds = |step: &usize| {
            steps.at(*step).saturating_add(query.ahead_ms) < changes.unchanged_before_ms
        };
        let shared_count = cached.steps.count.saturating_sub(skipped).min(steps.count - 1);
        let copied_count = (0..shared_count).take_while(holds).count();
        if copied_count == 0 {
            return Ok(None);
        }

        let held = self.meter.memory.held();
        let count = steps.count - copied_count;
        let newer = StepGrid { start_ms: steps.at(copied_count), count, ..steps };
        let computed = self.eval_range(query.expr, newer)?;
        if !self.may_be_cached(&computed) || self.notes.all() != cached.notes {
            self.uncount_samples(self.samples_scanned());
            self.histograms.forget_refusal();
            self.notes.forget_all();
            return self.meter.memory.settle(held, 0).map(|()| None);
        }

        let mut joined: BTreeMap<&SeriesLabels, [&[f64]; 2]> = BTreeMap::new();
        for series in &cached.vector {
            let copied = &series.values[skipped..skipped + copied_count];
            if !copied.iter().copied().all(is_absent) {
                joined.insert(&series.labels, [copied, &[]]);
            }
        }
        for series in &computed {
            joined.entry(&series.labels).or_default()[1] = &series.values;
        }
        self.meter.check_vector_size(joined.len(), steps.count)?;

        let whole = joined.into_iter().map(|(labels, [copied, computed])| {
            let mut values = vec![ABSENT; steps.count];
            values[..copied.len()].copy_from_slice(copied);
            values[steps.count - computed.len()..].copy_from_slice(computed);
            let series = StepSeries { labels: labels.clone(), values };
            self.meter.memory.charge(series.bytes()).map(|()| series)
        });
        whole.collect::<Result<_, _>>().map(Some)
    }

    /// Returns whether a result, which is sorted by labels, depends on nothing but the raw samples of its windows.
    fn may_be_cached(&self, vector: &Vector) -> bool {
        self.store.warnings().is_empty()
            && self.store.notices().is_empty()
            && self.notes.allow_caching()
            && vector.array_windows().all(|[a, b]| a.labels != b.labels)
    }
}

/// Returns how far beyond its own time a step may read. Returns `None` if the expression has an `@`.
pub(crate) fn look_ahead_ms(expr: &mut Expr) -> Option<i64> {
    let mut inner_ms = 0;
    for operand in operands(expr) {
        inner_ms = inner_ms.max(look_ahead_ms(operand)?);
    }

    let (at, offset) = match expr {
        Expr::VectorSelector(selector) => (&selector.at, &selector.offset),
        Expr::MatrixSelector(matrix) => (&matrix.vs.at, &matrix.vs.offset),
        Expr::Subquery(subquery) => (&subquery.at, &subquery.offset),
        _ => return Some(inner_ms),
    };
    let ahead_ms = inner_ms.checked_sub(offset_ms(offset.as_ref()).ok()?)?;
    at.is_none().then_some(ahead_ms.max(0))
}
