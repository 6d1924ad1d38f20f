//! The stores that have written to this Redis, and who answers for which.
//!
//! A broker answers for its own store, for the stores whose segments it has adopted, and for the stopped
//! stores of their lineages ([`super::lineage`]). A query reads from Redis only the stores that nobody has
//! answered for. So nothing is read twice, and a healthy cluster asks Redis for nothing.
//!
//! ```text
//! entry: last_ms broker segments
//!        [lineage newest_raw raw_complete raw_first minutes_complete minutes_first adopted…]
//! ```
//!
//! Older versions write only the first three words, and ignore the others.

use super::batch::{CommandBatch, ShardWrites};
use super::extent::{LevelExtent, StoreExtent};
use super::keys::{RedisKeys, jittered_up};
use super::lineage;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::Split;

/// What one store has written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct StoreProgress {
    /// The end of its newest block.
    pub(super) last_ms: i64,
    /// Its broker's id; 0 outside a cluster.
    pub(super) broker: u64,
    /// Counts its announcements. A change means that it may have added hosts.
    pub(super) segments: u64,
    /// `None` if an older version wrote the entry.
    pub(super) details: Option<StoreDetails>,
}

/// What readers need in order to answer in a store's place.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct StoreDetails {
    pub(super) lineage: u64,
    /// The number of its newest raw segment.
    pub(super) newest_raw: u64,
    pub(super) extent: StoreExtent,
    /// The stores whose segments it has adopted. Their blocks keep their addresses.
    pub(super) adopted: BTreeSet<u64>,
}

/// Stores with the same key may repeat each other's samples.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum LineageKey {
    /// A lineage's id.
    Known(u64),
    /// A broker's id, for stores of unknown lineage.
    OfBroker(u64),
}

/// The progress of all stores, by id.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct KnownStores {
    entries: BTreeMap<u64, StoreProgress>,
    /// The stores whose heartbeat has changed lately.
    pub(super) running: BTreeSet<u64>,
    /// Those of them whose brokers are being drained.
    pub(super) leaving: BTreeSet<u64>,
}

impl StoreProgress {
    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split(' ');
        let last_ms = words.next()?.parse().ok()?;
        let mut number = || words.next()?.parse().ok();
        let (broker, segments) = (number()?, number()?);
        Some(Self { last_ms, broker, segments, details: StoreDetails::parse(words) })
    }
}

impl fmt::Display for StoreProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.last_ms, self.broker, self.segments)?;
        let Some(StoreDetails { lineage, newest_raw, extent, adopted }) = &self.details else {
            return Ok(());
        };

        write!(f, " {} {newest_raw}", name(*lineage))?;
        for level in [extent.raw, extent.minutes] {
            write!(f, " {} {}", level.complete_from_ms, level.first_ms)?;
        }
        adopted.iter().try_for_each(|store| write!(f, " {}", name(*store)))
    }
}

impl StoreDetails {
    fn parse(mut words: Split<'_, char>) -> Option<Self> {
        let lineage = parse_name(words.next()?)?;
        let newest_raw = words.next()?.parse().ok()?;
        let mut time = || words.next()?.parse().ok();
        let mut level = || Some(LevelExtent { complete_from_ms: time()?, first_ms: time()? });
        let extent = StoreExtent { raw: level()?, minutes: level()? };
        Some(Self { lineage, newest_raw, extent, adopted: words.map_while(parse_name).collect() })
    }
}

impl LineageKey {
    pub(super) fn new(lineage: u64, broker: u64) -> Self {
        // A single broker becomes broker 1 when it creates a cluster.
        if lineage == lineage::UNKNOWN {
            Self::OfBroker(broker.max(1))
        } else {
            Self::Known(lineage)
        }
    }
}

impl KnownStores {
    pub(super) fn ask(batch: &mut CommandBatch, keys: &RedisKeys) {
        batch.cmd("HGETALL", &keys.stores());
    }

    pub(super) fn read(answer: &BTreeMap<String, String>) -> Self {
        let one =
            |(id, text): (&String, &String)| Some((parse_name(id)?, StoreProgress::parse(text)?));
        Self { entries: answer.iter().filter_map(one).collect(), ..Self::default() }
    }

    pub(super) fn of(&self, store: u64) -> Option<&StoreProgress> {
        self.entries.get(&store)
    }

    pub(super) fn details(&self, store: u64) -> Option<&StoreDetails> {
        self.of(store)?.details.as_ref()
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = u64> {
        self.entries.keys().copied()
    }

    /// Returns a store's lineage. One without an entry is related to no other.
    pub(super) fn lineage_of(&self, store: u64) -> LineageKey {
        let lineage = self.details(store).map_or(lineage::UNKNOWN, |details| details.lineage);
        self.of(store).map_or(LineageKey::Known(store), |of| LineageKey::new(lineage, of.broker))
    }

    /// Returns a store that has adopted the segments of `store`.
    pub(super) fn adopter_of(&self, store: u64) -> Option<u64> {
        self.ids().find(|id| self.details(*id).is_some_and(|of| of.adopted.contains(&store)))
    }

    /// Returns whether a store's samples reach another broker as segments, or have.
    pub(super) fn is_drained(&self, store: u64) -> bool {
        self.leaving.contains(&store) || self.adopter_of(store).is_some()
    }

    /// Returns the stores that a broker answers for, given those that it holds and its own lineage.
    pub(super) fn family(&self, held: &BTreeSet<u64>, lineage: LineageKey) -> BTreeSet<u64> {
        let mut family = held.clone();
        let mut lineages = BTreeSet::from([lineage]);
        loop {
            let count = family.len();
            lineages.extend(family.iter().map(|store| self.lineage_of(*store)));
            let adopted = family.iter().filter_map(|store| self.details(*store));
            let adopted: Vec<u64> = adopted.flat_map(|of| &of.adopted).copied().collect();
            family.extend(adopted);

            // A copy that runs beside its original answers for itself.
            let stopped = self.ids().filter(|store| !self.running.contains(store));
            family.extend(stopped.filter(|store| lineages.contains(&self.lineage_of(*store))));
            if family.len() == count {
                return family;
            }
        }
    }

    /// Returns the stores that the brokers of these stores answer for.
    pub(super) fn answered_by(&self, stores: &BTreeSet<u64>) -> BTreeSet<u64> {
        let mut answered = stores.clone();

        // An older version answers only for its own store, and so does a broker that has handed it over.
        let has_family =
            |store: &&u64| self.details(**store).is_some() && self.adopter_of(**store).is_none();
        for &store in stores.iter().filter(has_family) {
            answered.extend(self.family(&BTreeSet::from([store]), self.lineage_of(store)));
        }
        answered
    }

    /// Whether anybody but `me` has written.
    pub(super) fn has_others(&self, me: u64) -> bool {
        self.ids().any(|store| store != me)
    }

    /// Returns the entries of all stores except `me`.
    pub(super) fn of_others(&self, me: u64) -> Self {
        let mut entries = self.entries.clone();
        entries.remove(&me);
        Self { entries, ..Self::default() }
    }

    /// Returns the end of the newest block that a broker has written.
    pub(super) fn of_broker(&self, broker: u64) -> Option<i64> {
        self.entries.values().filter(|of| of.broker == broker).map(|of| of.last_ms).max()
    }

    /// Records the progress of the store `me`, and returns the writes that announce it.
    pub(super) fn announce(
        &mut self,
        keys: &RedisKeys,
        me: u64,
        written: StoreProgress,
        gone_ms: i64,
        ttl_s: u64,
    ) -> ShardWrites {
        let mut writes = ShardWrites::default();
        let key = keys.stores();
        writes.unfenced("HSET", &key).arg(name(me)).arg(written.to_string());
        writes.unfenced("EXPIRE", &key).arg(jittered_up(ttl_s, &key));
        self.entries.insert(me, written);

        // Only the hash as a whole expires, so stores whose blocks are all gone are removed here.
        let gone = self.entries.iter().filter(|(id, of)| **id != me && of.last_ms < gone_ms);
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

fn parse_name(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stores(entries: &[(u64, &str)]) -> KnownStores {
        KnownStores::read(&entries.iter().map(|(id, text)| (name(*id), (*text).into())).collect())
    }

    #[test]
    fn entries_of_both_versions_are_read_as_they_were_written() {
        let new = "900 2 1 000000000000000a 9 -5 6 7 8 0000000000000003 0000000000000004";
        let stores = stores(&[(7, "500 1 3"), (8, new), (9, "nonsense")]);

        let text = |store| stores.of(store).map(ToString::to_string);
        assert_eq!([text(7), text(8), text(9)], [Some("500 1 3".into()), Some(new.into()), None]);
        assert_eq!(stores.of_broker(2), Some(900));
    }

    #[test]
    fn a_broker_answers_for_what_it_adopted_and_for_stopped_copies() {
        let mut stores = stores(&[
            (1, "0 1 1 a 0 0 0 0 0 2"),
            (2, "0 2 1 b 0 0 0 0 0"),
            (3, "0 2 1 b 0 0 0 0 0"),
            (4, "0 4 1 a 0 0 0 0 0"),
            (5, "0 5 1"),
            (6, "0 5 1"),
        ]);
        let answered = |stores: &KnownStores, by| Vec::from_iter(stores.answered_by(&[by].into()));

        assert_eq!(answered(&stores, 1), [1, 2, 3, 4]);
        assert_eq!(answered(&stores, 5), [5], "an older version");
        stores.running.insert(4);
        assert_eq!(answered(&stores, 1), [1, 2, 3]);
    }
}
