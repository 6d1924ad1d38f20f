//! The journal input's thread: wait for inotify, read, send, and store the progress that has been acknowledged.

use super::config::JournalConfig;
use super::progress::JournalProgress;
use super::reader::JournalReader;
use crate::clock;
use crate::logs::context::{self, LogContext};
use crate::logs::queue::BatchNumber;
use mio::unix::SourceFd;
use mio::{Events, Interest, Token};
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};
use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, AsRawFd};
use std::thread::JoinHandle;
use std::time::Duration;
use strobe_wire::{at_rest, pki};

struct JournalInput {
    context: LogContext,
    reader: JournalReader,
    inotify: Option<Inotify>,
    is_watching_all: bool,
    rescan_at_ns: u64,
    /// When to read next; `None` if nothing has changed.
    read_at_ns: Option<u64>,
    last_read_ns: u64,
    blocked_since_ns: Option<u64>,
    last_batch: BatchNumber,
    /// The progress that is on disk, or would be if it could be written.
    saved: JournalProgress,
    has_save_failed: bool,
    /// The progress to store once its batch is acknowledged.
    checkpoint: Option<JournalCheckpoint>,
    checkpoint_at_ns: u64,
}

struct JournalCheckpoint {
    /// `None` while entries of the readings before `reads` are held back.
    batch: Option<BatchNumber>,
    reads: u64,
    progress: JournalProgress,
}

/// Starts reading the journal.
pub(in crate::logs) fn start(
    config: &JournalConfig,
    context: LogContext,
) -> io::Result<JoinHandle<()>> {
    let config = config.clone();
    context::spawn("strobe-journal", move || JournalInput::new(&config, context).run())
}

impl JournalInput {
    fn new(config: &JournalConfig, context: LogContext) -> Self {
        let inotify =
            Inotify::init(InitFlags::IN_NONBLOCK | InitFlags::IN_CLOEXEC).ok().filter(|inotify| {
                let source = &mut SourceFd(&inotify.as_fd().as_raw_fd());
                context.poll.registry().register(source, Token(0), Interest::READABLE).is_ok()
            });
        let loaded = load(&context);
        let is_first_start = loaded.is_none();
        let mut reader =
            JournalReader::new(config, loaded, clock::wall_ns(), context.counters.clone());
        reader.rescan();

        let mut input = Self {
            saved: reader.progress.clone(),
            context,
            reader,
            inotify,
            is_watching_all: false,
            rescan_at_ns: 0,
            read_at_ns: None,
            last_read_ns: 0,
            blocked_since_ns: None,
            last_batch: BatchNumber::default(),
            has_save_failed: false,
            checkpoint: None,
            checkpoint_at_ns: 0,
        };
        // Where the end was must not be decided again after a crash.
        if is_first_start {
            input.save();
        }
        input
    }

    fn run(mut self) {
        let mut events = Events::with_capacity(4);
        while !self.context.sender.is_stopping() {
            let now_ns = clock::monotonic_ns();
            self.take_notifications(now_ns);
            if self.context.sender.has_room() {
                self.blocked_since_ns = None;
                self.read(now_ns);
            } else if now_ns - *self.blocked_since_ns.get_or_insert(now_ns) >= HOLD_FILES_NS {
                self.reader.close_files();
                self.rescan_at_ns = now_ns;
            }
            self.advance_checkpoint(now_ns);
            self.context.counters.board.answer(|| vec![self.reader.status()]);

            let wake_ns = match self.blocked_since_ns {
                Some(_) => now_ns + RESCAN_NS,
                None => self.read_at_ns.unwrap_or(u64::MAX).min(self.rescan_at_ns),
            };
            self.wait(&mut events, wake_ns.saturating_sub(clock::monotonic_ns()));
        }

        // Without room, no position past the held entries is saved.
        if self.reader.streams.held_since_read.is_some() && self.context.sender.has_room() {
            self.reader.streams.release_complete(i64::MAX);
            let batch = self.reader.streams.take_batch();
            self.last_batch =
                self.context.sender.try_send(batch.batch()).expect("the queue had room");
        }
        while !self.context.sender.is_settled() {
            self.wait(&mut events, RESCAN_NS);
        }
        self.checkpoint_at_ns = 0;
        self.advance_checkpoint(0);
    }

    fn wait(&mut self, events: &mut Events, timeout_ns: u64) {
        if let Err(error) = self.context.poll.poll(events, Some(Duration::from_nanos(timeout_ns)))
            && error.kind() != ErrorKind::Interrupted
        {
            log::error!("cannot wait for the journal: {error}");
        }
    }

    fn take_notifications(&mut self, now_ns: u64) {
        let Some(inotify) = &self.inotify else { return };
        while let Ok(notifications) = inotify.read_events() {
            let soon_ns = now_ns.max(self.last_read_ns + READ_INTERVAL_NS);
            self.read_at_ns.get_or_insert(soon_ns);
            // A new file has no header until it is modified.
            let needs_rescan = !self.reader.directories.is_complete
                || notifications
                    .iter()
                    .any(|notification| notification.mask != AddWatchFlags::IN_MODIFY);
            if needs_rescan {
                self.rescan_at_ns = self.rescan_at_ns.min(soon_ns);
            }
        }
    }

    /// Sends one batch, if one is due. The queue has room.
    fn read(&mut self, now_ns: u64) {
        let wall_ns = clock::wall_ns();
        if now_ns >= self.rescan_at_ns {
            self.rescan(now_ns);
        } else if self.read_at_ns.is_some_and(|at_ns| now_ns >= at_ns) {
            self.reader.refresh();
        } else {
            return;
        }

        let batch = self.reader.read_batch(wall_ns);
        self.last_read_ns = now_ns;
        self.read_at_ns = batch
            .is_full()
            .then_some(now_ns)
            .or_else(|| self.reader.streams.held_since_read.map(|_| now_ns + READ_INTERVAL_NS));
        if std::mem::take(&mut self.reader.has_new_range) {
            self.save();
        }
        if !batch.is_empty() {
            self.last_batch =
                self.context.sender.try_send(batch.batch()).expect("the queue had room");
        }
    }

    fn rescan(&mut self, now_ns: u64) {
        let watched = self.reader.directories.found.clone();
        self.watch();
        self.reader.rescan();
        let is_settled = self.is_watching_all && !watched.is_empty();
        self.rescan_at_ns = match self.reader.directories.found == watched {
            true if is_settled => now_ns + RESCAN_NS,
            true => now_ns + POLL_NS,
            // A new directory may get files before it is watched.
            false => now_ns,
        };
    }

    fn watch(&mut self) {
        let flags = AddWatchFlags::IN_MODIFY
            | AddWatchFlags::IN_CREATE
            | AddWatchFlags::IN_DELETE
            | AddWatchFlags::IN_MOVE
            | AddWatchFlags::IN_ATTRIB;
        self.is_watching_all = self.inotify.as_ref().is_some_and(|inotify| {
            self.reader
                .directories
                .found
                .iter()
                .all(|directory| inotify.add_watch(directory, flags).is_ok())
        });
    }

    fn advance_checkpoint(&mut self, now_ns: u64) {
        let acknowledged = self.context.sender.acknowledged();
        let is_due = now_ns >= self.checkpoint_at_ns;
        if is_due
            && (self.checkpoint.is_none()
                || acknowledged == self.last_batch && self.reader.streams.held_since_read.is_none())
            && self.reader.progress != self.saved
        {
            self.checkpoint_at_ns = now_ns + CHECKPOINT_NS;
            self.checkpoint = Some(JournalCheckpoint {
                batch: None,
                reads: self.reader.streams.reads,
                progress: self.reader.progress.clone(),
            });
        }
        if let Some(JournalCheckpoint { batch: batch @ None, reads, .. }) = &mut self.checkpoint
            && self.reader.streams.held_since_read.is_none_or(|held| held >= *reads)
        {
            *batch = Some(self.last_batch);
            if acknowledged < self.last_batch {
                self.context.sender.wake_when_acknowledged(self.last_batch);
            }
        }
        if let Some(checkpoint) = self
            .checkpoint
            .take_if(|checkpoint| checkpoint.batch.is_some_and(|batch| batch <= acknowledged))
        {
            self.saved = checkpoint.progress;
            self.save();
        }
    }

    /// A failure costs only a second reading after a restart, so reading goes on.
    fn save(&mut self) {
        self.saved.runtime_ranges.clone_from(&self.reader.progress.runtime_ranges);
        let result = pki::write_private(&self.context.dir, PROGRESS_FILE, &self.saved.encode());
        if let Err(error) = &result {
            self.context.counters.errors.add(1);
            if !self.has_save_failed {
                log::warn!("cannot store the position in the journal: {error}");
            }
        }
        self.has_save_failed = result.is_err();
    }
}

fn load(context: &LogContext) -> Option<JournalProgress> {
    let path = context.dir.join(PROGRESS_FILE);
    let why = match at_rest::read(&path).map(|bytes| JournalProgress::decode(&bytes)) {
        Ok(Some(progress)) => return Some(progress),
        Ok(None) => "it is damaged or of another version".to_owned(),
        Err(error) if error.kind() == ErrorKind::NotFound => return None,
        Err(error) => error.to_string(),
    };
    log::warn!("cannot read {}: {why}; reading the journal from its start", path.display());
    context.counters.errors.add(1);
    Some(JournalProgress::default())
}

const PROGRESS_FILE: &str = "journal";
const SECOND_NS: u64 = 1_000_000_000;
/// journald notifies at most every 250 ms, but other writers do so for each entry.
const READ_INTERVAL_NS: u64 = SECOND_NS / 10;
/// Finds directories that have appeared, and changes that inotify does not report.
const RESCAN_NS: u64 = 10 * SECOND_NS;
const POLL_NS: u64 = SECOND_NS / 2;
const CHECKPOINT_NS: u64 = 10 * SECOND_NS;
/// How long removed files are held open while no broker takes their entries.
const HOLD_FILES_NS: u64 = 60 * SECOND_NS;
