//! Functions over a range vector: `rate`, `avg_over_time` and their family.
//!
//! To add one, add an entry to [`RANGE_FUNCTIONS`]; no other file knows any of them by name. An entry gives
//! the name, how rollups can answer the function, and how it is computed from a [`SampleWindow`]. The
//! builder methods of [`RangeFunction`] state what else is special about it.

use crate::absent::absent;
use crate::error::QueryError;
use crate::rollups::RollupWindow;
use crate::sliding::ChangeFunction;
use crate::statistics::{
    CompensatedSum, differ, direct_mean, largest, mean, quantile, smallest, sum, variance,
};
use crate::stretch::{WindowCoverage, WindowStretch, range_seconds};
use crate::summaries::MetricKind::{self, Counter, Gauge};
use crate::summaries::SummaryUse::{self, Change, Extremes, Jumps, Moments, Tail, Total};
use crate::summaries::{ChangeSummary, MomentsSummary, TailSummary};
use crate::value::{Sample, Vector, count, seconds};
use crate::version::PromQlVersion;
use crate::windows::{SampleWindow, SeriesWindows};
use RollupUse::{Close, Rough};
use promql_parser::parser::Expr;
use promql_parser::parser::value::ValueType;
use std::num::NonZeroUsize;

/// Every function over a range vector, in alphabetical order.
pub(crate) const RANGE_FUNCTIONS: &[RangeFunction] = &[
    entry("absent_over_time", Close(|_| Some(1.0)), |windows| windows.map_values(|_| 1.0))
        .with_summary(Extremes(|_, _| Some(1.0)))
        .with_output(RangeOutput::Combined(absent)),
    entry("avg_over_time", Close(|rows| Some(rows.sum() / rows.count())), |windows| match windows
        .timing
        .version
    {
        PromQlVersion::V2 => windows.map_values(mean),
        PromQlVersion::V3 => windows.map_values(direct_mean),
    })
    .with_sliding_summary(Total(|total, _| Some(total.mean()))),
    entry("changes", Rough(|rows| Some(rows.changes())), |windows| windows.map_values(changes))
        .with_sliding_summary(Jumps(|jumps, _| Some(count(jumps.changes)))),
    entry("count_over_time", Close(|rows| Some(rows.count())), |windows| {
        windows.map_values(|values| count(values.len()))
    })
    .with_summary(Total(|total, _| Some(count(total.count.get())))),
    entry("delta", Close(|rows| change_of_rows(rows, Gauge)), |windows| {
        windows.map_changes(ChangeFunction::Delta)
    })
    .with_summary(Change(|change, window| extrapolated(change, window, Gauge))),
    entry("deriv", Close(|rows| slope(&rows.moments()?)), |windows| windows.map(deriv))
        .with_summary(Moments(|moments, _| slope(moments))),
    entry("double_exponential_smoothing", Rough(smoothing_of_rows), |windows| {
        windows.map(holt_winters)
    })
    .with_parameter_check(check_smoothing_factor),
    entry("first_over_time", Rough(|rows| Some(rows.first().value)), |windows| {
        windows.map(|it| it.values.first().copied())
    })
    .with_output(RangeOutput::KeepsName),
    // Prometheus 2's name for `double_exponential_smoothing`. The parser knows only the newer one.
    entry("holt_winters", Rough(smoothing_of_rows), |windows| windows.map(holt_winters))
        .with_parameter_check(check_smoothing_factor)
        .with_signature(&[ValueType::Matrix, ValueType::Scalar, ValueType::Scalar]),
    entry("idelta", Rough(|rows| rows.over_last_two(Gauge, idelta)), |windows| windows.map(idelta))
        .with_summary(Tail(|tail, window| of_last_two(tail, window, idelta))),
    entry("increase", Close(|rows| change_of_rows(rows, Counter)), |windows| {
        windows.map_changes(ChangeFunction::Increase)
    })
    .with_summary(Change(|change, window| extrapolated(change, window, Counter))),
    entry("irate", Rough(|rows| rows.over_last_two(Counter, irate)), |windows| windows.map(irate))
        .with_summary(Tail(|tail, window| of_last_two(tail, window, irate))),
    entry("last_over_time", Close(|rows| Some(rows.last().value)), |windows| windows.map(last))
        .with_summary(Tail(|tail, _| Some(tail.last.value)))
        .with_output(RangeOutput::KeepsName),
    entry("mad_over_time", Rough(|rows| rows.over_last_values(median_deviation)), |windows| {
        windows.map(median_deviation)
    }),
    entry("max_over_time", Close(|rows| Some(rows.extremes().max)), |windows| {
        windows.map_values(largest)
    })
    .with_sliding_summary(Extremes(|extremes, _| Some(extremes.max))),
    entry("min_over_time", Close(|rows| Some(rows.extremes().min)), |windows| {
        windows.map_values(smallest)
    })
    .with_sliding_summary(Extremes(|extremes, _| Some(extremes.min))),
    entry("predict_linear", Close(prediction_of_rows), |windows| windows.map(predict_linear))
        .with_summary(Moments(predict_from_moments)),
    entry("present_over_time", Close(|_| Some(1.0)), |windows| windows.map_values(|_| 1.0))
        .with_summary(Extremes(|_, _| Some(1.0))),
    entry(
        "quantile_over_time",
        Rough(|rows| rows.over_last_values(quantile_over_time)),
        |windows| windows.map(quantile_over_time),
    ),
    entry("rate", Close(rate_of_rows), |windows| windows.map_changes(ChangeFunction::Rate))
        .with_summary(Change(rate_of_change))
        .with_chart_variant(Close(covered_rate_of_rows), |windows| windows.map(covered_rate)),
    entry("resets", Rough(|rows| Some(rows.resets())), |windows| windows.map_values(resets))
        .with_sliding_summary(Jumps(|jumps, _| Some(count(jumps.resets)))),
    entry("stddev_over_time", Rough(|rows| rows.variance().map(f64::sqrt)), |windows| {
        windows.map_values(|values| variance(values).sqrt())
    })
    .with_sliding_summary(Moments(|moments, _| {
        Some((moments.value_squares / moments.count).sqrt())
    })),
    entry("stdvar_over_time", Rough(|rows| rows.variance()), |windows| {
        windows.map_values(variance)
    })
    .with_sliding_summary(Moments(|moments, _| Some(moments.value_squares / moments.count))),
    entry("sum_over_time", Close(|rows| Some(rows.sum())), |windows| windows.map_values(sum))
        .with_sliding_summary(Total(|total, _| Some(total.sum.value()))),
    entry("ts_of_first_over_time", Rough(|rows| Some(seconds(rows.first().at_ms))), |windows| {
        windows.map(|it| it.times.first().copied().map(seconds))
    }),
    entry("ts_of_last_over_time", Rough(|rows| Some(seconds(rows.last().at_ms))), |windows| {
        windows.map(|it| it.times.last().copied().map(seconds))
    }),
    entry(
        "ts_of_max_over_time",
        Rough(|rows| rows.time_of_extreme(|both| both.max).map(seconds)),
        |windows| windows.map(|it| last_time_of(it, largest(it.values))),
    ),
    entry(
        "ts_of_min_over_time",
        Rough(|rows| rows.time_of_extreme(|both| both.min).map(seconds)),
        |windows| windows.map(|it| last_time_of(it, smallest(it.values))),
    ),
];

/// All there is to know about one function over a range vector.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RangeFunction {
    pub(crate) name: &'static str,
    pub(crate) rollups: RollupUse,
    /// Computes one series' value at every step.
    pub(crate) compute: fn(&mut SeriesWindows<'_>) -> Result<Vec<f64>, QueryError>,
    compute_for_charts: fn(&mut SeriesWindows<'_>) -> Result<Vec<f64>, QueryError>,
    rollups_for_charts: RollupUse,
    /// `None` if a rule has to read all samples of the window in every round.
    pub(crate) summary: Option<SummaryUse>,
    /// Whether a query uses the summary too, where its windows overlap.
    pub(crate) slides: bool,
    pub(crate) output: RangeOutput,
    pub(crate) check_parameter: fn(f64) -> Result<(), QueryError>,
    /// The types of the arguments, if promql-parser does not know the function.
    pub(crate) signature: Option<&'static [ValueType]>,
}

/// How a function is estimated from rollups.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RollupUse {
    /// Over whole rows, the result is that of the raw samples, or nearly.
    Close(fn(&RollupWindow<'_>) -> Option<f64>),
    /// Rows have lost something that the function looks at, so it never reads them by preference.
    Rough(fn(&RollupWindow<'_>) -> Option<f64>),
}

/// What becomes of the series once their values are computed.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RangeOutput {
    /// Each loses its metric name. This is PromQL's rule, and the default.
    DropsName,
    /// Each keeps all its labels, because its values are still samples of that metric.
    KeepsName,
    /// This makes the result from all of them, given the range argument and the number of steps.
    Combined(fn(&Vector, &Expr, usize) -> Result<Vector, QueryError>),
}

/// The change between the first and the last sample, and what stretches it to the whole window.
pub(crate) struct Extrapolation {
    change: f64,
    pub(crate) factor: f64,
}

/// A straight line fitted to the samples of a window.
struct FittedLine {
    slope_per_second: f64,
    value_at_origin: f64,
}

const fn entry(
    name: &'static str,
    rollups: RollupUse,
    compute: fn(&mut SeriesWindows<'_>) -> Result<Vec<f64>, QueryError>,
) -> RangeFunction {
    RangeFunction {
        name,
        rollups,
        compute,
        compute_for_charts: compute,
        rollups_for_charts: rollups,
        summary: None,
        slides: false,
        output: RangeOutput::DropsName,
        check_parameter: |_| Ok(()),
        signature: None,
    }
}

impl RangeFunction {
    const fn with_output(self, output: RangeOutput) -> Self {
        Self { output, ..self }
    }

    /// Lets rules compute it from a summary of the samples, which they keep from round to round.
    const fn with_summary(self, summary: SummaryUse) -> Self {
        Self { summary: Some(summary), ..self }
    }

    /// Like [`Self::with_summary`], for a function that would otherwise read every sample of every window of a query.
    const fn with_sliding_summary(self, summary: SummaryUse) -> Self {
        Self { summary: Some(summary), slides: true, ..self }
    }

    /// Has every value of every scalar argument checked before any sample is read.
    const fn with_parameter_check(self, check: fn(f64) -> Result<(), QueryError>) -> Self {
        Self { check_parameter: check, ..self }
    }

    /// Gives the dashboard's charts another computation than Prometheus has.
    const fn with_chart_variant(
        self,
        rollups: RollupUse,
        compute: fn(&mut SeriesWindows<'_>) -> Result<Vec<f64>, QueryError>,
    ) -> Self {
        Self { compute_for_charts: compute, rollups_for_charts: rollups, ..self }
    }

    /// Declares the arguments of a function that promql-parser does not know.
    const fn with_signature(self, arguments: &'static [ValueType]) -> Self {
        Self { signature: Some(arguments), ..self }
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        RANGE_FUNCTIONS.iter().find(|function| function.name == name).copied()
    }

    /// Returns the function as the dashboard's charts compute it.
    pub(crate) fn for_charts(self) -> Self {
        Self { compute: self.compute_for_charts, rollups: self.rollups_for_charts, ..self }
    }

    pub(crate) fn keeps_name(&self) -> bool {
        matches!(self.output, RangeOutput::KeepsName)
    }
}

impl RollupUse {
    pub(crate) fn estimate(self, window: &RollupWindow<'_>) -> Option<f64> {
        let (Close(estimate) | Rough(estimate)) = self;
        estimate(window)
    }
}

fn rate_of_change(samples: &ChangeSummary, window: &SampleWindow<'_>) -> Option<f64> {
    let Extrapolation { change, factor } = extrapolation(samples, window, Counter)?;
    Some(change * (factor / range_seconds(window.end_ms - window.start_ms)))
}

/// Computes the rate over the time that the samples cover. Unlike `rate`, it does not treat a host that
/// appeared in the middle of the window as idle before, so a chart's line begins at its true height.
fn covered_rate(window: &SampleWindow<'_>) -> Option<f64> {
    let ([first_ms, .., last_ms], [first, .., last]) = (window.times, window.values) else {
        return None;
    };
    Some(plus_resets(last - first, window.values) / seconds(last_ms - first_ms))
}

/// Computes the change over the whole window.
fn extrapolated(
    samples: &ChangeSummary,
    window: &SampleWindow<'_>,
    kind: MetricKind,
) -> Option<f64> {
    extrapolation(samples, window, kind).map(|it| it.change * it.factor)
}

/// Samples rarely lie on the ends of a window, so the change between the first and the last is extrapolated.
pub(crate) fn extrapolation(
    samples: &ChangeSummary,
    window: &SampleWindow<'_>,
    kind: MetricKind,
) -> Option<Extrapolation> {
    let gaps = NonZeroUsize::new(samples.count.get() - 1)?;
    let Sample { at_ms: first_ms, value: first } = samples.first;
    let Sample { at_ms: last_ms, value: last } = samples.last;

    let stretch = WindowStretch::new(WindowCoverage {
        to_start_ms: first_ms - window.start_ms,
        covered_ms: last_ms - first_ms,
        to_end_ms: window.end_ms - last_ms,
        gap_count: gaps.get(),
    });

    Some(match kind {
        Gauge => Extrapolation { change: last - first, factor: stretch.factor },
        Counter => {
            // The resets are either in the summary or among the window's samples, never in both.
            let change = plus_resets(last - first + samples.lost_in_resets, window.values);
            Extrapolation { change, factor: stretch.counter_factor(first, change, window.version) }
        }
    })
}

/// Adds to `change`, one by one, the values that a counter had reached before its resets.
fn plus_resets(change: f64, values: &[f64]) -> f64 {
    let resets = pairs(values).filter(|(before, after)| after < before);
    resets.fold(change, |sum, (before, _)| sum + before)
}

fn irate(window: &SampleWindow<'_>) -> Option<f64> {
    let ([.., before_ms, last_ms], [.., before, last]) = (window.times, window.values) else {
        return None;
    };

    // A counter that fell was reset, and has counted up from zero since.
    let change = if last < before { *last } else { last - before };
    Some(change / seconds(last_ms - before_ms))
}

fn idelta(window: &SampleWindow<'_>) -> Option<f64> {
    let [.., before, last] = window.values else { return None };
    Some(last - before)
}

fn of_last_two(
    tail: &TailSummary,
    window: &SampleWindow<'_>,
    function: fn(&SampleWindow<'_>) -> Option<f64>,
) -> Option<f64> {
    let samples = [tail.before?, tail.last];
    let (times, values) = (&samples.map(|it| it.at_ms), &samples.map(|it| it.value));
    function(&SampleWindow { times, values, ..*window })
}

fn slope(moments: &MomentsSummary) -> Option<f64> {
    (2.0 <= moments.count).then(|| moments.products / moments.time_squares)
}

fn predict_from_moments(moments: &MomentsSummary, window: &SampleWindow<'_>) -> Option<f64> {
    // The fitted line goes through the mean of the samples.
    let [seconds_ahead, _] = window.parameters;
    let since_mean = seconds(window.step_at_ms - moments.first.at_ms) - moments.mean_time;
    Some(
        moments.first.value + (moments.mean_value + slope(moments)? * (since_mean + seconds_ahead)),
    )
}

fn deriv(window: &SampleWindow<'_>) -> Option<f64> {
    Some(regression(window, *window.times.first()?)?.slope_per_second)
}

fn predict_linear(window: &SampleWindow<'_>) -> Option<f64> {
    // The prediction counts from the step's own time, even if `offset` or `@` moved the window.
    let line = regression(window, window.step_at_ms)?;
    let [seconds_ahead, _] = window.parameters;
    Some(line.slope_per_second * seconds_ahead + line.value_at_origin)
}

/// Fits a line by least squares. Returns `None` for fewer than two samples.
fn regression(window: &SampleWindow<'_>, origin_ms: i64) -> Option<FittedLine> {
    let [first, _, ..] = *window.values else { return None };
    #[expect(clippy::float_cmp, reason = "a constant series has slope 0 exactly")]
    if window.values.iter().all(|&value| value == first) {
        return Some(if first.is_infinite() {
            FittedLine { slope_per_second: f64::NAN, value_at_origin: f64::NAN }
        } else {
            FittedLine { slope_per_second: 0.0, value_at_origin: first }
        });
    }

    // Times count from an origin near the window: squares of seconds since 1970 would lose precision.
    let mut sums = [CompensatedSum::default(); 4];
    let [x, y, xy, xx] = &mut sums;
    for (&at, &value) in window.times.iter().zip(window.values) {
        let since = seconds(at - origin_ms);
        x.add(since);
        y.add(value);
        xy.add(since * value);
        xx.add(since * since);
    }

    let n = count(window.values.len());
    let [x, y, xy, xx] = sums.map(|sum| sum.value());
    let slope = (xy - x * y / n) / (xx - x * x / n);
    Some(FittedLine { slope_per_second: slope, value_at_origin: y / n - slope * x / n })
}

/// Double exponential smoothing: a level and a trend, each an exponential average.
fn holt_winters(window: &SampleWindow<'_>) -> Option<f64> {
    let SampleWindow { values, parameters: [level_weight, trend_weight], .. } = *window;
    let [first, second, ..] = values else { return None };
    let (mut level_before, mut level, mut trend) = (0.0, *first, second - first);

    for (index, &value) in values.iter().enumerate().skip(1) {
        // The first round has no earlier level yet, and uses the difference of the first two samples.
        if 1 < index {
            trend = trend_weight * (level - level_before) + (1.0 - trend_weight) * trend;
        }
        level_before = level;
        level = level_weight * value + (1.0 - level_weight) * (level + trend);
    }
    Some(level)
}

fn check_smoothing_factor(factor: f64) -> Result<(), QueryError> {
    if 0.0 < factor && factor < 1.0 {
        return Ok(());
    }
    Err(QueryError::Execution(format!(
        "invalid smoothing or trend factor. Expected: 0 < factor < 1, got: {factor}"
    )))
}

fn quantile_over_time(window: &SampleWindow<'_>) -> Option<f64> {
    // The values are sorted in a copy, because the next window needs them in order of time.
    let [phi, _] = window.parameters;
    Some(quantile(phi, &mut window.values.to_vec()))
}

fn last(window: &SampleWindow<'_>) -> Option<f64> {
    window.values.last().copied()
}

fn last_time_of(window: &SampleWindow<'_>, value: f64) -> Option<f64> {
    let index = window.values.iter().rposition(|it| !differ(*it, value))?;
    window.times.get(index).copied().map(seconds)
}

fn median_deviation(window: &SampleWindow<'_>) -> Option<f64> {
    let mut values = window.values.to_vec();
    let median = quantile(0.5, &mut values);
    values.iter_mut().for_each(|value| *value = (*value - median).abs());
    Some(quantile(0.5, &mut values))
}

fn rate_of_rows(rows: &RollupWindow<'_>) -> Option<f64> {
    rate_of_change(&rows.change(Counter)?, &rows.frame)
}

fn covered_rate_of_rows(rows: &RollupWindow<'_>) -> Option<f64> {
    let ChangeSummary { first, last, lost_in_resets, .. } = rows.change(Counter)?;
    Some((last.value - first.value + lost_in_resets) / seconds(last.at_ms - first.at_ms))
}

fn change_of_rows(rows: &RollupWindow<'_>, kind: MetricKind) -> Option<f64> {
    extrapolated(&rows.change(kind)?, &rows.frame, kind)
}

fn prediction_of_rows(rows: &RollupWindow<'_>) -> Option<f64> {
    predict_from_moments(&rows.moments()?, &rows.frame)
}

fn smoothing_of_rows(rows: &RollupWindow<'_>) -> Option<f64> {
    rows.over_last_values(holt_winters)
}

fn changes(values: &[f64]) -> f64 {
    count(pairs(values).filter(|&(before, after)| differ(before, after)).count())
}

fn resets(values: &[f64]) -> f64 {
    count(pairs(values).filter(|(before, after)| after < before).count())
}

/// Returns each value together with the next one.
fn pairs(values: &[f64]) -> impl Iterator<Item = (f64, f64)> {
    values.iter().copied().zip(values.iter().copied().skip(1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deadline::{Deadline, WorkMeter};
    use crate::step_values::is_absent;
    use crate::value::StepGrid;
    use crate::windows::{LeafTiming, WindowBounds};

    fn named(name: &str) -> RangeFunction {
        RangeFunction::named(name).unwrap()
    }

    fn check(function: RangeFunction, samples: &[(i64, f64)], wanted: Option<f64>) {
        let times: Vec<i64> = samples.iter().map(|sample| sample.0 * 1000).collect();
        let values: Vec<f64> = samples.iter().map(|sample| sample.1).collect();
        let steps = StepGrid::once(60_000);
        let timing = LeafTiming {
            steps,
            at_ms: None,
            offset_ms: 0,
            lookback_ms: None,
            version: PromQlVersion::V2,
            may_share_sums: false,
        };
        let bounds = &mut WindowBounds::default();
        bounds.find(&times, timing, 60_000);
        let mut windows = SeriesWindows {
            times: &times,
            values: &values,
            timing,
            range_ms: 60_000,
            parameters: &[vec![0.5], vec![0.5]],
            meter: &WorkMeter::new(Deadline::never(), 10),
            bounds,
        };
        let got =
            Some((function.compute)(&mut windows).unwrap()[0]).filter(|value| !is_absent(*value));
        let close = match (got, wanted) {
            (Some(a), Some(b)) => (a - b).abs() <= 1e-12 * b.abs() || a.is_nan() && b.is_nan(),
            (a, b) => a == b,
        };
        assert!(close, "{} of {samples:?}: {got:?}, not {wanted:?}", function.name);
    }

    #[test]
    fn functions_of_one_window() {
        let counter = [(0, 0.0), (15, 15.0), (30, 30.0), (45, 5.0), (60, 20.0)];
        check(named("increase"), &counter, Some(50.0));
        check(named("rate"), &counter, Some(50.0 / 60.0));
        check(named("rate").for_charts(), &counter, Some(50.0 / 60.0));
        check(named("rate").for_charts(), &[(50, 7.0), (55, 17.0), (60, 27.0)], Some(2.0));
        check(named("delta"), &counter, Some(20.0));
        check(named("irate"), &counter, Some(1.0));
        check(named("idelta"), &counter, Some(15.0));
        check(named("resets"), &counter, Some(1.0));
        check(named("changes"), &counter, Some(4.0));
        // 10 s to the start are under 1.1 distances of 20 s; 10 s to the end likewise.
        check(named("delta"), &[(10, 1.0), (30, 2.0), (50, 3.0)], Some(3.0));
        // 25 s to the start are over 1.1 distances of 5 s: half a distance.
        check(named("delta"), &[(25, 1.0), (30, 2.0), (35, 3.0)], Some(3.0));
        // 15 s are 1.5 distances of 10 s: half a distance at both ends.
        check(named("delta"), &[(15, 1.0), (25, 2.0), (35, 3.0), (45, 4.0)], Some(4.0));
        // A counter from 1 was 0 a third of the way back.
        check(named("increase"), &[(10, 0.0), (30, 2.0), (50, 4.0)], Some(5.0));
        for single in [
            named("rate"),
            named("rate").for_charts(),
            named("irate"),
            named("delta"),
            named("deriv"),
            named("predict_linear"),
            named("holt_winters"),
        ] {
            check(single, &[(5, 1.0)], None);
        }
        check(named("deriv"), &[(0, 1.0), (10, 21.0)], Some(2.0));
        check(named("predict_linear"), &[(40, 1.0), (50, 21.0)], Some(42.0));
        check(named("avg_over_time"), &[(1, 1.0), (2, 4.0)], Some(2.5));
        check(named("quantile_over_time"), &[(1, 4.0), (2, 1.0)], Some(2.5));
        check(named("stdvar_over_time"), &[(1, 4.0), (2, 2.0)], Some(1.0));
        check(named("min_over_time"), &[(1, f64::NAN), (2, 2.0)], Some(2.0));
        check(named("max_over_time"), &[(1, f64::NAN)], Some(f64::NAN));
        check(named("avg_over_time"), &[(1, f64::MAX), (2, f64::MAX)], Some(f64::MAX));
        check(named("count_over_time"), &[], None);
    }
}
