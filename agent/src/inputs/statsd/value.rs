//! The aggregate of one StatsD metric, and the series that it is reported as.
//!
//! | type | series |
//! |---|---|
//! | `c` | a counter, the sum since the start, each value divided by its rate; negative values go to `_decrements` |
//! | `g` | a gauge; `+1` and `-1` change it |
//! | `ms`, `h`, `d` | a summary: `_count`, `_sum` since the start, quantiles of this interval; `ms` in seconds |
//! | `s` | a gauge: how many different values this interval had |

use super::line::{StatsdKind, StatsdLine};
use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use strobe_formats::prometheus_text::SeriesName;
use strobe_wire::random::SeededRandom;
use strobe_wire::schema::Labels;

#[derive(Debug)]
pub(super) enum StatsdValue {
    Counter(f64),
    Gauge(f64),
    /// The hashes of the members; of a large set only the smallest.
    Set(BTreeSet<u64>),
    Timer(Box<StatsdTimer>),
}

#[derive(Debug, Default)]
pub(super) struct StatsdTimer {
    count: f64,
    sum: f64,
    /// The values of this interval, or a uniform sample of [`VALUES_MAX`] of them.
    values: Vec<f64>,
    seen: u64,
}

/// One of the series of a metric.
#[derive(Clone, Copy, Debug)]
pub(super) enum StatsdOutput {
    Plain,
    Quantile { percent: u8 },
    Count,
    Sum,
}

/// The randomness that all aggregates share.
#[derive(Debug)]
pub(super) struct StatsdRandom {
    pub(super) hasher: RandomState,
    /// The state of the generator for reservoir sampling.
    rng: SeededRandom,
}

impl StatsdRandom {
    pub(super) fn new() -> Self {
        Self { hasher: RandomState::new(), rng: SeededRandom::from_state(0x9e37_79b9_7f4a_7c15) }
    }
}

impl StatsdValue {
    pub(super) fn new(kind: StatsdKind) -> Self {
        match kind {
            StatsdKind::Counter => Self::Counter(0.0),
            StatsdKind::Gauge => Self::Gauge(0.0),
            StatsdKind::Set => Self::Set(BTreeSet::new()),
            StatsdKind::Timer | StatsdKind::Histogram => Self::Timer(Box::default()),
        }
    }

    /// Adds the values of a line of this type. Returns their number.
    pub(super) fn add(&mut self, line: &StatsdLine<'_>, random: &mut StatsdRandom) -> u64 {
        let number = |text: &str| text.parse::<f64>().expect("`parse_line` has checked it");
        match self {
            // The client sent only the fraction `rate` of its increments.
            Self::Counter(sum) => *sum += number(line.values).abs() / line.rate,
            // In StatsD a sign always means a change, never a negative value.
            Self::Gauge(now) if line.values.starts_with(['+', '-']) => *now += number(line.values),
            Self::Gauge(now) => *now = number(line.values),
            Self::Set(hashes) => {
                hashes.insert(random.hasher.hash_one(line.values));
                if hashes.len() > SET_EXACT_MAX + 1 {
                    hashes.pop_last();
                }
            }
            Self::Timer(timer) => {
                // Timers arrive in ms, and Prometheus's unit is the second. Histograms have no known unit.
                let divisor = if line.kind == StatsdKind::Timer { 1000.0 } else { 1.0 };
                let before = timer.seen;
                for text in line.values.split(':') {
                    timer.observe(number(text) / divisor, line.rate, &mut random.rng);
                }
                return timer.seen - before;
            }
        }
        1
    }

    /// Returns the series that it is reported as.
    pub(super) fn outputs(&self) -> &'static [StatsdOutput] {
        if matches!(self, Self::Timer(_)) { &SUMMARY } else { &[StatsdOutput::Plain] }
    }

    /// Returns whether the series `output` is a sum that starts at 0.
    pub(super) fn is_cumulative(&self, output: StatsdOutput) -> bool {
        matches!(self, Self::Counter(_))
            || matches!(output, StatsdOutput::Count | StatsdOutput::Sum)
    }

    /// Calls `each` with every series that has a value, and resets what is per interval.
    pub(super) fn flush(&mut self, mut each: impl FnMut(StatsdOutput, f64)) {
        match self {
            Self::Counter(value) | Self::Gauge(value) => each(StatsdOutput::Plain, *value),
            Self::Set(hashes) => each(StatsdOutput::Plain, members(&std::mem::take(hashes))),
            Self::Timer(timer) => {
                let mut values = std::mem::take(&mut timer.values);
                values.sort_unstable_by(f64::total_cmp);
                timer.seen = 0;

                for output in SUMMARY {
                    let value = match output {
                        // Nearest rank. An interval without values has no quantiles.
                        StatsdOutput::Quantile { percent } => {
                            let rank = (values.len() * usize::from(percent)).div_ceil(100);
                            values.get(rank.saturating_sub(1)).copied()
                        }
                        StatsdOutput::Count => Some(timer.count),
                        StatsdOutput::Sum => Some(timer.sum),
                        StatsdOutput::Plain => None,
                    };
                    if let Some(value) = value {
                        each(output, value);
                    }
                }
            }
        }
    }
}

impl StatsdOutput {
    /// Returns the name and labels of this series of `metric`.
    pub(super) fn of(self, metric: &SeriesName) -> SeriesName {
        let mut name = metric.name.clone();
        let mut pairs = metric.labels.0.clone();
        match self {
            Self::Plain => {}
            Self::Quantile { percent } => {
                pairs.push(("quantile".to_owned(), (f64::from(percent) / 100.0).to_string()));
            }
            Self::Count => name.push_str("_count"),
            Self::Sum => name.push_str("_sum"),
        }
        SeriesName { name, labels: Labels::new(pairs) }
    }
}

impl StatsdTimer {
    fn observe(&mut self, value: f64, rate: f64, rng: &mut SeededRandom) {
        self.count += 1.0 / rate;
        self.sum += value / rate;
        self.seen += 1;
        if self.values.len() < VALUES_MAX {
            self.values.push(value);
            return;
        }

        // Reservoir sampling: every value so far has the same chance of being kept.
        let place = usize::try_from(rng.bits() % self.seen).unwrap_or(usize::MAX);
        if let Some(kept) = self.values.get_mut(place) {
            *kept = value;
        }
    }
}

/// Returns the size of a set. That of a large one is estimated from how closely its smallest hashes lie
/// together (the estimator of the k minimum values, with a standard error of 1.6 %).
#[expect(
    clippy::cast_precision_loss,
    reason = "the count is small, and the hash need not be exact"
)]
fn members(hashes: &BTreeSet<u64>) -> f64 {
    let count = hashes.len() as f64;
    match hashes.last().filter(|_| hashes.len() > SET_EXACT_MAX) {
        Some(largest) => ((count - 1.0) * u64::MAX as f64 / *largest as f64).round().max(count),
        None => count,
    }
}

const SUMMARY: [StatsdOutput; 5] = [
    StatsdOutput::Quantile { percent: 50 },
    StatsdOutput::Quantile { percent: 90 },
    StatsdOutput::Quantile { percent: 99 },
    StatsdOutput::Count,
    StatsdOutput::Sum,
];
/// Values kept per timer and interval. The 99th percentile is then right to within one percent of rank.
const VALUES_MAX: usize = 1_024;
const SET_EXACT_MAX: usize = 4_096;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timer_keeps_a_fair_choice() {
        let (mut timer, mut rng) =
            (StatsdTimer::default(), SeededRandom::from_state(88_172_645_463_325_252));
        for value in 0..100_000_u32 {
            timer.observe(f64::from(value), 1.0, &mut rng);
        }
        let mean = timer.values.iter().sum::<f64>() / f64::from(1024_u32);
        assert_eq!(
            (timer.values.len(), timer.count.to_bits()),
            (VALUES_MAX, 100_000_f64.to_bits())
        );
        assert!((45_000.0..55_000.0).contains(&mean), "{mean}");
    }
}
