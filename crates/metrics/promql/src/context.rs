//! What all parts of one query's evaluation share: where data comes from, and what has been used so far.
//!
//! The work is done by methods of [`Evaluation`] in other files: `eval` walks the tree, `call` runs
//! functions, and `selector` and `aggregate_scan` read the store.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
use crate::limits::QueryLimits;
use crate::notes::QueryNotes;
use crate::options::ReadOptions;
use crate::peers::PeerSelector;
use crate::read_plan::ReadBudget;
use crate::reduce::LeafReduction;
use crate::scope::LabelScope;
use crate::syntax::{self, millis};
use crate::value::{StepGrid, Vector};
use crate::version::PromQlVersion;
use crate::windows::LeafTiming;
use promql_parser::parser::{AtModifier, BinaryExpr, Expr, Offset, VectorSelector};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::SystemTime;
use strobe_store::{LabelMatcher, Store, TimeRange};

/// One query being evaluated.
pub(crate) struct Evaluation<'a> {
    pub(crate) store: &'a Store,
    /// `None` if there are no other brokers to ask.
    pub(crate) peer_selector: Option<&'a dyn PeerSelector>,
    pub(crate) options: &'a ReadOptions,
    pub(crate) scope: &'a LabelScope,
    pub(crate) limits: &'a QueryLimits,
    pub(crate) meter: WorkMeter<'a>,
    /// The query's own range, which `@ start()` and `@ end()` mean even inside a subquery.
    pub(crate) range: TimeRange,
    pub(crate) samples_scanned: AtomicU64,
    pub(crate) budget: ReadBudget,
    pub(crate) notes: &'a QueryNotes,
    pub(crate) audience: QueryAudience,
    pub(crate) version: PromQlVersion,
    pub(crate) histograms: HistogramUse,
    pub(crate) shortcut: Option<&'a dyn VectorShortcut>,
}

/// A faster way to some vectors of an instant query: see [`crate::standing`], which in turn calls the
/// evaluator. Its methods return `None` for what they leave to it.
pub(crate) trait VectorShortcut: Sync {
    /// Returns whether the right side of `expr` may be skipped when its left side is empty.
    fn may_skip_right(&self, expr: &BinaryExpr) -> bool;

    fn expression(
        &self,
        evaluation: &Evaluation<'_>,
        expr: &Expr,
    ) -> Result<Option<Vector>, QueryError>;

    fn selector(
        &self,
        evaluation: &Evaluation<'_>,
        selector: &VectorSelector,
        leaf: &LeafReduction,
    ) -> Result<Option<Vector>, QueryError>;
}

/// Whom a query is answered for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum QueryAudience {
    /// Every function is computed as Prometheus does it.
    PrometheusClient,
    /// A range function that has a variant for the dashboard's charts is computed by that.
    Chart,
}

/// Where a query may have histograms. Only the evaluating thread uses the flags, so they are relaxed.
pub(crate) struct HistogramUse {
    pub(crate) may_be_result: bool,
    /// The error that is being returned is that of a selected histogram.
    pub(crate) was_refused: AtomicBool,
    /// The matchers of the selection that was last refused, unless it had floats too.
    pub(crate) unmixed: Mutex<Option<Vec<LabelMatcher>>>,
    /// Selections leave histograms out, with a warning.
    pub(crate) are_left_out: AtomicBool,
}

impl HistogramUse {
    pub(crate) fn new(may_be_result: bool) -> Self {
        Self {
            may_be_result,
            was_refused: false.into(),
            unmixed: Mutex::default(),
            are_left_out: false.into(),
        }
    }

    /// Returns whether the last error was that of a selected histogram, which the caller then has to deal with.
    pub(crate) fn take_refusal(&self) -> bool {
        self.was_refused.swap(false, Ordering::Relaxed)
    }

    /// Call it before the query is evaluated once more.
    pub(crate) fn forget_refusal(&self) {
        self.was_refused.store(false, Ordering::Relaxed);
    }
}

impl Evaluation<'_> {
    /// Returns the shortcut, except for the steps of a subquery.
    pub(crate) fn shortcut_for(&self, steps: StepGrid) -> Option<&dyn VectorShortcut> {
        self.shortcut.filter(|_| steps == StepGrid::once(self.range.end_ms))
    }

    /// Applies the modifiers of a selector or subquery to `steps`.
    pub(crate) fn timing(
        &self,
        steps: StepGrid,
        at: Option<&AtModifier>,
        offset: Option<&Offset>,
    ) -> Result<LeafTiming, QueryError> {
        Ok(LeafTiming {
            steps,
            version: self.version,
            may_share_sums: self.range.start_ms < self.range.end_ms,
            at_ms: self.at_ms(at)?,
            offset_ms: syntax::offset_ms(offset)?,
            lookback_ms: self.options.lookback_ms,
        })
    }

    /// Resolves an `@` modifier to milliseconds since 1970.
    fn at_ms(&self, at: Option<&AtModifier>) -> Result<Option<i64>, QueryError> {
        Ok(match at {
            None => None,
            Some(AtModifier::Start) => Some(self.range.start_ms),
            Some(AtModifier::End) => Some(self.range.end_ms),
            Some(AtModifier::At(time)) => Some(match time.duration_since(SystemTime::UNIX_EPOCH) {
                Ok(since) => millis(since)?,

                // `@` accepts a negative time, which is one before 1970.
                Err(before) => -millis(before.duration())?,
            }),
        })
    }

    pub(crate) fn samples_scanned(&self) -> u64 {
        self.samples_scanned.load(Ordering::Relaxed)
    }

    /// Takes back the charge for samples that will be read again in another way.
    pub(crate) fn uncount_samples(&self, samples: u64) {
        self.samples_scanned.fetch_sub(samples, Ordering::Relaxed);
    }

    /// Charges scanned samples against the limit of the whole query.
    pub(crate) fn count_samples(&self, samples: u64) -> Result<(), QueryError> {
        self.notes.add_samples_read(samples);

        // Relaxed ordering is enough: no other data is published through the sum.
        let found = self.samples_scanned.fetch_add(samples, Ordering::Relaxed) + samples;
        if self.limits.samples_max < found {
            return Err(QueryError::Limit {
                what: "samples scanned",
                found,
                name: "broker.query_samples",
                max: self.limits.samples_max,
                advice: "use a shorter range or fewer series",
            });
        }
        Ok(())
    }
}
