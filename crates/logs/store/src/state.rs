//! What the writer, the maintenance and the readers share.
//!
//! A [`StoreView`] is copied on write, so a snapshot is one `Arc`. The state's lock is never held during I/O. All
//! atomics are relaxed: each is a value of its own, and publishes no other memory.

use crate::config::{CompiledConfig, StoreSizes};
use crate::deletion::DeletionList;
use crate::directory::StoreDirectory;
use crate::evicted::EvictedLines;
use crate::head::{Head, HeadChunk};
use crate::maintenance::eviction::SpaceUsage;
use crate::manifest::{DataLoss, Manifest, WalCheckpoint};
use crate::segment::cache::IndexCache;
use crate::segment::reader::Segment;
use crate::transfer::portable::PendingAdoption;
use crate::write::wal::Wal;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use strobe_store::{ExpiryLimit, TimeRange};
pub(crate) use strobe_wire::sync::lock;

/// The open store.
#[derive(Debug)]
pub(crate) struct SharedState {
    pub(crate) dir: StoreDirectory,
    pub(crate) sizes: StoreSizes,
    /// Identifies this opening in cursors.
    pub(crate) run: u64,
    pub(crate) live: Mutex<LiveState>,
    pub(crate) wal: Mutex<Wal>,
    /// Held while the file of deletions is replaced.
    pub(crate) deleting: Mutex<()>,
    /// Held while the view gets another `config`.
    pub(crate) configuring: Mutex<()>,
    pub(crate) usage: Mutex<SpaceUsage>,
    pub(crate) evicted: Mutex<EvictedLines>,
    pub(crate) gaps: Mutex<Vec<TimeRange>>,
    pub(crate) indexes: IndexCache,
    pub(crate) counters: StoreCounters,
    pub(crate) expiry: ExpiryLimit,
}

/// What changes with a commit.
#[derive(Debug)]
pub(crate) struct LiveState {
    pub(crate) view: Arc<StoreView>,
    pub(crate) tail: TailRing,
    /// The epoch of a commit that is under way.
    pub(crate) committing_epoch: Option<u64>,
}

/// The store's contents at one moment. Each committed entry is in exactly one head or segment.
#[derive(Clone, Debug)]
pub(crate) struct StoreView {
    pub(crate) config: Arc<CompiledConfig>,
    pub(crate) deletions: Arc<DeletionList>,
    pub(crate) head: Head,
    /// Oldest first.
    pub(crate) frozen: Vec<Arc<FrozenHead>>,
    pub(crate) segments: Arc<Vec<Segment>>,
    /// Belongs to the last head that was sealed.
    pub(crate) checkpoint: Arc<WalCheckpoint>,
    pub(crate) losses: Arc<Vec<DataLoss>>,
    /// Whether `config` may not be the one in force, so that nothing expires or is evicted.
    pub(crate) is_expiry_suspended: bool,
    /// The number of entries committed since the store was opened.
    pub(crate) sequence: u64,
}

/// A head that waits to be sealed.
#[derive(Debug)]
pub(crate) struct FrozenHead {
    pub(crate) head: Head,
    pub(crate) checkpoint: Arc<WalCheckpoint>,
    /// Another store's segment, in which case `head` is empty.
    pub(crate) adoption: Option<PendingAdoption>,
}

/// The last committed chunks. When it is full the oldest leave, and tails that lag count them as dropped.
#[derive(Debug, Default)]
pub(crate) struct TailRing {
    pub(crate) chunks: VecDeque<TailChunk>,
    memory_bytes: u64,
}

/// A chunk, and the number of entries that were committed before it.
#[derive(Clone, Debug)]
pub(crate) struct TailChunk {
    pub(crate) sequence: u64,
    pub(crate) chunk: Arc<HeadChunk>,
}

/// Figures that no view has.
#[derive(Debug, Default)]
pub(crate) struct StoreCounters {
    /// The time that the writer or the maintenance was last given.
    pub(crate) now_ns: AtomicI64,
    /// The number of the last deletion that is processed.
    pub(crate) processed_through: AtomicU64,
    pub(crate) wal_bytes: AtomicU64,
    pub(crate) streams: AtomicU64,
    pub(crate) sources: AtomicU64,
    pub(crate) committed_bytes: AtomicU64,
    pub(crate) duplicates: AtomicU64,
    pub(crate) expired: AtomicU64,
    pub(crate) evicted: AtomicU64,
    pub(crate) compactions: AtomicU64,
    pub(crate) adopted: AtomicU64,
    pub(crate) is_full: AtomicBool,
    /// The number of files from before encryption that the next manifest disposes of.
    pub(crate) plain_files: AtomicU64,
}

impl SharedState {
    pub(crate) fn view(&self) -> Arc<StoreView> {
        Arc::clone(&lock(&self.live).view)
    }

    pub(crate) fn update(&self, change: impl FnOnce(&mut StoreView)) {
        change(Arc::make_mut(&mut lock(&self.live).view));
    }

    /// Returns the time from which the retention of `view` counts.
    pub(crate) fn expiry_ns(&self, view: &StoreView) -> i64 {
        if view.is_expiry_suspended { 0 } else { self.expiry.clamp_ns(self.now_ns()) }
    }

    pub(crate) fn now_ns(&self) -> i64 {
        self.counters.now_ns.load(Ordering::Relaxed)
    }
}

impl StoreView {
    /// Returns the frozen heads, then the current one.
    pub(crate) fn heads(&self) -> impl Iterator<Item = &Head> {
        self.frozen.iter().map(|frozen| &frozen.head).chain([&self.head])
    }

    pub(crate) fn segment_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.summary.file_bytes).sum()
    }

    pub(crate) fn manifest(&self) -> Manifest {
        Manifest {
            segments: self.segments.iter().map(|segment| segment.summary.clone()).collect(),
            checkpoint: Arc::clone(&self.checkpoint),
            losses: self.losses.to_vec(),
            is_plain: false,
        }
    }
}

impl TailRing {
    pub(crate) fn push(&mut self, added: TailChunk, bytes_max: u64) {
        self.memory_bytes += added.chunk.memory_bytes();
        self.chunks.push_back(added);
        while self.memory_bytes > bytes_max
            && let Some(oldest) = self.chunks.pop_front()
        {
            self.memory_bytes -= oldest.chunk.memory_bytes();
        }
    }
}
