//! What the writer and the readers of a store have in common.

use crate::block::ColumnLifetimes;
use crate::change_log::ChangeLog;
use crate::compact::horizon::RetentionHorizon;
use crate::compact::level::{HOURS, MINUTES, RollupLevel};
use crate::compact::size_cuts::SizeCuts;
use crate::config::DEFAULT_HEAD_BYTES;
use crate::deletion::Deletions;
use crate::directory::{SCHEMAS_FILE, SEGMENTS_DIR, SPILL_FILE, segment_files};
use crate::expiry_limit::ExpiryLimit;
use crate::labels::INSTANCE;
use crate::names::{NameInterner, SectionSchema};
use crate::read::block_cache::BlockCache;
use crate::read::snapshot::{OpenSnapshots, StoreSnapshot};
use crate::redis::RedisHistory;
use crate::segment::missing_list::MissingSegments;
use crate::segment::schema_catalog::SchemaCatalog;
use crate::segment::step_times::GroupStepTimes;
use crate::segment::{Segment, SegmentFooter, marks};
use crate::spare_state::SpareState;
use crate::wal::CopiedRange;
use crate::wal::series_records::SeriesNumbering;
use crate::write::head::SeriesSource;
use crate::write::idle_directory::IdleDirectory;
use crate::write::name_sizes::MemoryShares;
use crate::write::revision::MetricWrites;
use crate::write::spill::SpillFile;
use crate::{StoreConfig, StoreCounts, StoreError, TimeRange};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock};
use strobe_journal::JournalPosition;
use strobe_wire::schema::{Labels, Schema};
use strobe_wire::score::ScoreSection;
use strobe_wire::sync::lock;

/// The sources, segments, caches and counters of an open store.
#[derive(Debug)]
pub(crate) struct StoreState {
    /// Limits may change while the store is open.
    pub(crate) config: RwLock<Arc<StoreConfig>>,
    pub(crate) sources: RwLock<BTreeMap<u128, Arc<SeriesSource>>>,
    /// The sources by `instance`, so that a query for one of a thousand hosts looks only at that one.
    /// Sources without the label are under the empty string.
    pub(crate) instances: RwLock<HashMap<String, Vec<Arc<SeriesSource>>>>,
    /// From when the present labels hold, for the sources that have had others.
    pub(crate) relabelled_ms: Mutex<BTreeMap<u128, i64>>,
    /// Raw and rollup segments, sorted by first time. A reader takes a snapshot by cloning the `Arc`.
    pub(crate) segments: RwLock<Arc<Vec<Arc<Segment>>>>,
    /// The segments that another broker has adopted. It changes under the lock of `segments`.
    hidden: Mutex<Option<Arc<Vec<Arc<Segment>>>>>,
    /// Set with `Release` before another broker is asked to adopt the segments.
    pub(crate) is_handing_over: AtomicBool,
    /// The segment files that could not be opened at the start, and are in no listing.
    pub(crate) unopened_segments: Mutex<Vec<PathBuf>>,
    pub(crate) missing_segments: Mutex<MissingSegments>,
    pub(crate) snapshots: OpenSnapshots,
    pub(crate) deletions: Deletions,
    /// Whether maintenance begins no step. Relaxed: it guards no other data.
    pub(crate) is_held: AtomicBool,
    /// Locked by the worker during a step.
    pub(crate) stepping: Mutex<()>,
    replaced: Mutex<ReplacedSegments>,
    pub(crate) counts: Mutex<StoreCounts>,
    pub(crate) horizon: Mutex<RetentionHorizon>,
    /// Up to which time minutes and hours are rolled up. Relaxed: the segments have their own lock.
    pub(crate) rolled_ms: [AtomicI64; 2],
    pub(crate) spill: SpillFile,
    pub(crate) schemas: SchemaCatalog,
    pub(crate) directory: Arc<IdleDirectory<SeriesSource>>,
    pub(crate) block_cache: BlockCache,
    pub(crate) step_times_cache: BlockCache<GroupStepTimes>,
    pub(crate) lifetime_cache: BlockCache<ColumnLifetimes>,
    /// Reads blocks that only Redis has. Set when a mirror is created.
    pub(crate) redis_history: OnceLock<RedisHistory>,
    /// The end of the newest segment that retention removed. Relaxed: it guards no other data.
    pub(crate) removed_ms: AtomicI64,
    /// The end of the last committed WAL record.
    pub(crate) synced: Mutex<JournalPosition>,
    /// The newest that the writer has begun, for threads that encode batches. It may have ended since.
    pub(crate) series_numbering: Mutex<Option<SeriesNumbering>>,
    pub(crate) copied: CopiedRange,
    /// Released WAL files that could not be kept. Relaxed: it is only a count.
    pub(crate) unkept_files: AtomicU64,
    /// Where released WAL files are kept for followers.
    pub(crate) backlog_dir: OnceLock<PathBuf>,
    /// How many WAL files are left from before encryption. Relaxed: it guards no other data.
    pub(crate) plain_wal_files: AtomicUsize,
    pub(crate) expiry: ExpiryLimit,
    pub(crate) spare: SpareState,
    pub(crate) size_cuts: Mutex<SizeCuts>,
    /// Whether the size cap waits for late rows to be rolled up. Relaxed: it guards no other data.
    pub(crate) awaits_rollups: AtomicBool,
    pub(crate) gaps: Mutex<Vec<TimeRange>>,
    pub(crate) interruptions:
        Mutex<BTreeMap<strobe_wire::ids::HostId, crate::continuity::HostInterruption>>,
    pub(crate) late_hosts: crate::continuity::LateHosts,
    pub(crate) failures: crate::compact::failure_streak::FailureStreak,
    /// See [`crate::Store::conflicting_samples`]. Relaxed: it is only a count.
    pub(crate) conflicts: AtomicU64,
    /// The highest segment number so far. Relaxed: the writer and its worker use it in turns.
    pub(crate) last_number: AtomicU64,
    /// The anomaly score series of each schema, by schema id. Most schemas have none.
    pub(crate) scores: Mutex<HashMap<u64, Option<Arc<ScoreSection>>>>,
    /// How many entries of `instances` are for guests. Relaxed: it guards no other data.
    pub(crate) guest_entries: AtomicU64,
    /// How many seals have begun. Relaxed: only the writer uses it.
    pub(crate) seals: AtomicU64,
    /// How often segments were adopted, hidden or shown again. It is raised with `Release` afterwards, so a
    /// reader who acquires the new count finds them.
    pub(crate) handovers: AtomicU64,
    pub(crate) metric_writes: MetricWrites,
    pub(crate) changes: ChangeLog,
    pub(crate) memory: MemoryShares,
    /// The times of which the WAL has lost samples. Set by the replay.
    pub(crate) wal_losses: OnceLock<Vec<TimeRange>>,
    names: Mutex<NameInterner>,
    /// As of the last [`measure_head`]. Relaxed: it guards no other data.
    staged_series: AtomicUsize,
}

/// The replaced segments that are still on the disk. No rewrite begins while there are any.
#[derive(Debug, Default)]
pub(crate) struct ReplacedSegments {
    pub(crate) segments: Vec<Arc<Segment>>,
    /// How often a query was in the way.
    pub(crate) waits: u32,
}

impl StoreState {
    /// Returns a state without sources or segments. The replay fills it.
    pub(crate) fn new(config: StoreConfig, horizon: RetentionHorizon) -> Self {
        Self {
            deletions: Deletions::new(&config.dir),
            size_cuts: Mutex::new(SizeCuts::load(&config.dir)),
            awaits_rollups: AtomicBool::new(false),
            gaps: Mutex::default(),
            interruptions: Mutex::default(),
            late_hosts: crate::continuity::LateHosts::default(),
            failures: crate::compact::failure_streak::FailureStreak::default(),
            conflicts: AtomicU64::new(0),
            replaced: Mutex::default(),
            is_held: AtomicBool::new(false),
            stepping: Mutex::default(),
            spill: SpillFile::new(config.dir.join(SPILL_FILE)),
            schemas: SchemaCatalog::new(config.dir.join(SCHEMAS_FILE)),
            block_cache: BlockCache::new(config.head_bytes_max),
            step_times_cache: BlockCache::new(config.head_bytes_max / 4),
            lifetime_cache: BlockCache::new(config.head_bytes_max / 4),
            directory: Arc::default(),
            config: RwLock::new(Arc::new(config)),
            sources: RwLock::default(),
            relabelled_ms: Mutex::default(),
            instances: RwLock::default(),
            guest_entries: AtomicU64::new(0),
            segments: RwLock::default(),
            hidden: Mutex::default(),
            is_handing_over: AtomicBool::new(false),
            unopened_segments: Mutex::default(),
            missing_segments: Mutex::default(),
            snapshots: OpenSnapshots::default(),
            counts: Mutex::default(),
            horizon: Mutex::new(horizon),
            rolled_ms: [const { AtomicI64::new(i64::MIN) }; 2],
            redis_history: OnceLock::new(),
            removed_ms: AtomicI64::new(horizon.raw_ms.max(horizon.minutes_ms)),
            synced: Mutex::default(),
            series_numbering: Mutex::default(),
            copied: CopiedRange::default(),
            unkept_files: AtomicU64::new(0),
            backlog_dir: OnceLock::new(),
            plain_wal_files: AtomicUsize::new(0),
            expiry: ExpiryLimit::default(),
            spare: SpareState::default(),
            last_number: AtomicU64::new(0),
            scores: Mutex::default(),
            seals: AtomicU64::new(0),
            handovers: AtomicU64::new(0),
            metric_writes: MetricWrites::new(),
            changes: ChangeLog::new(),
            memory: MemoryShares::of(u64::MAX),
            wal_losses: OnceLock::new(),
            names: Mutex::default(),
            staged_series: AtomicUsize::new(0),
        }
    }

    /// Returns a snapshot of the configuration.
    pub(crate) fn config(&self) -> Arc<StoreConfig> {
        Arc::clone(&self.config.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the end of the last committed WAL record.
    pub(crate) fn synced(&self) -> JournalPosition {
        *self.synced.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Decides by the free space whether young blocks and schemas may move from memory to the disk.
    pub(crate) fn note_free_space(&self, free_bytes: u64) {
        let has_room = self.spill.note_free_space(free_bytes, self.config().free_bytes_min);
        self.schemas.set_has_room(has_room);
    }

    pub(crate) fn note_synced(&self, at: JournalPosition) {
        *self.synced.lock().unwrap_or_else(PoisonError::into_inner) = at;
    }

    pub(crate) fn sources(&self) -> Vec<Arc<SeriesSource>> {
        let sources = self.sources.read().unwrap_or_else(PoisonError::into_inner);
        sources.values().cloned().collect()
    }

    pub(crate) fn known_source(&self, id: u128) -> Option<Arc<SeriesSource>> {
        let sources = self.sources.read().unwrap_or_else(PoisonError::into_inner);
        sources.get(&id).cloned()
    }

    /// Returns a source, creating it without labels if it is new.
    pub(crate) fn source(&self, id: u128) -> Arc<SeriesSource> {
        let sources = self.sources.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(source) = sources.get(&id) {
            return Arc::clone(source);
        }
        drop(sources);

        // Another thread may have created it between the two locks.
        let mut sources = self.sources.write().unwrap_or_else(PoisonError::into_inner);
        let new = || {
            let new = SeriesSource::local(id, &self.directory);
            self.index_source(&Labels::default(), &new);
            new
        };
        Arc::clone(sources.entry(id).or_insert_with(new))
    }

    /// Returns the sources that may have series of this `instance`, sorted by id.
    pub(crate) fn sources_of_instance(&self, instance: &str) -> Vec<Arc<SeriesSource>> {
        let instances = self.instances.read().unwrap_or_else(PoisonError::into_inner);

        // Sources under the empty name may have series of any instance, so they are always included.
        let indexed_under = |instance: &str| instances.get(instance).into_iter().flatten().cloned();
        let mut sources: Vec<_> = indexed_under(instance).chain(indexed_under("")).collect();
        sources.sort_by_key(|source| source.id);
        sources.dedup_by_key(|source| source.id);
        sources
    }

    /// Replaces a source's labels, and moves it in the index of instances.
    pub(crate) fn set_labels(&self, source: &Arc<SeriesSource>, labels: Labels) {
        let before = source.read().stored_labels();
        if *before == labels {
            return;
        }

        // For a moment it is indexed under both names. That is harmless: readers check the labels too.
        self.index_source(&labels, source);
        let instance = labels.value(INSTANCE).unwrap_or_default().to_owned();
        let mut state = source.write();
        state.set_stored_labels(labels);
        state.idle.list_again();
        if let Some(history) = &state.history {
            lock(&self.relabelled_ms).insert(source.id, history.changed_ms());
        }

        // A host takes its samples along to a new name, and to the team of its new labels.
        if !state.is_empty() {
            self.changes.note_all();
        }
        drop(state);

        let old = before.value(INSTANCE).unwrap_or_default();
        if old != instance {
            let mut instances = self.instances.write().unwrap_or_else(PoisonError::into_inner);
            if let Some(sources) = instances.get_mut(old) {
                if let Ok(at) = sources.binary_search_by_key(&source.id, |other| other.id) {
                    sources.remove(at);
                }
                if sources.is_empty() {
                    instances.remove(old);
                }
            }
        }
    }

    /// Indexes a source under the instances of a schema's guests. Call it before the section is created.
    pub(crate) fn index_guests(&self, source: &Arc<SeriesSource>, id: u64, schema: &Arc<Schema>) {
        let is_known = {
            let state = source.read();
            state.sections.contains_key(&id) || state.idle.contains_key(&id)
        };
        if is_known || !SectionSchema::from(schema).has_guests() {
            return;
        }

        let own = schema.columns.iter().filter_map(|column| column.labels.value(INSTANCE));
        for instance in own.collect::<BTreeSet<_>>() {
            // Beyond the bound it goes under the empty name, which every lookup includes.
            let full = GUESTS_MAX <= self.guest_entries.load(Ordering::Relaxed);
            if self.index_under(if full { "" } else { instance }, source) {
                self.guest_entries.fetch_add(1, Ordering::Relaxed);
            }
        }
    }

    fn index_source(&self, labels: &Labels, source: &Arc<SeriesSource>) {
        self.index_under(labels.value(INSTANCE).unwrap_or_default(), source);
    }

    /// Returns whether the entry is new.
    fn index_under(&self, instance: &str, source: &Arc<SeriesSource>) -> bool {
        let mut instances = self.instances.write().unwrap_or_else(PoisonError::into_inner);
        let sources = instances.entry(instance.to_owned()).or_default();

        // A sender with ever new jobs makes one list long, so each is sorted by id.
        let Err(at) = sources.binary_search_by_key(&source.id, |other| other.id) else {
            return false;
        };
        sources.insert(at, Arc::clone(source));
        true
    }

    pub(crate) fn segments(&self) -> Arc<Vec<Arc<Segment>>> {
        Arc::clone(&self.segments.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Fixes what a query will read.
    pub(crate) fn take_snapshot(&self) -> Arc<StoreSnapshot> {
        let change_mark = self.changes.mark();

        // With this lock no segment comes or goes. A rollup is added before its level's progress is published, and
        // the horizon is raised after that and before a removal. So neither claims more than these segments have.
        let segments = self.segments.read().unwrap_or_else(PoisonError::into_inner);
        let hidden = self.hidden.lock().unwrap_or_else(PoisonError::into_inner).clone();
        self.snapshots.register(StoreSnapshot {
            change_mark,
            handovers: self.handovers.load(Ordering::Acquire),
            horizon: self.horizon(),
            rolled_ms: [MINUTES, HOURS].map(|level| self.rolled_ms(level)),
            is_handed_over: hidden.is_some(),
            view: Mutex::default(),
            segments: Mutex::new(hidden.unwrap_or_else(|| Arc::clone(&segments))),
        })
    }

    /// Empties the list of segments and returns it. Queries still read their raw samples, which count once even if
    /// another broker has them too.
    pub(crate) fn hide_segments(&self) -> Arc<Vec<Arc<Segment>>> {
        let mut shared = self.segments.write().unwrap_or_else(PoisonError::into_inner);
        let former = std::mem::take(&mut *shared);
        *self.hidden.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::clone(&former));
        self.note_handover();
        former
    }

    pub(crate) fn show_segments(&self, segments: Arc<Vec<Arc<Segment>>>) {
        let mut shared = self.segments.write().unwrap_or_else(PoisonError::into_inner);
        *shared = segments;
        *self.hidden.lock().unwrap_or_else(PoisonError::into_inner) = None;
        self.is_handing_over.store(false, Ordering::Release);
        self.note_handover();
    }

    /// Call it after segments were adopted, hidden or shown again.
    pub(crate) fn note_handover(&self) {
        self.handovers.fetch_add(1, Ordering::Release);
        self.changes.note_all();
    }

    pub(crate) fn add_segment(&self, segment: Segment) {
        marks::mark(&self.config().dir, &segment);
        let mut shared = self.segments.write().unwrap_or_else(PoisonError::into_inner);

        // If a query holds the list, this copies it, and the query keeps its snapshot.
        let segments = Arc::make_mut(&mut shared);
        let segment = Arc::new(segment);
        if segment.step_ms == 0 {
            self.snapshots.add_raw(&segment);
        }
        segments.push(segment);
        sort_segments(segments);

        let bytes = segments.iter().map(|segment| segment.bytes).sum();
        drop(shared);
        self.update_counts(|counts| counts.segment_bytes = bytes);
    }

    /// Puts one segment in the place of others, unless a handover has hidden those. Running queries keep the old ones.
    pub(crate) fn replace_segments(&self, old: &[Arc<Segment>], new: Segment) -> bool {
        let mut shared = self.segments.write().unwrap_or_else(PoisonError::into_inner);
        let mut segments = shared.to_vec();
        segments.retain(|segment| !old.iter().any(|it| Arc::ptr_eq(it, segment)));
        if segments.len() + old.len() != shared.len() {
            return false;
        }

        // The new one may lack the samples of a deletion that has been taken back meanwhile.
        old.iter().for_each(|segment| self.changes.note(segment.first_ms));
        marks::mark(&self.config().dir, &new);
        segments.push(Arc::new(new));
        sort_segments(&mut segments);
        let bytes = segments.iter().map(|segment| segment.bytes).sum();
        *shared = Arc::new(segments);
        drop(shared);
        self.update_counts(|counts| counts.segment_bytes = bytes);
        true
    }

    pub(crate) fn replaced(&self) -> MutexGuard<'_, ReplacedSegments> {
        self.replaced.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn remove_segment(&self, path: &Path) {
        let mut shared = self.segments.write().unwrap_or_else(PoisonError::into_inner);
        let segments = Arc::make_mut(&mut shared);

        // Queries must ask Redis for this time from now on, and the number must never be used again.
        for segment in segments.iter().filter(|segment| segment.path == path) {
            self.changes.note(segment.first_ms);
            self.removed_ms.fetch_max(segment.last_ms, Ordering::Relaxed);
            self.last_number.fetch_max(segment.number().unwrap_or(0), Ordering::Relaxed);
        }

        segments.retain(|segment| segment.path != path);
        let bytes = segments.iter().map(|segment| segment.bytes).sum();
        drop(shared);
        self.update_counts(|counts| counts.segment_bytes = bytes);
    }

    pub(crate) fn horizon(&self) -> RetentionHorizon {
        *self.horizon.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the horizon and saves it, ahead of a removal. Readers see it even if saving fails.
    pub(crate) fn raise_horizon(&self, horizon: RetentionHorizon) -> Result<(), StoreError> {
        let former = std::mem::replace(&mut *lock(&self.horizon), horizon);
        if former != horizon {
            self.changes.note_all();
        }
        horizon.save(&self.config().dir)
    }

    pub(crate) fn rolled_ms(&self, level: RollupLevel) -> i64 {
        self.rolled_ms[usize::from(level == HOURS)].load(Ordering::Relaxed)
    }

    pub(crate) fn set_rolled(&self, level: RollupLevel, ms: i64) {
        self.rolled_ms[usize::from(level == HOURS)].store(ms, Ordering::Relaxed);
    }

    pub(crate) fn removed_ms(&self) -> i64 {
        self.removed_ms.load(Ordering::Relaxed)
    }

    pub(crate) fn counts(&self) -> StoreCounts {
        *self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the counts and returns them.
    pub(crate) fn update_counts(&self, change: impl FnOnce(&mut StoreCounts)) -> StoreCounts {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut counts);
        *counts
    }

    /// Registers the sources and sections of a segment. Returns `false` if a block's schema is unknown.
    pub(crate) fn register_segment(&self, footer: &SegmentFooter) -> bool {
        for (id, labels) in &footer.sources {
            self.set_labels(&self.source(*id), labels.clone());
        }

        let mut has_all_schemas = true;
        for entry in &footer.entries {
            let source = self.source(entry.source);

            // The schema may have to come from the disk, so it is fetched only for a section's first block.
            if !source.write().widen(entry.schema, entry.first_ms, entry.last_ms) {
                let span = TimeRange::new(entry.first_ms, entry.last_ms);
                has_all_schemas &= self.register_section(&source, entry.schema, span);
            }
        }
        has_all_schemas
    }

    /// Registers a section whose samples are in segments or in Redis. Returns `false` if its schema is
    /// unknown.
    pub(crate) fn register_section(
        &self,
        source: &Arc<SeriesSource>,
        id: u64,
        span: TimeRange,
    ) -> bool {
        let Some(schema) = self.schemas.get(id) else { return false };
        self.index_guests(source, id, &schema);
        source.write().widen_idle(id, &SectionSchema::Plain(schema), span);
        true
    }

    /// Returns a section's schema, from the head or from the catalog.
    pub(crate) fn section_schema(&self, source: &SeriesSource, id: u64) -> Option<SectionSchema> {
        let held = source.read().sections.get(&id).map(|section| section.schema.clone());
        held.or_else(|| self.schemas.get(id).map(SectionSchema::Plain))
    }

    /// Like [`Self::section_schema`], in the form that is stored.
    pub(crate) fn schema_of(&self, source: &SeriesSource, id: u64) -> Option<Arc<Schema>> {
        Some(self.section_schema(source, id)?.to_plain())
    }

    /// Take no other lock while holding this one.
    pub(crate) fn names(&self) -> MutexGuard<'_, NameInterner> {
        self.names.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether the head, as last measured, has to be sealed early.
    pub(crate) fn is_head_full(&self) -> bool {
        self.head_excess_bytes() > 0
    }

    pub(crate) fn head_excess_bytes(&self) -> u64 {
        // Whoever sets less than the default is short of memory.
        let mut bytes_max = self.config().head_bytes_max;
        if bytes_max >= DEFAULT_HEAD_BYTES {
            bytes_max =
                bytes_max.max(self.staged_series.load(Ordering::Relaxed) * HEAD_BYTES_PER_SERIES);
        }
        self.counts().head_bytes.saturating_sub(bytes_max as u64)
    }

    /// Returns the number of a new seal. Rows that arrive from now on are not part of it.
    pub(crate) fn begin_seal(&self) -> u64 {
        self.seals.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Returns the path for a new segment. Numbers are never reused, since addresses in Redis contain them.
    pub(crate) fn next_segment_path(&self, kind: &str) -> Result<PathBuf, StoreError> {
        let dir = self.config().dir.join(SEGMENTS_DIR);

        // The directory alone is not enough: retention may have removed the file with the highest number.
        let last = segment_files(&dir)?.last().map_or(0, |file| file.number);
        let last = self.last_number.fetch_max(last, Ordering::Relaxed).max(last);
        let next = last.saturating_add(1);
        self.last_number.fetch_max(next, Ordering::Relaxed);
        Ok(dir.join(format!("{kind}-{next:016x}.seg")))
    }
}

fn sort_segments(segments: &mut [Arc<Segment>]) {
    segments.sort_by_key(|it| (it.first_ms, std::cmp::Reverse(it.step_ms), it.number));
}

/// Recounts the memory of unsealed rows into `head_bytes`.
pub(crate) fn measure_head(shared: &StoreState) {
    let mut bytes = 0;
    let mut staged_series = 0;
    for source in shared.sources() {
        let state = source.read();
        for section in state.sections.values() {
            bytes += section.rows.bytes();
            bytes += section.young.iter().map(|young| young.body.memory_bytes()).sum::<usize>();
        }
        bytes += state.remote.bytes();
        staged_series += state.remote.len();
    }
    shared.staged_series.store(staged_series, Ordering::Relaxed);

    // An early seal would write more than keeping blocks in memory saves.
    let has_room = bytes + DEFAULT_HEAD_BYTES / 2 < shared.config().head_bytes_max;
    shared.spill.allow_memory_for(if has_room { staged_series } else { 0 });
    shared.update_counts(|counts| counts.head_bytes = u64::try_from(bytes).unwrap_or(u64::MAX));
}

/// The bound on guests' entries in the index of instances.
const GUESTS_MAX: u64 = 100_000;
/// Ten minutes of a series that is scraped every 15 s and never aligns. With less, the head would be sealed into
/// blocks so short that they take three times the disk space.
const HEAD_BYTES_PER_SERIES: usize = 768;
