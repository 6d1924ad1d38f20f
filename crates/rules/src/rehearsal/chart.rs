//! The course of a rule's expression during a replay, which may read series that were never stored.

use super::chunk::{ChunkedQuery, QueryRunner};
use super::request::QueryFailure;
use serde::{Deserialize, Serialize};

/// The lowest and highest value over all series, in equal slices of time. No spike that the rule saw is lost.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct RehearsedChart {
    /// When the first slice begins.
    pub start_ms: i64,
    pub slice_ms: i64,
    /// The lowest value of each slice, if it has a finite one.
    pub lowest: Vec<Option<f64>>,
    pub highest: Vec<Option<f64>>,
}

impl RehearsedChart {
    /// Evaluates `query` from `start_ms` to the end of the replay.
    pub(super) fn draw(
        mut query: ChunkedQuery,
        start_ms: i64,
        runner: &QueryRunner<'_>,
    ) -> Result<Self, QueryFailure> {
        // With whole steps, no slice is empty merely because it lies between two evaluations.
        let span_ms = runner.end_ms - start_ms;
        let slice_ms = (span_ms / query.step_ms / SLICES_MAX + 1) * query.step_ms;
        let slice_of = |time_ms: i64| usize::try_from((time_ms - start_ms) / slice_ms).unwrap_or(0);
        let mut lowest = vec![None::<f64>; slice_of(runner.end_ms) + 1];
        let mut highest = lowest.clone();

        let mut next_ms = start_ms;
        while next_ms <= runner.end_ms {
            let all = query.evaluate_from(next_ms, runner)?;
            let samples = all.iter().flat_map(|series| series.times.iter().zip(&series.values));
            for (&time_ms, &value) in samples.filter(|(_, value)| value.is_finite()) {
                let slice = slice_of(time_ms);
                lowest[slice] = Some(lowest[slice].map_or(value, |known| known.min(value)));
                highest[slice] = Some(highest[slice].map_or(value, |known| known.max(value)));
            }
            next_ms = query.next_ms();
        }
        Ok(Self { start_ms, slice_ms, lowest, highest })
    }
}

const SLICES_MAX: i64 = 360;
