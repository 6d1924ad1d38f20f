//! What the standing queries of an engine share, and one evaluation's use of it.

use super::cache::{PinnedEntries, WeakTable, lock};
use super::leaf_key::{LeafKey, LeafMoment, LeafReading, TrackerKey};
use super::series_list::{ListId, ListPool, SeriesMapping};
use super::tracker::LeafTracker;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::value::SeriesLabels;
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex};

/// Everything that is kept between rounds.
#[derive(Debug, Default)]
pub(crate) struct SharedWork {
    pub(super) pool: ListPool,
    /// By key and lane: see [`StandingRound::read_local`].
    trackers: WeakTable<(TrackerKey, usize), Mutex<LeafTracker>>,
    mappings: WeakTable<MappingKey, SeriesMapping>,
    for_peers: Mutex<PeerPins>,
}

/// Names a mapping by what it does, and the lists that it does it to.
#[derive(PartialEq, Eq, Hash, Debug)]
pub(super) struct MappingKey {
    pub(super) operation: String,
    pub(super) inputs: Vec<ListId>,
}

/// The trackers that another broker's queries use. No query here holds them, so they expire.
#[derive(Debug, Default)]
struct PeerPins {
    /// The time that each was last asked for, by its address.
    asked: HashMap<usize, PeerPin>,
    swept_ms: i64,
}

#[derive(Debug)]
struct PeerPin {
    at_ms: i64,
    lifetime_ms: u64,
    _entries: PinnedEntries,
}

/// One evaluation of a standing query.
pub(crate) struct StandingRound<'a> {
    pub(super) shared: &'a SharedWork,
    pub(super) interval_ms: i64,
    /// See [`super::StandingQuery::lazy`].
    pub(crate) is_lazy: bool,
    /// The addresses of the nodes of the syntax tree that the shortcut has failed at.
    pub(super) declined: Mutex<HashSet<usize>>,
    used: Mutex<PinnedEntries>,
}

impl SharedWork {
    pub(crate) fn bytes(&self) -> usize {
        self.pool.memory.total()
    }

    /// Releases the trackers that no other broker has asked for in a while.
    pub(crate) fn expire(&self, at_ms: i64) {
        // Distances count in both directions, because a clock may have been set back.
        let mut pins = lock(&self.for_peers);
        if PEER_GRACE_MS < pins.swept_ms.abs_diff(at_ms) {
            pins.swept_ms = at_ms;
            pins.asked.retain(|_, pin| pin.at_ms.abs_diff(at_ms) <= pin.lifetime_ms);
        }
    }
}

impl<'a> StandingRound<'a> {
    pub(crate) fn new(shared: &'a SharedWork, interval_ms: i64) -> Self {
        Self {
            shared,
            interval_ms,
            is_lazy: false,
            declined: Mutex::default(),
            used: Mutex::default(),
        }
    }

    /// Returns the entries that the next round will look for.
    pub(crate) fn finish(self) -> PinnedEntries {
        std::mem::take(&mut lock(&self.used))
    }

    /// Like [`Self::finish`] after reading one leaf for another broker.
    pub(super) fn finish_for_peer(self, at_ms: i64) {
        let shared = self.shared;
        let lifetime_ms = 2 * self.interval_ms.unsigned_abs() + PEER_GRACE_MS;
        let entries = self.finish();
        if let Some(address) = entries.0.first().map(|tracker| Arc::as_ptr(tracker).addr()) {
            let pin = PeerPin { at_ms, lifetime_ms, _entries: entries };
            lock(&shared.for_peers).asked.insert(address, pin);
        }
        shared.expire(at_ms);
    }

    pub(super) fn pin<T: Send + Sync + 'static>(&self, entry: &Arc<T>) {
        lock(&self.used).0.push(Arc::<T>::clone(entry));
    }

    /// Returns a mapping. If it is not known yet, `results` gives the labels that each input gets.
    pub(super) fn mapping(
        &self,
        key: MappingKey,
        evaluation: &Evaluation<'_>,
        results: impl FnOnce() -> Vec<SeriesLabels>,
    ) -> Option<Arc<SeriesMapping>> {
        let make = || self.shared.pool.mapping(&results(), evaluation.limits.standing_bytes_max());
        self.shared.mappings.find_or_make(key, make).inspect(|mapping| self.pin(mapping))
    }

    /// Computes a leaf over this broker's store.
    pub(super) fn read_local(
        &self,
        key: &LeafKey,
        moment: LeafMoment,
        evaluation: &Evaluation<'_>,
    ) -> Result<Option<LeafReading>, QueryError> {
        let Some(kept) = key.tracker_key(moment) else { return Ok(None) };

        // A query that is behind the others (by `query_offset`, an overrun, or a clock that was set back)
        // cannot use their tracker. It takes that of the next lane.
        for lane in 0..LANES_MAX {
            let make = || LeafTracker::new(key, kept.range_ms).map(Mutex::new);
            let Some(entry) = self.shared.trackers.find_or_make((kept.clone(), lane), make) else {
                return Ok(None);
            };

            let mut tracker = lock(&entry);
            if tracker.at_ms <= moment.at_ms {
                // Pinning comes first, so that a read that fails keeps its progress.
                self.pin(&entry);
                return tracker.read(key, moment, &self.shared.pool, evaluation);
            }
        }
        Ok(None)
    }
}

const LANES_MAX: usize = 4;
/// Longer than any usual `query_offset`, by which the times of two groups differ.
const PEER_GRACE_MS: u64 = 600_000;
