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
//! expire, and is never stale. It is of no use once other stores answer than those that it was made from, or the
//! limits have changed.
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
use crate::value::{RawSeries, StepGrid};
use changes::StoreChanges;
use promql_parser::parser::Expr;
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
    ) -> Result<Vec<RawSeries>, QueryError> {
        let key = ResultKey::new(query, self);
        let cached = cache.find(&key).filter(|cached| cached.limits == *self.limits);
        let marks = cached.as_ref().map_or(&[][..], |cached| &cached.marks);
        let Some(changes) = self.changes_since(marks)? else {
            return self.eval_range(query.expr, query.steps);
        };

        let extended = cached.map_or(Ok(None), |cached| self.extend(&cached, query, &changes))?;
        let matrix = match extended {
            Some(matrix) => matrix,
            None => self.eval_range(query.expr, query.steps)?,
        };

        if self.may_be_cached() {
            let result = || CachedResult {
                steps: query.steps,
                matrix: matrix.clone(),
                limits: *self.limits,
                notes: self.notes.all(),
                marks: changes.marks,
            };
            let bytes = matrix.iter().map(RawSeries::bytes).sum();
            cache.insert(key, bytes, self.limits.cache_bytes_max(), result);
        }
        Ok(matrix)
    }

    /// Copies the steps that still hold, and computes the others. Returns `None` if all have to be computed.
    fn extend(
        &self,
        cached: &CachedResult,
        query: &CacheableQuery<'_>,
        changes: &StoreChanges,
    ) -> Result<Option<Vec<RawSeries>>, QueryError> {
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
        let computed = self.eval_range(query.expr, steps.part(copied_count..steps.count))?;
        if !self.may_be_cached() || self.notes.all() != cached.notes {
            self.uncount_samples(self.samples_scanned());
            self.histograms.forget_refusal();
            self.notes.forget_all();
            return self.meter.memory.settle(held, 0).map(|()| None);
        }

        let copies = cached.matrix.iter().filter_map(|RawSeries { labels, times, values }| {
            let [start, end] =
                [0, copied_count].map(|step| times.partition_point(|ms| *ms < steps.at(step)));
            let copy = || RawSeries {
                labels: labels.clone(),
                times: times[start..end].to_vec(),
                values: values[start..end].to_vec(),
            };
            (start < end).then(copy)
        });
        let mut matrix = copies.chain(computed).collect();
        self.join_points(&mut matrix, held)?;
        Ok(Some(matrix))
    }

    /// Returns whether the result depends on nothing but the raw samples of its windows.
    fn may_be_cached(&self) -> bool {
        self.store.warnings().is_empty()
            && self.store.notices().is_empty()
            && self.notes.allow_caching()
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
