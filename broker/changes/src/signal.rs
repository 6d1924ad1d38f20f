//! Turns the last sample of each step into what is compared: a counter's rate, or a gauge's value.
//!
//! Remote-write carries no types, so counters are recognised by their names and by how they move.

use super::grid::ComparisonGrid;

/// One series on the grid.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct GridSignal {
    /// One for each point, and NaN where there is no data.
    pub(super) values: Vec<f64>,
    pub(super) is_rate: bool,
    /// The usual number of steps from one sample to the next.
    pub(super) interval_steps: usize,
}

impl GridSignal {
    /// `samples` has a value for each point, and NaN for a step without a sample.
    pub(super) fn of(metric: &str, samples: &[f64], grid: ComparisonGrid) -> Self {
        let present = Vec::from_iter((0..samples.len()).filter(|at| samples[*at].is_finite()));
        let mut gaps = Vec::from_iter(present.windows(2).map(|pair| pair[1] - pair[0]));
        gaps.sort_unstable();
        let interval_steps = gaps.get(gaps.len() / 2).copied().unwrap_or(1);

        let is_rate = is_counter(metric, &Vec::from_iter(present.iter().map(|at| samples[*at])));
        let mut values = vec![f64::NAN; samples.len()];
        if !is_rate {
            present.iter().for_each(|at| values[*at] = samples[*at]);
        }

        // A series that is sampled less often than once a step is filled in. An outage stays a gap.
        let pairs = present.windows(2).filter(|pair| pair[1] - pair[0] <= 3 * interval_steps);
        for pair in pairs {
            let [from, to] = [pair[0], pair[1]];
            let increase = samples[to] - samples[from];
            if !is_rate {
                values[from..to].fill(samples[from]);
            } else if increase >= 0.0 {
                // What a counter gained before it was reset is unknown, so that step stays a gap.
                values[from + 1..=to].fill(increase / ((to - from) as f64 * grid.step_s()));
            }
        }
        Self { values, is_rate, interval_steps }
    }
}

/// Returns the size below which a change of this metric is of no interest, however steady the metric was.
pub(super) fn negligible_change(metric: &str, is_rate: bool) -> f64 {
    let has_unit = |unit| metric.split('_').any(|word| word == unit);
    match is_rate {
        _ if has_unit("bytes") => 4096.0,
        // One per cent of the time.
        true if has_unit("seconds") => 0.01,
        false if has_unit("ratio") => 0.01,
        false if has_unit("seconds") => 0.001,
        _ => 0.0,
    }
}

fn is_counter(metric: &str, samples: &[f64]) -> bool {
    let rise_count = samples.windows(2).filter(|pair| pair[1] > pair[0]).count();
    let fall_count = samples.windows(2).filter(|pair| pair[1] < pair[0]).count();

    // Some gauges have these names too, but they fall more often than a program restarts.
    if ["_total", "_count", "_sum"].iter().any(|suffix| metric.ends_with(suffix)) {
        return fall_count <= 1 + rise_count / 10;
    }

    // Whatever only rises is best judged by its speed: a counter without a suffix, a clock, a filling disk.
    fall_count == 0 && rise_count >= RISES_MIN
}

/// With fewer rises, a series is a gauge that went up.
const RISES_MIN: usize = 5;
