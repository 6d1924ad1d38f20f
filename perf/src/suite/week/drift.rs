//! What is read of the broker each hour, and when the difference between two days counts as drift.

use crate::broker::{BrokerProcess, bytes_of};
use crate::process;
use crate::report::median;
use crate::suite::alerts::figures::SystemFigures;
use hdrhistogram::Histogram;
use std::fs;
use std::io;
use std::path::Path;

/// One value for each of [`FIGURES`].
pub(super) struct HourReading([f64; FIGURES.len()]);

/// A figure has drifted if it has grown by `factor`, and by `slack` on top of that.
struct WatchedFigure {
    key: &'static str,
    what: &'static str,
    factor: f64,
    slack: f64,
}

impl HourReading {
    pub(super) fn take(
        broker: &BrokerProcess,
        archive: &Path,
        ack_us: &Histogram<u64>,
        query_ms: [f64; 3],
    ) -> io::Result<Self> {
        let pid = broker.pid();
        let ack_ms = |share: f64| ack_us.value_at_quantile(share) as f64 / 1000.0;
        let [fleet_ms, host_ms, labels_ms] = query_ms;

        Ok(Self([
            process::anonymous_kib(pid).ok_or(io::ErrorKind::NotFound)? as f64 / 1024.0,
            count_files(&broker.dir) as f64,
            bytes_of(&broker.dir) as f64 / 1_048_576.0,
            bytes_of(archive) as f64 / 1_048_576.0,
            fs::read_dir(format!("/proc/{pid}/fd"))?.count() as f64,
            process::threads(pid).unwrap_or(0) as f64,
            ack_ms(0.5),
            ack_ms(0.99),
            fleet_ms,
            host_ms,
            labels_ms,
        ]))
    }
}

/// Returns the median of each figure, so that the hours with a fault do not count.
pub(super) fn day_figures(day: &'static str, hours: &[HourReading]) -> SystemFigures {
    let mut figures = SystemFigures::new(day);
    for (index, figure) in FIGURES.iter().enumerate() {
        let values: Vec<f64> = hours.iter().map(|hour| hour.0[index]).collect();
        figures.add(figure.key, figure.what, median(&values).unwrap_or(f64::NAN));
    }
    figures
}

/// Returns a sentence for each figure that has drifted.
pub(super) fn find_drift(settled: &SystemFigures, last: &SystemFigures) -> Vec<String> {
    let drift = |WatchedFigure { key, what, factor, slack }: &WatchedFigure| {
        let (before, after) = (settled.value(key)?, last.value(key)?);
        (before * factor + slack < after).then(|| format!("{what}: from {before:.1} to {after:.1}"))
    };
    FIGURES.iter().filter_map(drift).collect()
}

fn count_files(dir: &Path) -> usize {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries.map(|entry| if entry.path().is_dir() { count_files(&entry.path()) } else { 1 }).sum()
}

const fn size(key: &'static str, what: &'static str, slack: f64) -> WatchedFigure {
    WatchedFigure { key, what, factor: 1.03, slack }
}

/// Times depend on what else the machine does, so they have more room than sizes.
const fn time(key: &'static str, what: &'static str, slack: f64) -> WatchedFigure {
    WatchedFigure { key, what, factor: 1.5, slack }
}

const FIGURES: [WatchedFigure; 11] = [
    size("memory_mib", "anonymous memory, MiB", 1.0),
    size("files", "files", 2.0),
    size("disk_mib", "disk, MiB", 1.0),
    size("archive_mib", "archive, MiB", 1.0),
    size("descriptors", "open descriptors", 2.0),
    // The thread that answered the last query may not have ended yet.
    size("threads", "threads", 1.0),
    time("ack_ms_p50", "sent → acknowledged p50, ms", 1.0),
    time("ack_ms_p99", "sent → acknowledged p99, ms", 10.0),
    time("fleet_query_ms", "an hour of all hosts, ms", 1.0),
    time("host_query_ms", "two days of one host, ms", 1.0),
    time("labels_ms", "the names of all pods, ms", 1.0),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_is_drift_and_one_bad_hour_is_not() {
        let usual = [50.0, 80.0, 40.0, 40.0, 60.0, 30.0, 10.0, 20.0, 5.0, 5.0, 5.0];
        let day = |memory_mib: f64, worst_factor: f64| {
            let mut hours = [usual; 3].map(HourReading);
            hours.iter_mut().for_each(|hour| hour.0[0] = memory_mib);
            hours[1].0.iter_mut().for_each(|value| *value *= worst_factor);
            day_figures("day", &hours)
        };

        assert_eq!(find_drift(&day(50.0, 1.0), &day(52.0, 100.0)), [""; 0]);
        assert_eq!(
            find_drift(&day(50.0, 1.0), &day(53.0, 1.0)),
            ["anonymous memory, MiB: from 50.0 to 53.0"]
        );
    }
}
