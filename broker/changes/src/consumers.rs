//! Ranks a process or service by how much more it uses, since that is what people look for behind a busy host.
//!
//! Such a series exists only while it is among the busiest. So its absence counts as 0, and is no news by itself.

use super::grid::ComparisonGrid;
use super::score::{LevelShift, level_shift};
use super::signal::GridSignal;

/// Returns the rise of a consumer's metric that a host notices, or `None` for any other metric.
pub(super) fn large_rise(metric: &str) -> Option<f64> {
    let resource = metric.strip_prefix(SERVICE).or_else(|| metric.strip_prefix(PROCESS))?;
    match resource {
        "cpu_seconds_total" => Some(0.25),
        "read_bytes_total" | "written_bytes_total" => Some(5.0 * MIB),
        "resident_bytes" => Some(256.0 * MIB),
        _ => None,
    }
}

/// Puts a 0 before the first sample of a counter that begins after `earliest`. That sample is what it has just used.
pub(super) fn count_from_zero(
    metric: &str,
    samples: &mut [f64],
    earliest: usize,
    grid: ComparisonGrid,
) {
    if !metric.starts_with(SERVICE) || !metric.ends_with("_total") {
        return;
    }
    let interval_steps = usize::try_from(SERVICE_INTERVAL_MS / grid.step_ms).unwrap_or(0).max(1);
    let first = samples.iter().position(|sample| !sample.is_nan());
    let before = first.and_then(|first| first.checked_sub(interval_steps));
    if let Some(before) = before.filter(|before| *before > earliest + interval_steps) {
        samples[before] = 0.0;
    }
}

/// Scores a rise of at least `large` above all other changes, and the larger the higher.
pub(super) fn score_rise(
    signal: &GridSignal,
    large: f64,
    host_start: usize,
    grid: ComparisonGrid,
) -> Option<LevelShift> {
    let mut values = signal.values.clone();
    values[host_start..].iter_mut().filter(|value| value.is_nan()).for_each(|value| *value = 0.0);
    let shift = level_shift(&values, grid, large / 10.0)?;

    let rise = shift.during - shift.before;
    (rise >= large).then(|| LevelShift { score: 1.0 - 0.01 * large / rise, ..shift })
}

const SERVICE: &str = "strobe_service_";
const PROCESS: &str = "strobe_process_";
const SERVICE_INTERVAL_MS: i64 = 30_000;
const MIB: f64 = 1024.0 * 1024.0;
