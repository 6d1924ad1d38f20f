//! Reads a selector from the engine's overlay.

use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::overlay::SeriesOverlay;
use crate::reduce::{CleanColumn, LeafReduction, without_stale};
use crate::series_labels::NAME;
use crate::syntax;
use crate::value::sort_by_labels;
use crate::value::{RawSeries, StepSeries, Vector};
use crate::windows::WindowBounds;
use promql_parser::label::MatchOp;
use promql_parser::parser::VectorSelector;
use strobe_store::TimeRange;

impl Evaluation<'_> {
    /// Returns the overlay if it answers `selector` over `range`.
    pub(crate) fn overlay_for(
        &self,
        selector: &VectorSelector,
        range: TimeRange,
    ) -> Option<&SeriesOverlay> {
        let overlay = self.options.overlay.as_ref()?;

        // `{__name__="a"}` is another way to write `a`.
        let mut matchers = selector.matchers.matchers.iter();
        let matcher = matchers.find(|it| it.name == NAME && it.op == MatchOp::Equal);
        let metric = selector.name.as_deref().or_else(|| matcher.map(|it| it.value.as_str()));
        overlay.answers(metric, range).then_some(overlay)
    }

    /// Evaluates a leaf over the overlay, sorted by labels. Returns `None` if the store has to answer.
    pub(crate) fn read_overlay(
        &self,
        selector: &VectorSelector,
        leaf: &LeafReduction,
    ) -> Result<Option<Vector>, QueryError> {
        let range = leaf.time_range();
        let Some(overlay) = self.overlay_for(selector, range) else { return Ok(None) };
        self.notes.forbid_caching();

        let mut found = Vector::new();
        let mut value_count = 0;
        let mut bounds = WindowBounds::default();
        overlay.scan(&syntax::matchers(selector)?, range, |slice| {
            if let Some(values) =
                leaf.reduce_stored(slice.times, slice.values, &self.meter, &mut bounds)?
            {
                value_count += values.stored.len();
                let series = StepSeries { labels: slice.labels.clone(), values };
                self.meter.memory.charge(series.bytes())?;
                found.push(series);
            }
            self.meter.check_vector_size(value_count)
        })?;
        sort_by_labels(&mut found);
        Ok(Some(found))
    }

    /// Returns the overlay's samples without stale markers, or `None` if the store has to answer.
    pub(crate) fn read_overlay_raw(
        &self,
        selector: &VectorSelector,
        range: TimeRange,
    ) -> Result<Option<Vec<RawSeries>>, QueryError> {
        let Some(overlay) = self.overlay_for(selector, range) else { return Ok(None) };

        let mut found = Vec::new();
        overlay.scan(&syntax::matchers(selector)?, range, |slice| {
            self.meter.memory.charge(size_of_val(slice.times) + size_of_val(slice.values))?;
            let CleanColumn { times, values } = without_stale(slice.times, slice.values);
            if !times.is_empty() {
                found.push(RawSeries { labels: slice.labels.clone(), times, values });
            }
            Ok(())
        })?;
        Ok(Some(found))
    }
}
