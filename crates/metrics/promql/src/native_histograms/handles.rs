//! Lets the ordinary operators carry histograms.
//!
//! A histogram is put in a table, and its place in a vector is taken by a handle: a signalling NaN with its index.
//! Whatever only matches, relabels, filters or counts samples copies those bits, and so needs no second version.
//! Handles never leave the node of the expression that made the table.

use super::series::{HistogramSteps, HistogramVisitor};
use crate::binary::merge_equal_labels;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::step_values::{ABSENT, StepValues};
use crate::value::sort_by_labels;
use crate::value::{StepGrid, StepSeries, Vector, drop_empty, map_samples};
use promql_parser::parser::Expr;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use strobe_formats::native_histogram::NativeHistogram;

/// The histograms that the handles of one node's vectors stand for. They count against the query's memory.
pub(super) struct HistogramTable<'a> {
    evaluation: &'a Evaluation<'a>,
    steps: StepGrid,
    histograms: RefCell<Vec<Rc<NativeHistogram>>>,
    bytes: Cell<usize>,
    charged_bytes: Cell<usize>,
}

impl<'a> HistogramTable<'a> {
    pub(super) fn new(evaluation: &'a Evaluation<'a>, steps: StepGrid) -> Self {
        let (bytes, charged_bytes) = Default::default();
        Self { evaluation, steps, histograms: RefCell::default(), bytes, charged_bytes }
    }

    /// Keeps the handles valid for vectors of other steps.
    pub(super) fn with_steps(self, steps: StepGrid) -> Self {
        Self { steps, ..self }
    }

    /// Returns the handle.
    pub(super) fn add(&self, histogram: NativeHistogram) -> f64 {
        let mut histograms = self.histograms.borrow_mut();
        self.bytes.set(self.bytes.get() + histogram.bytes());
        histograms.push(Rc::new(histogram));
        f64::from_bits(HANDLE_MARK | (histograms.len() - 1) as u64)
    }

    /// Returns `None` for a float.
    pub(super) fn get(&self, value: f64) -> Option<Rc<NativeHistogram>> {
        let index = usize::try_from(value.to_bits().checked_sub(HANDLE_MARK)?).ok()?;
        self.histograms.borrow().get(index).cloned()
    }

    /// Evaluates an expression to a vector of floats and handles, sorted by labels.
    pub(super) fn vector(&self, expr: &Expr) -> Result<Vector, QueryError> {
        let Evaluation { meter, histograms, .. } = self.evaluation;

        // Most operands of a join have only floats, for which there are faster ways.
        let held = meter.memory.held();
        match self.evaluation.vector(expr, self.steps) {
            Err(_) if histograms.take_refusal() => meter.memory.settle(held, 0)?,
            floats => return floats.map(without_handles),
        }

        let mut all = Vector::new();
        let floats = self.evaluation.each_histogram(expr, self.steps, &mut |series| {
            let mut values = StepValues::default();
            for (step, histogram) in series.by_step.into_iter().enumerate() {
                if let Some(histogram) = histogram {
                    *values.slot(step) = self.add(histogram);
                }
            }
            let series = StepSeries { labels: series.labels, values };
            meter.memory.charge(series.bytes())?;
            all.push(series);
            self.charge()
        })?;
        all.extend(without_handles(floats));
        sort_by_labels(&mut all);
        merge_equal_labels(drop_empty(all), meter)
    }

    /// Charges what has been added since the last call.
    pub(super) fn charge(&self) -> Result<(), QueryError> {
        let Evaluation { meter, range, .. } = self.evaluation;
        let bytes = self.bytes.get();

        // This failure has a range query go on in shorter runs of steps.
        if self.steps.count > 1 && range.start_ms < range.end_ms {
            meter.check_vector_size(bytes / size_of::<f64>())?;
        }
        meter.memory.charge(bytes - self.charged_bytes.replace(bytes))
    }

    /// Removes the histograms from a vector. If it has any, the answer says that `operation` has ignored them.
    pub(super) fn floats(&self, vector: Vector, operation: &str) -> Vector {
        let has_histograms = Cell::new(false);
        let floats = map_samples(vector, |value, _| {
            let is_histogram = self.get(value).is_some();
            has_histograms.set(has_histograms.get() || is_histogram);
            if is_histogram { ABSENT } else { value }
        });
        if has_histograms.get() {
            self.evaluation.note_ignored_histograms(operation);
        }
        floats
    }

    /// Calls `visit` with the histograms of a vector, and returns its floats.
    pub(super) fn finish(
        self,
        mut vector: Vector,
        visit: &mut HistogramVisitor<'_>,
    ) -> Result<Vector, QueryError> {
        for series in &mut vector {
            let mut by_step = Vec::new();
            for (step, value) in series.values.samples_mut() {
                if let Some(histogram) = self.get(*value) {
                    by_step.resize(self.steps.count, None);
                    by_step[step] = Some(Rc::unwrap_or_clone(histogram));
                    *value = ABSENT;
                }
            }
            self.evaluation.meter.spend(by_step.len())?;
            if !by_step.is_empty() {
                visit(HistogramSteps { labels: series.labels.clone(), by_step })?;
            }
        }
        self.evaluation.meter.memory.release(self.charged_bytes.get());
        Ok(drop_empty(vector))
    }
}

/// A sender may have stored any NaN.
fn without_handles(floats: Vector) -> Vector {
    map_samples(floats, |value, _| if value.is_nan() { f64::NAN } else { value })
}

/// Arithmetic makes only quiet NaNs, and [`ABSENT`] is below this.
const HANDLE_MARK: u64 = 0x7ff4_0000_0000_0000;
