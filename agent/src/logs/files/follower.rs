//! The file input as a whole. It reads no clock and never waits: its loop calls [`FileFollower::step`] when
//! [`FileFollower::next_step`] says so.

use super::checkpoint::{CheckpointContent, CheckpointWriter, FILE_NAME, SaveDurability};
use super::discovery::FileDiscovery;
use super::file_system::{FileSystem, is_absent};
use super::generation::FilePresence;
use super::handles::HandleCache;
use super::mounts::LogMountTable;
use super::outbox::FileOutbox;
use super::problems::ProblemList;
use super::reading::BatchProducer;
use super::selection::GlobList;
use super::state::{GlobAge, TailClock, TailState};
use super::watcher::DirectoryWatcher;
use crate::logs::config::FilesConfig;
use crate::logs::counters::LogCounters;
use crate::logs::queue::LogSender;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::path::Path;
use std::sync::Arc;
use strobe_log_pipeline::PipelineConfig;

#[derive(Debug)]
pub(super) struct FileFollower {
    pub(super) state: TailState,
    pub(super) discovery: FileDiscovery,
    pub(super) producer: BatchProducer,
    checked_ms: Option<u64>,
    /// The last check found events, so more are likely.
    is_busy: bool,
    has_room: bool,
    save_due_ms: Option<u64>,
}

/// What a follower gets from its surroundings.
#[derive(Debug)]
pub(super) struct FollowerParts<'a> {
    /// Where the checkpoint is.
    pub(super) dir: &'a Path,
    pub(super) sender: LogSender,
    pub(super) counters: Arc<LogCounters>,
    pub(super) watcher: DirectoryWatcher,
    pub(super) mounts: LogMountTable,
    pub(super) open_files_max: usize,
}

/// When to call [`FileFollower::step`], besides when the queue wakes the input.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct NextStep {
    pub(super) due_ms: u64,
    /// Also at an inotify event. While files are busy, events wait for the next check, which saves wake-ups.
    pub(super) is_on_event: bool,
}

impl FileFollower {
    pub(super) fn new(
        config: FilesConfig,
        parts: FollowerParts<'_>,
        now: TailClock,
    ) -> io::Result<Self> {
        let FollowerParts { dir, sender, counters, watcher, mounts, open_files_max } = parts;
        let pipelines =
            config.sources.iter().map(|source| PipelineConfig::new(&source.pipeline).map(Arc::new));
        let pipelines = pipelines.collect::<Result<_, _>>().map_err(io::Error::other)?;

        let mut state = TailState {
            now,
            fs: FileSystem::default(),
            globs: GlobList::new(config),
            glob_ages: BTreeMap::new(),
            selection: Default::default(),
            table: Default::default(),
            handles: HandleCache::new(open_files_max),
            queue: Default::default(),
            problems: ProblemList::new(Arc::clone(&counters)),
            unsettled: BTreeMap::new(),
            polled: BTreeSet::new(),
            other_links: BTreeMap::new(),
            offers: BTreeMap::new(),
            recently_missing: VecDeque::new(),
            stopped_ns: 0,
            started_ns: now.wall_ns - FILE_CLOCK_LAG_NS,
            counters,
        };
        state.fs.set_mounts(mounts);
        let retained = restore(&mut state, dir)?;
        Ok(Self {
            state,
            discovery: FileDiscovery::new(watcher),
            producer: BatchProducer::new(
                FileOutbox::new(sender),
                CheckpointWriter::new(dir, retained),
                pipelines,
            ),
            checked_ms: None,
            is_busy: false,
            has_room: true,
            save_due_ms: None,
        })
    }

    pub(super) fn set_mounts(&mut self, mounts: LogMountTable) {
        self.state.fs.set_mounts(mounts);
        self.discovery.request_full_scan();
    }

    /// Does a bounded amount of what is due.
    pub(super) fn step(&mut self, now: TailClock) {
        let Self { state, discovery, producer, .. } = self;
        state.now = now;
        producer.commit(state);

        let is_first = self.checked_ms.is_none();
        let is_check =
            self.checked_ms.is_none_or(|checked_ms| now.monotonic_ms >= checked_ms + CHECK_MS);
        if is_check {
            self.checked_ms = Some(now.monotonic_ms);
            self.is_busy = discovery.check(state);
            state.queue.unpark();
        } else {
            // This step may be for an event, which is then still to be read.
            self.is_busy = true;
        }
        if is_first {
            // Where `from = "end"` has put each file must not be decided a second time.
            state.glob_ages.values_mut().for_each(|age| age.is_new = false);
            state.warn_of_unused_globs();
            producer.save(state, SaveDurability::Synced);
        }

        producer.read(state);
        if producer.sync_ids(state) {
            producer.read(state);
        }
        if is_check {
            producer.flush_quiet(state);
        }

        // While there is more to read, a batch is sent only when it is full or a check has passed.
        self.has_room = producer.make_room(state);
        if is_check || !self.has_room || !state.queue.has_turn() {
            self.has_room &= producer.send(state);
        }

        if self.save_due_ms.take_if(|due_ms| *due_ms <= now.monotonic_ms).is_some() {
            producer.save(state, SaveDurability::Written);
        }
        if !state.table.unsaved.is_empty() {
            self.save_due_ms.get_or_insert(now.monotonic_ms + SAVE_MS);
        }
        if is_check {
            let unread = state
                .queue
                .keys()
                .filter_map(|key| state.table.get(key))
                .map(|file| file.unread_bytes());
            state.counters.unread_bytes.set(unread.fold(0, u64::saturating_add));
            state.counters.sources.set(state.table.len() as u64);
        }
    }

    pub(super) fn next_step(&self) -> NextStep {
        let outbox = &self.producer.outbox;
        if self.has_room && self.state.queue.has_turn() {
            return NextStep { due_ms: 0, is_on_event: false };
        }
        let check_ms = self.checked_ms.map_or(0, |checked_ms| checked_ms + CHECK_MS);
        let has_waiting_work = !self.producer.pending.is_empty() || self.state.queue.has_parked();
        if outbox.has_too_many_commits() {
            outbox.wake_for_commit();
        }
        if self.is_busy || self.has_room && has_waiting_work {
            return NextStep { due_ms: check_ms, is_on_event: false };
        }

        // A save looks at the acknowledgements anyway.
        if self.save_due_ms.is_none() {
            outbox.wake_for_commit();
        }
        let due_ms = self.discovery.due_ms(&self.state).max(check_ms);
        NextStep { due_ms: due_ms.min(self.save_due_ms.unwrap_or(u64::MAX)), is_on_event: true }
    }

    /// Sends what has been read, if the queue has room.
    pub(super) fn begin_stop(&mut self) {
        self.producer.flush_for_stop(&mut self.state);
        self.producer.send(&mut self.state);
    }

    /// Saves the acknowledged positions.
    pub(super) fn finish(&mut self) {
        self.producer.commit(&mut self.state);
        // The next process must not think that these were lost during the stop.
        let TailState { table, handles, polled, .. } = &mut self.state;
        for &key in polled.iter().filter(|&&key| handles.is_deleted(key)) {
            if table[key].run.presence != FilePresence::Present && !table[key].has_unread() {
                table.forget_inode(key);
            }
        }
        self.producer.save_failed_ms = None;
        self.producer.checkpoint.note_stop();
        self.producer.save(&mut self.state, SaveDurability::Synced);
    }
}

/// Fills the table from the checkpoint. Returns what has to be kept besides it.
fn restore(state: &mut TailState, dir: &Path) -> io::Result<CheckpointContent> {
    let path = dir.join(FILE_NAME);
    let saved = CheckpointContent::read(dir).map_err(|error| {
        io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))
    })?;
    state.stopped_ns = state.fs.stat(&path).map_or(0, |stat| stat.stamp.modified_ns);
    if saved.is_damaged {
        state.counters.errors.add(1);
        let copy = path.with_extension("damaged");
        if let Err(why) = std::fs::copy(&path, &copy) {
            log::warn!("cannot write {}: {why}", copy.display());
        }
        log::error!(
            "{} is damaged (a copy is in {}); files whose position is lost are read from their start, so their lines may appear twice",
            path.display(),
            copy.display()
        );
    }

    // After damage nothing counts as history, because that would skip lines.
    let mut retained = CheckpointContent::default();
    for &index in state.globs.indexes() {
        let text = &state.globs.glob(index).text;
        let known_ns = saved.globs.get(text).copied().or_else(|| saved.is_damaged.then_some(0));
        let since_ns = known_ns.unwrap_or(state.now.wall_ns - FILE_CLOCK_LAG_NS);
        state.glob_ages.insert(index, GlobAge { since_ns, is_new: known_ns.is_none() });
        retained.globs.insert(text.clone(), since_ns);
    }

    for (key, mut generation) in saved.generations {
        state.table.reserve_number(key.0.max(generation.sequence));
        let Some(glob) = state.globs.find(&generation.filename) else {
            // Its glob may be configured again.
            if !state.fs.stat(&generation.place.path).is_err_and(|error| is_absent(&error)) {
                retained.generations.insert(key, generation);
            }
            continue;
        };

        let format = state.globs.source(glob.source).pipeline.format.as_deref();
        generation.is_binary &= matches!(format, None | Some("auto"));
        generation.run.source = glob.source;
        // Lines may have been sent after the last save, and those that follow them must not get earlier times.
        let was_behind = generation.unread_bytes() > SENT_BYTES_MAX;
        generation.run.unread_since_ns =
            if was_behind { 0 } else { state.stopped_ns + SAVE_MS.cast_signed() * 1_000_000 };
        generation.run.saved_end = generation.fingerprint.end;
        generation.run.is_id_durable = generation.id.is_some();
        generation.run.active_ms = state.now.monotonic_ms;
        state.table.insert(key, generation);
    }
    Ok(retained)
}

/// The time between two checks of busy files.
const CHECK_MS: u64 = 100;
/// How long acknowledged positions may stay unsaved. After a crash, that much is sent again and dropped.
const SAVE_MS: u64 = 2000;
/// File times come from a coarse clock, which is up to one tick behind.
const FILE_CLOCK_LAG_NS: i64 = 20_000_000;
/// About as much of a file as may be on its way to the broker.
const SENT_BYTES_MAX: u64 = 1 << 20;
