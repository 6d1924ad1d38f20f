//! Statistics of the recorder's samples since the last tick: minimum, maximum, mean, 99th percentile and
//! worst 100 ms, for CPU, run queue, disks and links.
//!
//! A rate needs two consecutive values of which the later is not smaller. A metric without any sample has
//! no statistics.
#![deny(clippy::indexing_slicing)]

use super::samples::{BUSY, BYTES_IN, BYTES_OUT, DISK_BUSY, HotSampler, MODES, RUNNING};
use crate::collectors::column;
use std::time::Duration;
use strobe_wire::schema::{Column, ColumnKind};

/// The samples of the last second.
#[derive(Debug, Default)]
pub(super) struct SecondStats {
    metrics: Vec<RecordedMetric>,
    before: Vec<Option<u64>>,
    before_ns: u64,
    seconds: Vec<f64>,
    /// A buffer for sorting, kept to avoid allocation.
    sorted: Vec<f64>,
}

#[derive(Debug)]
struct RecordedMetric {
    /// The index of its value in [`HotSampler::values`].
    value_index: usize,
    derivation: MetricDerivation,
    name: &'static str,
    device: Option<String>,
    /// One value per sample, NaN where it is unknown.
    samples: Vec<f64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum MetricDerivation {
    /// Busy ticks as a share of all ticks.
    Cpu,
    Gauge,
    /// The increase per second.
    Rate,
    /// The increase of a counter of ms, as a share of the elapsed time.
    Busy,
}

impl SecondStats {
    /// Sets up the metrics for the current columns of `hot`.
    pub(super) fn set_columns(&mut self, hot: &HotSampler) {
        let metric = |(value_index, derivation, name, device)| {
            let samples = Vec::with_capacity(SAMPLES_MAX);
            RecordedMetric { value_index, derivation, name, device, samples }
        };

        let mut all = vec![
            (0, MetricDerivation::Cpu, "strobe_cpu_busy_ratio", None),
            (RUNNING, MetricDerivation::Gauge, "strobe_run_queue_length", None),
        ];
        for (name, at) in hot.disks() {
            let of = |value_index, derivation, metric| {
                (at + value_index, derivation, metric, Some(name.clone()))
            };
            all.push(of(DISK_BUSY, MetricDerivation::Busy, "strobe_disk_busy_ratio"));
            all.push(of(BYTES_IN, MetricDerivation::Rate, "strobe_disk_read_bytes_per_second"));
            all.push(of(BYTES_OUT, MetricDerivation::Rate, "strobe_disk_written_bytes_per_second"));
        }
        for (name, at) in hot.links() {
            let of = |value_index, metric| {
                (at + value_index, MetricDerivation::Rate, metric, Some(name.clone()))
            };
            all.push(of(BYTES_IN, "strobe_network_receive_bytes_per_second"));
            all.push(of(BYTES_OUT, "strobe_network_transmit_bytes_per_second"));
        }

        // Reserve everything now, so that adding a sample never allocates.
        self.metrics = all.into_iter().map(metric).collect();
        self.before.clear();
        self.before.reserve(hot.values().len());
        self.seconds = Vec::with_capacity(SAMPLES_MAX);
        self.sorted = Vec::with_capacity(SAMPLES_MAX);
    }

    pub(super) fn columns(&self) -> Vec<Column> {
        let columns = self.metrics.iter().flat_map(|metric| {
            STATISTICS.map(|statistic| {
                let scale = if metric.derivation == MetricDerivation::Rate { 0 } else { 4 };
                let mut labels = vec![("stat", statistic)];
                labels.extend(metric.device.as_deref().map(|device| ("device", device)));
                column(metric.name, &labels, ColumnKind::Gauge { scale })
            })
        });
        columns.collect()
    }

    /// Returns the number of samples since the last [`Self::take`].
    pub(super) fn samples(&self) -> usize {
        self.seconds.len()
    }

    /// Adds a sample.
    pub(super) fn add(&mut self, now_ns: u64, values: &[Option<u64>]) {
        let passed = Duration::from_nanos(now_ns.saturating_sub(self.before_ns)).as_secs_f64();

        // The first sample after a change of columns has nothing to be compared with.
        if self.before.len() == values.len() && 0.0 < passed {
            if self.seconds.len() == SAMPLES_MAX {
                // The agent ticks too seldom to take them all, so drop the older half.
                self.drop_oldest(SAMPLES_MAX / 2);
            }
            self.seconds.push(passed);
            for metric in &mut self.metrics {
                let known =
                    metric.derivation.value(metric.value_index, &self.before, values, passed);
                metric.samples.push(known.unwrap_or(f64::NAN));
            }
        }

        self.before.clear();
        self.before.extend_from_slice(values);
        self.before_ns = now_ns;
    }

    /// Passes the [`STATISTICS`] of each metric to `put`, as column index and raw value, and starts over.
    pub(super) fn take(&mut self, mut put: impl FnMut(usize, Option<u64>)) {
        for (index, metric) in self.metrics.iter().enumerate() {
            // This matches the scale of the column: whole numbers for rates, four decimals otherwise.
            let unit = if metric.derivation == MetricDerivation::Rate { 1.0 } else { 10_000.0 };
            let found = statistics(&metric.samples, &self.seconds, &mut self.sorted);
            for (at, value) in found.into_iter().enumerate() {
                put(index * STATISTICS.len() + at, value.map(|value| raw(value * unit)));
            }
        }
        self.drop_oldest(self.seconds.len());
    }

    fn drop_oldest(&mut self, samples: usize) {
        self.seconds.drain(..samples.min(self.seconds.len()));
        for metric in &mut self.metrics {
            metric.samples.drain(..samples.min(metric.samples.len()));
        }
    }
}

impl MetricDerivation {
    /// Derives the metric from two consecutive samples, if both have what it needs.
    fn value(
        self,
        value_index: usize,
        before: &[Option<u64>],
        now: &[Option<u64>],
        seconds: f64,
    ) -> Option<f64> {
        let now_at = |value_index: usize| now.get(value_index).copied().flatten();
        let grown = |value_index: usize| {
            now_at(value_index)?
                .checked_sub(before.get(value_index).copied().flatten()?)
                .map(as_f64)
        };

        match self {
            Self::Gauge => now_at(value_index).map(as_f64),
            Self::Rate => Some(grown(value_index)? / seconds),
            Self::Busy => Some((grown(value_index)? / 1000.0 / seconds).min(1.0)),
            Self::Cpu => {
                let busy: f64 = BUSY.into_iter().map(grown).sum::<Option<f64>>()?;
                let all: f64 = (0..MODES.len()).map(grown).sum::<Option<f64>>()?;

                // The kernel counts in ticks of 10 ms, so two samples may have none between them.
                (0.0 < all).then(|| busy / all)
            }
        }
    }
}

/// Returns minimum, maximum, mean, 99th percentile, and the mean of the worst 100 ms.
fn statistics(
    samples: &[f64],
    seconds: &[f64],
    sorted: &mut Vec<f64>,
) -> [Option<f64>; STATISTICS.len()] {
    sorted.clear();
    sorted.extend(samples.iter().copied().filter(|sample| !sample.is_nan()));
    sorted.sort_unstable_by(f64::total_cmp);
    let (Some(least), Some(most)) = (sorted.first().copied(), sorted.last().copied()) else {
        return [None; STATISTICS.len()];
    };

    // Nearest rank: the smallest value that 99 of 100 samples do not exceed.
    let rank = (sorted.len() * 99).div_ceil(100).saturating_sub(1);
    let high = sorted.get(rank).copied();

    // Means are weighted by duration, because the throttle varies the time between samples.
    let (mut overall, mut slot) = (WeightedMean::default(), WeightedMean::default());
    let (mut slot_s, mut worst) = (0.0, None);
    for (sample, seconds) in samples.iter().zip(seconds) {
        // An unknown sample takes up time in its slot, but has no weight in a mean.
        slot_s += seconds;
        if !sample.is_nan() {
            overall.add(*sample, *seconds);
            slot.add(*sample, *seconds);
        }

        if SLOT_S <= slot_s + SLOT_SLACK_S {
            worst = match (slot.mean(), worst) {
                (Some(a), Some(b)) => Some(f64::max(a, b)),
                (found, worst) => found.or(worst),
            };
            (slot, slot_s) = (WeightedMean::default(), 0.0);
        }
    }

    [Some(least), Some(most), overall.mean(), high, worst]
}

/// A mean in which each sample counts for as long as it lasted.
#[derive(Default)]
struct WeightedMean {
    sum: f64,
    seconds: f64,
}

impl WeightedMean {
    fn add(&mut self, sample: f64, seconds: f64) {
        self.sum += sample * seconds;
        self.seconds += seconds;
    }

    fn mean(&self) -> Option<f64> {
        (0.0 < self.seconds).then(|| self.sum / self.seconds)
    }
}

#[expect(clippy::cast_precision_loss, reason = "differences of a hundredth of a second are small")]
fn as_f64(raw: u64) -> f64 {
    raw as f64
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "never negative")]
fn raw(value: f64) -> u64 {
    value.round() as u64
}

pub(super) const STATISTICS: [&str; 5] = ["min", "max", "mean", "p99", "worst_100ms"];
/// The samples kept per metric, which cover at least two seconds.
const SAMPLES_MAX: usize = 256;
const SLOT_S: f64 = 0.1;
/// Timers are a little early or late.
const SLOT_SLACK_S: f64 = 0.005;

#[cfg(test)]
mod tests {
    use super::*;

    fn of(samples: &[f64]) -> [Option<f64>; 5] {
        statistics(samples, &vec![0.01; samples.len()], &mut Vec::new())
    }

    #[test]
    fn a_burst_of_100_ms_is_in_the_worst_slot_and_the_mean_is_right() {
        let mut samples = [0.1; 100];
        samples[30..40].fill(1.0);
        samples[77] = 0.0;
        let [least, most, mean, high, worst] = of(&samples).map(Option::unwrap);
        assert_eq!((least, most, high), (0.0, 1.0, 1.0));
        assert!((mean - 0.189).abs() < 1e-9, "{mean}");
        assert!((worst - 1.0).abs() < 1e-9, "{worst}");
    }

    #[test]
    fn what_is_not_known_is_absent() {
        assert_eq!(of(&[]), [None; 5]);
        assert_eq!(of(&[f64::NAN; 100]), [None; 5]);
        let mut samples = [f64::NAN; 100];
        samples[5] = 3.0;
        assert_eq!(of(&samples), [Some(3.0); 5]);
    }

    #[test]
    fn falls_and_absences_are_no_samples() {
        let value = |before, now| MetricDerivation::Rate.value(0, &[before], &[now], 0.01);
        assert_eq!(value(Some(10), Some(30)), Some(2000.0));
        assert_eq!(value(Some(30), Some(10)), None);
        assert_eq!((value(None, Some(1)), value(Some(1), None)), (None, None));
        // No CPU had two lines to compare.
        let ticks = [Some(5); 6];
        assert_eq!(MetricDerivation::Cpu.value(0, &ticks, &ticks, 0.01), None);
        let mut later = ticks;
        (later[0], later[5]) = (Some(6), Some(6));
        assert_eq!(MetricDerivation::Cpu.value(0, &ticks, &later, 0.01), Some(0.5));
    }
}
