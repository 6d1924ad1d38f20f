//! How far this boot's frames have come. A frame is *safe* once a broker has acknowledged it, or the spool has synced it.
//!
//! ```text
//! a sender's rows ──wake──▶ sampler: sealed ──▶ network: safe ──▶ the sender's response
//! ```
//!
//! All numbers only grow, and guard no other data, so every access is `Relaxed`.

use nix::sys::eventfd::EventFd;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use strobe_wire::ids::Seq;

/// What the sampler's thread, the network's and the inputs' tell each other.
#[derive(Debug, Default)]
pub(crate) struct DeliveryProgress {
    sealed_seq: AtomicU64,
    /// The last frame that a sender waits for.
    awaited_seq: AtomicU64,
    safe_seq: AtomicU64,
    /// Has the sampler seal the inputs' rows before its next tick. `None` if no input has senders that wait.
    pub(crate) rows_event: Option<EventFd>,
}

impl DeliveryProgress {
    pub(crate) fn new(rows_event: Option<EventFd>) -> Self {
        Self { rows_event, ..Self::default() }
    }

    pub(crate) fn note_sealed(&self, seq: Seq) {
        self.sealed_seq.store(seq.0, Relaxed);
    }

    #[cfg(feature = "inputs")]
    pub(crate) fn note_awaited(&self, seq: Seq) {
        self.awaited_seq.store(seq.0, Relaxed);
    }

    /// Notes that this frame and all before it are safe.
    pub(crate) fn note_safe(&self, seq: Seq) {
        self.safe_seq.fetch_max(seq.0, Relaxed);
    }

    pub(crate) fn sealed(&self) -> Seq {
        Seq(self.sealed_seq.load(Relaxed))
    }

    pub(crate) fn safe(&self) -> Seq {
        Seq(self.safe_seq.load(Relaxed))
    }

    /// Returns whether a sender waits for a frame that is not safe yet.
    pub(crate) fn is_awaited(&self) -> bool {
        self.safe().0 < self.awaited_seq.load(Relaxed)
    }
}
