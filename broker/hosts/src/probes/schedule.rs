//! Decides when each probe runs, counts its failures, and queues its samples. It does no I/O.
//!
//! ```text
//!   in:   set_targets, finish
//!   out:  at `timeout_ms`: take_due, take_samples
//! ```
//!
//! At most `running_max` probes run at once. Those that failed last time leave a quarter of that to the others, so dead
//! sites cannot delay a live one. A turn that a probe misses is counted.

use super::attempt::{ProbeId, ProbeJob, ProbeResult};
use super::samples::{ProbeSample, STRIKES, samples_of};
use crate::checks::{DOWN, LookoutCounts, REASON};
use crate::flapping::FlapDetector;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::mem;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::settings::check_spec::{AnyCheck, ProbeSpec};
use strobe_cluster::kinds::targets::TargetRecord;
use strobe_discovery::check::JOBS_MAX;
use strobe_store::RemoteSeries;
use strobe_wire::schema::STALE;

#[derive(Debug)]
pub(crate) struct ProbeSchedule {
    defaults: ProbeDefaults,
    probes: BTreeMap<ProbeId, ScheduledProbe>,
    /// Includes probes that were removed while they ran.
    running_count: usize,
    /// When the probes are looked at next.
    scan_ms: Option<u64>,
    samples: Vec<RemoteSeries>,
    flush_ms: u64,
    counts: LookoutCounts,
}

/// What the broker's settings say about probes.
#[derive(Debug)]
pub(crate) struct ProbeDefaults {
    /// The probes that every machine gets.
    pub(crate) for_all: Vec<ProbeSpec>,
    pub(crate) interval: Duration,
    pub(crate) timeout: Duration,
    pub(crate) strikes_max: u32,
    pub(crate) running_max: usize,
}

#[derive(Debug)]
struct ScheduledProbe {
    job: Arc<ProbeJob>,
    interval_ms: u64,
    due_ms: u64,
    is_running: bool,
    strikes: u32,
    flaps: FlapDetector,
    /// `None` until it has succeeded or run out of strikes here. Until then, another leader's verdict stands.
    is_down: Option<bool>,
    latest: Vec<ProbeSample>,
    /// When `latest` is written again, unless a new result comes first.
    repeat_ms: Option<u64>,
}

impl ProbeSchedule {
    pub(crate) fn new(defaults: ProbeDefaults) -> Self {
        Self {
            defaults,
            probes: BTreeMap::new(),
            running_count: 0,
            scan_ms: None,
            samples: Vec::new(),
            flush_ms: 0,
            counts: LookoutCounts::default(),
        }
    }

    /// Sets the machines and sites. Probes that remain keep their state, and the series of the others end.
    pub(crate) fn set_targets(&mut self, targets: &[TargetRecord], now_ms: u64, wall_ms: i64) {
        let mut jobs = self.jobs_of(targets);
        self.counts.refused = jobs.len().saturating_sub(JOBS_MAX) as u64;
        while jobs.len() > JOBS_MAX {
            jobs.pop_last();
        }

        // A few new probes run at once, since somebody waits for them. Many are spread out.
        let mut before = mem::take(&mut self.probes);
        let is_crowd = jobs.keys().filter(|id| !before.contains_key(id)).count() > CROWD_COUNT;
        for (id, job) in jobs {
            let interval =
                job.spec.interval_ms.map_or(self.defaults.interval, Duration::from_millis);
            let interval_ms = u64::try_from(interval.as_millis()).unwrap_or(u64::MAX).max(1);
            let probe = match before.remove(&id) {
                Some(same) if *same.job == job => same,
                Some(edited) => {
                    ScheduledProbe { job: job.into(), interval_ms, due_ms: now_ms, ..edited }
                }
                None => {
                    let wait_ms =
                        if is_crowd { offset_ms(&id, interval_ms.min(START_MS_MAX)) } else { 0 };
                    ScheduledProbe::new(job, interval_ms, now_ms + wait_ms)
                }
            };
            self.probes.insert(id, probe);
        }

        for (id, ended) in &before {
            // The verdict of a failing probe ends with a 0. Its alert would wait for a series that only disappears.
            let is_failing = ended.strikes > 0 || ended.flaps.is_flapping();
            let others = ended.latest.iter().filter(|sample| !is_failing || sample.metric != DOWN);
            self.samples.extend(others.map(|sample| stale(sample, id, wall_ms)));
            self.samples
                .extend(is_failing.then(|| ProbeSample::new(DOWN, 0.0).series(id, wall_ms, 0.0)));
        }
        self.scan_ms = Some(now_ms);
    }

    /// Forgets all probes, because another broker runs them. Their series go on there, so they get no stale markers.
    pub(crate) fn hand_over(&mut self) {
        self.probes.clear();
        self.counts = LookoutCounts { down: 0, refused: 0, ..self.counts };
    }

    /// Returns the probes to start. Report each to [`Self::finish`].
    pub(crate) fn take_due(&mut self, now_ms: u64, wall_ms: i64) -> Vec<Arc<ProbeJob>> {
        if self.scan_ms.is_none_or(|scan_ms| now_ms < scan_ms) {
            return Vec::new();
        }
        self.repeat_results(now_ms, wall_ms);

        let mut due: Vec<_> = self
            .probes
            .values_mut()
            .filter(|probe| probe.due_ms <= now_ms && !probe.is_running)
            .collect();
        due.sort_by_key(|probe| (probe.strikes > 0, probe.due_ms));

        let running_max = self.defaults.running_max;
        let mut started = Vec::new();
        for probe in due {
            let reserved = if probe.strikes > 0 { running_max / 4 } else { 0 };
            if self.running_count + reserved >= running_max {
                break;
            }
            self.counts.passed_over += (now_ms - probe.due_ms) / probe.interval_ms;
            probe.due_ms = probe.next_turn_ms(now_ms);
            probe.is_running = true;
            self.running_count += 1;
            started.push(Arc::clone(&probe.job));
        }

        let wakes =
            self.probes.values().map(|probe| probe.due_ms.min(probe.repeat_ms.unwrap_or(u64::MAX)));
        self.scan_ms = wakes.min().map(|wake_ms| wake_ms.max(now_ms + SCAN_GAP_MS));
        self.counts.down =
            self.probes.values().filter(|probe| probe.is_down == Some(true)).count() as u64;
        started
    }

    /// Records the end of a probe. Without a result, it could not be started.
    pub(crate) fn finish(
        &mut self,
        job: &ProbeJob,
        result: Option<&ProbeResult>,
        now_ms: u64,
        wall_ms: i64,
    ) {
        self.running_count -= 1;
        let Some(probe) = self.probes.get_mut(&job.id) else { return };
        probe.is_running = false;
        self.scan_ms = Some(self.scan_ms.unwrap_or(u64::MAX).min(now_ms + FLUSH_GAP_MS));
        let Some(result) = result else {
            self.counts.passed_over += 1;
            return;
        };

        self.counts.checked += 1;
        self.counts.failed += u64::from(result.failure.is_some());
        probe.judge(result, self.defaults.strikes_max);
        // With an interval of hours, neither the verdict nor the recovery should take hours.
        if probe.flaps.has_failures() {
            probe.due_ms = probe.due_ms.min(now_ms + RETRY_MS_MAX);
        }

        let mut latest = samples_of(&job.spec.kind, result);
        if probe.flaps.is_flapping() && result.failure.is_none() {
            // The check is still down, so its last reason stays.
            latest.extend(probe.latest.iter().filter(|old| old.metric == REASON).cloned());
        }
        latest.push(ProbeSample::new(STRIKES, probe.strikes));
        latest.extend(probe.is_down.map(|is_down| ProbeSample::new(DOWN, is_down)));
        let has_ended = |old: &&ProbeSample| !latest.iter().any(|new| new.is_same_series(old));
        self.samples
            .extend(probe.latest.iter().filter(has_ended).map(|old| stale(old, &job.id, wall_ms)));
        probe.latest = latest;
        probe.write_latest(&mut self.samples, now_ms, wall_ms);
    }

    /// Returns the samples to store, at most once a second, since each batch costs a commit.
    pub(crate) fn take_samples(&mut self, now_ms: u64) -> Option<Vec<RemoteSeries>> {
        (!self.samples.is_empty() && self.flush_ms <= now_ms).then(|| {
            self.flush_ms = now_ms + FLUSH_GAP_MS;
            mem::take(&mut self.samples)
        })
    }

    pub(crate) fn has_samples(&self) -> bool {
        !self.samples.is_empty()
    }

    pub(crate) fn timeout_ms(&self) -> Option<u64> {
        let flush_ms = (!self.samples.is_empty()).then_some(self.flush_ms);
        self.scan_ms.into_iter().chain(flush_ms).min()
    }

    /// Returns `others`, with the counts of the probes added.
    pub(crate) fn add_counts(&self, others: LookoutCounts) -> LookoutCounts {
        LookoutCounts {
            checked: others.checked + self.counts.checked,
            failed: others.failed + self.counts.failed,
            refused: others.refused + self.counts.refused,
            passed_over: others.passed_over + self.counts.passed_over,
            down: others.down + self.counts.down,
            ..others
        }
    }

    fn jobs_of(&self, targets: &[TargetRecord]) -> BTreeMap<ProbeId, ProbeJob> {
        let mut jobs = BTreeMap::new();
        for target in targets.iter().filter(|target| target.retired_ms == 0) {
            // A machine's own probe comes last, and so replaces the same one of all machines.
            let for_all =
                self.defaults.for_all.iter().filter(|_| !target.is_only_checks()).cloned();
            let own =
                target.checks.iter().filter_map(|text| text.parse::<AnyCheck>().ok()?.into_probe());
            for spec in for_all.chain(own) {
                let timeout = spec.timeout_ms.map_or(self.defaults.timeout, Duration::from_millis);
                let job = ProbeJob::new(target, spec, timeout);
                jobs.insert(job.id.clone(), job);
            }
        }
        jobs
    }

    /// Writes old results again, or they would leave a query's look-back and their alerts would resolve.
    fn repeat_results(&mut self, now_ms: u64, wall_ms: i64) {
        for probe in self.probes.values_mut() {
            if probe.repeat_ms.is_some_and(|repeat_ms| repeat_ms <= now_ms) {
                probe.write_latest(&mut self.samples, now_ms, wall_ms);
            }
        }
    }
}

impl ScheduledProbe {
    fn new(job: ProbeJob, interval_ms: u64, due_ms: u64) -> Self {
        Self {
            job: Arc::new(job),
            interval_ms,
            due_ms,
            is_running: false,
            strikes: 0,
            flaps: FlapDetector::default(),
            is_down: None,
            latest: Vec::new(),
            repeat_ms: None,
        }
    }

    /// Returns the probe's own moment in the interval, at least half an interval from now.
    fn next_turn_ms(&self, now_ms: u64) -> u64 {
        let earliest_ms = now_ms + self.interval_ms / 2;
        let offset_ms = offset_ms(&self.job.id, self.interval_ms);
        earliest_ms
            + (self.interval_ms + offset_ms - earliest_ms % self.interval_ms) % self.interval_ms
    }

    /// Counts the strikes. Only changes are logged, or a site that is down would add a line with every attempt.
    fn judge(&mut self, result: &ProbeResult, strikes_max: u32) {
        let ProbeId { instance, check } = &self.job.id;
        let was_down = self.is_down == Some(true);
        self.flaps.record(result.failure.is_none(), strikes_max);
        let is_flapping = self.flaps.is_flapping();
        let Some(failure) = &result.failure else {
            if was_down && !is_flapping {
                log::info!("{instance} is up again (check {check})");
            }
            self.strikes = 0;
            self.is_down = Some(is_flapping);
            return;
        };

        self.strikes = strikes_max.min(self.strikes + 1);
        if (self.strikes == strikes_max || is_flapping) && !was_down {
            log::warn!("{instance} is down (check {check}): {failure}");
            self.is_down = Some(true);
        }
    }

    fn write_latest(&mut self, out: &mut Vec<RemoteSeries>, now_ms: u64, wall_ms: i64) {
        out.extend(
            self.latest.iter().map(|sample| sample.series(&self.job.id, wall_ms, sample.value)),
        );
        self.repeat_ms = Some(now_ms + REPEAT_MS);
    }
}

fn offset_ms(id: &ProbeId, interval_ms: u64) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(id) % interval_ms
}

fn stale(sample: &ProbeSample, id: &ProbeId, wall_ms: i64) -> RemoteSeries {
    sample.series(id, wall_ms, f64::from_bits(STALE))
}

/// New probes that may all start at the same moment.
const CROWD_COUNT: usize = 16;
/// The time over which more of them are spread, as after a restart or an election.
const START_MS_MAX: u64 = 30_000;
const RETRY_MS_MAX: u64 = 60_000;
/// Longer than an interval of a minute, so that most probes never repeat a result.
const REPEAT_MS: u64 = 75_000;
/// A scan visits every probe, so those that are due soon after each other start together.
const SCAN_GAP_MS: u64 = 100;
const FLUSH_GAP_MS: u64 = 1_000;

#[cfg(test)]
mod tests {
    use super::super::failure::ProbeError;
    use super::*;

    fn schedule(sites: &[(String, &str)], running_max: usize) -> ProbeSchedule {
        let mut schedule = ProbeSchedule::new(ProbeDefaults {
            for_all: Vec::new(),
            interval: Duration::from_secs(30),
            timeout: Duration::from_secs(5),
            strikes_max: 3,
            running_max,
        });
        let target = |(name, check): &(String, &str)| TargetRecord {
            name: name.clone(),
            checks: vec![(*check).to_owned()],
            ..TargetRecord::default()
        };
        schedule.set_targets(&Vec::from_iter(sites.iter().map(target)), 0, 0);
        schedule
    }

    fn result(is_up: bool) -> ProbeResult {
        ProbeResult { failure: (!is_up).then_some(ProbeError::Refused), ..ProbeResult::default() }
    }

    #[test]
    fn dead_sites_that_fill_every_slot_do_not_delay_a_live_one() {
        let mut sites = Vec::from_iter((0..1000).map(|id| (format!("dead{id}"), "icmp")));
        sites.push(("live".to_owned(), "icmp interval=10s"));
        let mut schedule = schedule(&sites, 100);

        // Each dead site holds its slot for 10 s, so only a third of them can run in their interval.
        let mut waiting: Vec<(u64, Arc<ProbeJob>)> = Vec::new();
        let mut live_runs_ms = Vec::new();
        for now_ms in (0..600_000).step_by(1000) {
            for job in schedule.take_due(now_ms, 0) {
                let is_live = job.id.instance == "live";
                live_runs_ms.extend((is_live && now_ms > 200_000).then_some(now_ms));
                waiting.push((now_ms + if is_live { 0 } else { 10_000 }, job));
            }
            assert!(waiting.len() <= 100);
            for (_, job) in waiting.extract_if(.., |(end_ms, _)| *end_ms <= now_ms) {
                schedule.finish(&job, Some(&result(job.id.instance == "live")), now_ms, 0);
            }
            schedule.take_samples(now_ms);
        }

        assert!(live_runs_ms.len() >= 39);
        assert!(live_runs_ms.array_windows().all(|[a, b]| b - a == 10_000), "{live_runs_ms:?}");
        assert_eq!(schedule.counts.down, 1000);
        assert!(schedule.counts.passed_over > 0);
    }

    #[test]
    fn a_site_that_fails_three_of_four_requests_stays_down() {
        let mut schedule = schedule(&[("a".to_owned(), "icmp")], 8);
        for now_ms in (0..1_800_000).step_by(1000) {
            for job in schedule.take_due(now_ms, 0) {
                let is_up = schedule.counts.checked % 4 == 3;
                schedule.finish(&job, Some(&result(is_up)), now_ms, 0);
            }
            assert!(now_ms < 360_000 || schedule.counts.down == 1, "{now_ms}");
        }
    }

    #[test]
    fn a_daily_probe_keeps_its_series_current_and_retries_a_failure_soon() {
        for (is_up, runs, down_by_minute_3) in [(true, 1, 0), (false, 10, 1)] {
            let mut schedule = schedule(&[("a".to_owned(), "tls:1 interval=1d")], 8);
            let mut written_ms = 0;
            for now_ms in (0..600_000).step_by(1000) {
                for job in schedule.take_due(now_ms, 0) {
                    schedule.finish(&job, Some(&result(is_up)), now_ms, 0);
                }
                if schedule.take_samples(now_ms).is_some() {
                    written_ms = now_ms;
                }
                assert!(now_ms - written_ms <= REPEAT_MS);
                assert!(now_ms != 180_000 || schedule.counts.down == down_by_minute_3);
            }
            assert_eq!(schedule.counts.checked, runs);
        }
    }
}
