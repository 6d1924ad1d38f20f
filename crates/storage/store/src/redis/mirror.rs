//! The writing side: every sealed block goes to Redis, the oldest segment first.

use super::ack_log::{AckLog, LogParts};
use super::activity::{HEARTBEAT_EVERY_MS, HeartbeatWatch, write_heartbeat};
use super::batch::ShardWrites;
use super::catalog::{HostScope, RedisCatalog};
use super::clock::confirms_jump;
use super::config::RedisConfig;
use super::confirmed::ConfirmedPosition;
use super::conversion::{ConversionParts, ValueConversion};
use super::counts::MirrorCounts;
use super::epochs::ShardEpochs;
use super::error::RedisError;
use super::failpoint::{PlantedBug, has};
use super::failure::RedisFailure;
use super::fence::EpochFence;
use super::history::RedisHistory;
use super::host_directory::HostDirectory;
use super::import::SegmentImport;
use super::keys::{RedisKeys, SHARDS, jittered};
use super::lineage::{self, LineageFile};
use super::link::{ANSWER_MAX, MemoryReport, ReadPreference, RedisLink};
use super::marks::{MarkField, MirrorMarks};
use super::mirror_tasks::{MetadataRefresh, UnrolledSearch, UnsentSegment};
use super::mirrored_cuts::MirrorProgress;
use super::store_id::StoreIdFile;
use super::stores::KnownStores;
use super::stream::{RowStream, StreamProgress};
use super::target::RedisTarget;
use crate::Store;
use crate::segment::Segment;
use crate::state::StoreState;
use redis::RedisResult;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use strobe_wire::back_off::BackOff;

/// Follows a store and writes its sealed blocks to Redis; one thread owns it.
#[derive(Debug)]
pub struct RedisMirror {
    pub(super) shared: Arc<StoreState>,
    target: Arc<RedisTarget>,
    link: Option<RedisLink>,
    pub(super) fence: EpochFence,
    pub(super) config: RedisConfig,
    pub(super) keys: RedisKeys,
    pub(super) catalog: RedisCatalog,
    stream: RowStream,
    conversion: ValueConversion,
    /// This store's id in marks and block addresses.
    pub(super) store_id: StoreIdFile,
    pub(super) lineage: LineageFile,
    counts: Arc<Mutex<MirrorCounts>>,
    pub(super) stopping: Arc<AtomicBool>,
    back_off: BackOff,
    /// The failure that was logged last, so that it is not repeated.
    logged_failure: Option<RedisFailure>,
    pub(super) marks: MirrorMarks,
    /// Whether the catalog was read since the start.
    has_catalog: bool,
    /// How many shards were refused at the last pass.
    fenced: usize,
    import: SegmentImport,
    /// How long to wait before the next segment is imported.
    import_pause: Duration,
    /// What the other stores had written when their hosts were last read.
    catalog_stores: KnownStores,
    /// How long to wait before reading their hosts again.
    catalog_pause: Duration,
    /// When the last heartbeat was written.
    heartbeat_ms: Option<i64>,
    heartbeats: HeartbeatWatch,
    /// The segments that Redis lacked after the last pass.
    pub(super) unsent: Vec<UnsentSegment>,
    pub(super) refresh: MetadataRefresh,
    pub(super) unrolled: UnrolledSearch,
    /// What [`super::mirrored_cuts`] has written last.
    pub(super) saved_cuts: String,
}

/// What a mirror works with.
#[derive(Debug)]
pub struct MirrorParts<'a> {
    /// The store to mirror.
    pub store: &'a Store,
    /// Describes hosts, and receives those that are read back.
    pub registry: Option<Arc<dyn HostDirectory>>,
    /// Ends a pass early.
    pub stopping: Arc<AtomicBool>,
    /// The wall time. All blocks of an earlier directory end before it.
    pub now_ms: i64,
    /// For time-outs of queries.
    pub clock: fn() -> Instant,
}

impl RedisMirror {
    /// Creates a mirror, which connects at its first pass. The store's queries use Redis from now on.
    ///
    /// # Errors
    /// The URL is invalid, or the store's id cannot be saved.
    #[expect(single_use_lifetimes, reason = "`impl Trait` takes no `'_`")]
    pub fn new<'a>(
        config: RedisConfig,
        parts: impl Into<MirrorParts<'a>>,
    ) -> Result<Self, RedisError> {
        let MirrorParts { store, registry, stopping, now_ms, clock } = parts.into();
        let shared = Arc::clone(&store.shared);
        let newest = shared.segments().iter().filter_map(|segment| segment.number()).max();
        let store_id = StoreIdFile::of(&shared.config().dir, newest.unwrap_or(0))?;

        // Segments from before this store had a lineage may be copies of another store's.
        let lineage = if newest.is_some() { lineage::UNKNOWN } else { store_id.id };
        let lineage = LineageFile::load_or_create(&shared.config().dir, lineage)?;

        let catalog = RedisCatalog::new(&shared, registry, &config);
        let redis_history = RedisHistory::new(
            &config,
            catalog.cipher.clone(),
            store_id.id,
            lineage.clone(),
            now_ms,
            clock,
        )?;
        let target = Arc::new(RedisTarget::of(&config)?);
        let keys = RedisKeys::new(&config.prefix);
        let ttl_s = u64::try_from(config.metadata_ms / 1000).unwrap_or(1);

        // From now on no master key may be retired before Redis has its successor.
        if let Some(keys) = &catalog.cipher.keys {
            keys.note_redis(|redis| redis.is_converted = false);
        }

        // If the store has had a mirror before, queries keep that one's archive.
        drop(shared.redis_history.set(redis_history));
        Ok(Self {
            catalog,
            conversion: ValueConversion::default(),
            stream: RowStream::new(&shared, &config, store_id.id),
            fence: EpochFence::new(&keys, &Arc::new(ShardEpochs::none()), ttl_s),
            keys,
            shared,
            target,
            link: None,
            config,
            store_id,
            lineage,
            counts: Arc::default(),
            stopping,
            back_off: BackOff::even(BACKOFF_MIN, BACKOFF_MAX),
            logged_failure: None,
            marks: MirrorMarks::none(),
            has_catalog: false,
            fenced: 0,
            import: SegmentImport::default(),
            import_pause: Duration::ZERO,
            catalog_stores: KnownStores::default(),
            catalog_pause: Duration::ZERO,
            heartbeat_ms: None,
            heartbeats: HeartbeatWatch::default(),
            unsent: Vec::new(),
            refresh: MetadataRefresh::default(),
            unrolled: UnrolledSearch::default(),
            saved_cuts: String::new(),
        })
    }

    /// Returns its counters, for other threads to read.
    #[must_use]
    pub fn counts(&self) -> Arc<Mutex<MirrorCounts>> {
        Arc::clone(&self.counts)
    }

    /// Creates the sender of the WAL, which needs a thread of its own. Call it after [`Self::attached`].
    #[must_use]
    pub fn log(&self, confirmed: ConfirmedPosition) -> AckLog {
        // The sender runs on another thread, so it gets a fence of its own over the same epochs.
        let ttl_s = u64::try_from(self.config.metadata_ms / 1000).unwrap_or(1);
        let parts = LogParts {
            shared: Arc::clone(&self.shared),
            target: Arc::clone(&self.target),
            keys: self.keys.clone(),
            fence: EpochFence::new(&self.keys, &self.fence.epochs, ttl_s),
            catalog: self.catalog.clone(),
            counts: Arc::clone(&self.counts),
            store: self.store_id.id,
            raw_ms: self.config.raw_ms,
        };
        AckLog::new(parts, confirmed)
    }

    /// Returns the epochs that its writes carry, for the cluster to set.
    #[must_use]
    pub fn epochs(&self) -> Arc<ShardEpochs> {
        Arc::clone(&self.fence.epochs)
    }

    /// Sets what becomes of older segments, and which epochs its writes carry.
    #[must_use]
    pub fn attached(mut self, import: SegmentImport, epochs: &Arc<ShardEpochs>) -> Self {
        self.import = import;
        self.fence.epochs = Arc::clone(epochs);
        self
    }

    /// Writes the oldest segment that is not in Redis; returns how long to wait for the next pass.
    pub fn pass(&mut self, now_ms: i64) -> Duration {
        match self.try_pass(now_ms) {
            Ok(more) => {
                if self.logged_failure.take().is_some() {
                    log::info!("Redis at {} is accepting blocks again", self.target.address);
                }
                self.back_off.succeeded();
                self.update_counts(|counts| counts.connected = true);

                // The pauses count down by the waits that are returned, so they need no clock.
                let wait = if more { Duration::ZERO } else { PASS_EVERY };
                self.import_pause = self.import_pause.saturating_sub(wait);
                self.catalog_pause = self.catalog_pause.saturating_sub(wait);
                wait
            }
            Err(error) => {
                let failure = RedisFailure::of(&error);
                if self.logged_failure.replace(failure) != Some(failure) {
                    log::error!(
                        "{}; samples are kept locally, and Redis will be retried and backfilled",
                        failure.describe(&self.target.address, &error)
                    );
                }

                // Answers may still be in flight, so the link cannot be used again.
                self.link = None;
                self.update_counts(|counts| {
                    (counts.connected, counts.complete_through) = (false, 0);
                    counts.failures[failure as usize] += 1;
                });

                // The lag keeps growing while Redis is away.
                let missing = self.missing_segments();
                self.note_lag(&missing, now_ms);
                self.add_unsent(&missing);
                self.back_off.failed_evenly()
            }
        }
    }

    /// Returns whether there is more to write.
    fn try_pass(&mut self, now_ms: i64) -> RedisResult<bool> {
        let mut link = match self.link.take() {
            Some(link) => link,
            None => self.connect()?,
        };

        let redis_history = self.shared.redis_history.get();
        let member_left_ms = redis_history.map(|it| it.member_left_ms.load(Ordering::Relaxed));

        // The marks are read on every pass: that is how a flushed or replaced Redis is noticed.
        if !(has(PlantedBug::NoRefill) && self.has_catalog) {
            self.marks = MirrorMarks::read(&mut link, &self.keys, self.store_id.id)?;
        }

        self.exchange_heartbeats(&mut link, now_ms)?;
        let is_converting = self.maintain_encryption(&mut link, now_ms)?;
        self.reconcile(&mut link, now_ms)?;
        self.read_foreign_hosts(&mut link)?;
        if let Some((redis_history, left_ms)) = self.shared.redis_history.get().zip(member_left_ms)
        {
            redis_history.forget_member_left(left_ms);
        }
        self.announce_changes(&mut link, now_ms)?;
        self.keep_unrolled(&mut link, now_ms)?;

        // Fresh rows go first, so that a long refill does not hold up the stream's consumers.
        let fence = &mut self.fence;
        let mut send = |writes| fence.send(&mut link, writes);
        let StreamProgress { rows, has_more } =
            self.stream.pass(&self.catalog, self.marks.wal, &mut send)?;
        self.update_counts(|counts| counts.rows += rows);

        let has_more_segments = self.copy_next_segment(&mut link, now_ms)?;
        self.note_fenced();
        self.link = Some(link);
        Ok(has_more || is_converting || has_more_segments || self.has_unrolled_work())
    }

    /// Writes or imports the oldest segment that Redis lacks. Returns whether more are waiting.
    fn copy_next_segment(&mut self, link: &mut RedisLink, now_ms: i64) -> RedisResult<bool> {
        // Taken before the missing ones are listed, so that a segment sealed in between is not counted as
        // copied.
        let newest = self.shared.segments().iter().filter_map(|segment| segment.number()).max();
        let newest = newest.unwrap_or(0);
        let missing = self.missing_segments();
        let whole = |missing: &[Arc<Segment>]| {
            let lacks = missing.iter().find(|segment| segment.step_ms == 0);
            lacks.map_or(newest, |segment| segment.number.saturating_sub(1))
        };
        self.update_counts(|counts| counts.whole = whole(&missing));
        self.note_lag(&missing, now_ms);
        self.unsent = self.unimported_segments().iter().map(UnsentSegment::of).collect();
        self.add_unsent(&missing);
        let progress =
            MirrorProgress { raw_mark: self.marks.newest_raw(), newest, missing: &missing };
        self.save_cuts(progress);

        // New segments go before imports. A mark is written only after all of its segment's blocks.
        if let Some(segment) = missing.first() {
            let field = MarkField::of(segment.step_ms);
            if has(PlantedBug::MarkEarly) {
                self.write_marks(link, &[(field, segment.number)])?;
            }
            if self.write_segment(link, field, segment, now_ms)? {
                self.write_marks(link, &[(field, segment.number)])?;
                if has(PlantedBug::NoRefill) {
                    self.marks.note(field, segment.number);
                }
                self.store_id.note(segment.number);
                self.lineage.note(self.store_id.id, segment);
                self.unsent.retain(|unsent| unsent.number != segment.number);
                let rest = missing.get(1..).unwrap_or(&[]);
                self.update_counts(|counts| {
                    counts.segments += 1;
                    counts.whole = whole(rest);
                });
                self.note_lag(rest, now_ms);
                if field == MarkField::Raw {
                    let raw_mark = progress.raw_mark.max(segment.number);
                    self.save_cuts(MirrorProgress { raw_mark, missing: rest, ..progress });
                }
            }
        } else {
            self.import(link, now_ms)?;
        }

        // The list is from before this pass wrote, so completeness always rests on marks that were read
        // back.
        let is_complete = missing.is_empty()
            && self.fence.refused() == 0
            && self.unimported_segments().is_empty();
        self.update_counts(|counts| counts.complete_through = if is_complete { newest } else { 0 });
        if missing.is_empty() {
            self.refresh_metadata(link, is_complete, now_ms)?;
        }
        Ok(1 < missing.len())
    }

    /// Writes this store's heartbeat if it is due, and finds out which other stores are running.
    fn exchange_heartbeats(&mut self, link: &mut RedisLink, now_ms: i64) -> RedisResult<()> {
        // A clock that was set back must not silence the heartbeat.
        let is_fresh = |seen_ms| (0..HEARTBEAT_EVERY_MS).contains(&now_ms.saturating_sub(seen_ms));
        if !self.heartbeat_ms.is_some_and(is_fresh) {
            let redis_history = self.shared.redis_history.get();
            let is_leaving = redis_history.is_some_and(|it| it.is_leaving.load(Ordering::Relaxed));
            write_heartbeat(link, &self.keys, self.store_id.id, is_leaving, now_ms)?;
            self.heartbeat_ms = Some(now_ms);
        }

        self.heartbeats.read(link, &self.keys, &mut self.marks.stores, now_ms)
    }

    /// Exchanges data keys, and converts some plain values. Returns whether there may be more of those.
    fn maintain_encryption(&mut self, link: &mut RedisLink, now_ms: i64) -> RedisResult<bool> {
        let Self { keys, catalog, shared, conversion, store_id, .. } = self;
        let is_converting = catalog.cipher.check_in(link, store_id.id, now_ms)?;
        if is_converting && conversion.step(&mut ConversionParts { link, keys, catalog, shared })? {
            catalog.cipher.mark_converted(link, store_id.id)?;

            // A Redis that comes back from an older dump lacks the mark, and is converted again.
            *conversion = ValueConversion::default();
        }
        Ok(is_converting)
    }

    /// Returns the segments from before Redis was attached that it lacks, wanted or not.
    fn unimported_segments(&self) -> Vec<Arc<Segment>> {
        let all = SegmentImport { wanted: true, ..self.import };
        all.remaining(&self.shared.segments(), &self.marks, |_| true)
    }

    fn add_unsent(&mut self, segments: &[Arc<Segment>]) {
        self.unsent.extend(segments.iter().map(UnsentSegment::of));
        self.unsent.sort_by_key(|unsent| unsent.number);
        self.unsent.dedup_by_key(|unsent| unsent.number);
    }

    /// Imports the oldest remaining segment, unless the import is pausing.
    fn import(&mut self, link: &mut RedisLink, now_ms: i64) -> RedisResult<()> {
        let fence = &self.fence;
        let is_included = |shard| !fence.is_refused(shard);

        // An import can be requested later from another thread, by way of the shared counters.
        self.import.wanted |=
            self.counts.lock().unwrap_or_else(PoisonError::into_inner).import_wanted;
        let left = self.import.remaining(&self.shared.segments(), &self.marks, is_included);

        let mut done = 0;
        if let Some(segment) = left.first().filter(|_| self.import_pause.is_zero())
            && self.write_segment(link, MarkField::Import, segment, now_ms)?
        {
            self.write_marks(link, &[(MarkField::Import, segment.number)])?;
            self.import_pause = SegmentImport::pause_after(segment.bytes);
            done = 1;
            if left.len() == 1 {
                log::warn!("all older history has been copied to Redis");
            }
        }

        self.update_counts(|counts| {
            counts.import_left = u64::try_from(left.len()).unwrap_or(u64::MAX).saturating_sub(done);
            counts.import_done += done;
        });
        Ok(())
    }

    /// Reads the hosts that other stores have added, so that queries find them when those brokers are gone.
    fn read_foreign_hosts(&mut self, link: &mut RedisLink) -> RedisResult<()> {
        // This reads the whole catalog, so it is done only after an announcement, and with a pause unless a
        // caller is waiting for it.
        let others = self.marks.stores.of_others(self.store_id.id);
        let is_awaited = self.shared.redis_history.get().is_some_and(RedisHistory::is_awaited);
        if self.catalog_stores != others && (self.catalog_pause.is_zero() || is_awaited) {
            self.read_catalog(link, HostScope::OfOthers)?;
            self.catalog_pause = CATALOG_EVERY;
        }
        Ok(())
    }

    /// Reads all hosts, and records up to which announcements they are known. Returns their number.
    fn read_catalog(&mut self, link: &mut RedisLink, scope: HostScope) -> RedisResult<usize> {
        let others = self.marks.stores.of_others(self.store_id.id);
        let Some(redis_history) = self.shared.redis_history.get() else { return Ok(0) };

        // Stores of an older version do not publish how far back they reach.
        if others.ids().any(|store| others.details(store).is_none()) {
            redis_history
                .first_rollup_ms
                .store(self.catalog.first_rollup_ms(link)?, Ordering::Relaxed);
        }

        let hosts = self.catalog.read(link, scope)?;
        redis_history.set_catalog_stores(&others);
        self.catalog_stores = others;
        Ok(hosts)
    }

    fn connect(&mut self) -> RedisResult<RedisLink> {
        let mut link = RedisLink::open(&self.target, ReadPreference::Primary, ANSWER_MAX)?;
        for MemoryReport { node, info } in link.memory() {
            warn_of_eviction(&node, &info);
        }

        if link.is_cluster() {
            // One node's failover may have lost schemas that blocks on other nodes need.
            let fence = &mut self.fence;
            self.catalog.write_schemas(&mut |writes| fence.send(&mut link, writes))?;
        }
        Ok(link)
    }

    fn note_fenced(&mut self) {
        // A refused shard does not fail the pass, so it has to be logged and counted here.
        let (now, before) = (self.fence.refused(), self.fenced);
        if before < now {
            log::warn!(
                "Redis at {}: newer owners have written to {now} shards; this broker skips them until it \
                 owns them again",
                self.target.address
            );
        }

        self.fenced = now;
        self.update_counts(|counts| {
            let new = now.saturating_sub(before);
            counts.failures[RedisFailure::Fenced as usize] += u64::try_from(new).unwrap_or(0);
            counts.fenced_shards = u64::try_from(now).unwrap_or(u64::MAX);
        });
    }

    /// Brings Redis and the fence up to date with the marks. After a start, and whenever Redis has
    /// lost the marks, it also reads the catalog.
    fn reconcile(&mut self, link: &mut RedisLink, now_ms: i64) -> RedisResult<()> {
        let shared = Arc::clone(&self.shared);
        let Some(redis_history) = shared.redis_history.get() else { return Ok(()) };
        redis_history.set_seen(now_ms);
        redis_history
            .is_jump_confirmed
            .store(confirms_jump(link, &shared.expiry, now_ms)?, Ordering::Relaxed);
        redis_history.set_stores(&self.marks.stores);
        redis_history.set_broker(self.broker());

        // A Redis that has lost the marks may have lost the epochs too.
        self.fence.retry(!self.marks.are_ours);
        self.fence.recheck_refused(link)?;
        if self.has_catalog && self.marks.are_ours {
            return Ok(());
        }

        let hosts = self.read_catalog(link, HostScope::Ours)?;
        let elsewhere_ms = if self.marks.are_ours {
            self.marks.elsewhere_ms
        } else if self.marks.stores.has_others(self.store_id.id) {
            // Other stores announce themselves how far they have written.
            i64::MIN
        } else if 0 < hosts {
            // These blocks were never announced: they are an earlier directory's, or Redis was filled
            // before.
            redis_history
                .first_rollup_ms
                .store(self.catalog.first_rollup_ms(link)?, Ordering::Relaxed);
            let before = if self.has_catalog { now_ms } else { i64::MIN };
            redis_history.elsewhere_ms().max(before)
        } else {
            i64::MIN
        };
        redis_history.set_elsewhere(elsewhere_ms);

        // With marks of zero the next pass finds them ours, and every segment counts as missing.
        if !self.marks.are_ours {
            let mut writes = ShardWrites::default();
            for shard in 0..SHARDS {
                writes.cmd(shard, "DEL", &self.keys.mark(shard, self.store_id.id));
            }
            self.fence.send(link, writes)?;
            self.write_marks(
                link,
                &[(MarkField::Raw, 0), (MarkField::Rollup, 0), (MarkField::Import, 0)],
            )?;
        }

        self.has_catalog = true;
        if 0 < hosts {
            log::info!(
                "Redis at {} has {hosts} hosts; their history is read from there",
                self.target.address
            );
        }
        Ok(())
    }

    /// Returns the segments that some shard lacks, sorted by number.
    fn missing_segments(&self) -> Vec<Arc<Segment>> {
        // A refused shard's mark cannot advance, and would hold up all others.
        let is_included = |shard| !self.fence.is_refused(shard);
        let (raw, rollup) = (self.marks.least(0, is_included), self.marks.least(1, is_included));
        let segments = self.shared.segments();
        let is_missing = |segment: &&Arc<Segment>| {
            let mark = if segment.step_ms == 0 { raw } else { rollup };
            mark < segment.number && !self.import.covers(segment.number)
        };
        let mut missing: Vec<_> = segments.iter().filter(is_missing).cloned().collect();
        missing.sort_by_key(|segment| (segment.number, segment.step_ms));
        missing
    }

    /// Writes these fields of every shard's mark.
    fn write_marks(
        &mut self,
        link: &mut RedisLink,
        fields: &[(MarkField, u64)],
    ) -> RedisResult<()> {
        let mut writes = ShardWrites::default();
        let redis_history = self.shared.redis_history.get();
        let elsewhere_ms = redis_history.map_or(i64::MIN, RedisHistory::elsewhere_ms);
        let elsewhere_ms = elsewhere_ms.max(self.shared.removed_ms());
        let ttl_s = u64::try_from(self.config.metadata_ms / 1000).unwrap_or(1);
        let store = format!("{:016x}", self.store_id.id);

        for shard in 0..SHARDS {
            let key = self.keys.mark(shard, self.store_id.id);
            let cmd = writes.cmd(shard, "HSET", &key).arg("store").arg(&store);
            cmd.arg("elsewhere").arg(elsewhere_ms);
            for (field, number) in fields {
                // While one shard is being refilled, the marks of the others must not go back.
                cmd.arg(field.name()).arg(self.marks.held(shard, *field).max(*number));
            }
            writes.cmd(shard, "EXPIRE", &key).arg(jittered(ttl_s, &key));
        }
        self.fence.send(link, writes)
    }

    fn note_lag(&self, missing: &[Arc<Segment>], now_ms: i64) {
        let first = missing.iter().map(|segment| segment.first_ms).min();
        let lag = first.map_or(0, |first| now_ms.saturating_sub(first));
        let segments = u64::try_from(missing.len()).unwrap_or(u64::MAX);
        self.update_counts(|counts| {
            counts.lag_segments = segments;
            counts.lag_ms = u64::try_from(lag).unwrap_or(0);
        });
    }

    pub(super) fn update_counts(&self, change: impl FnOnce(&mut MirrorCounts)) {
        change(&mut self.counts.lock().unwrap_or_else(PoisonError::into_inner));
    }
}

/// Warns if a server evicts keys, which would lose history silently.
fn warn_of_eviction(node: &str, memory: &str) {
    let value = |name: &str| {
        memory.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).map(str::trim)
    };

    // Without a memory limit the policy never applies.
    if let (Some(policy), Some(limit)) = (value("maxmemory_policy"), value("maxmemory"))
        && policy != "noeviction"
        && limit != "0"
    {
        log::warn!(
            "Redis at {node} evicts keys when it is full (maxmemory-policy {policy}): history is \
             then lost silently; set maxmemory-policy noeviction"
        );
    }
}

/// How often the mirror checks for new segments and reads the marks.
const PASS_EVERY: Duration = Duration::from_secs(1);
/// The pause between reads of other stores' hosts. They seal every ten minutes, and import in between.
const CATALOG_EVERY: Duration = Duration::from_secs(10);
const BACKOFF_MIN: Duration = Duration::from_millis(500);
/// A failover takes a few seconds, and the mirror should resume soon after it.
const BACKOFF_MAX: Duration = Duration::from_secs(5);
