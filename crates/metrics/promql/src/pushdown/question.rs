//! What one broker asks of another, and its answer.
//!
//! The question is a [`StepsQuestion`] as JSON. The answer is:
//!
//! ```text
//! MAGIC │ PartialHead as JSON │ newline │ for each row: its packed labels, and 8 bytes for each of its steps
//! ```
//!
//! Anything else, such as the empty answer of an older broker, means that samples have to be fetched.

#![deny(clippy::indexing_slicing)]

use crate::context::{Evaluation, QueryAudience};
use crate::fold::Aggregation;
use crate::memory::HeldBytes;
use crate::reduce::{LeafReduction, StepReducer};
use crate::step_values::StepValues;
use crate::value::{SeriesLabels, StepGrid, StepSeries, Vector};
use crate::version::PromQlVersion;
use crate::windows::LeafTiming;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use strobe_store::{LabelMatcher, TimeRange};

/// A leaf of a range query, and which of a store's owners it is to be computed for.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StepsQuestion {
    pub(super) matchers: Vec<LabelMatcher>,
    pub(super) grouping: Option<PartialAggregation>,
    /// The owners that the asker reads by itself.
    pub(super) skipped: BTreeSet<u64>,
    pub(super) page: PagePlace,
    start_ms: i64,
    step_ms: i64,
    step_count: usize,
    at_ms: Option<i64>,
    offset_ms: i64,
    /// A broker that does not know the field gives no answer, and its samples are fetched.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lookback_ms: Option<i64>,
    is_version_3: bool,
    is_for_chart: bool,
    reducer: NamedReducer,
}

/// An aggregation whose results for parts of a group can be aggregated again.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PartialAggregation {
    pub(crate) aggregation: Aggregation,
    /// Whether `labels` are those of `without`, and not those of `by`.
    pub(crate) is_without: bool,
    pub(crate) labels: Vec<String>,
    pub(crate) keeps_name: bool,
}

/// Which owners one answer covers. They are in the order of their hashes.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct PagePlace {
    pub(super) first_owner: u64,
    /// It ends with the owner that brings the sum of [`series_weight`] to this.
    pub(super) weight_wanted: usize,
}

#[derive(Clone, Serialize, Deserialize)]
enum NamedReducer {
    Newest,
    NewestTime,
    /// The parameters are bits, since JSON has no NaN.
    Window {
        function: String,
        range_ms: i64,
        parameters: Vec<Vec<u64>>,
    },
}

/// The series, or the parts of groups, that some owners of one store make.
#[derive(Default)]
pub(super) struct StepsPage {
    pub(super) head: PageHead,
    pub(super) rows: Vector,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct PageHead {
    pub(super) owners: Vec<u64>,
    /// The `instance` of each owner.
    pub(super) instances: Vec<String>,
    pub(super) series_count: usize,
    pub(super) sample_count: u64,
    pub(super) next: Option<PagePlace>,
}

#[derive(Serialize, Deserialize)]
struct PartialHead {
    page: PageHead,
    rows: Vec<RowHead>,
}

/// The length of a row's labels, its first step, and its number of steps.
#[derive(Serialize, Deserialize)]
struct RowHead(usize, usize, usize);

impl StepsQuestion {
    pub(super) fn new(
        matchers: Vec<LabelMatcher>,
        leaf: &LeafReduction,
        grouping: Option<PartialAggregation>,
        audience: QueryAudience,
    ) -> Self {
        let LeafTiming { steps, at_ms, offset_ms, lookback_ms, version, .. } = leaf.timing;
        let reducer = match &leaf.reducer {
            StepReducer::Newest => NamedReducer::Newest,
            StepReducer::NewestTime => NamedReducer::NewestTime,
            StepReducer::Window { function, range_ms, parameters } => {
                let bits =
                    |by_step: &Vec<f64>| by_step.iter().map(|value| value.to_bits()).collect();
                let parameters = parameters.iter().map(bits).collect();
                NamedReducer::Window {
                    function: function.name.to_owned(),
                    range_ms: *range_ms,
                    parameters,
                }
            }
        };

        Self {
            matchers,
            grouping,
            skipped: BTreeSet::new(),
            page: PagePlace { first_owner: 0, weight_wanted: PAGE_VALUES },
            start_ms: steps.start_ms,
            step_ms: steps.step_ms,
            step_count: steps.count,
            at_ms,
            offset_ms,
            lookback_ms,
            is_version_3: version == PromQlVersion::V3,
            is_for_chart: audience == QueryAudience::Chart,
            reducer,
        }
    }

    /// Returns `evaluation` with the asker's dialect, whatever this broker's own is.
    pub(super) fn adapt<'a>(&self, evaluation: Evaluation<'a>) -> Evaluation<'a> {
        let version = if self.is_version_3 { PromQlVersion::V3 } else { PromQlVersion::V2 };
        let audience =
            if self.is_for_chart { QueryAudience::Chart } else { QueryAudience::PrometheusClient };
        Evaluation { version, audience, ..evaluation }
    }

    /// Returns `None` if the function is unknown here, or a number is out of bounds.
    pub(super) fn leaf(&self, evaluation: &Evaluation<'_>) -> Option<LeafReduction> {
        let reducer = match &self.reducer {
            NamedReducer::Newest => StepReducer::Newest,
            NamedReducer::NewestTime => StepReducer::NewestTime,
            NamedReducer::Window { function, range_ms, parameters } => {
                let values =
                    |by_step: &Vec<u64>| by_step.iter().copied().map(f64::from_bits).collect();
                let parameters = parameters.iter().map(values).collect();
                StepReducer::Window {
                    function: evaluation.range_function(function)?,
                    range_ms: *range_ms,
                    parameters,
                }
            }
        };
        let Self { start_ms, step_ms, step_count, at_ms, offset_ms, lookback_ms, .. } = *self;
        let steps = StepGrid { start_ms, step_ms, count: step_count };
        let timing = LeafTiming {
            steps,
            at_ms,
            offset_ms,
            lookback_ms,
            version: evaluation.version,
            may_share_sums: true,
        };
        let leaf = LeafReduction { timing, reducer };

        let times = [start_ms, steps.at(step_count), at_ms.unwrap_or(0), offset_ms, leaf.back_ms()];
        let are_times_sane = times.iter().all(|ms| ms.unsigned_abs() < TIME_MS_MAX);
        (are_times_sane
            && step_ms > 0
            && leaf.back_ms() > 0
            && (1..=PAGE_VALUES).contains(&step_count))
        .then_some(leaf)
    }
}

impl StepsPage {
    pub(super) fn encode(self) -> Vec<u8> {
        let row_head = |StepSeries { labels, values }: &StepSeries| {
            RowHead(labels.packed().len(), values.first_step, values.stored.len())
        };
        let head = PartialHead { page: self.head, rows: self.rows.iter().map(row_head).collect() };
        let head = serde_json::to_vec(&head).expect("it has no map");

        let mut out = [MAGIC, &head, b"\n"].concat();
        out.reserve(self.rows.iter().map(StepSeries::bytes).sum());
        for row in &self.rows {
            out.extend_from_slice(row.labels.packed().as_bytes());
            out.extend(row.values.stored.iter().flat_map(|value| value.to_le_bytes()));
        }
        out
    }

    pub(super) fn decode(body: &[u8], step_count: usize) -> Option<Self> {
        // JSON escapes the newlines in its strings, so the first one ends the head.
        let mut pieces = body.strip_prefix(MAGIC)?.splitn(2, |byte| *byte == b'\n');
        let PartialHead { page, rows } = serde_json::from_slice(pieces.next()?).ok()?;
        let mut rest = pieces.next()?;

        let rows = rows.into_iter().map(|RowHead(label_bytes, first_step, count)| {
            first_step.checked_add(count).filter(|end| *end <= step_count)?;
            let labels = SeriesLabels::from_packed(rest.split_off(..label_bytes)?)?;
            let (values, _) = rest.split_off(..count * size_of::<f64>())?.as_chunks();
            let stored = values.iter().copied().map(f64::from_le_bytes).collect();
            Some(StepSeries { labels, values: StepValues { first_step, stored } })
        });
        let rows = rows.collect::<Option<_>>()?;
        rest.is_empty().then_some(Self { head: page, rows })
    }
}

/// Returns how much of a page a series takes that has samples in `span`: its values, or more if reading it is the
/// greater cost.
pub(super) fn series_weight(leaf: &LeafReduction, span: TimeRange) -> usize {
    let minutes =
        usize::try_from(span.end_ms.saturating_sub(span.start_ms) / 60_000).unwrap_or(usize::MAX);
    leaf.steps_seeing(span).len().max(minutes.clamp(SHORT_SERIES_WEIGHT, LONG_SERIES_WEIGHT))
}

const MAGIC: &[u8] = b"steps 2\n";
/// About 8 MiB, which is half of a message.
const PAGE_VALUES: usize = 1 << 20;
/// A few hours of 4,096 series take well below the time that a broker has for one answer.
const LONG_SERIES_WEIGHT: usize = PAGE_VALUES / 4096;
/// Its labels take about as much room as so many values.
const SHORT_SERIES_WEIGHT: usize = 32;
/// Sums of a few such times cannot overflow.
const TIME_MS_MAX: u64 = 1 << 56;
