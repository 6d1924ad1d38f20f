//! Opens a store.

use crate::config::{CompiledConfig, LogStoreConfig, StoreSizes};
use crate::directory::StoreDirectory;
use crate::error::LogStoreError;
use crate::evicted::EvictedLines;
use crate::head::Head;
use crate::maintenance::catalog::SegmentCatalog;
use crate::maintenance::eviction::SpaceUsage;
use crate::maintenance::worker::LogMaintenance;
use crate::recovery::{RecoveredStore, recover};
use crate::segment::cache::IndexCache;
use crate::segment::reader::Segment;
use crate::state::{LiveState, SharedState, StoreCounters, StoreView, TailRing};
use crate::store::LogStore;
use crate::write::push_keys::{PushKeyFiles, RecentPushKeys};
use crate::write::writer::LogWriter;
use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::sync::{Arc, Mutex};
use strobe_store::ExpiryLimit;

/// The three parts of an open store. The directory stays locked until they and all snapshots are dropped.
#[derive(Debug)]
pub struct OpenedLogStore {
    /// For any thread.
    pub store: LogStore,
    /// For the thread that receives entries.
    pub writer: LogWriter,
    /// For a background thread.
    pub maintenance: LogMaintenance,
}

/// Opens the store in `dir`, and replays its WAL. Damage is logged and skipped.
///
/// A new store's directory is created and locked by the first commit or deletion.
///
/// # Errors
/// The directory is in use or of a newer version, its key is missing, a retention rule is invalid, or an I/O operation
/// failed.
pub fn open(
    dir: &Path,
    config: LogStoreConfig,
    now_ns: i64,
) -> Result<OpenedLogStore, LogStoreError> {
    open_with_sizes(dir, config, now_ns, StoreSizes::DEFAULT)
}

pub(crate) fn open_with_sizes(
    dir: &Path,
    config: LogStoreConfig,
    now_ns: i64,
    sizes: StoreSizes,
) -> Result<OpenedLogStore, LogStoreError> {
    let config = Arc::new(CompiledConfig::new(config)?);
    let dir = StoreDirectory::new(dir);
    let RecoveredStore { manifest, deletions, wal, mut intake, replayed, repairs } =
        recover(&dir, now_ns, &sizes)?;
    intake.push_seed = foldhash::quality::FixedState::default().hash_one((&dir.root, now_ns));

    // The replay must not know the keys in the files, which may be of its own records.
    intake.push_keys = RecentPushKeys::default();
    let push_key_files = PushKeyFiles::load(&dir, &mut intake.push_keys)?;
    for chunk in replayed.iter().flat_map(|frozen| frozen.head.chunks()) {
        intake.push_keys.extend(chunk.push_keys.iter().copied(), chunk.arrival_ns);
    }

    let segments = manifest.segments.into_iter().map(|summary| Segment::new(&dir, summary));
    let usage = Mutex::new(SpaceUsage::new(Arc::clone(&config)));
    let view = StoreView {
        config,
        deletions: Arc::new(deletions),
        head: Head::default(),
        frozen: replayed.into_iter().map(Arc::new).collect(),
        segments: Arc::new(segments.collect()),
        checkpoint: manifest.checkpoint,
        losses: Arc::new(manifest.losses),
        is_expiry_suspended: false,
        sequence: 0,
    };
    let counters = StoreCounters {
        now_ns: now_ns.into(),
        wal_bytes: wal.bytes().into(),
        plain_files: repairs.plain_files.into(),
        ..StoreCounters::default()
    };
    let live =
        LiveState { view: Arc::new(view), tail: TailRing::default(), committing_epoch: None };
    let shared = Arc::new(SharedState {
        evicted: Mutex::new(EvictedLines::load(&dir)),
        usage,
        gaps: Mutex::default(),
        configuring: Mutex::new(()),
        dir,
        sizes,
        // JSON numbers are exact up to 2^53.
        run: RandomState::new().hash_one(now_ns) >> 11 | 1,
        live: Mutex::new(live),
        wal: Mutex::new(wal),
        deleting: Mutex::new(()),
        indexes: IndexCache::default(),
        counters,
        expiry: ExpiryLimit::default(),
    });

    let catalog = SegmentCatalog::new(Arc::clone(&shared), repairs);
    Ok(OpenedLogStore {
        writer: LogWriter::new(Arc::clone(&shared), intake),
        maintenance: LogMaintenance::new(Arc::clone(&shared), catalog, push_key_files),
        store: LogStore { shared },
    })
}
