//! What the writer's thread shares with the thread that sends the WAL to Redis.
//!
//! That is the position that Redis has confirmed, and a slot for one batch of recovered records. The sender
//! fills the slot; the writer empties it with [`ConfirmedPosition::offered`] and replies with
//! [`ConfirmedPosition::report_imported`]; the sender collects the reply.

use super::recovered::RecoveredRecords;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::Thread;
use strobe_journal::JournalPosition;

/// The position up to which Redis has the WAL. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct ConfirmedPosition {
    shared: Arc<ConfirmedState>,
}

#[derive(Debug, Default)]
struct ConfirmedState {
    through: Mutex<JournalPosition>,
    sender: OnceLock<Thread>,
    /// Relaxed: it guards no other data, and a missed change is seen on the next pass.
    wanted: AtomicBool,
    offer: Mutex<RecoveryOffer>,
}

/// A part of a lost broker's log, on its way into the one here.
#[derive(Debug, Default)]
enum RecoveryOffer {
    #[default]
    Nothing,
    /// The records wait for the writer.
    Made(RecoveredRecords),
    /// The writer has taken them and will reply.
    Writing,
    /// The writer's reply: the WAL position after the records, or `None` if it failed.
    Done(Option<JournalPosition>),
}

impl ConfirmedPosition {
    /// Returns the position before which Redis has every record that it needs.
    #[must_use]
    pub fn through(&self) -> JournalPosition {
        *self.shared.through.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Wakes the sender after a commit.
    pub fn wake(&self) {
        if let Some(thread) = self.shared.sender.get() {
            thread.unpark();
        }
    }

    /// Sets whether any host's acknowledgements depend on Redis.
    pub fn want(&self, wanted: bool) {
        self.shared.wanted.store(wanted, Ordering::Relaxed);
    }

    /// Returns whether any host's acknowledgements depend on Redis.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        self.shared.wanted.load(Ordering::Relaxed)
    }

    /// Takes the recovered records that wait for the writer. Reply with [`Self::report_imported`].
    #[must_use]
    pub fn offered(&self) -> Option<RecoveredRecords> {
        let mut offer = self.offer();

        // The records can only be moved out by replacing the state, so any other state is put back.
        match std::mem::replace(&mut *offer, RecoveryOffer::Writing) {
            RecoveryOffer::Made(recovered) => Some(recovered),
            other => {
                *offer = other;
                None
            }
        }
    }

    /// Reports the WAL position after the offered records, or `None` if they could not be committed.
    pub fn report_imported(&self, at: Option<JournalPosition>) {
        *self.offer() = RecoveryOffer::Done(at);
        self.wake();
    }

    /// Makes the calling thread the one that [`Self::wake`] unparks. Only the first call counts.
    pub(super) fn register_sender(&self) {
        self.shared.sender.get_or_init(std::thread::current);
    }

    pub(super) fn make_offer(&self, recovered: RecoveredRecords) {
        *self.offer() = RecoveryOffer::Made(recovered);
    }

    /// Takes the writer's reply, if there is one.
    pub(super) fn outcome(&self) -> Option<Option<JournalPosition>> {
        let mut offer = self.offer();
        let RecoveryOffer::Done(at) = *offer else { return None };
        *offer = RecoveryOffer::Nothing;
        Some(at)
    }

    fn offer(&self) -> MutexGuard<'_, RecoveryOffer> {
        self.shared.offer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the confirmed position.
    pub fn set(&self, through: JournalPosition) {
        *self.shared.through.lock().unwrap_or_else(PoisonError::into_inner) = through;
    }
}
