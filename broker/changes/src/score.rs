//! Scores how much one series differs in the range from its baseline.
//!
//! The largest deviation in the range is divided by the largest of the same length and direction in the baseline. So
//! what also happened before (a periodic job, a burst, a drift) scores about nothing, whatever its distribution.
//! The score then falls if the change is small for the series' size, or lasts for only a part of the range.
//!
//! A single episode shortly before the range was probably an incident too, and is left out of the baseline.

use super::grid::ComparisonGrid;

/// How a series differs from its baseline.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct LevelShift {
    /// From 0 to 1.
    pub(super) score: f64,
    /// The median of the baseline.
    pub(super) before: f64,
    /// The level in the part of the range that differs most.
    pub(super) during: f64,
    /// Whether it stands out only because an earlier episode was left out.
    pub(super) is_repeated: bool,
}

/// The lowest and the highest level among windows of one length.
#[derive(Clone, Copy)]
struct LevelExtremes {
    lowest: f64,
    highest: f64,
}

/// Compares the range with the baseline. NaN is a gap. Returns `None` if nothing stands out or data is lacking.
pub(super) fn level_shift(
    values: &[f64],
    grid: ComparisonGrid,
    negligible: f64,
) -> Option<LevelShift> {
    let known = |part: &[f64]| Vec::from_iter(part.iter().copied().filter(|it| it.is_finite()));
    let mut baseline = known(values.get(..grid.baseline_count)?);
    let range = known(values.get(grid.baseline_count..)?);
    if baseline.len() < BASELINE_POINTS_MIN || range.is_empty() {
        return None;
    }

    // People often begin a selection after the change began.
    baseline.truncate(baseline.len() - lead_count(grid).min(baseline.len() / 4));
    let before = median(&baseline);

    // Many series are constant, and need no more work.
    if range.iter().all(|value| (value - before).abs() <= before.abs() * RESOLUTION) {
        return None;
    }

    let plain = compare(&baseline, &range, negligible);
    let repeated = without_episode(&baseline, &range, grid).and_then(|calm| {
        let shift = compare(&calm, &range, negligible)?;
        Some(LevelShift { score: shift.score * REPEATED_WEIGHT, is_repeated: true, ..shift })
    });
    let shifts = plain.into_iter().chain(repeated);
    shifts.filter(|shift| shift.score >= SCORE_MIN).max_by(|a, b| a.score.total_cmp(&b.score))
}

/// Returns the baseline without its one recent episode of deviations like those of the range, if it has just one.
fn without_episode(baseline: &[f64], range: &[f64], grid: ComparisonGrid) -> Option<Vec<f64>> {
    let usual = median(baseline);
    let largest = range.iter().map(|value| (value - usual).abs()).fold(0.0, f64::max);
    let is_affected = |index: &usize| (baseline[*index] - usual).abs() >= largest / 5.0;
    let affected = Vec::from_iter((0..baseline.len()).filter(is_affected));
    let [first, last] = [*affected.first()?, *affected.last()?];

    let is_one = affected.windows(2).all(|pair| pair[1] - pair[0] <= EPISODE_GAP_MAX);
    let is_recent = baseline.len() - first <= grid.recent_count();
    let calm = [&baseline[..first], &baseline[last + 1..]].concat();
    (is_one && is_recent && calm.len() >= BASELINE_POINTS_MIN.max(baseline.len() / 2))
        .then_some(calm)
}

/// Returns the best shift of values without gaps.
fn compare(baseline: &[f64], range: &[f64], negligible: f64) -> Option<LevelShift> {
    let before = median(baseline);
    let noise = median(&Vec::from_iter(baseline.iter().map(|value| (value - before).abs())));

    // Means of several lengths find changes of any duration. The median finds a lasting one in spite of bursts.
    let width = |parts: usize| range.len().div_ceil(parts).min(baseline.len() / 2);
    let means = [1, 2, 4, 8]
        .map(|parts| [baseline, range].map(|values| extreme_means(values, width(parts))));
    let medians = [baseline, range].map(|values| extreme_medians(values, width(1)));

    let extremes = means.into_iter().chain([medians]).flat_map(|[earlier, now]| {
        let rise = [earlier.highest, now.highest].map(|level| level.max(before));
        [rise, [earlier.lowest, now.lowest].map(|level| level.min(before))]
    });
    let shifts = extremes.filter_map(|[earlier, during]| {
        let deviation = during - before;
        let size = before.abs().max(during.abs());

        // The last two terms keep a constant series from scoring without bound.
        let usual = (earlier - before).abs().max(noise / 2.0);
        let ratio = deviation.abs() / (usual + negligible + size * RESOLUTION);
        if ratio.is_nan() || ratio < RATIO_MIN {
            return None;
        }

        let affected = range.iter().filter(|value| (**value - before) / deviation >= 1.0 / 3.0);
        let duration = affected.count() as f64 / range.len() as f64;
        let duration_weight = (duration / DURATION_FULL).min(1.0).sqrt() * (0.85 + 0.15 * duration);
        let relative_size = (deviation.abs() / size).min(1.0);
        let score = (1.0 - 1.0 / ratio) * relative_size.powf(0.12) * duration_weight;
        Some(LevelShift { score, before, during, is_repeated: false })
    });
    shifts.max_by(|a, b| a.score.total_cmp(&b.score))
}

/// Turns the zeros before `first` into a gap, if that leaves a baseline. Lines cannot be missed before their collection began.
pub(super) fn begin_counts_at(first: usize, values: &mut [f64], grid: ComparisonGrid) {
    // The first step may have a backlog, or only a part of its lines.
    if first > 0 && first + BASELINE_POINTS_MIN < grid.baseline_count {
        values[..=first].fill(f64::NAN);
    }
}

/// Returns how many points before the range may already belong to the change.
pub(super) fn lead_count(grid: ComparisonGrid) -> usize {
    grid.range_count.div_ceil(3)
}

/// Returns the median of the values that are no gaps, or NaN.
pub(super) fn median(values: &[f64]) -> f64 {
    let mut known = Vec::from_iter(values.iter().copied().filter(|value| value.is_finite()));
    match known.len() {
        0 => f64::NAN,
        count => *known.select_nth_unstable_by(count / 2, f64::total_cmp).1,
    }
}

fn extreme_means(values: &[f64], width: usize) -> LevelExtremes {
    let mut sum = values[..width - 1].iter().sum::<f64>();
    LevelExtremes::of(values.windows(width).map(|window| {
        let total = sum + window[width - 1];
        sum = total - window[0];
        total / width as f64
    }))
}

fn extreme_medians(values: &[f64], width: usize) -> LevelExtremes {
    LevelExtremes::of(values.windows(width).rev().step_by(width.div_ceil(3)).map(median))
}

impl LevelExtremes {
    fn of(levels: impl Iterator<Item = f64>) -> Self {
        levels.fold(Self { lowest: f64::INFINITY, highest: f64::NEG_INFINITY }, |all, level| Self {
            lowest: all.lowest.min(level),
            highest: all.highest.max(level),
        })
    }
}

pub(super) const BASELINE_POINTS_MIN: usize = 8;
/// The share of a series' size that counts as noise.
const RESOLUTION: f64 = 0.01;
/// A steady drift reaches 1.5.
const RATIO_MIN: f64 = 1.7;
/// People select a range with a margin, so a change that lasts for this share of it counts almost in full.
const DURATION_FULL: f64 = 0.2;
pub(super) const SCORE_MIN: f64 = 0.2;
const REPEATED_WEIGHT: f64 = 0.85;
/// Deviations that are at most this many steps apart are one episode.
const EPISODE_GAP_MAX: usize = 4;
