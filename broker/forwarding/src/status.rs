//! How the outputs and the aggregations are doing.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_journal::JournalPosition;

/// The state of all outputs and of aggregation.
#[derive(Debug, Default)]
pub struct AggregatorStatus {
    pub(super) outputs: Mutex<BTreeMap<String, Arc<Mutex<OutputStatus>>>>,
    pub aggregation: Mutex<AggregationStatus>,
    /// Relaxed: it guards no other data.
    pub backlog_bytes: AtomicU64,
}

/// What one output has sent and dropped.
#[derive(Clone, Debug, Default)]
pub struct OutputStatus {
    pub name: String,
    pub sent_samples: u64,
    pub dropped_samples: [u64; DropReason::NAMES.len()],
    pub failures: u64,
    pub gaps: u64,
    /// Everything before it has been dealt with.
    pub(super) position: JournalPosition,
    /// So has everything that was committed before this time.
    pub(super) complete_ms: i64,
    /// How long it may gather a batch.
    pub(super) deadline_ms: i64,
    /// Why the last attempt failed.
    pub(super) failure: Option<String>,
    pub(super) trouble: RecentTrouble,
}

/// What aggregation has left out.
#[derive(Clone, Debug, Default)]
pub struct AggregationStatus {
    pub skipped_samples: u64,
    pub incomplete_windows: u64,
    /// The WAL file that is being read.
    pub(super) file: Option<u64>,
    pub(super) trouble: RecentTrouble,
}

/// Why an output has dropped samples.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum DropReason {
    Rejected,
    /// Rejected as out of order on a second attempt, so the first has probably arrived.
    Repeated,
    TooOld,
    NotFinite,
}

/// An event that is reported for a while, and logged at most once a minute.
#[derive(Clone, Debug, Default)]
pub(super) struct RecentTrouble {
    text: String,
    /// In wall-clock time. It has a start, so that a clock that is set back does not prolong it.
    shown_ms: std::ops::Range<i64>,
    logged_ms: i64,
}

impl AggregatorStatus {
    /// Returns the status of each output, by name.
    pub fn outputs(&self) -> Vec<OutputStatus> {
        lock(&self.outputs).values().map(|it| lock(it).clone()).collect()
    }

    /// Returns a sentence for each present problem.
    pub fn troubles(&self) -> Vec<String> {
        let mut all = Vec::from_iter(lock(&self.aggregation).trouble.current());
        for it in self.outputs() {
            all.extend(it.is_behind().then(|| it.describe_lag()));
            all.extend(it.trouble.current());
        }
        all
    }

    /// Fails while moving a series to another broker would let its new samples overtake a backlog.
    pub fn check_order_is_safe(&self) -> Result<(), String> {
        let outputs = self.outputs();
        let behind =
            outputs.iter().find(|it| it.name.starts_with(REMOTE_WRITE_PREFIX) && it.is_behind());
        behind.map_or(Ok(()), |it| {
            Err(format!(
                "{}; after a drain its receiver could reject the backlog as out of order: \
                 wait until it has caught up, or remove the output",
                it.describe_lag()
            ))
        })
    }

    /// Fails unless every output has dealt with all that was committed by `at_ms`.
    pub fn check_sent(&self, at_ms: i64) -> Result<(), String> {
        self.outputs()
            .iter()
            .find(|it| it.complete_ms <= at_ms)
            .map_or(Ok(()), |it| Err(it.describe_lag()))
    }
}

impl OutputStatus {
    /// Returns how far the output is behind.
    pub fn lag_s(&self) -> u64 {
        u64::try_from((wall_ms() - self.complete_ms) / 1000).unwrap_or(0)
    }

    pub(super) fn note_sent(&mut self, samples: usize) {
        self.sent_samples += samples as u64;
        if self.failure.take().is_some() {
            log::info!("output {} works again", self.name);
        }
    }

    pub(super) fn note_failure(&mut self, why: String) {
        self.failures += 1;
        if self.failure.is_none() {
            log::warn!("output {} has failed, and will retry: {why}", self.name);
        }
        self.failure = Some(why);
    }

    pub(super) fn note_gap(&mut self, count: u64, why: &str) {
        self.gaps += count;
        self.note_loss(&format!("has skipped samples: {why}"));
    }

    /// Reports it for long enough that the alert fires.
    pub(super) fn note_loss(&mut self, what: &str) {
        self.trouble.note(format!("output {} {what}", self.name), LOSS_SHOWN_MS);
    }

    fn is_behind(&self) -> bool {
        self.failure.is_some()
            || wall_ms() - self.complete_ms > self.deadline_ms.saturating_add(LAG_MS_MAX)
    }

    fn describe_lag(&self) -> String {
        let why = self.failure.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
        format!("output {} is {} s behind{why}", self.name, self.lag_s())
    }
}

impl DropReason {
    /// The reasons' names, in the order of the variants.
    pub const NAMES: [&str; 4] = ["rejected", "repeated", "too_old", "not_finite"];
}

impl RecentTrouble {
    pub(super) fn note(&mut self, text: String, shown_ms: i64) {
        let now_ms = wall_ms();
        if now_ms.abs_diff(self.logged_ms) >= LOG_EVERY_MS {
            self.logged_ms = now_ms;
            log::warn!("{text}");
        }
        self.text = text;
        self.shown_ms = now_ms - shown_ms..now_ms + shown_ms;
    }

    fn current(&self) -> Option<String> {
        self.shown_ms.contains(&wall_ms()).then(|| self.text.clone())
    }
}

pub(super) const REMOTE_WRITE_PREFIX: &str = "remote_write/";
const LAG_MS_MAX: i64 = 60_000;
const LOSS_SHOWN_MS: i64 = 15 * 60_000;
const LOG_EVERY_MS: u64 = 60_000;
