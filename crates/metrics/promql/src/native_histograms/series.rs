//! A series of histograms while it is evaluated.

use crate::error::QueryError;
use crate::value::SeriesLabels;
use strobe_formats::native_histogram::NativeHistogram;

/// Receives the histograms of an expression. It may get the same labels again, with other steps.
pub(super) type HistogramVisitor<'a> = dyn FnMut(HistogramSteps) -> Result<(), QueryError> + 'a;

/// One series over all steps.
pub(super) struct HistogramSteps {
    pub(super) labels: SeriesLabels,
    pub(super) by_step: Vec<Option<NativeHistogram>>,
}

impl HistogramSteps {
    pub(super) fn samples(&self) -> impl Iterator<Item = (usize, &NativeHistogram)> {
        self.by_step
            .iter()
            .enumerate()
            .filter_map(|(step, histogram)| Some((step, histogram.as_ref()?)))
    }
}

pub(super) fn add(sum: &mut NativeHistogram, other: &NativeHistogram) -> Result<(), QueryError> {
    sum.add(other).map_err(|why| QueryError::Execution(why.to_string()))
}
