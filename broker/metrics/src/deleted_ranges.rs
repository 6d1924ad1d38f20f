//! Decides what becomes of pushed samples that lie in the range of a deletion of series.
//!
//! The store hides all samples of such a range for as long as the deletion is listed, and cannot tell old from new.
//!
//! ```text
//! the same message was stored just before the deletion ─▶ refused: it is a resend of what was deleted
//! any other ─▶ asks for the deletion to end, which takes until no broker has its samples ─▶ stored
//!                                                                       └─ not in time ──▶ refused
//! ```

use super::write_outcome::{WriteOutcome, WriteRefusal};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};
use strobe_broker_base::system::clock::{monotonic, sleep_until};
use strobe_broker_base::system::threads::lock;
use strobe_store::{CompiledMatcher, RemoteSeries, SampleBatch, SeriesDeletion, TimeRange};

/// The deletions that are listed.
#[derive(Debug, Default)]
pub struct DeletedRanges {
    known: Mutex<Vec<Arc<DeletedRange>>>,
    /// The last messages that were stored, oldest first.
    stored: Mutex<VecDeque<StoredMessage>>,
}

/// A listed deletion.
pub struct ListedDeletion {
    pub request: SeriesDeletion,
    /// Whether a write may end it.
    pub yields_to_writes: bool,
}

#[derive(Debug)]
struct DeletedRange {
    id: u64,
    selectors: Vec<Vec<CompiledMatcher>>,
    range: TimeRange,
    yields_to_writes: bool,
    listed_at: Instant,
    /// When a write first waited for its end.
    awaited_at: OnceLock<Instant>,
}

#[derive(Debug)]
struct StoredMessage {
    hash: u64,
    stored_at: Instant,
}

impl DeletedRanges {
    /// Takes the list that the store has just been given.
    pub fn set(&self, listed: &[ListedDeletion]) {
        let mut known = lock(&self.known);
        let range_of = |one: &ListedDeletion| {
            let earlier = known.iter().find(|range| range.id == one.request.id);
            earlier.cloned().unwrap_or_else(|| Arc::new(DeletedRange::new(one)))
        };
        *known = listed.iter().map(range_of).collect();
    }

    /// Returns the ids of the listed deletions.
    pub fn listed(&self) -> Vec<u64> {
        lock(&self.known).iter().map(|range| range.id).collect()
    }

    /// Returns the ids of those whose end a write has asked for.
    pub fn awaited(&self) -> Vec<u64> {
        let known = lock(&self.known);
        known
            .iter()
            .filter(|range| range.awaited_at.get().is_some())
            .map(|range| range.id)
            .collect()
    }

    /// Takes out of a message's batch what a deletion would hide. It may wait for one to end.
    pub(super) fn admit(&self, batch: &mut SampleBatch, message_hash: u64) -> WriteOutcome {
        let known = lock(&self.known).clone();
        let mut outcomes = Vec::new();
        for deleted in known {
            if batch.first_ms().is_none_or(|first_ms| first_ms > deleted.range.end_ms) {
                continue;
            }
            let mut samples = 0;
            let rest = batch.divert(|_| true, |series| samples += deleted.remove_from(series));

            let why = if samples == 0 {
                continue;
            } else if !deleted.yields_to_writes {
                "in the range of a deletion; `strobe series clean` ends that"
            } else if self.is_resend(message_hash, deleted.listed_at) {
                "of a request that was stored and then deleted; to store it again, run `strobe series clean`"
            } else if self.await_end(&deleted) {
                continue;
            } else {
                "whose times are being deleted; send them again once `strobe series deletions` lists nothing"
            };
            *batch = rest;
            let reasons = vec![format!("rejected {samples} samples {why}")];
            outcomes.push(WriteOutcome::Refused(WriteRefusal {
                reasons,
                samples,
                has_old_samples: false,
            }));
        }
        WriteOutcome::join(outcomes)
    }

    pub(super) fn note_stored(&self, message_hash: u64) {
        let mut stored = lock(&self.stored);
        if stored.len() >= MESSAGES_MAX {
            stored.pop_front();
        }
        stored.push_back(StoredMessage { hash: message_hash, stored_at: monotonic() });
    }

    fn is_resend(&self, message_hash: u64, deleted_at: Instant) -> bool {
        let now = monotonic();
        let is_retried = |at: Instant| at <= deleted_at && now.duration_since(at) < RETRY_PERIOD;
        lock(&self.stored).iter().any(|it| it.hash == message_hash && is_retried(it.stored_at))
    }

    /// Returns whether it has ended. All writes together wait only once, so a long rewrite stalls no sender.
    fn await_end(&self, deleted: &DeletedRange) -> bool {
        let deadline = *deleted.awaited_at.get_or_init(monotonic) + END_WAIT;
        while self.listed().contains(&deleted.id) {
            if monotonic() >= deadline {
                return false;
            }
            sleep_until(monotonic() + END_POLL);
        }
        true
    }
}

impl DeletedRange {
    fn new(listed: &ListedDeletion) -> Self {
        // The store has compiled the same matchers.
        let SeriesDeletion { id, selectors, range } = &listed.request;
        let compiled =
            selectors.iter().map(|it| it.iter().flat_map(CompiledMatcher::new).collect());
        Self {
            id: *id,
            selectors: compiled.collect(),
            range: *range,
            yields_to_writes: listed.yields_to_writes,
            listed_at: monotonic(),
            awaited_at: OnceLock::new(),
        }
    }

    /// Returns how many samples it has removed.
    fn remove_from(&self, series: &mut RemoteSeries) -> u64 {
        let RemoteSeries { labels, samples } = series;
        let holds = |it: &CompiledMatcher| it.matches(labels.value(&it.name).unwrap_or_default());
        let count = samples.len();
        if self.selectors.iter().any(|matchers| matchers.iter().all(holds)) {
            samples.retain(|(at_ms, _)| !(self.range.start_ms..=self.range.end_ms).contains(at_ms));
        }
        (count - samples.len()) as u64
    }
}

/// They take 24 bytes each.
const MESSAGES_MAX: usize = 32_768;
/// A sender that has missed its answer repeats the request within this time. A later copy is a new import.
const RETRY_PERIOD: Duration = Duration::from_secs(120);
/// A broker waits 20 s for the one to which it has passed a write on.
const END_WAIT: Duration = Duration::from_secs(15);
const END_POLL: Duration = Duration::from_millis(20);
