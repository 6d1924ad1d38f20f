//! The leader's part: it records that it is listening, and turns the verdicts into series.

use super::service::JobService;
use super::verdict::JobStates;
use crate::check_labels::{CheckKey, checks_of};
use crate::checks::{DOWN, REASON, labels, reason_label};
use crate::probes::STRIKES;
use crate::standing_series::StandingSeries;
use std::collections::BTreeMap;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::settings::job_spec::JobSpec;
use strobe_cluster::kinds::job_runs::{self, FAILED, JobChange};
use strobe_cluster::kinds::targets::TargetRecord;
use strobe_store::RemoteSeries;

/// A broker begins with a new one whenever it becomes the leader.
#[derive(Debug, Default)]
pub(crate) struct JobWatch {
    specs: BTreeMap<CheckKey, JobSpec>,
    series: StandingSeries,
    /// Identifies the agreed state that `series` shows.
    mark: Option<u128>,
    /// The last turn in which the agreed state could be used.
    turn_ms: i64,
    listened_ms: i64,
    next_deadline_ms: Option<i64>,
    /// When the first of the failures that are shown ceases to be recent.
    rejudge_ms: Option<i64>,
    failing_since_ms: Option<i64>,
}

impl JobWatch {
    pub(crate) fn set_targets(&mut self, targets: &[TargetRecord]) {
        self.specs.clear();
        self.mark = None;
        for target in targets.iter().filter(|target| target.retired_ms == 0) {
            for (label, check) in
                checks_of(target, &[]).into_iter().filter(|(_, check)| !check.is_paused)
            {
                self.specs
                    .extend(check.job().map(|job| ([target.name.clone(), label], job.clone())));
            }
        }
    }

    /// Returns the samples to store. While there are jobs, call it every second.
    pub(crate) fn turn(&mut self, service: &JobService, wall_ms: i64) -> Vec<RemoteSeries> {
        match (
            self.listen(service, wall_ms).and_then(|()| self.judge(&service.plane, wall_ms)),
            self.failing_since_ms,
        ) {
            (Ok(()), _) => (self.turn_ms, self.failing_since_ms) = (wall_ms, None),
            (Err(why), None) => {
                log::warn!("late jobs are not noticed for now: {why}");
                self.failing_since_ms = Some(wall_ms);
            }
            (Err(why), Some(since_ms)) if wall_ms - since_ms > FAILING_MS_MAX => {
                self.report_unwatched(&why);
            }
            (Err(_), Some(_)) => {}
        }
        self.series.take_samples(wall_ms).collect()
    }

    /// Makes the next turn return every series.
    pub(crate) fn repeat_soon(&mut self) {
        self.series.repeat_soon();
    }

    /// Nothing else would tell that a working leader cannot watch jobs.
    fn report_unwatched(&mut self, why: &ServiceError) {
        let reason = reason_label(&format!("{UNWATCHED}: {why}"));
        let series = self.specs.keys().flat_map(|[instance, check]| {
            [(DOWN, ""), (REASON, &reason)].map(|(metric, reason)| {
                (
                    labels(metric, &[("check", check), ("instance", instance), ("reason", reason)]),
                    1.0,
                )
            })
        });
        self.series.replace(series.collect());
        self.mark = None;
    }

    fn listen(&mut self, service: &JobService, wall_ms: i64) -> Result<(), ServiceError> {
        // The wall clock also shows that the machine was suspended.
        let was_interrupted = self.failing_since_ms.is_some() || wall_ms - self.turn_ms > STALL_MS;
        let is_due = was_interrupted
            || self.listened_ms.abs_diff(wall_ms) >= LISTEN_EVERY_MS
            || self.next_deadline_ms.is_some_and(|deadline_ms| deadline_ms < wall_ms);
        if is_due && !self.specs.is_empty() {
            service.propose(JobChange::Listen(was_interrupted))?;
            self.listened_ms = wall_ms;
        }
        Ok(())
    }

    fn judge(&mut self, plane: &PlaneHandle, wall_ms: i64) -> Result<(), ServiceError> {
        if self.specs.is_empty() {
            self.series.replace(BTreeMap::new());
            return Ok(());
        }
        let mark = Some(plane.read(job_runs::mark)?);
        if mark == self.mark && self.rejudge_ms.is_none_or(|at_ms| wall_ms < at_ms) {
            return Ok(());
        }

        let states = plane.read(JobStates::of)?;
        (self.mark, self.next_deadline_ms) = (mark, None);
        self.rejudge_ms = None;
        let mut values = BTreeMap::new();
        for (key @ [instance, check], spec) in &self.specs {
            let verdict = states.judge(key, spec);
            self.next_deadline_ms =
                self.next_deadline_ms.into_iter().chain(verdict.deadline_ms).min();

            let series = |metric, reason: &str| {
                labels(metric, &[("check", check), ("instance", instance), ("reason", reason)])
            };
            let seconds = |ms: i64| ms as f64 / 1000.0;
            let measured = [
                (DOWN, Some(verdict.is_down.into())),
                (STRIKES, Some(verdict.is_down.into())),
                ("strobe_check_up", (!verdict.is_waiting()).then(|| f64::from(!verdict.is_down))),
                ("strobe_check_duration_seconds", verdict.record.duration_ms.map(seconds)),
                (
                    LAST_RUN,
                    (verdict.record.ended_ms != 0).then(|| seconds(verdict.record.ended_ms)),
                ),
            ];
            values.extend(
                measured
                    .into_iter()
                    .filter_map(|(metric, value)| Some((series(metric, ""), value?))),
            );

            // Without this, a success would end a failure before the rule has fired for it.
            let mut reason = verdict.reason;
            let recent_until_ms = verdict.record.failed_ms + RECENT_FAILURE_MS;
            if !verdict.is_down && wall_ms < recent_until_ms {
                self.rejudge_ms = self.rejudge_ms.into_iter().chain([recent_until_ms]).min();
                values.insert(series(FAILED_RECENTLY, ""), 1.0);
                reason = Some(overtaken_failure(verdict.record.failed_code));
            }
            values.extend(reason.map(|reason| (series(REASON, &reason_label(&reason)), 1.0)));
        }
        self.series.replace(values);
        Ok(())
    }
}

fn overtaken_failure(exit_code: u32) -> String {
    match exit_code {
        FAILED => "a run reported a failure, and a later one succeeded".to_owned(),
        code => format!("a run ended with exit code {code}, and a later one succeeded"),
    }
}

const FAILED_RECENTLY: &str = "strobe_check_failed_recently";
/// `CheckFailing` resolves when every attempt of this time has passed.
const RECENT_FAILURE_MS: i64 = 180_000;
pub(crate) const UNWATCHED: &str = "Strobe cannot store its reports";
const LAST_RUN: &str = "strobe_check_last_run_timestamp_seconds";
/// An outage counts from the last of these records, and so from up to this long before it began.
const LISTEN_EVERY_MS: u64 = 60_000;
/// Shorter pauses are not outages.
const STALL_MS: i64 = 10_000;
const FAILING_MS_MAX: i64 = 600_000;
