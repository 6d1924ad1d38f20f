//! Opens a store: replays what is on the disk, and hands out the reader's handle and the writer.

use crate::compact::horizon::RetentionHorizon;
use crate::compact::schedule::Maintenance;
use crate::compact::wal_release::count_plain_wal;
use crate::directory::{SEGMENTS_DIR, WAL_DIR};
use crate::encryption::DirectoryKeys;
use crate::error::io_error;
use crate::state::StoreState;
use crate::wal::losses;
use crate::wal::pack::{RecordPacker, RecordUnpacker};
use crate::wal::replay::{ReplayOutcome, WalReplay};
use crate::write::name_sizes::MemoryShares;
use crate::write::writer::LoggedDefinitions;
use crate::{RecoveryReport, Store, StoreConfig, StoreError, StoreWriter};
use std::fs;
use std::sync::Arc;
use strobe_journal::{Journal, RecoveredJournal, free_bytes};
use strobe_wire::helper_threads::HelperThreads;

/// A store that has just been opened.
#[derive(Debug)]
pub struct OpenedStore {
    /// The handle for reading; clone it for each reader.
    pub store: Store,
    /// The store's only writer.
    pub writer: StoreWriter,
    /// What the replay of the WAL found.
    pub recovery: RecoveryReport,
}

impl OpenedStore {
    /// Opens or creates the store in `config.dir` and replays its WAL.
    ///
    /// # Errors
    /// The directory or the WAL cannot be opened, or another process has them open.
    pub fn open(config: StoreConfig, now_ms: i64) -> Result<Self, StoreError> {
        let memory_bytes =
            config.memory_bytes.unwrap_or_else(hugepage_config::available::memory_bytes);
        let dir = config.dir.join(SEGMENTS_DIR);
        fs::create_dir_all(&dir).map_err(io_error("create the directory", &dir))?;
        let horizon = RetentionHorizon::load(&config.dir);
        let mut shared = StoreState::new(config, horizon);
        shared.memory = MemoryShares::of(memory_bytes);
        let shared = Arc::new(shared);
        shared.note_free_space(free_bytes(&shared.config().dir)?);

        // Nothing may be removed before the journal's lock is held, so the replay loads the segments only
        // with its first record.
        let mut replay = WalReplay::new(Arc::clone(&shared));
        let wal_dir = shared.config().dir.join(WAL_DIR);
        let (mut unpacker, mut replayed) = (RecordUnpacker::new(&wal_dir), Ok(()));
        let journal =
            Journal::recover(&wal_dir, strobe_journal::ScanBounds::WIDE, &mut |number, stored| {
                // Going on without a key could seal a segment that claims to cover the unread records.
                if replayed.is_ok() {
                    replayed = replay.replay_stored(number, stored, &mut unpacker);
                }
            });
        let RecoveredJournal { mut journal, damage } = journal?;
        replayed.map_err(io_error("replay", &wal_dir))?;

        // A backup may have no WAL file. A new file with a number that segments cover would not be replayed.
        let missing = losses::missing_files(&shared.config().dir, replay.covered_through());
        journal
            .skip_numbers_through(missing.iter().copied().fold(replay.covered_through(), u64::max));
        replay.note_losses(&missing, &damage, now_ms);
        shared.find_missing_segments(now_ms);

        let is_encrypted = DirectoryKeys::of(&wal_dir).is_some();
        let plain_through = replay.plain_through.filter(|_| is_encrypted);

        // The replay knows in which file the `wal+redis` records begin, but not where they end.
        shared.note_synced(journal.synced());
        shared.copied.set_end(journal.synced());
        let ReplayOutcome { recovery, labels, wal_last_ms } = replay.finish(&damage);

        let mut maintenance = Maintenance::new(&shared, now_ms);
        maintenance.plain_wal_through = plain_through;
        maintenance.conversion_due_ms = is_encrypted.then_some(now_ms);
        let writer = StoreWriter {
            shared: Arc::clone(&shared),
            journal,
            packer: RecordPacker::new(wal_dir),
            labels,
            pending: Vec::new(),
            pending_bytes: 0,
            logged: LoggedDefinitions::default(),
            maintenance,
            wal_last_ms,
            has_pending_copies: false,
            listed_file: 0,
            committed_ms: now_ms,
            helpers: HelperThreads::default(),
        };
        count_plain_wal(&writer);

        let store = Store { shared, query: None, peer_parts: None };
        Ok(Self { store, writer, recovery })
    }
}
