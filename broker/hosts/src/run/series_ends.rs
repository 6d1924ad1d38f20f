//! The thread that ends the series which a host has lost while this broker did not hear it, as around a failover.
//!
//! The store notes such interruptions, and an [`EndSearch`] judges what all brokers have. A search is repeated at growing
//! distances while a broker has not answered or a section is in doubt, until queries no longer look back that far.

use crate::HostServices;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, TryRecvError};
use std::time::{Duration, Instant};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::{LIST_TIMEOUT_MS, PeerClient};
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::system::clock::{monotonic, wall_ms, with_deadline};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_metrics::write_service::WriteService;
use strobe_store::{EndSearch, EndedSeries, LOOKBACK_MS, SearchedHost, Store, StoreError};
use strobe_wire::ids::HostId;

struct SeriesEndLoop {
    store: Store,
    registry: HostRegistry,
    peers: PeerClient,
    writes: Arc<WriteService>,
    scheduled: BTreeMap<HostId, ScheduledSearch>,
    pending_write: Option<PendingMarkers>,
    budget: MarkerBudget,
}

struct ScheduledSearch {
    host: SearchedHost,
    first_at: Instant,
    due_at: Instant,
}

/// Markers that are with the writer, kept in case they have to be submitted again.
struct PendingMarkers {
    ended: Vec<EndedSeries>,
    result: Receiver<Result<(), StoreError>>,
}

/// Bounds the memory of markers: each is a series of its own until the next seal.
struct MarkerBudget {
    left: usize,
    renewed_at: Instant,
}

pub(super) fn start(parts: &BrokerParts, services: &HostServices) -> Result<(), BrokerError> {
    let mut series_ends = SeriesEndLoop {
        store: parts.store.clone(),
        registry: parts.registry.clone(),
        // Like a rule, this asks again later instead of waiting for a broker.
        peers: parts.peers.for_rules(),
        writes: Arc::clone(&services.writes),
        scheduled: BTreeMap::new(),
        pending_write: None,
        budget: MarkerBudget { left: MARKERS_MAX, renewed_at: monotonic() },
    };
    parts.threads.repeat("strobe-ends", move || series_ends.turn())
}

impl SeriesEndLoop {
    /// Returns how long to wait for the next turn.
    fn turn(&mut self) -> Duration {
        let now = monotonic();
        self.schedule_interruptions(now);
        if !self.finish_write() {
            return TURN_EVERY;
        }

        let due = self.scheduled.values().filter(|search| search.due_at <= now);
        let hosts: Vec<_> = due.take(HOSTS_AT_ONCE).map(|search| search.host.clone()).collect();
        let has_more = hosts.len() == HOSTS_AT_ONCE;
        if !hosts.is_empty() {
            self.search(hosts, now);
        }
        if has_more { BUSY_TURN_EVERY } else { TURN_EVERY }
    }

    fn schedule_interruptions(&mut self, now: Instant) {
        let oldest_ms = wall_ms() - LOOKBACK_MS;
        for interruption in self.store.take_interruptions() {
            // Targets of remote-write have an `up` too, and a replay finds old interruptions.
            if interruption.at_ms < oldest_ms || self.registry.instance(interruption.host).is_none()
            {
                continue;
            }

            // A host that is interrupted again and again must not put its search off for ever.
            let earlier = self.scheduled.get(&interruption.host).map(|search| search.due_at);
            let due_at = earlier.map_or(now + FIRST_WAIT, |due_at| due_at.min(now + FIRST_WAIT));
            let search =
                ScheduledSearch { host: SearchedHost::new(interruption), first_at: now, due_at };
            self.scheduled.insert(interruption.host, search);
        }
    }

    fn search(&mut self, hosts: Vec<SearchedHost>, now: Instant) {
        let mut search = EndSearch::new(&self.store, hosts);
        if let Some(peers) = self.peers.reach() {
            with_deadline(LIST_TIMEOUT_MS, |deadline| peers.join_end_search(&mut search, deadline));
        }

        let mut all_ended = Vec::new();
        for (host, ended) in search.finish() {
            let id = host.interruption.host;
            if self.budget.take(ended.count(), now) {
                all_ended.extend((ended.count() > 0).then_some(ended));
            } else {
                let name = self.registry.instance(id).unwrap_or_else(|| id.to_string());
                log::warn!(
                    "too many series have ended around a failover: {} of {name} get no stale marker, and stay \
                     visible for up to 5 minutes",
                    ended.count()
                );
            }

            let Some(ScheduledSearch { first_at, .. }) = self.scheduled.remove(&id) else {
                continue;
            };
            let age = now - first_at;
            if host.is_open && age < LOOKBACK {
                let due_at = now + (age / 2).clamp(FIRST_WAIT, WAIT_MAX);
                self.scheduled.insert(id, ScheduledSearch { host, first_at, due_at });
            }
        }
        if !all_ended.is_empty() {
            self.submit(all_ended);
        }
    }

    /// Returns whether no markers wait to be stored.
    fn finish_write(&mut self) -> bool {
        let Some(write) = self.pending_write.take() else { return true };
        match write.result.try_recv() {
            Ok(Ok(())) => return true,
            Err(TryRecvError::Empty) => self.pending_write = Some(write),
            // The store failed, and logs why, or its queue was full.
            Ok(Err(_)) | Err(TryRecvError::Disconnected) => self.submit(write.ended),
        }
        false
    }

    fn submit(&mut self, ended: Vec<EndedSeries>) {
        let result = self.writes.submit_ends(ended.clone());
        self.pending_write = Some(PendingMarkers { ended, result });
    }
}

impl MarkerBudget {
    /// Returns whether so many markers may be written now.
    fn take(&mut self, count: usize, now: Instant) -> bool {
        if self.renewed_at + BUDGET_PERIOD <= now {
            *self = Self { left: MARKERS_MAX, renewed_at: now };
        }
        let Some(left) = self.left.checked_sub(count) else { return false };
        self.left = left;
        true
    }
}

const TURN_EVERY: Duration = Duration::from_secs(1);
/// With [`HOSTS_AT_ONCE`], about a thousand hosts a second.
const BUSY_TURN_EVERY: Duration = Duration::from_millis(50);
const HOSTS_AT_ONCE: usize = 64;
/// By then most hosts have sent a row of each section.
const FIRST_WAIT: Duration = Duration::from_secs(1);
const WAIT_MAX: Duration = Duration::from_secs(30);
/// How far back a query looks for a series' last sample.
pub(super) const LOOKBACK: Duration = Duration::from_millis(LOOKBACK_MS.unsigned_abs());
/// At most about 100 MB.
const MARKERS_MAX: usize = 50_000;
/// The time between two seals.
const BUDGET_PERIOD: Duration = Duration::from_secs(600);
