//! Who may touch which slot: the lock-free part of the ring, without the memory and without unsafe.
//!
//! Tickets count up from 0 and are never reused. Ticket `t` stands for slot `t % slots` in lap `t / slots`.
//! Four marks divide the tickets by owner:
//!
//! ```text
//!    free for the next lap │ released, held │ sent, not released │ to be read │ claimed │ free
//!                        head             acked                next              tail
//!                         └──────────────── at most `slots` ─────────────────────┘
//! ```
//!
//! - A slot's header is `(ticket + 1) << 13 | length`, one 8-byte store: the ticket says which lap
//!   it was written in, so a header of another lap is "not yet". Length 0 is an abandoned slot.
//! - A writer owns ticket `t` between the CAS that moved `tail` over it and its header's store.
//! - The reader moves `head` over a ticket only when it was released and nobody holds its bytes.
//! - A writer gets `t` only if `t - head < slots`, so the slot's former ticket lies behind `head`.
//!
//! A writer that never publishes its claim would stop the reader at that ticket. The ring would then fill
//! up and count its refusals. Dropping a `SlotClaim` abandons the slot, so this takes a `mem::forget`.
//!
//! The orderings are explained in `sync.rs`.

use super::sync::{AtomicU32, AtomicU64, FREE, HELD, LET_GO, PUBLISH, READ, REUSE};
use crossbeam_utils::CachePadded;
use std::sync::atomic::Ordering::Relaxed;

/// The shared marks and the dense headers.
#[derive(Debug)]
pub(super) struct SlotLedger {
    tail: CachePadded<AtomicU64>,
    head: CachePadded<AtomicU64>,
    headers: Box<[AtomicU64]>,
    holds: Box<[AtomicU32]>,
}

/// The reader's own marks: `head <= acked <= next <= seen`.
#[derive(Debug, Default)]
pub(super) struct ReadCursor {
    head: u64,
    acked: u64,
    next: u64,
    seen: u64,
}

/// A ticket that is ready to be read, with the length of its frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct PublishedTicket {
    pub(super) ticket: u64,
    pub(super) length: u64,
}

impl SlotLedger {
    /// `slots` is a power of two.
    pub(super) fn new(slots: usize) -> Self {
        assert!(slots.is_power_of_two());
        Self {
            tail: CachePadded::new(AtomicU64::new(0)),
            head: CachePadded::new(AtomicU64::new(0)),
            headers: (0..slots).map(|_| AtomicU64::new(0)).collect(),
            holds: (0..slots).map(|_| AtomicU32::new(0)).collect(),
        }
    }

    /// Claims a ticket, or returns `None` if the ring is full. `head_seen` is the caller's cached copy of
    /// the head. While that shows room, the reader's cache line is not touched.
    pub(super) fn claim(&self, head_seen: &mut u64) -> Option<u64> {
        let mut ticket = self.tail.load(Relaxed);
        loop {
            if self.is_full(ticket, *head_seen) {
                *head_seen = self.head_for_reuse();
                if self.is_full(ticket, *head_seen) {
                    return None;
                }
            }

            // A stale `ticket`, even one behind the head, fails here and comes back fresh.
            match self.tail.compare_exchange_weak(ticket, ticket + 1, Relaxed, Relaxed) {
                Ok(_) => return Some(ticket),
                Err(fresh) => ticket = fresh,
            }
        }
    }

    /// Returns the head. The bytes of the tickets behind it may be written again.
    pub(super) fn head_for_reuse(&self) -> u64 {
        self.head.load(REUSE)
    }

    /// Ends the caller's ownership of `ticket`; `length` 0 abandons it.
    pub(super) fn publish(&self, ticket: u64, length: u64) {
        assert!(length <= LENGTH_MASK);

        // With `ticket + 1`, the initial header of zero does not read as ticket 0.
        let header = (ticket + 1) << LENGTH_BITS | length;
        self.headers[self.index(ticket)].store(header, PUBLISH);
    }

    /// Adds a holder to a slot that the reader has read and not released.
    pub(super) fn hold(&self, ticket: u64) {
        let before = self.holds[self.index(ticket)].fetch_add(1, Relaxed);
        assert!(before < u32::MAX, "4 billion holds of one slot");
    }

    /// Removes a holder, who must not read the slot afterwards.
    pub(super) fn let_go(&self, ticket: u64) {
        let before = self.holds[self.index(ticket)].fetch_sub(1, LET_GO);
        assert!(0 < before, "a hold was let go twice");
    }

    /// Returns the index of a ticket's slot.
    pub(super) fn index(&self, ticket: u64) -> usize {
        let mask = self.headers.len() - 1;
        // Truncation on a 32-bit machine loses only bits that the mask takes away.
        usize::try_from(ticket & u64::try_from(mask).unwrap_or(u64::MAX)).unwrap_or(0) & mask
    }

    /// Tickets claimed and not yet free again, as far as the caller can see.
    pub(super) fn occupied(&self) -> u64 {
        let head = self.head.load(Relaxed);
        self.tail.load(Relaxed).saturating_sub(head)
    }

    /// Tickets given out since the start.
    pub(super) fn claimed(&self) -> u64 {
        self.tail.load(Relaxed)
    }

    /// Tickets that are free again since the start.
    pub(super) fn released(&self) -> u64 {
        self.head.load(Relaxed)
    }

    /// Returns the number of slots.
    pub(super) fn slots(&self) -> u64 {
        u64::try_from(self.headers.len()).unwrap_or(u64::MAX)
    }

    fn is_full(&self, ticket: u64, head: u64) -> bool {
        self.slots() <= ticket.saturating_sub(head)
    }

    /// The length published for `ticket` (0: abandoned), or `None` while its writer writes.
    pub(super) fn read(&self, ticket: u64) -> Option<u64> {
        let header = self.headers[self.index(ticket)].load(READ);
        (header >> LENGTH_BITS == ticket + 1).then_some(header & LENGTH_MASK)
    }

    fn is_held(&self, ticket: u64) -> bool {
        self.holds[self.index(ticket)].load(HELD) != 0
    }
}

impl ReadCursor {
    /// Returns the next published slot, skipping abandoned ones. The head is advanced only when there is no
    /// frame to return, so a busy reader writes nothing shared here.
    pub(super) fn next(&mut self, ledger: &SlotLedger) -> Option<PublishedTicket> {
        loop {
            let ticket = self.next;
            let Some(length) = ledger.read(ticket) else {
                self.settle(ledger);
                return None;
            };

            self.next += 1;

            // After a rewind `next` is behind `seen`, which keeps what was read earlier releasable.
            self.seen = self.seen.max(self.next);
            if length != 0 {
                return Some(PublishedTicket { ticket, length });
            }
            self.settle(ledger);
        }
    }

    /// Releases every ticket up to and including `through`, except those not read yet.
    pub(super) fn release(&mut self, ledger: &SlotLedger, through: u64) {
        self.acked = through.saturating_add(1).min(self.seen).max(self.acked);
        self.settle(ledger);
    }

    /// Reads again from the first ticket that was not released.
    pub(super) fn rewind(&mut self) {
        self.next = self.acked;
    }

    /// Moves the head over what is released and not held, and over abandoned slots behind that.
    pub(super) fn settle(&mut self, ledger: &SlotLedger) {
        let before = self.head;
        loop {
            if self.head < self.acked {
                // Slots are freed in order, so a held one keeps back all later ones.
                if ledger.is_held(self.head) {
                    break;
                }
                self.head += 1;
            } else if self.head < self.seen && ledger.read(self.head) == Some(0) {
                // Nobody will acknowledge an abandoned slot, so it is released here.
                self.head += 1;
                self.acked = self.head;
            } else {
                break;
            }
        }

        self.next = self.next.max(self.acked);
        assert!(self.acked <= self.next && self.next <= self.seen);

        // An unchanged head is not stored, which leaves its cache line with the writers.
        if before != self.head {
            ledger.head.store(self.head, FREE);
        }
    }

    /// Tickets read at least once and not released.
    #[cfg(test)]
    pub(super) fn unreleased(&self) -> u64 {
        self.seen - self.acked
    }
}

/// The bits of a header that hold the length, enough for 0 to 4,096.
const LENGTH_BITS: u32 = 13;
const LENGTH_MASK: u64 = (1 << LENGTH_BITS) - 1;
