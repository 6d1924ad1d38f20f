//! The list of copies in Redis, and who is to look after each.
//!
//! A broker that has a copy, or that could adopt one, changes its entry every second. An entry counts as silent when
//! this broker has watched it stay the same for a while, so no clocks are compared.

use super::session::CopySession;
use crate::redis::error::LogRedisError;
use crate::redis::transaction::MarkedTransaction;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use strobe_store::redis::client::RedisPipeline;

/// What the list says of a store. It is stored as JSON.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct CopyEntry {
    /// Its broker's id; 0 outside a cluster.
    pub(super) broker: u64,
    /// When that broker last wrote the entry. Only its changes matter.
    pub(super) beat_ms: i64,
    pub(super) bytes: u64,
    /// The store that has adopted the copy.
    pub(super) adopter: Option<u64>,
}

/// The other stores' entries, and since when each has had its heartbeat.
#[derive(Debug, Default)]
pub(super) struct CopyWatch {
    entries: BTreeMap<u64, WatchedEntry>,
}

#[derive(Debug)]
struct WatchedEntry {
    entry: CopyEntry,
    since: Instant,
}

/// What this broker knows of its cluster.
#[derive(Debug)]
pub(super) enum AdopterRole {
    Standalone,
    Member {
        /// False while it joins or drains.
        has_shards: bool,
        /// The other members that respond.
        up: Vec<u64>,
    },
}

impl CopyWatch {
    pub(super) fn update(&mut self, entries: BTreeMap<u64, CopyEntry>, now: Instant) {
        let watch = |(store, entry): (u64, CopyEntry)| {
            let before = self.entries.get(&store).filter(|old| old.entry.beat_ms == entry.beat_ms);
            (store, WatchedEntry { entry, since: before.map_or(now, |old| old.since) })
        };
        self.entries = entries.into_iter().map(watch).collect();
    }

    /// Begins the wait for every heartbeat anew.
    pub(super) fn restart(&mut self, now: Instant) {
        self.entries.values_mut().for_each(|watched| watched.since = now);
    }

    pub(super) fn entry(&self, store: u64) -> Option<CopyEntry> {
        self.entries.get(&store).map(|watched| watched.entry)
    }

    /// Returns whether an entry has been watched unchanged for less than `silence`.
    pub(super) fn is_newer_than(&self, store: u64, silence: Duration, now: Instant) -> bool {
        self.entries.get(&store).is_some_and(|watched| now.duration_since(watched.since) < silence)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &CopyEntry> {
        self.entries.values().map(|watched| &watched.entry)
    }

    /// Returns the copies that the store `me` is to look after. An entry is silent if it is older than `silence`.
    pub(super) fn to_adopt(
        &self,
        me: u64,
        role: &AdopterRole,
        silence: Duration,
        now: Instant,
    ) -> Vec<u64> {
        let is_silent = |watched: &WatchedEntry| now.duration_since(watched.since) >= silence;
        let has_live_cluster =
            self.entries.values().any(|watched| watched.entry.broker != 0 && !is_silent(watched));

        // A member that only cannot reach Redis still serves its lines.
        let is_lost = |watched: &WatchedEntry| match role {
            AdopterRole::Standalone => is_silent(watched) && !has_live_cluster,
            AdopterRole::Member { has_shards, up } => {
                is_silent(watched) && *has_shards && !up.contains(&watched.entry.broker)
            }
        };
        let is_mine = |watched: &WatchedEntry| match watched.entry.adopter {
            Some(adopter) if adopter == me => true,
            Some(adopter) => is_lost(watched) && self.entries.get(&adopter).is_none_or(is_lost),
            None => is_lost(watched),
        };
        self.entries.iter().filter(|(_, watched)| is_mine(watched)).map(|(&id, _)| id).collect()
    }
}

/// Returns the entries of all stores but this one.
pub(super) fn read_others(
    session: &mut CopySession,
) -> Result<BTreeMap<u64, CopyEntry>, LogRedisError> {
    let mut pipeline = RedisPipeline::default();
    pipeline.cmd("HGETALL", &session.keys.copies());
    let fields: BTreeMap<String, String> = session.client.run(&pipeline)?.pop().unwrap_or_default();
    let entries = fields.iter().filter_map(|(store, entry)| {
        Some((u64::from_str_radix(store, 16).ok()?, serde_json::from_str(entry).ok()?))
    });
    Ok(entries.filter(|(store, _)| *store != session.store_id).collect())
}

/// Writes this store's heartbeat. That ends any adoption of its copy.
pub(super) fn beat(
    session: &mut CopySession,
    bytes: u64,
    now_ms: i64,
) -> Result<(), LogRedisError> {
    let entry = CopyEntry { broker: session.peers.own_id(), beat_ms: now_ms, bytes, adopter: None };
    write(session, session.store_id, Some(entry))
}

/// Replaces or removes an entry. This works in a full Redis too.
pub(super) fn write(
    session: &mut CopySession,
    store: u64,
    entry: Option<CopyEntry>,
) -> Result<(), LogRedisError> {
    let key = session.keys.copies();
    let field = format!("{store:016x}");
    let mut transaction = MarkedTransaction::new(key.clone());
    transaction.cmd("HDEL", &key).arg(&field);
    if let Some(entry) = entry {
        let json = serde_json::to_string(&entry).expect("numbers are valid JSON");
        transaction.cmd("HSET", &key).arg(&field).arg(json);
    }

    let ttl_s = session.listing_ttl_s();
    transaction.run(&mut session.client, None, ttl_s)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: u64 = 99;

    /// Each row is a store, its broker, whether it beats, and its adopter.
    fn adopted(role: &AdopterRole, rows: &[(u64, u64, bool, Option<u64>)]) -> Vec<u64> {
        let start = strobe_broker_base::system::clock::monotonic();
        let silence = Duration::from_secs(15);
        let mut watch = CopyWatch::default();
        for (round, now) in [(0, start), (1, start + silence)] {
            let entries = rows.iter().map(|&(store, broker, beats, adopter)| {
                let beat_ms = if beats { round } else { 0 };
                (store, CopyEntry { broker, beat_ms, bytes: 1, adopter })
            });
            watch.update(entries.collect(), now);
        }
        watch.to_adopt(ME, role, silence, start + silence)
    }

    #[test]
    fn a_member_adopts_what_nobody_looks_after() {
        let member = AdopterRole::Member { has_shards: true, up: vec![2] };
        assert_eq!(adopted(&member, &[(10, 1, false, None), (20, 2, true, None)]), [10]);
        assert_eq!(adopted(&member, &[(10, 1, true, None), (20, 2, false, None)]), [0; 0]);
        assert_eq!(adopted(&member, &[(10, 1, false, Some(20)), (20, 2, true, None)]), [0; 0]);
        assert_eq!(adopted(&member, &[(10, 1, false, Some(30)), (30, 3, false, None)]), [10, 30]);

        let draining = AdopterRole::Member { has_shards: false, up: vec![] };
        assert_eq!(adopted(&draining, &[(10, 1, false, None), (30, 3, false, Some(ME))]), [30]);
    }

    #[test]
    fn a_standalone_broker_leaves_a_running_cluster_its_copies() {
        let role = AdopterRole::Standalone;
        assert_eq!(adopted(&role, &[(10, 1, false, None), (20, 2, true, None)]), [0; 0]);
        assert_eq!(adopted(&role, &[(10, 1, false, None), (20, 0, true, None)]), [10]);
    }
}
