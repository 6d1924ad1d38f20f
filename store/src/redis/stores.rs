//! The stores that have written to this Redis, each with its progress and its broker.
//!
//! A query reads another store's blocks only if its broker did not answer, since one that answers sends
//! that data itself. So nothing is read twice, and a healthy cluster asks Redis for nothing.

use super::batch::{CommandBatch, ShardWrites};
use super::keys::{RedisKeys, jittered};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What one store has written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct StoreProgress {
    /// The end of its newest raw block.
    pub(super) last_ms: i64,
    /// Its broker's id; 0 outside a cluster.
    pub(super) broker: u64,
    /// Counts its announcements. A change means that it may have added hosts.
    pub(super) segments: u64,
}

/// The progress of all stores, by id.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct KnownStores(BTreeMap<u64, StoreProgress>);

/// The stores whose blocks a query skips.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct StoreFilter {
    /// Their brokers answered.
    pub(super) answered: Arc<BTreeSet<u64>>,
    /// Set for a peer's query, which reads the other stores itself.
    pub(super) skips_all_others: bool,
}

impl StoreFilter {
    /// Returns whether the store `me` skips the blocks of `store`. It never skips its own.
    pub(super) fn skips(&self, store: u64, me: u64) -> bool {
        store != me && (self.skips_all_others || self.answered.contains(&store))
    }
}

impl KnownStores {
    pub(super) fn ask(batch: &mut CommandBatch, keys: &RedisKeys) {
        batch.cmd("HGETALL", &keys.stores());
    }

    pub(super) fn read(answer: &BTreeMap<String, String>) -> Self {
        let one = |(id, text): (&String, &String)| {
            let mut words = text.split(' ');
            let last_ms = words.next()?.parse().ok()?;
            let mut number = || words.next()?.parse().ok();
            let (broker, segments) = (number()?, number()?);
            let written = StoreProgress { last_ms, broker, segments };
            Some((u64::from_str_radix(id, 16).ok()?, written))
        };
        Self(answer.iter().filter_map(one).collect())
    }

    pub(super) fn of(&self, store: u64) -> Option<StoreProgress> {
        self.0.get(&store).copied()
    }

    /// Returns the end of the newest block among the other stores that are not skipped.
    pub(super) fn last_readable_ms(&self, skipped: &StoreFilter, me: u64) -> i64 {
        let read = |store: &&u64| **store != me && !skipped.skips(**store, me);
        let read = self.0.keys().filter(read).filter_map(|store| self.of(*store));
        read.map(|written| written.last_ms).max().unwrap_or(i64::MIN)
    }

    /// Whether anybody but `me` has written.
    pub(super) fn has_others(&self, me: u64) -> bool {
        self.0.keys().any(|store| *store != me)
    }

    /// Returns all stores except `me`.
    pub(super) fn of_others(&self, me: u64) -> Self {
        Self(self.0.iter().filter(|(id, _)| **id != me).map(|(id, w)| (*id, *w)).collect())
    }

    /// Returns the end of the newest block that a broker has written.
    pub(super) fn of_broker(&self, broker: u64) -> Option<i64> {
        self.0.values().filter(|written| written.broker == broker).map(|of| of.last_ms).max()
    }

    /// Returns the writes that announce the progress of the store `me`.
    pub(super) fn announcement(
        &self,
        keys: &RedisKeys,
        me: u64,
        written: StoreProgress,
        gone_ms: i64,
        ttl_s: u64,
    ) -> ShardWrites {
        let mut writes = ShardWrites::default();
        let key = keys.stores();
        let StoreProgress { last_ms, broker, segments } = written;
        let text = format!("{last_ms} {broker} {segments}");
        writes.unfenced("HSET", &key).arg(name(me)).arg(text);
        writes.unfenced("EXPIRE", &key).arg(jittered(ttl_s, &key));

        // Only the hash as a whole expires, so stores whose blocks are all gone are removed here.
        let gone = self.0.iter().filter(|(id, of)| **id != me && of.last_ms < gone_ms);
        let gone: Vec<String> = gone.map(|(id, _)| name(*id)).collect();
        if !gone.is_empty() {
            writes.unfenced("HDEL", &key).arg(gone);
        }
        writes
    }
}

fn name(store: u64) -> String {
    format!("{store:016x}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_reads_those_who_did_not_answer() {
        let text = [(7_u64, "500 1 3"), (8, "900 2 1"), (9, "nonsense")];
        let text = text.map(|(id, text)| (name(id), text.to_owned()));
        let stores = KnownStores::read(&BTreeMap::from(text));
        assert_eq!(stores.of(7), Some(StoreProgress { last_ms: 500, broker: 1, segments: 3 }));
        assert_eq!((stores.of(9), stores.of_broker(2)), (None, Some(900)));
        let answered = |of: &[u64]| StoreFilter {
            answered: Arc::new(of.iter().copied().collect()),
            skips_all_others: false,
        };
        assert_eq!(stores.last_readable_ms(&answered(&[]), 7), 900, "the own one is here");
        assert_eq!(stores.last_readable_ms(&answered(&[8]), 7), i64::MIN);
        assert_eq!(stores.last_readable_ms(&answered(&[8]), 1), 500);
        let all = StoreFilter { skips_all_others: true, ..StoreFilter::default() };
        assert_eq!(stores.last_readable_ms(&all, 7), i64::MIN);
        assert!(
            all.skips(8, 7) && !all.skips(7, 7),
            "never the own one's, which retention removed here"
        );
    }
}
