//! What the log writer and the threads that talk to Redis share.
//!
//! The flags carry nothing but themselves, so their orderings are `Relaxed`.

use super::classes::StreamClasses;
use super::counts::LogRedisCounts;
use super::positions::SourcePositions;
use super::settings::LogRedisSettings;
use crate::reply_gate::LogReplyGate;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::live::LiveSettings;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::system::threads::lock;
use strobe_log_store::ScannedEntry;
use strobe_wire::logs::LogRun;

/// What the threads that write logs to Redis share.
#[derive(Debug)]
pub struct LogRedisService {
    pub counts: LogRedisCounts,
    pub(super) settings: LogRedisSettings,
    pub(super) gate: LogReplyGate,
    /// Asks the copier to read again what Redis has.
    pub(super) wants_reload: AtomicBool,
    /// Whether this broker has left its cluster. Its copy is another's to look after then.
    pub(super) has_left: AtomicBool,
    pub(super) unrecovered: Mutex<UnrecoveredLines>,
    live: LiveSettings,
    registry: HostRegistry,
    inherited: Mutex<Option<InheritedRuns>>,
}

/// The newest timestamps of the lines that Redis may have, and the local store lacks.
#[derive(Debug, Default)]
pub(super) struct UnrecoveredLines {
    /// In this store's own copy.
    pub(super) own_ns: Option<i64>,
    /// In the copies of lost brokers.
    pub(super) adopted_ns: Option<i64>,
}

/// What has come lately from a drain or a recovery. Redis has had it from its first broker.
#[derive(Debug, Default)]
struct InheritedRuns {
    positions: SourcePositions,
    added_ns: i64,
}

impl LogRedisService {
    pub(crate) fn new(parts: &BrokerParts, settings: LogRedisSettings) -> Self {
        Self {
            counts: LogRedisCounts::default(),
            settings,
            gate: LogReplyGate::default(),
            wants_reload: AtomicBool::new(false),
            has_left: AtomicBool::new(false),
            unrecovered: Mutex::default(),
            live: parts.settings.clone(),
            registry: parts.registry.clone(),
            inherited: Mutex::default(),
        }
    }

    /// Returns the number of batches and pushes whose replies wait for Redis.
    pub fn replies_waiting(&self) -> usize {
        self.gate.held_count()
    }

    /// Returns the newest timestamp of the lines that are still to be recovered. A query reads it before the store.
    pub(crate) fn recovering_through_ns(&self) -> Option<i64> {
        let unrecovered = lock(&self.unrecovered);
        unrecovered.own_ns.max(unrecovered.adopted_ns)
    }

    /// Wakes the copier, so that it sees that the broker is stopping.
    pub(crate) fn wake(&self) {
        self.gate.work.raise();
    }

    pub(super) fn classes(&self) -> StreamClasses {
        let classes = self.live.classes();
        if self.settings.copy_retention_ms == 0 || !classes.any_is_copied() {
            return StreamClasses::default();
        }
        StreamClasses::of(&classes, |host| self.registry.instance(host))
    }

    pub(super) fn add_inherited(&self, run: &LogRun, now_ns: i64) {
        let mut inherited = lock(&self.inherited);
        let inherited = inherited.get_or_insert_default();
        inherited.positions.add(run);
        inherited.added_ns = now_ns;
    }

    /// Has the copier check Redis if a sender repeats inherited lines. Their first broker may not have copied them,
    /// and so not have acknowledged them.
    pub(super) fn check_repetition(&self, run: &LogRun) {
        if lock(&self.inherited).as_ref().is_some_and(|runs| runs.positions.overlaps_run(run)) {
            self.wants_reload.store(true, Relaxed);
        }
    }

    pub(super) fn is_inherited(&self, found: &ScannedEntry<'_>) -> bool {
        lock(&self.inherited).as_ref().is_some_and(|runs| runs.positions.has_entry(found))
    }

    pub(super) fn forget_inherited(&self, now_ns: i64) {
        lock(&self.inherited).take_if(|runs| now_ns.abs_diff(runs.added_ns) > INHERITED_FOR_NS);
    }
}

/// Far longer than the threads take to pass the lines.
const INHERITED_FOR_NS: u64 = 3_600_000_000_000;
