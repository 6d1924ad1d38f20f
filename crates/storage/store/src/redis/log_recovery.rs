//! Recovers a lost broker's log from Redis into this store's WAL.
//!
//! There are two cases. A single broker that starts with an empty directory recovers everything before it
//! listens ([`restore`]). In a cluster, a shard's owner recovers what brokers without any shard have left
//! there ([`LogRecovery`]); those are dead or cut off.
//!
//! ```text
//!  Plogs: a broker without shards for TAKE_AFTER_MS ──▶ the shard's epoch is raised, which fences it
//!   ──▶ Plog:{s017}, entries of theirs ──offer──▶ the writer's log ──▶ this log in Redis ──▶ Ptaken:{s017}
//! ```
//!
//! Entries are marked as recovered only when Redis has them under this store's id too, so there is always a
//! second copy. Recovering twice is harmless, and so is the return of the dead broker with its own copy.

use super::batch::{CommandBatch, ShardWrites};
use super::catalog::RedisCatalog;
use super::cipher::ENCRYPTED_FIELD;
use super::config::RedisConfig;
use super::confirmed::ConfirmedPosition;
use super::error::RedisError;
use super::failure::RedisFailure;
use super::fence::EpochFence;
use super::history::RedisHistory;
use super::keys::{RedisKeys, SHARDS};
use super::lineage::{self, LineageFile};
use super::link::{ANSWER_MAX, ReadPreference, RedisLink};
use super::recovered::RecoveredRecords;
use super::stores::KnownStores;
use super::target::RedisTarget;
use crate::wal::{self, WalRecord};
use crate::{RecoveryReport, StoreWriter};
use redis::RedisResult;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use strobe_journal::JournalPosition;

/// Recovers what lost brokers have left in this broker's shards. [`super::AckLog`] drives it.
#[derive(Debug)]
pub(super) struct LogRecovery {
    keys: RedisKeys,
    catalog: RedisCatalog,
    store: u64,
    confirmed: ConfirmedPosition,
    /// The stores whose brokers own no shard, and since when.
    lost_since: BTreeMap<u64, i64>,
    /// The sources and schemas whose definitions were fetched already.
    described: BTreeSet<u128>,
    scans: BTreeMap<usize, StreamScan>,
    step: RecoveryStep,
    search_at_ms: i64,
}

/// How far a shard's stream is read.
#[derive(Debug, Default)]
struct StreamScan {
    epoch: u64,
    /// The stores whose entries this scan looks for.
    stores: BTreeSet<u64>,
    /// For each store, the last entry that is marked as recovered.
    taken: BTreeMap<u64, EntryId>,
    /// The last entry that was looked at.
    last: Option<EntryId>,
}

/// The state of one batch, in the order of the variants.
#[derive(Debug)]
enum RecoveryStep {
    Search,
    /// The records wait for the writer's reply.
    Offered(StreamPage),
    /// They are in the WAL up to this position, and wait for Redis to confirm it.
    Written(StreamPage, JournalPosition),
}

/// Some entries of a shard's stream.
#[derive(Debug)]
struct StreamPage {
    shard: usize,
    /// The last entry of each store.
    marks: BTreeMap<u64, EntryId>,
}

/// `<ms>-<n>`, as Redis numbers a stream's entries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct EntryId(u64, u64);

struct StreamEntry {
    id: EntryId,
    /// `None` in entries of older versions, where a stream belonged to one broker.
    store: Option<u64>,
    record: Vec<u8>,
}

impl LogRecovery {
    pub(super) fn new(
        keys: RedisKeys,
        catalog: RedisCatalog,
        store: u64,
        confirmed: ConfirmedPosition,
    ) -> Self {
        Self {
            keys,
            catalog,
            store,
            confirmed,
            lost_since: BTreeMap::new(),
            described: BTreeSet::new(),
            scans: BTreeMap::new(),
            step: RecoveryStep::Search,
            search_at_ms: i64::MIN,
        }
    }

    /// Returns whether a step is due. Outside a cluster none ever is: [`restore`] runs once at start.
    pub(super) fn is_due(&self, fence: &EpochFence, now_ms: i64) -> bool {
        let looks = matches!(self.step, RecoveryStep::Search);
        // A clock that was set back must not delay the search.
        let was_set_back = now_ms.saturating_add(TAKE_EVERY_MS) < self.search_at_ms;
        let is_time = self.search_at_ms <= now_ms || was_set_back;
        fence.epochs.broker() != 0 && (!looks || is_time)
    }

    /// Takes the next step. Returns whether another is due at once.
    pub(super) fn pass(
        &mut self,
        link: &mut RedisLink,
        fence: &mut EpochFence,
        now_ms: i64,
    ) -> RedisResult<bool> {
        if !self.is_due(fence, now_ms) {
            return Ok(false);
        }

        match std::mem::replace(&mut self.step, RecoveryStep::Search) {
            RecoveryStep::Search => self.search(link, fence, now_ms),
            RecoveryStep::Offered(page) => {
                match self.confirmed.outcome() {
                    None => self.step = RecoveryStep::Offered(page),
                    Some(Some(at)) => self.step = RecoveryStep::Written(page, at),
                    Some(None) => self.forget(page.shard),
                }
                Ok(false)
            }
            RecoveryStep::Written(page, at) if self.confirmed.through() < at => {
                self.step = RecoveryStep::Written(page, at);
                Ok(false)
            }
            RecoveryStep::Written(page, _) => {
                // Redis has the records under this store's id now, so the originals can be marked as
                // recovered.
                let (mut writes, key) = (ShardWrites::default(), self.keys.taken(page.shard));
                let mark = writes.cmd(page.shard, "HSET", &key);
                for (store, id) in &page.marks {
                    mark.arg(format!("{store:016x}")).arg(id.to_string());
                }
                writes.cmd(page.shard, "EXPIRE", &key).arg(MARK_TTL_S);
                fence.send(link, writes)?;
                Ok(true)
            }
        }
    }

    /// Returns the broker that Redis lists for this store's log.
    pub(super) fn registered_broker(&self, link: &mut RedisLink) -> RedisResult<Option<u64>> {
        Ok(read_log_owners(link, &self.keys)?.get(&self.store).map(|log| log.broker))
    }

    /// Resets a shard's scan after a failure, so that its entries are read again.
    fn forget(&mut self, shard: usize) {
        self.scans.remove(&shard);
        self.described.clear();
    }

    /// Offers the next batch of lost records to the writer. Returns whether to search on at once.
    fn search(
        &mut self,
        link: &mut RedisLink,
        fence: &mut EpochFence,
        now_ms: i64,
    ) -> RedisResult<bool> {
        self.search_at_ms = now_ms.saturating_add(TAKE_EVERY_MS);
        self.find_lost(link, fence, now_ms)?;

        // Recovering what a drained broker hands over anyway would count its remote-write twice in rollups.
        let stores =
            self.catalog.shared.redis_history.get().map(RedisHistory::stores).unwrap_or_default();

        // A broker may only be restarting, so it gets a grace period before its log is taken.
        let after_ms = now_ms.saturating_sub(TAKE_AFTER_MS);
        let lost: BTreeSet<u64> = self
            .lost_since
            .iter()
            .filter(|(store, since)| **since <= after_ms && !stores.is_drained(**store))
            .map(|(s, _)| *s)
            .collect();

        // Each stream is recovered by its shard's owner, so scans of shards that have moved away are
        // dropped.
        let me = fence.epochs.broker();
        let mine: BTreeSet<usize> = fence.epochs.of_broker(me).collect();
        self.scans.retain(|shard, _| mine.contains(shard));
        if lost.is_empty() {
            return Ok(false);
        }

        for shard in mine {
            if !self.fence_shard(link, fence, shard, &lost)? {
                continue;
            }

            // Only a few pages are read at a time, because acknowledgements wait for this thread.
            let (mut marks, mut records, mut more) = (BTreeMap::new(), Vec::new(), true);
            for _ in 0..PAGES_PER_STEP {
                let Some(scan) = self.scans.get_mut(&shard) else { break };
                let from = scan.last.map_or_else(|| "-".to_owned(), |last| format!("({last}"));
                let entries = match read_page(link, &self.keys.log(shard), &from) {
                    Ok(entries) => entries,
                    Err(error) => {
                        // The scan has moved past the earlier pages, whose records are dropped here.
                        self.forget(shard);
                        return Err(error);
                    }
                };
                more = !entries.is_empty();
                for StreamEntry { id, store, record } in entries {
                    scan.last = Some(id);

                    // A stream mixes the entries of all stores. Those up to a store's mark were recovered
                    // before, possibly by an earlier owner.
                    let wanted = store.filter(|store| lost.contains(store));
                    let wanted = wanted.filter(|s| scan.taken.get(s).is_none_or(|t| *t < id));
                    if let Some(store) = wanted {
                        marks.insert(store, id);
                        records.push(record);
                    }
                }
            }

            if !records.is_empty() {
                let records = decrypt_records(&self.catalog, &self.keys.log(shard), records);
                let recovered = records.and_then(|records| {
                    RecoveredRecords::of(link, &self.catalog, records, &mut self.described)
                });
                // The scan has moved past these entries, so a failure has to reset it.
                let recovered = recovered.inspect_err(|_| self.forget(shard))?;
                log::info!(
                    "recovered {} records from the logs of lost brokers",
                    recovered.records.len()
                );
                self.confirmed.make_offer(recovered);
                self.step = RecoveryStep::Offered(StreamPage { shard, marks });
                return Ok(false);
            }

            // These pages held nothing to recover, but the stream goes on.
            if more {
                self.search_at_ms = now_ms;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Finds the stores whose brokers own no shard. A broker that only changed shards keeps its own rows.
    fn find_lost(
        &mut self,
        link: &mut RedisLink,
        fence: &EpochFence,
        now_ms: i64,
    ) -> RedisResult<()> {
        let me = fence.epochs.broker();
        let mut lost = BTreeMap::new();
        let server_ms = link.clock_ms()?.unwrap_or(now_ms);

        for (store, log) in read_log_owners(link, &self.keys)? {
            // Another store under this broker's own id is a directory that it has lost.
            let owns = log.broker != me && fence.epochs.of_broker(log.broker).next().is_some();
            let old = log.touched_ms.saturating_add(LOGS_MS_MAX) < server_ms;
            if store != self.store && log.broker != 0 && !owns && !old {
                lost.insert(
                    store,
                    self.lost_since.get(&store).copied().unwrap_or(now_ms).min(now_ms),
                );
            }
        }
        self.lost_since = lost;
        Ok(())
    }

    /// Fences off a shard's former owners and prepares its scan. Returns whether its stream may be read.
    fn fence_shard(
        &mut self,
        link: &mut RedisLink,
        fence: &mut EpochFence,
        shard: usize,
        lost: &BTreeSet<u64>,
    ) -> RedisResult<bool> {
        let epoch = fence.epochs.of(shard);
        let scan = self.scans.entry(shard).or_default();

        // A scan stays valid until the shard changes hands or another store is lost, whose entries it has
        // been skipping.
        if scan.epoch == epoch && lost.is_subset(&scan.stores) {
            return Ok(true);
        }

        // Any fenced write raises the epoch in Redis. After it, a former owner cannot add entries.
        let (mut writes, key) = (ShardWrites::default(), self.keys.taken(shard));
        writes.cmd(shard, "EXPIRE", &key).arg(MARK_TTL_S);
        fence.retry(false);
        fence.send(link, writes)?;
        if fence.is_refused(shard) {
            // The shard has a newer owner, of which this broker has not heard yet.
            fence.retry(true);
            return Ok(false);
        }

        let mut batch = CommandBatch::default();
        batch.cmd("HGETALL", &key);
        let answer = link.query(&batch)?.into_iter().next().unwrap_or(::redis::Value::Nil);
        let marks: BTreeMap<String, String> = ::redis::from_redis_value(answer)?;
        let mark =
            |(store, id): (&String, &String)| Some((parse_store_id(store)?, id.parse().ok()?));
        let taken = marks.iter().filter_map(mark).collect();
        *scan = StreamScan { epoch, stores: lost.clone(), taken, last: None };
        Ok(true)
    }
}

impl std::fmt::Display for EntryId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.0, self.1)
    }
}

impl std::str::FromStr for EntryId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (ms, n) = text.split_once('-').ok_or(())?;
        Ok(Self(ms.parse().map_err(drop)?, n.parse().map_err(drop)?))
    }
}

/// Recovers a lost directory's log from Redis into a store that is empty or was restored from a backup.
/// These are frames and samples that were acknowledged but may not be in blocks. Adds their sequence
/// numbers to `recovery`, and returns the number of records.
///
/// An interrupted restore is repeated. The logs of a running cluster's brokers are not touched.
///
/// # Errors
/// Redis or the store failed. Going on regardless would lose acknowledged rows.
pub fn restore(
    config: &RedisConfig,
    writer: &mut StoreWriter,
    recovery: &mut RecoveryReport,
    now_ms: i64,
) -> Result<u64, RedisError> {
    let marker = writer.shared.config().dir.join(RESTORING);
    let has_own = recovery.records != 0 || !writer.shared.segments().is_empty();
    if has_own && !marker.exists() {
        return Ok(0);
    }

    // After the first commit the store is no longer empty, and only this file shows that work remains.
    let io = |source| RedisError::Id { path: marker.clone(), source };
    std::fs::write(&marker, "").map_err(io)?;

    let target = Arc::new(RedisTarget::of(config)?);
    let lost = |why: String| RedisError::Restore { address: target.address.clone(), why };
    let refused = |error: ::redis::RedisError| {
        lost(RedisFailure::of(&error).describe(&target.address, &error))
    };
    let mut link =
        RedisLink::open(&target, ReadPreference::Primary, ANSWER_MAX).map_err(refused)?;
    let keys = RedisKeys::new(&config.prefix);
    let catalog = RedisCatalog::new(&writer.shared, None, config);
    catalog.cipher.exchange_keys(&mut link).map_err(refused)?;

    // If every log belongs to a running broker, no stream needs to be read.
    let logs = read_log_owners(&mut link, &keys).map_err(refused)?;
    let server_ms = link.clock_ms().map_err(refused)?.unwrap_or(now_ms);
    let is_lost =
        |log: &LogOwner| log.broker == 0 || log.touched_ms.saturating_add(QUIET_MS) < server_ms;
    let alive = logs.values().filter(|log| !is_lost(log)).count();
    let shards = if 0 < alive && alive == logs.len() { 0..0 } else { 0..SHARDS };

    let mut lineage = lineage_of_lost(&mut link, &keys, &logs, &is_lost).map_err(refused)?;

    let (mut known, mut records) = (BTreeSet::new(), 0);
    for shard in shards {
        let mut from = "-".to_owned();
        loop {
            let mut found = read_page(&mut link, &keys.log(shard), &from).map_err(refused)?;
            let Some(last) = found.last() else { break };
            from = format!("({}", last.id);

            // An entry without a registered log has no broker that could still be serving it.
            let owner_of = |entry: &StreamEntry| entry.store.and_then(|store| logs.get(&store));
            found.retain(|entry| owner_of(entry).is_none_or(is_lost));

            let found = found.into_iter().map(|entry| entry.record).collect();
            let found = decrypt_records(&catalog, &keys.log(shard), found).map_err(refused)?;

            // The lost store may have sealed some of these samples. Frames are told apart without a lineage.
            let is_samples =
                |record: &Vec<u8>| matches!(wal::decode(record), Some(WalRecord::Samples(_)));
            if let Some(inherited) = lineage.take_if(|_| found.iter().any(is_samples)) {
                LineageFile::load_or_create(&writer.shared.config().dir, inherited)?;
            }

            let recovered =
                RecoveredRecords::of(&mut link, &catalog, found, &mut known).map_err(refused)?;
            let damage =
                writer.import_recovered(&recovered).map_err(|error| lost(error.to_string()))?;
            let named = damage.iter().map(|place| format!("Redis's log: {place}"));
            recovery.damage.extend(named);
            records += u64::try_from(recovered.records.len()).unwrap_or(0);

            // Agents may send these frames again, and ingest has to recognise them as duplicates.
            recovery.seen.extend(recovered.seen());

            // Each page is committed, since the writer refuses to let too much pile up.
            writer.commit(now_ms).map_err(|error| lost(error.to_string()))?;
        }
    }

    std::fs::remove_file(&marker).map_err(io)?;
    Ok(records)
}

/// Returns the lineage of the lost store that wrote blocks last, if any did.
fn lineage_of_lost(
    link: &mut RedisLink,
    keys: &RedisKeys,
    logs: &BTreeMap<u64, LogOwner>,
    is_lost: &dyn Fn(&LogOwner) -> bool,
) -> RedisResult<Option<u64>> {
    let mut batch = CommandBatch::default();
    KnownStores::ask(&mut batch, keys);
    let answer = link.query(&batch)?.pop().unwrap_or(::redis::Value::Nil);
    let stores = KnownStores::read(&::redis::from_redis_value(answer)?);

    let lost = logs.iter().filter(|(_, log)| is_lost(log));
    let newest = lost.filter_map(|(store, _)| stores.of(*store)).max_by_key(|of| of.last_ms);
    Ok(newest.map(|of| of.details.as_ref().map_or(lineage::UNKNOWN, |details| details.lineage)))
}

/// The broker that writes a store's log, and when it last did.
#[derive(Clone, Copy)]
struct LogOwner {
    broker: u64,
    /// By Redis' clock: the brokers' may differ.
    touched_ms: i64,
}

fn read_log_owners(link: &mut RedisLink, keys: &RedisKeys) -> RedisResult<BTreeMap<u64, LogOwner>> {
    let mut batch = CommandBatch::default();
    batch.cmd("HGETALL", &keys.logs());
    let answer = link.query(&batch)?.into_iter().next().unwrap_or(::redis::Value::Nil);
    let found: BTreeMap<String, String> = ::redis::from_redis_value(answer)?;

    let one = |(store, text): (&String, &String)| {
        let (broker, touched_ms) = text.split_once(' ')?;
        let (broker, touched_ms) = (broker.parse().ok()?, touched_ms.parse().ok()?);
        Some((parse_store_id(store)?, LogOwner { broker, touched_ms }))
    };
    Ok(found.iter().filter_map(one).collect())
}

/// Reads up to [`PAGE_ENTRIES`] entries of a stream. A `from` that starts with `(` is exclusive.
fn read_page(link: &mut RedisLink, key: &str, from: &str) -> RedisResult<Vec<StreamEntry>> {
    let mut batch = CommandBatch::default();
    batch.cmd("XRANGE", key).arg(from).arg("+").arg("COUNT").arg(PAGE_ENTRIES);
    let answer = link.query(&batch)?.into_iter().next().unwrap_or(::redis::Value::Nil);
    let entries: Vec<(String, BTreeMap<String, Vec<u8>>)> = ::redis::from_redis_value(answer)?;

    let entry = |(id, mut fields): (String, BTreeMap<String, Vec<u8>>)| {
        let store =
            fields.get("s").and_then(|name| parse_store_id(std::str::from_utf8(name).ok()?));
        let record = fields.remove("r").or_else(|| fields.remove(ENCRYPTED_FIELD))?;
        Some(StreamEntry { id: id.parse().ok()?, store, record })
    };
    Ok(entries.into_iter().filter_map(entry).collect())
}

/// Decrypts the records of the stream `key`, leaving out damaged ones.
fn decrypt_records(
    catalog: &RedisCatalog,
    key: &str,
    records: Vec<Vec<u8>>,
) -> RedisResult<Vec<Vec<u8>>> {
    records
        .into_iter()
        .filter_map(|record| catalog.cipher.decrypt(key, record).transpose())
        .collect()
}

fn parse_store_id(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}

/// A file in the store's directory that makes [`restore`] run even if the store is not empty.
pub const RESTORING: &str = "restoring";
/// A broker that restarts with its disk within this time still has its rows itself.
const TAKE_AFTER_MS: i64 = 15_000;
const TAKE_EVERY_MS: i64 = 2_000;
/// After a day without writes, a log's records are in blocks or have expired.
const LOGS_MS_MAX: i64 = 86_400_000;
/// A broker whose log was not marked for this long counts as lost. A running one marks it every second.
const QUIET_MS: i64 = 30_000;
/// Longer than any entry stays in a stream.
const MARK_TTL_S: i64 = 2 * 86_400;
const PAGE_ENTRIES: usize = 500;
const PAGES_PER_STEP: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_ordered_as_redis_numbers_them() {
        let id = |text: &str| text.parse::<EntryId>();
        assert!(
            id("9-5").unwrap() < id("10-0").unwrap() && id("9-5").unwrap() < id("9-10").unwrap()
        );
        assert_eq!(id("12-3").unwrap().to_string(), "12-3");
        assert_eq!((id(""), id("1"), id("a-1")), (Err(()), Err(()), Err(())));
    }
}
