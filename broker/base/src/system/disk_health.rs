//! Whether this broker's disk takes writes. A disk that hangs returns no error, so it shows only in a thread that
//! does not come back.

use crate::system::clock::monotonic;
use crate::system::threads::lock;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use strobe_cluster::StorageRoom;

/// What the threads that write have found. It is part of [`super::broker_health::BrokerHealth`].
#[derive(Debug, Default)]
pub struct DiskHealth {
    pub writer: StallWatch,
    pub(crate) plane: StallWatch,
    /// Whether the last commit has failed. Relaxed: it carries nothing else.
    is_refusing: AtomicBool,
    /// Whether a commit of logs has failed since the last look. Relaxed too.
    has_refused_logs: AtomicBool,
    room: Mutex<StorageRoom>,
}

/// Knows since when a thread has been in one step of its work.
#[derive(Debug, Default)]
pub struct StallWatch(Mutex<Option<Instant>>);

impl DiskHealth {
    /// Returns whether a sample that came now would be stored.
    pub fn is_storing(&self) -> bool {
        !self.is_refusing.load(Ordering::Relaxed) && !self.writer.is_stalled()
    }

    /// Records whether writes are being refused.
    pub fn set_refusing(&self, is_refusing: bool) {
        self.is_refusing.store(is_refusing, Ordering::Relaxed);
    }

    /// Records that logs were refused.
    pub fn note_refused_logs(&self) {
        self.has_refused_logs.store(true, Ordering::Relaxed);
    }

    /// Returns whether logs were refused since the last call.
    pub fn take_refused_logs(&self) -> bool {
        self.has_refused_logs.swap(false, Ordering::Relaxed)
    }

    /// Returns what this broker tells the leader of its cluster.
    pub fn room(&self) -> StorageRoom {
        *lock(&self.room)
    }

    /// Records how much room the stores have.
    pub fn set_room(&self, room: StorageRoom) {
        *lock(&self.room) = room;
    }
}

impl StallWatch {
    /// Records that a step which may hang has begun.
    pub fn begin_step(&self) {
        *lock(&self.0) = Some(monotonic());
    }

    /// Records that the step has ended.
    pub fn end_step(&self) {
        *lock(&self.0) = None;
    }

    /// Returns whether the present step has taken too long.
    pub fn is_stalled(&self) -> bool {
        lock(&self.0).is_some_and(|since| since + STALL_MIN < monotonic())
    }
}

/// A busy disk can take seconds for a sync. After this long, most senders have given their requests up.
const STALL_MIN: Duration = Duration::from_secs(15);
