//! Notices that two processes write to one series, by the start times of their points.
//!
//! While one process after another writes a series, each starts after the last point of the one before. Processes that
//! run together are then told apart by their start times, in [`PROCESS_LABEL`].

use super::points::KINDS;
use crate::log_push::PushError;
use crate::log_push::otlp::message::OtlpMessage;
use std::sync::Mutex;
use strobe_wire::sync::lock;

/// The times of one point of a sender without `service.instance.id`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct PointStart {
    /// A hash of its labels and its process' name. The lowest bit is set for a gauge.
    pub series: u64,
    pub start_ns: u64,
    pub time_ns: u64,
}

/// The newest point of many series. Its size is fixed, so a series may displace another.
#[derive(Debug)]
pub struct LastStarts(Mutex<Vec<PointStart>>);

impl LastStarts {
    /// Takes 24 bytes for each series.
    #[must_use]
    pub fn new(series_max: usize) -> Self {
        Self(Mutex::new(vec![PointStart::default(); series_max.max(1)]))
    }

    /// Remembers a point. If it shows that two processes write its series, returns when the second one started.
    pub fn note(&self, point: PointStart) -> Option<u64> {
        let mut slots = lock(&self.0);
        let index = usize::try_from(point.series >> 32).unwrap_or(0) % slots.len();
        let slot = slots.get_mut(index)?;
        let last = *slot;
        if last.series != point.series || last.time_ns <= point.time_ns {
            *slot = point;
        }
        if last.series != point.series || last.start_ns == point.start_ns {
            return None;
        }

        let (older, newer) =
            if last.start_ns < point.start_ns { (last, point) } else { (point, last) };

        // A gauge may have a start that moves with its time, so only a start that goes back shows a second process.
        let is_gauge = point.series & 1 == 1;
        let overlaps =
            older.time_ns >= newer.time_ns || !is_gauge && older.time_ns > newer.start_ns;
        overlaps.then_some(newer.start_ns)
    }
}

/// Returns the earliest start time of a resource's cumulative points.
pub(super) fn earliest_start_ns(resource: &OtlpMessage<'_>) -> Result<Option<u64>, PushError> {
    let mut earliest_ns = None;
    resource.each(2, "scopeMetrics", |scope| {
        scope.each(2, "metrics", |metric| {
            for kind in &KINDS {
                let data = metric.message(kind.number, kind.name)?;
                if kind.name == "gauge"
                    || data.integer(2, "aggregationTemporality").ok() != Some(CUMULATIVE)
                {
                    continue;
                }
                data.each(1, "dataPoints", |point| {
                    let start_ns = point.integer(2, "startTimeUnixNano").ok().filter(|ns| *ns > 0);
                    earliest_ns = earliest_ns.into_iter().chain(start_ns).min();
                    Ok(())
                })?;
            }
            Ok(())
        })
    })?;
    Ok(earliest_ns)
}

/// Has the start time of a process, in milliseconds.
pub(super) const PROCESS_LABEL: &str = "strobe_process";
pub(super) const CUMULATIVE: u64 = 2;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_points_of_processes_that_run_together_are_reported() {
        for (course, points, wanted) in [
            ("one process", &[(1, 10), (1, 20), (1, 20), (1, 15)][..], None),
            ("a restart", &[(1, 10), (12, 20), (12, 30)], None),
            ("a repeated request after a restart", &[(1, 10), (12, 20), (1, 10)], None),
            ("a start before the other's last export", &[(1, 10), (5, 20)], Some(5)),
            ("a start at each point", &[(1, 10), (10, 20), (20, 30)], None),
            ("the older exports again", &[(1, 10), (2, 11), (1, 20)], Some(2)),
            ("the newer arrives late", &[(1, 20), (2, 11)], Some(2)),
            ("both export at one time", &[(1, 10), (2, 10)], Some(2)),
        ] {
            let table = LastStarts::new(4);
            let mut points = points.iter().map(|&(start_ns, time_ns)| PointStart {
                series: 6,
                start_ns,
                time_ns,
            });
            assert_eq!(points.find_map(|point| table.note(point)), wanted, "{course}");
        }
    }
}
