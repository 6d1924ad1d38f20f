//! What checked jobs have reported, and the times in which no broker could have heard them.
//!
//! A job's schedule is among the checks of its [target](super::targets).

use super::targets::targets;
use crate::records::{AgreedKind, ClusterFeature, EncodedCommand, decode_command, load, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::{Message, Oneof};

/// The runs of one job. A time of 0 means never.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct JobRecord {
    #[prost(string, tag = "1")]
    pub instance: String,
    #[prost(string, tag = "2")]
    pub check: String,
    /// The SHA-256 of the secret in its URL.
    #[prost(bytes = "vec", tag = "3")]
    pub hash: Vec<u8>,
    /// When it was added, resumed or given another schedule.
    #[prost(int64, tag = "4")]
    pub armed_ms: i64,
    /// The first start since the last end.
    #[prost(int64, tag = "5")]
    pub unfinished_ms: i64,
    /// The latest such start.
    #[prost(int64, tag = "6")]
    pub started_ms: i64,
    #[prost(int64, tag = "7")]
    pub ended_ms: i64,
    #[prost(int64, optional, tag = "8")]
    pub duration_ms: Option<i64>,
    /// That of the last run, or [`FAILED`].
    #[prost(uint32, tag = "9")]
    pub exit_code: u32,
    /// The broker that took its last report.
    #[prost(uint64, optional, tag = "10")]
    pub broker: Option<u64>,
    /// When its last failed run ended, which a later success does not erase.
    #[prost(int64, tag = "11")]
    pub failed_ms: i64,
    /// The exit code of that run.
    #[prost(uint32, tag = "12")]
    pub failed_code: u32,
}

/// When reports could be received.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct ListeningTimes {
    /// Nothing is known of later times.
    #[prost(int64, tag = "1")]
    pub until_ms: i64,
    /// The latest ones, in order.
    #[prost(message, repeated, tag = "2")]
    pub outages: Vec<ListeningOutage>,
    /// Likewise.
    #[prost(message, repeated, tag = "3")]
    pub dashboard_outages: Vec<DashboardOutage>,
}

/// A time in which one broker, or a dashboard of it, was down.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct DashboardOutage {
    #[prost(uint64, tag = "1")]
    pub broker: u64,
    #[prost(int64, tag = "2")]
    pub start_ms: i64,
    #[prost(int64, optional, tag = "3")]
    pub end_ms: Option<i64>,
    /// It is over when the broker is up, and has this many again.
    #[prost(uint64, tag = "4")]
    pub dashboards: u64,
}

/// A time without a working leader.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct ListeningOutage {
    #[prost(int64, tag = "1")]
    pub start_ms: i64,
    #[prost(int64, tag = "2")]
    pub end_ms: i64,
}

/// What a job says of a run.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct JobReport {
    #[prost(bytes = "vec", tag = "1")]
    pub hash: Vec<u8>,
    /// `None` reports the start.
    #[prost(uint32, optional, tag = "2")]
    pub exit_code: Option<u32>,
    #[prost(uint64, tag = "3")]
    pub broker: u64,
    /// Whether a failure is remembered after a success. Brokers of 0.1.3 would store another record then.
    #[prost(bool, tag = "4")]
    pub keeps_failure: bool,
}

/// Of a record in a change, only the names and the hash are read.
#[derive(Clone, PartialEq, Eq, Oneof)]
pub enum JobChange {
    /// Also forgets an earlier job of that name.
    #[prost(message, tag = "2")]
    Add(JobRecord),
    #[prost(message, tag = "3")]
    ReplaceHash(JobRecord),
    #[prost(message, tag = "4")]
    Rearm(JobRecord),
    #[prost(message, tag = "5")]
    Remove(JobRecord),
    #[prost(message, tag = "6")]
    Report(JobReport),
    /// The leader is listening. With `true`, it has not been all the time since it last said so.
    #[prost(bool, tag = "7")]
    Listen(bool),
    /// Adds an outage, or gives its end to the one of that broker which has none.
    #[prost(message, tag = "8")]
    Dashboard(DashboardOutage),
}

#[derive(Clone, PartialEq, Message)]
struct JobCommand {
    #[prost(int64, tag = "1")]
    now_ms: i64,
    #[prost(oneof = "JobChange", tags = "2, 3, 4, 5, 6, 7, 8")]
    change: Option<JobChange>,
}

impl JobRecord {
    /// Returns a record that has only its names.
    #[must_use]
    pub fn named(instance: &str, check: &str) -> Self {
        Self { instance: instance.to_owned(), check: check.to_owned(), ..Self::default() }
    }

    fn key(&self) -> Vec<u8> {
        [&JOBS[..], self.instance.as_bytes(), &[0], self.check.as_bytes()].concat()
    }

    fn take(&mut self, report: &JobReport, now_ms: i64) {
        self.broker = Some(report.broker);
        let Some(exit_code) = report.exit_code else {
            // Starting again must not put off the alert about a job that never ends.
            if self.unfinished_ms == 0 {
                self.unfinished_ms = now_ms;
            }
            self.started_ms = now_ms;
            return;
        };
        self.duration_ms =
            (self.started_ms != 0).then(|| now_ms.saturating_sub(self.started_ms).max(0));
        (self.unfinished_ms, self.started_ms) = (0, 0);
        (self.ended_ms, self.exit_code) = (now_ms, exit_code);
        if exit_code != 0 && report.keeps_failure {
            self.failed_ms = now_ms;
            self.failed_code = exit_code;
        }
    }
}

impl JobChange {
    /// Encodes the change with the time of its proposer.
    #[must_use]
    pub fn at(self, now_ms: i64) -> EncodedCommand {
        EncodedCommand::encode(KIND, &JobCommand { now_ms, change: Some(self) })
    }
}

/// Returns all jobs, ordered by their names.
#[must_use]
pub fn jobs(state: &AgreedState) -> Vec<JobRecord> {
    state.scan(&JOBS).filter_map(|(_, value)| JobRecord::decode(value).ok()).collect()
}

/// Returns the job whose secret has this hash.
#[must_use]
pub fn job_with_hash(state: &AgreedState, hash: &[u8]) -> Option<JobRecord> {
    load(state, state.get(&hash_key(hash))?)
}

/// Returns the times, which are kept only while there are jobs.
#[must_use]
pub fn listening_times(state: &AgreedState) -> ListeningTimes {
    load(state, &TIMES).unwrap_or_default()
}

/// Returns a fingerprint that changes with any job, and with the listening times.
#[must_use]
pub fn mark(state: &AgreedState) -> u128 {
    state.hash_of(KIND)
}

/// Returns whether a stored check needs [`FEATURE`]. A leader without it would skip the check.
#[must_use]
pub fn needs_feature(check: &str) -> bool {
    check.starts_with("job:")
        || [" labels=", " pin=", " paused="].iter().any(|option| check.contains(option))
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let JobCommand { now_ms, change } = decode_command(body)?;
    let stored =
        |named: &JobRecord| load::<JobRecord>(state, &named.key()).ok_or(CommandRefusal::Missing);
    let job = match change.ok_or(CommandRefusal::Malformed)? {
        JobChange::Add(_) if state.scan(&JOBS).count() >= JOBS_MAX => {
            return Err(CommandRefusal::TooMuch);
        }
        JobChange::Add(job) => JobRecord { armed_ms: now_ms, ..job },
        JobChange::ReplaceHash(job) => JobRecord { hash: job.hash.clone(), ..stored(&job)? },
        JobChange::Rearm(job) => {
            JobRecord { armed_ms: now_ms, unfinished_ms: 0, started_ms: 0, ..stored(&job)? }
        }
        JobChange::Report(report) => {
            let mut job = job_with_hash(state, &report.hash).ok_or(CommandRefusal::Missing)?;
            job.take(&report, now_ms);
            job
        }
        JobChange::Remove(job) => {
            remove(state, &job);
            // Without jobs, nothing stays that would keep an older broker out.
            if state.scan(&JOBS).next().is_none() {
                state.remove(&TIMES);
            }
            return Ok(0);
        }
        JobChange::Listen(was_interrupted) => return listen(state, was_interrupted, now_ms),
        JobChange::Dashboard(outage) => return note_dashboard(state, outage),
    };

    remove(state, &job);
    state.put(hash_key(&job.hash), job.key());
    save(state, job.key(), &job);
    if state.get(&TIMES).is_none() {
        save(
            state,
            TIMES.to_vec(),
            &ListeningTimes { until_ms: now_ms, ..ListeningTimes::default() },
        );
    }
    Ok(0)
}

fn remove(state: &mut AgreedState, named: &JobRecord) {
    if let Some(job) = load::<JobRecord>(state, &named.key()) {
        state.remove(&hash_key(&job.hash));
        state.remove(&job.key());
    }
}

fn listen(
    state: &mut AgreedState,
    was_interrupted: bool,
    now_ms: i64,
) -> Result<u64, CommandRefusal> {
    let mut times: ListeningTimes = load(state, &TIMES).ok_or(CommandRefusal::Missing)?;
    if was_interrupted && times.until_ms < now_ms {
        // The restarts of a rolling upgrade or a crash loop are one outage.
        let continued = times.outages.pop_if(|last| last.end_ms == times.until_ms);
        let start_ms = continued.map_or(times.until_ms, |last| last.start_ms);
        times.outages.push(ListeningOutage { start_ms, end_ms: now_ms });
        times.outages.drain(..times.outages.len().saturating_sub(OUTAGES_MAX));
    }
    // After the clock was set back, an outage in the future would excuse every run until then.
    times.outages.iter_mut().for_each(|outage| outage.end_ms = outage.end_ms.min(now_ms));
    times.until_ms = now_ms;
    save(state, TIMES.to_vec(), &times);
    Ok(0)
}

fn note_dashboard(state: &mut AgreedState, outage: DashboardOutage) -> Result<u64, CommandRefusal> {
    let mut times: ListeningTimes = load(state, &TIMES).ok_or(CommandRefusal::Missing)?;
    let outages = &mut times.dashboard_outages;
    match outages.iter_mut().find(|known| known.broker == outage.broker && known.end_ms.is_none()) {
        Some(known) => known.end_ms = outage.end_ms,
        None => outages.push(outage),
    }
    outages.drain(..outages.len().saturating_sub(OUTAGES_MAX));
    save(state, TIMES.to_vec(), &times);
    Ok(0)
}

fn hash_key(hash: &[u8]) -> Vec<u8> {
    [&HASHES[..], hash].concat()
}

/// Checks of jobs, and the labels, pins and pauses of all checks.
pub const FEATURE: ClusterFeature = ClusterFeature {
    name: "job-checks",
    is_in_use: |state| {
        state.scan(&[KIND]).next().is_some()
            || targets(state)
                .iter()
                .flat_map(|target| &target.checks)
                .any(|check| needs_feature(check))
    },
};
/// The exit code of a run that has failed without naming one.
pub const FAILED: u32 = 256;
pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: Some(FEATURE), apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::JOB_RUNS;
const JOBS: [u8; 2] = [KIND, 0];
const HASHES: [u8; 2] = [KIND, 1];
const TIMES: [u8; 2] = [KIND, 2];
const JOBS_MAX: usize = 2000;
const OUTAGES_MAX: usize = 100;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replaced_hash_keeps_the_runs_and_a_removed_job_leaves_nothing() {
        let mut state = AgreedState::default();
        let job = |hash| JobRecord { hash: vec![hash], ..JobRecord::named("db", "job:backup") };
        let report = |hash, exit_code| {
            JobChange::Report(JobReport {
                hash: vec![hash],
                exit_code,
                broker: 1,
                keeps_failure: false,
            })
        };
        let changes = [
            JobChange::Add(job(1)),
            report(1, None),
            JobChange::ReplaceHash(job(2)),
            report(2, Some(3)),
            JobChange::Listen(true),
            JobChange::Listen(true),
        ];
        for (now_ms, change) in (1..).zip(changes) {
            state.run(&change.at(now_ms)).unwrap();
        }
        assert_eq!(state.run(&report(1, Some(0)).at(7)), Err(CommandRefusal::Missing));
        assert_eq!(
            jobs(&state),
            [JobRecord {
                armed_ms: 1,
                ended_ms: 4,
                duration_ms: Some(2),
                exit_code: 3,
                broker: Some(1),
                ..job(2)
            }]
        );
        assert_eq!(listening_times(&state).outages, [ListeningOutage { start_ms: 1, end_ms: 6 }]);

        state.run(&JobChange::Remove(job(0)).at(8)).unwrap();
        assert!(!FEATURE.is_in_use(&state));
    }
}
