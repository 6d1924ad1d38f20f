//! Copies WAL records of class `wal+redis` to Redis, so that they can be acknowledged.
//!
//! ```text
//! WAL ──commit──▶ AckLog ──a stream a shard, fenced──▶ Redis ──▶ ConfirmedPosition ──▶ acknowledged
//!                  ▲ marks: store, positions             │
//!                  └── gone or behind: sent again        └──▶ restore, LogRecovery: a lost directory
//! ```
//!
//! | Key | |
//! |---|---|
//! | `Plog:{s017}` | stream: WAL records (`r`, or encrypted `e`) and their store (`s`), kept until their blocks are in Redis |
//! | `Pmark:log:{s017}:<store>` | the WAL position up to which this stream has the store's records |
//! | `Plogs:<store>` | hash: the position up to which all streams have them (`at`), and each shard's last |
//! | `Plogs` | hash: for each store its broker, and when it last wrote, in ms by Redis' clock |
//! | `Ptaken:{s017}` | hash: for each lost store the last entry that the shard's owner has recovered |
//!
//! Only records of that class are sent, and without any Redis is not contacted for them. The marks are
//! checked on every new connection and once a second. If a failover has lost the last writes, or a restart
//! everything, sending resumes from the mark or from the start. A shard's mark is written with its records:
//! a Cluster node loses both together, and the other nodes' data reveals the gap.
//!
//! WAL files that are gone by then are in segments, so sending waits until the mirror has copied those.
//! Duplicates are harmless: rows are deduplicated by time, and frames by sequence number.
//!
//! In a cluster every write carries the shard's epoch. A broker that has lost a shard without knowing it is
//! refused, and acknowledges nothing more of this class.

use super::batch::{CommandBatch, ShardWrites};
use super::catalog::RedisCatalog;
use super::clock::ServerClock;
use super::confirmed::ConfirmedPosition;
use super::counts::MirrorCounts;
use super::failpoint::{PlantedBug, has};
use super::failure::RedisFailure;
use super::fence::EpochFence;
use super::keys::{RedisKeys, jittered, shard};
use super::link::{ANSWER_MAX, ReadPreference, RedisLink};
use super::log_recovery::LogRecovery;
use super::stream::{format_position, parse_position};
use super::target::RedisTarget;
use crate::directory::WAL_DIR;
use crate::encryption::KeyId;
use crate::state::StoreState;
use crate::wal::pack::read_between;
use crate::wal::{self, WalRecord};
use redis::RedisResult;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use strobe_journal::JournalPosition;
use strobe_wire::frame;

/// Sends the log; one thread owns it.
#[derive(Debug)]
pub struct AckLog {
    shared: Arc<StoreState>,
    target: Arc<RedisTarget>,
    link: Option<RedisLink>,
    keys: RedisKeys,
    fence: EpochFence,
    catalog: RedisCatalog,
    counts: Arc<Mutex<MirrorCounts>>,
    store: String,
    ttl_s: u64,
    /// The position up to which the WAL has been sent.
    sent: JournalPosition,
    /// The position that was last written as a mark.
    marked: JournalPosition,
    /// The broker that Redis lists for this log; 0 outside a cluster.
    registered_broker: u64,
    confirmed: ConfirmedPosition,
    clock: ServerClock,
    checked_ms: i64,
    has_logged_failure: bool,
    recovery: LogRecovery,
    /// The sources and schemas whose definitions were sent over this link.
    described: BTreeSet<u128>,
    /// The data key that was current when keys were last exchanged with Redis.
    published: Option<KeyId>,
}

/// What a log shares with the mirror beside it.
pub(super) struct LogParts {
    pub(super) shared: Arc<StoreState>,
    pub(super) target: Arc<RedisTarget>,
    pub(super) keys: RedisKeys,
    pub(super) fence: EpochFence,
    pub(super) catalog: RedisCatalog,
    pub(super) counts: Arc<Mutex<MirrorCounts>>,
    pub(super) store: u64,
    pub(super) raw_ms: i64,
}

impl AckLog {
    pub(super) fn new(parts: LogParts, confirmed: ConfirmedPosition) -> Self {
        let LogParts { shared, target, keys, fence, catalog, counts, store, raw_ms } = parts;
        Self {
            recovery: LogRecovery::new(keys.clone(), catalog.clone(), store, confirmed.clone()),
            shared,
            target,
            link: None,
            keys,
            fence,
            catalog,
            counts,
            store: format!("{store:016x}"),
            ttl_s: u64::try_from(raw_ms / 1000).unwrap_or(1),
            sent: JournalPosition::default(),
            marked: JournalPosition::default(),
            registered_broker: 0,
            confirmed,
            clock: ServerClock::default(),
            checked_ms: i64::MIN,
            has_logged_failure: false,
            described: BTreeSet::new(),
            published: None,
        }
    }

    /// Returns a handle to the position that this sender confirms.
    #[must_use]
    pub fn confirmed(&self) -> ConfirmedPosition {
        self.confirmed.clone()
    }

    /// Sends what was committed. Returns how long to wait unless woken. Always call it from the same
    /// thread.
    pub fn pass(&mut self, now_ms: i64) -> Duration {
        self.confirmed.register_sender();

        match self.try_pass(now_ms) {
            Ok(more) => {
                if std::mem::take(&mut self.has_logged_failure) {
                    log::info!("Redis at {} is accepting log writes again", self.target.address);
                }
                if more { Duration::ZERO } else { PASS_EVERY }
            }
            Err(error) => {
                // An outage fails twice a second, so only its first failure is logged.
                let failure = RedisFailure::of(&error);
                if !std::mem::replace(&mut self.has_logged_failure, true) {
                    let why = failure.describe(&self.target.address, &error);
                    log::error!(
                        "{why}; rows with durability wal+redis are not acknowledged until Redis has them"
                    );
                }

                // Answers may still be in flight, so the link cannot be used again.
                self.link = None;
                let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
                counts.failures[failure as usize] += 1;
                BACKOFF
            }
        }
    }

    /// Returns whether recovery has more to do at once.
    fn try_pass(&mut self, now_ms: i64) -> RedisResult<bool> {
        let through = self.shared.synced();
        let lacks =
            |at: JournalPosition| self.shared.copied.range().is_some_and(|copied| at < copied.end);
        let wanted = self.confirmed.is_wanted() || lacks(self.sent);
        if !wanted {
            // No record up to here needs Redis, so the position advances without it.
            self.sent = self.sent.max(through);
            self.confirmed.set(through);
        }
        if !wanted && !self.recovery.is_due(&self.fence, now_ms) {
            return Ok(false);
        }

        // A new link may lead to another server, which may lack the definitions.
        let is_new_link = self.link.is_none();
        let mut link = match self.link.take() {
            Some(link) => link,
            None => {
                self.described.clear();
                RedisLink::open(&self.target, ReadPreference::Primary, ANSWER_MAX)?
            }
        };

        let skips_marks = has(PlantedBug::LogNoRefill) && self.sent != JournalPosition::default();
        // A negative interval means that the clock was set back, and must not delay the check.
        let since_ms = now_ms.saturating_sub(self.checked_ms);
        let is_due = is_new_link || !(0..CHECK_EVERY_MS).contains(&since_ms);
        if wanted && is_due && !skips_marks {
            if is_new_link {
                self.registered_broker =
                    self.recovery.registered_broker(&mut link)?.unwrap_or(self.registered_broker);
            }
            self.publish_keys(&mut link)?;
            self.rewind_to_marks(&mut link)?;
            self.read_clock(&mut link, now_ms)?;
            self.checked_ms = now_ms;
            if self.marked < self.sent || is_new_link || self.broker() != self.registered_broker {
                self.write_mark(&mut link, BTreeSet::new(), now_ms)?;
            }
        }

        if has(PlantedBug::LogEarly) {
            self.confirmed.set(through);
        }
        while wanted && self.sent < through {
            let at = self.send(&mut link, through, now_ms)?;
            // The mirror has to copy blocks first; a later pass continues.
            if at == self.sent {
                break;
            }
            self.sent = at;
            self.confirmed.set(at);
        }

        // Recovery comes last, since acknowledgements wait for the sending above.
        let more = self.recovery.pass(&mut link, &mut self.fence, now_ms)?;
        self.link = Some(link);
        Ok(more)
    }

    fn publish_keys(&mut self, link: &mut RedisLink) -> RedisResult<()> {
        let current = self.catalog.cipher.current();
        self.catalog.cipher.exchange_keys(link)?;
        self.published = current;
        Ok(())
    }

    /// Sets the position to what the marks in Redis confirm.
    fn rewind_to_marks(&mut self, link: &mut RedisLink) -> RedisResult<()> {
        let mut batch = CommandBatch::default();
        batch.cmd("HGETALL", &self.keys.log_of(&self.store));
        let answer = link.query(&batch)?.into_iter().next().unwrap_or(::redis::Value::Nil);
        let summary: BTreeMap<String, String> = ::redis::from_redis_value(answer)?;
        let synced = self.shared.synced();

        // A mark beyond the end of the WAL belongs to a WAL that no longer exists.
        let known = |at: &String| parse_position(at).filter(|at| *at <= synced);
        let mut at = summary.get("at").and_then(known).unwrap_or_default();

        let first = strobe_journal::first(&self.shared.config().dir.join(WAL_DIR));
        let first = first.map_err(|error| std::io::Error::other(error.to_string()))?;
        // Only positions in the remaining WAL files matter. Earlier records are in blocks.
        let of_shards =
            summary.iter().filter_map(|(name, at)| Some((name.parse().ok()?, known(at)?)));
        let of_shards: Vec<(usize, JournalPosition)> =
            of_shards.filter(|(_, at)| first.is_some_and(|first| first <= at.file)).collect();
        let mut batch = CommandBatch::default();
        for (shard, _) in &of_shards {
            batch.cmd("GET", &self.keys.log_mark(*shard, &self.store));
        }
        let marks = if of_shards.is_empty() { Vec::new() } else { link.query(&batch)? };

        // A shard whose own mark is behind the summary has lost its last writes.
        for ((_, sent), mark) in of_shards.iter().zip(marks) {
            let mark: Option<String> = ::redis::from_redis_value(mark)?;
            let mark = mark.as_ref().and_then(known).unwrap_or_default();
            if mark < *sent {
                at = at.min(mark);
            }
        }

        if at < self.sent {
            // Blocks may have been lost too, so the mirror has to confirm them again.
            self.counts.lock().unwrap_or_else(PoisonError::into_inner).whole = 0;
            self.described.clear();
        }

        (self.sent, self.marked) = (at, at);
        // After a start there may be nothing to send, and resent frames must not wait for a send.
        self.confirmed.set(self.sent);
        Ok(())
    }

    fn read_clock(&mut self, link: &mut RedisLink, now_ms: i64) -> RedisResult<()> {
        let server_ms = link.clock_ms()?.filter(|_| !has(PlantedBug::LogOwnClock));

        // `checked_ms` is unset only at the first check, which keeps this to one warning.
        if server_ms.is_none() && self.checked_ms == i64::MIN {
            log::warn!(
                "cannot read the time of Redis at {}: it allows neither TIME nor INFO. If its clock is \
                 more than 10 minutes behind this broker's, the wal+redis log is trimmed too early",
                self.target.address
            );
        }
        self.clock.note(now_ms, server_ms.unwrap_or(now_ms), self.keep_ms());
        Ok(())
    }

    /// Returns how long a record must stay in Redis, which is until its block is there.
    fn keep_ms(&self) -> i64 {
        let counts = *self.counts.lock().unwrap_or_else(PoisonError::into_inner);

        // While the mirror is not connected its lag is unknown, so nothing may be trimmed.
        if !counts.connected {
            return i64::MAX;
        }
        i64::try_from(counts.lag_ms).unwrap_or(i64::MAX).saturating_add(SEALED_WITHIN_MS)
    }

    /// Returns whether an unsent WAL file is gone while the mirror has not yet copied all raw segments.
    fn lacks_blocks(&self) -> RedisResult<bool> {
        let first = strobe_journal::first(&self.shared.config().dir.join(WAL_DIR));
        let first = first.map_err(|error| std::io::Error::other(error.to_string()))?;
        if first.is_some_and(|first| first <= self.sent.file) {
            return Ok(false);
        }

        // It is not known which segment has the removed file's rows, so all raw segments must be there.
        let segments = self.shared.segments();
        let raw = segments.iter().filter(|segment| segment.step_ms == 0);
        let newest = raw.filter_map(|segment| segment.number()).max().unwrap_or(0);
        Ok(self.counts.lock().unwrap_or_else(PoisonError::into_inner).whole < newest)
    }

    /// Returns the position before which nothing needs to be sent.
    fn next_copied(&self, through: JournalPosition) -> JournalPosition {
        let range = self.shared.copied.range().filter(|copied| self.sent < copied.end);
        range.map_or(through, |copied| copied.start)
    }

    /// Sends one batch and returns the new position. It is unchanged if the mirror has to copy blocks
    /// first.
    fn send(
        &mut self,
        link: &mut RedisLink,
        through: JournalPosition,
        now_ms: i64,
    ) -> RedisResult<JournalPosition> {
        // Records of other classes are skipped without reading them.
        let next = self.next_copied(through);
        if self.sent < next {
            return Ok(if self.lacks_blocks()? { self.sent } else { next });
        }

        let (mut writes, mut shards) = (ShardWrites::default(), BTreeSet::new());
        // Entry ids are Redis' time, so the stream is trimmed by that clock.
        let least_id_ms = self.clock.min_id_ms(now_ms, self.keep_ms()).unwrap_or(0).max(0);
        let (catalog, keys, store) = (&self.catalog, &self.keys, &self.store);
        let (described, shared) = (&mut self.described, &self.shared);
        let mut add =
            |writes: &mut ShardWrites, source: u128, schema: Option<u64>, record: &[u8]| {
                let shard = shard(source);

                // The definitions may lie before the part that is read, from when the host had another
                // class.
                if described.insert(source) {
                    let labels = shared.source(source).read().stored_labels();
                    catalog.add_labels(writes, source, &labels);
                }
                if let Some(id) = schema.filter(|id| !described.contains(&u128::from(*id)))
                    && let Some(schema) = shared.schema_of(&shared.source(source), id)
                {
                    described.insert(u128::from(id));
                    catalog.add_schema(writes, &schema);
                }

                let (key, field) = (keys.log(shard), catalog.cipher.record_field());
                let entry = writes.cmd(shard, "XADD", &key);
                entry.arg("MINID").arg("~").arg(least_id_ms).arg("*");
                entry.arg(field).arg(&*catalog.cipher.encrypt(&key, record)).arg("s").arg(store);
                shards.insert(shard);
            };

        let dir = self.shared.config().dir.join(WAL_DIR);
        let read =
            read_between(&dir, self.sent, through, BATCH_BYTES, &mut |record| match wal::decode(
                record,
            ) {
                Some(WalRecord::Schema(schema)) => catalog.add_schema(&mut writes, &schema),
                Some(WalRecord::Labels(source, labels)) => {
                    catalog.add_labels(&mut writes, source, &labels);
                }
                Some(_) if !wal::is_copied(record) => {}
                Some(WalRecord::Frame(bytes)) => {
                    if let Ok(frame) = frame::open(bytes) {
                        let header = frame.header;
                        add(&mut writes, header.host.0, Some(header.schema.0), record);
                    }
                }
                Some(WalRecord::Samples(samples)) => add(&mut writes, samples.source, None, record),
                _ => {}
            });
        let at = read.map_err(|error| std::io::Error::other(error.to_string()))?;

        // Checked after the read, since the writer may remove a WAL file at any moment.
        if self.lacks_blocks()? {
            return Ok(self.sent);
        }

        // A shard's mark goes into the same script as its records, so a failover keeps or loses both.
        for shard in &shards {
            let key = self.keys.log(*shard);
            writes.cmd(*shard, "EXPIRE", &key).arg(jittered(self.ttl_s, &key));
            let key = self.keys.log_mark(*shard, &self.store);
            let ttl_s = jittered(self.ttl_s, &key);
            writes.cmd(*shard, "SET", &key).arg(format_position(at)).arg("EX").arg(ttl_s);
        }

        // If this disk is lost, the records are of use only with their data key.
        if self.published != self.catalog.cipher.current() {
            self.publish_keys(link)?;
        }

        // The fence skips refused shards silently, but their records must not be confirmed.
        self.fence.retry(false);
        self.fence.send(link, writes)?;
        if 0 < self.fence.refused() {
            self.fence.retry(true);
            return Err(std::io::Error::other("a newer owner has written to a shard").into());
        }

        // The position advances only after the mark is written; the caller does that.
        let before = std::mem::replace(&mut self.sent, at);
        let marked = self.write_mark(link, shards, now_ms);
        self.sent = before;
        marked.map(|()| at)
    }

    /// Records in Redis how far it has the log, overall and for these shards.
    fn write_mark(
        &mut self,
        link: &mut RedisLink,
        shards: BTreeSet<usize>,
        now_ms: i64,
    ) -> RedisResult<()> {
        // Each shard's position is repeated in this summary. If the shard's node loses its own mark, the
        // difference reveals that.
        let (mut writes, at) = (ShardWrites::default(), format_position(self.sent));
        let key = self.keys.log_of(&self.store);
        let mark = writes.unfenced("HSET", &key).arg("at").arg(&at);
        for shard in shards {
            mark.arg(shard).arg(&at);
        }
        writes.unfenced("EXPIRE", &key).arg(jittered(self.ttl_s, &key));

        // Other brokers judge by this time whether the log is abandoned. Redis' clock is the only one that
        // they all share.
        let (key, broker) = (self.keys.logs(), self.broker());
        let server_ms = self.clock.time_ms(now_ms);
        writes.unfenced("HSET", &key).arg(&self.store).arg(format!("{broker} {server_ms}"));
        writes.unfenced("EXPIRE", &key).arg(jittered(self.ttl_s, &key));
        self.fence.send(link, writes)?;
        (self.marked, self.registered_broker) = (self.sent, broker);
        Ok(())
    }

    /// Returns this broker's id. Until the cluster has told it, that is the id from before the restart.
    fn broker(&self) -> u64 {
        match self.fence.epochs.broker() {
            0 => self.registered_broker,
            broker => broker,
        }
    }
}

/// The wait between passes, unless a commit wakes the sender.
const PASS_EVERY: Duration = Duration::from_millis(500);
const BACKOFF: Duration = Duration::from_millis(500);
const CHECK_EVERY_MS: i64 = 1_000;
/// How much of the WAL goes into one pipeline.
const BATCH_BYTES: usize = 1 << 20;
/// By this age a row is sealed and its block is in Redis: twice ten minutes, plus a margin.
const SEALED_WITHIN_MS: i64 = 30 * 60_000;
