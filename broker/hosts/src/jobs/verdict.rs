//! Decides whether a job has run as it should.
//!
//! Only the agreed state counts, and no clock: a job is late once a leader has been listening beyond its deadline. So
//! every broker has the same verdict, and a restart changes none.

use crate::check_labels::CheckKey;
use std::collections::BTreeMap;
use strobe_broker_base::settings::job_spec::{JobSpec, ScheduleError};
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::job_runs::{self, FAILED, JobRecord, ListeningOutage, ListeningTimes};
use strobe_config::duration::format_ms;
use strobe_wire::utc;

/// A copy of what is agreed about all jobs.
#[derive(Debug, Default)]
pub(crate) struct JobStates {
    records: BTreeMap<CheckKey, JobRecord>,
    times: ListeningTimes,
}

#[derive(Debug, Default)]
pub(crate) struct JobVerdict {
    pub(crate) record: JobRecord,
    pub(crate) is_down: bool,
    /// Why it is down, or which run is not known.
    pub(crate) reason: Option<String>,
    pub(crate) due_ms: Option<i64>,
    /// When it is down unless it reports.
    pub(super) deadline_ms: Option<i64>,
}

/// The report that is awaited.
struct AwaitedRun {
    due_ms: i64,
    started_ms: Option<i64>,
    runs_missed_in_outages: u32,
}

impl JobStates {
    pub(crate) fn of(state: &AgreedState) -> Self {
        let records = job_runs::jobs(state)
            .into_iter()
            .map(|job| ([job.instance.clone(), job.check.clone()], job));
        Self { records: records.collect(), times: job_runs::listening_times(state) }
    }

    pub(crate) fn judge(&self, key: &CheckKey, spec: &JobSpec) -> JobVerdict {
        let unusable =
            |why: String| JobVerdict { is_down: true, reason: Some(why), ..JobVerdict::default() };
        match self.records.get(key) {
            Some(record) => {
                judge(record, spec, &self.times).unwrap_or_else(|why| unusable(why.to_string()))
            }
            None => unusable("it has no URL; remove it and add it again".to_owned()),
        }
    }
}

impl JobVerdict {
    /// Returns whether it has not run yet, and is not late.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.is_down && self.record.ended_ms == 0
    }
}

fn judge(
    record: &JobRecord,
    spec: &JobSpec,
    times: &ListeningTimes,
) -> Result<JobVerdict, ScheduleError> {
    let awaited = AwaitedRun::of(record, spec, times)?;
    let deadline_ms = awaited.deadline_ms(spec);
    let failure = match record.exit_code {
        FAILED => Some("its last run reported a failure".to_owned()),
        code @ 1.. => Some(format!("its last run ended with exit code {code}")),
        0 if times.until_ms <= deadline_ms => None,
        0 if awaited.started_ms.is_some() => Some(format!(
            "it started, but did not finish within its grace of {}",
            format_ms(spec.grace_ms())
        )),
        0 if record.ended_ms == 0 => Some("it has never run".to_owned()),
        0 => Some(format!("it did not run when it was due at {} UTC", utc::moment(awaited.due_ms))),
    };
    Ok(JobVerdict {
        record: record.clone(),
        is_down: failure.is_some(),
        due_ms: Some(awaited.due_ms),
        deadline_ms: failure.is_none().then_some(deadline_ms),
        reason: failure
            .or_else(|| (awaited.runs_missed_in_outages > 0).then(|| EXCUSED.to_owned())),
    })
}

impl AwaitedRun {
    fn of(
        record: &JobRecord,
        spec: &JobSpec,
        times: &ListeningTimes,
    ) -> Result<Self, ScheduleError> {
        let last_ms = record.ended_ms.max(record.armed_ms);
        let started_ms = (record.unfinished_ms != 0).then_some(record.unfinished_ms);
        let mut awaited =
            Self { due_ms: spec.schedule.next_ms(last_ms)?, started_ms, runs_missed_in_outages: 0 };

        // Without fixed times, a run may end as early as it may end late, and the first one at any time.
        let mut lead_ms = match spec.schedule.every_ms {
            Some(every_ms) if record.ended_ms < record.armed_ms => every_ms,
            Some(every_ms) => spec.grace_ms().min(every_ms / 2),
            None => 0,
        };
        for outage in outages_of(record, times) {
            let earliest_ms =
                (awaited.due_ms - lead_ms).min(awaited.started_ms.unwrap_or(i64::MAX));
            let may_hide_report =
                earliest_ms <= outage.end_ms && outage.start_ms <= awaited.deadline_ms(spec);
            // A job that has started since has shown that nothing was lost.
            let has_started_since = awaited.started_ms.is_some_and(|started_ms| {
                started_ms > outage.end_ms && started_ms <= awaited.deadline_ms(spec)
            });
            if may_hide_report && !has_started_since && awaited.runs_missed_in_outages < EXCUSES_MAX
            {
                awaited = Self {
                    due_ms: spec.schedule.next_ms(outage.end_ms)?,
                    started_ms: awaited.started_ms.filter(|&started_ms| started_ms > outage.end_ms),
                    runs_missed_in_outages: awaited.runs_missed_in_outages + 1,
                };
                // When the lost report came is not known, nor therefore when the next will.
                lead_ms = spec.schedule.every_ms.unwrap_or(0);
            }
        }
        Ok(awaited)
    }

    fn deadline_ms(&self, spec: &JobSpec) -> i64 {
        self.due_ms.min(self.started_ms.unwrap_or(i64::MAX)) + spec.grace_ms()
    }
}

/// Returns the times in which this job could not report, in order.
fn outages_of(record: &JobRecord, times: &ListeningTimes) -> Vec<ListeningOutage> {
    // Before its first report, it is not known which dashboard it uses.
    let own = times
        .dashboard_outages
        .iter()
        .filter(|outage| record.broker.is_none_or(|broker| broker == outage.broker));
    // A report during an outage has found another way.
    let heard_ms = record.ended_ms.max(record.armed_ms);
    let own = own.filter(|outage| heard_ms <= outage.start_ms).map(|outage| ListeningOutage {
        start_ms: outage.start_ms,
        end_ms: outage.end_ms.unwrap_or(i64::MAX).min(outage.start_ms + DASHBOARD_OUTAGE_MS_MAX),
    });

    // A broker's restart is in both lists, and must use up only one excuse.
    let mut all = Vec::from_iter(own.chain(times.outages.iter().copied()));
    all.sort_by_key(|outage| outage.start_ms);
    all.dedup_by(|later, earlier| {
        let is_same = later.start_ms <= earlier.end_ms + SAME_OUTAGE_MS;
        if is_same {
            earlier.end_ms = earlier.end_ms.max(later.end_ms);
        }
        is_same
    });
    all
}

/// A dashboard may be gone for good, and then its jobs are no longer watched unless they alert.
pub(super) const DASHBOARD_OUTAGE_MS_MAX: i64 = 3_600_000;
const SAME_OUTAGE_MS: i64 = 1_000;
const EXCUSED: &str = "a run is excused, because Strobe was down when it may have reported";
/// A broker that restarts every night must not hide a dead nightly job for good.
const EXCUSES_MAX: u32 = 3;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_broker_base::settings::check_spec::AnyCheck;
    use strobe_cluster::kinds::job_runs::DashboardOutage;

    const HOUR_MS: i64 = 3_600_000;

    /// The job last ran in hour 2. Returns the last hour in which it is not down.
    fn last_good_hour(schedule: &str, started: i64, outages: &[[i64; 2]]) -> i64 {
        let check: AnyCheck = format!("job:a {schedule} grace=2h").parse().unwrap();
        let record = JobRecord {
            ended_ms: 2 * HOUR_MS,
            unfinished_ms: started * HOUR_MS,
            ..JobRecord::default()
        };
        let outages = Vec::from_iter(outages.iter().map(|[start, end]| ListeningOutage {
            start_ms: start * HOUR_MS,
            end_ms: end * HOUR_MS,
        }));
        let is_up = |hour: &i64| {
            let times = ListeningTimes {
                until_ms: hour * HOUR_MS,
                outages: outages.clone(),
                ..ListeningTimes::default()
            };
            !judge(&record, check.job().unwrap(), &times).unwrap().is_down
        };
        (2..1000).take_while(is_up).last().unwrap()
    }

    #[test]
    fn only_its_own_dashboard_excuses_a_job_and_not_for_good() {
        let check: AnyCheck = "job:a every=1h grace=1m".parse().unwrap();
        let is_down = |broker, hour| {
            let record = JobRecord { ended_ms: 1, broker, ..JobRecord::default() };
            let outage =
                DashboardOutage { broker: 2, start_ms: HOUR_MS / 2, ..DashboardOutage::default() };
            let times = ListeningTimes {
                until_ms: hour * HOUR_MS,
                outages: Vec::new(),
                dashboard_outages: vec![outage],
            };
            judge(&record, check.job().unwrap(), &times).unwrap().is_down
        };
        assert!(is_down(Some(1), 2));
        assert!(!is_down(Some(2), 2));
        assert!(!is_down(None, 2));
        assert!(is_down(Some(2), 3));
    }

    #[test]
    fn only_an_outage_that_can_hide_a_report_excuses_a_run() {
        let nightly = "cron=0%202%20*%20*%20*";
        for schedule in [nightly, "every=1d"] {
            assert_eq!(last_good_hour(schedule, 0, &[]), 28);
            assert_eq!(last_good_hour(schedule, 0, &[[10, 12], [29, 60]]), 28);
            assert_eq!(last_good_hour(schedule, 5, &[]), 7);
            assert_eq!(last_good_hour(schedule, 27, &[[25, 26]]), 28);
            assert_eq!(last_good_hour(schedule, 50, &[[25, 27]]), 52);
        }
        assert_eq!(last_good_hour(nightly, 0, &[[25, 27]]), 52);
        assert_eq!(last_good_hour(nightly, 26, &[[27, 28]]), 52);
        assert_eq!(last_good_hour(nightly, 0, &[[3, 240]]), 244);
        assert_eq!(last_good_hour("every=1d", 0, &[[24, 25]]), 51);
        assert_eq!(last_good_hour(nightly, 0, &[[25, 27], [49, 51], [73, 75], [97, 99]]), 100);
    }
}
