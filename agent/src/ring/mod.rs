//! The CAS ring between sampler and network loop: rows are sealed in place, read in place, and
//! stay until they are acknowledged.
//!
//! ```text
//!  Writer (any number)                       Reader (one)
//!  claim ── CAS on tail ──▶ Claim            next ──▶ Slot ── bytes() ──▶ Bytes ──▶ QUIC
//!  seal into the slot                        release(through) on acknowledgement
//!  publish(length) │ drop = abandoned        rewind() after a reconnect
//!
//!  region   ┌──────┬──────┬──────┬─────┐  slots of 4 KiB in huge pages where there are some
//!           └──────┴──────┴──────┴─────┘
//!  headers  [8 B][8 B][8 B] …              dense, apart from the slots: headers inside page-sized
//!  holds    [4 B][4 B][4 B] …              slots share one L1 set (measured: 3.5 × slower)
//! ```
//!
//! **Order.** Slots are read in the order of their claims. A slot that was claimed and not yet
//! published holds back the ones behind it; an abandoned one is stepped over.
//!
//! **Full.** The newest row loses: [`RingWriter::claim`] gives `None`, the refusal is counted
//! ([`RingWriter::refused`]), and the sampler's loss ledger says which sequence numbers it cost.
//! Nothing here blocks.
//!
//! **Reuse.** A slot is written again only when it was released *and* the last [`Bytes`] over it
//! is gone: QUIC may keep a frame for retransmission after the broker's acknowledgement of it
//! arrived on another path. Whoever keeps one keeps the slots behind it too, and in the end the
//! ring is full, which is seen and counted. A `Bytes` keeps the memory itself alive, so it may
//! outlive the reader and all writers.
//!
//! The lock-free part is `ledger.rs`; its orderings are explained in `sync.rs` and proven in the
//! `strobe-ring-model` crate, where loom finds an error for each of them weakened.

mod ledger;
mod memory;
mod sync;

use bytes::Bytes;
use hugepage_config::MemoryRegion;
use ledger::{PublishedTicket, ReadCursor};
use memory::RingMemory;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use strobe_wire::limits::FRAME_BYTES_MAX;

/// A new ring's two ends.
#[derive(Debug)]
pub struct FrameRing {
    /// For the sampler; clone it for more writers.
    pub writer: RingWriter,
    /// For the network loop.
    pub reader: RingReader,
}

/// Puts frames in. Each thread has its own clone.
#[derive(Clone)]
pub struct RingWriter {
    memory: Arc<RingMemory>,
    head_seen: u64,
    /// The length of the previous frame, which is the estimate for the next.
    last_length: usize,
}

/// Exclusive access to a slot of 4 KiB. Dropping it without publishing abandons the slot.
pub struct SlotClaim<'a> {
    memory: &'a RingMemory,
    ticket: u64,
    /// What `Drop` publishes: 0 is "abandoned".
    length: u64,
    last_length: &'a mut usize,
}

/// Takes frames out, in the order of their claims.
pub struct RingReader {
    memory: Arc<RingMemory>,
    cursor: ReadCursor,
}

/// A view of a ring's progress, for code that neither writes nor reads it.
#[derive(Clone)]
pub struct RingMarks(Arc<RingMemory>);

/// A published frame, seen in place.
pub struct PublishedSlot<'a> {
    memory: &'a Arc<RingMemory>,
    ticket: u64,
    length: usize,
}

/// Identifies one use of one slot. Later tickets are greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SlotTicket(u64);

/// Why a ring cannot be made.
#[derive(Debug, thiserror::Error)]
pub enum RingError {
    /// The number of slots is not a power of two.
    #[error("invalid ring size of {0} slots: expected a power of two, at most 2^24")]
    Slots(usize),
    /// The slots do not fit.
    #[error("{slots} slots of {FRAME_BYTES_MAX} bytes do not fit in a region of {bytes} bytes")]
    Region {
        /// Slots wanted.
        slots: usize,
        /// Bytes of the region.
        bytes: usize,
    },
}

impl FrameRing {
    /// Creates a ring of `slots` (a power of two) × 4 KiB in `region`.
    ///
    /// # Errors
    /// See [`RingError`].
    pub fn new(slots: usize, region: MemoryRegion) -> Result<Self, RingError> {
        Self::growing(slots, slots, region)
    }

    /// Like [`Self::new`], for a ring that may grow to `slots_max`, a power of two.
    pub(crate) fn growing(
        slots: usize,
        slots_max: usize,
        region: MemoryRegion,
    ) -> Result<Self, RingError> {
        if !slots.is_power_of_two() || SLOTS_MAX < slots {
            return Err(RingError::Slots(slots));
        }
        let bytes = region.bytes();
        if bytes / FRAME_BYTES_MAX < slots {
            return Err(RingError::Region { slots, bytes });
        }

        let memory = RingMemory::new(region, slots);
        let memory =
            Arc::new(if slots < slots_max { memory.with_reserve(slots_max) } else { memory });
        Ok(Self {
            writer: RingWriter { memory: Arc::clone(&memory), head_seen: 0, last_length: 0 },
            reader: RingReader { memory, cursor: ReadCursor::default() },
        })
    }
}

impl RingWriter {
    /// Claims a slot to write. If the ring is full, counts the refusal and returns `None`.
    #[must_use]
    pub fn claim(&mut self) -> Option<SlotClaim<'_>> {
        let Some(ticket) = self.memory.ledger.claim(&mut self.head_seen) else {
            self.memory.refused.fetch_add(1, Relaxed);
            return None;
        };
        self.memory.place(ticket, &mut self.head_seen);

        // The slot's lines leave the reader's cache all at once, not one by one as they are written
        // (one producer: 112 → 98 ns a row of 1 KiB).
        self.memory.prefetch_for_write(ticket, self.last_length);
        Some(SlotClaim {
            memory: &self.memory,
            ticket,
            length: 0,
            last_length: &mut self.last_length,
        })
    }

    /// Claims refused since the start, by all writers.
    #[must_use]
    pub fn refused(&self) -> u64 {
        self.memory.refused.load(Relaxed)
    }

    /// Slots in use: written, waiting, sent and not yet acknowledged, or still held.
    #[must_use]
    pub fn occupied(&self) -> u64 {
        self.memory.ledger.occupied()
    }

    /// Returns the number of slots.
    #[cfg(feature = "inputs")]
    pub(crate) fn slots(&self) -> u64 {
        self.memory.slots.load(Relaxed)
    }

    /// Grows the ring, as far as it may, until it has `slots`.
    pub(crate) fn grow_to(&self, slots: u64) {
        if self.memory.slots.load(Relaxed) < slots {
            let slots = slots.next_power_of_two().min(self.memory.ledger.slots());
            self.memory.slots.fetch_max(slots, Relaxed);
        }
    }

    /// Notes that the present tick has needed `slots` so far, so that the reader leaves room for as many.
    pub(crate) fn note_tick(&self, slots: u64) {
        if self.memory.tick_slots_max.load(Relaxed) < slots {
            self.memory.tick_slots_max.fetch_max(slots, Relaxed);
        }
    }

    /// Returns a view of this ring's progress.
    pub(crate) fn marks(&self) -> RingMarks {
        RingMarks(Arc::clone(&self.memory))
    }
}

impl fmt::Debug for RingMarks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Marks({}..{})", self.released(), self.claimed())
    }
}

impl RingMarks {
    /// Slots claimed since the start.
    pub(crate) fn claimed(&self) -> u64 {
        self.0.ledger.claimed()
    }

    /// Slots freed since the start. They are freed in the order of their claims.
    #[must_use]
    pub fn released(&self) -> u64 {
        self.0.ledger.released()
    }
}

impl SlotClaim<'_> {
    /// Gives the first `length` bytes to the reader.
    ///
    /// # Panics
    /// If `length` is 0 or more than the slot has.
    pub fn publish(mut self, length: usize) -> SlotTicket {
        assert!(0 < length);
        assert!(length <= FRAME_BYTES_MAX);

        // `Drop` does the publishing, at the end of this function.
        self.length = u64::try_from(length).unwrap_or(0);
        *self.last_length = length;
        SlotTicket(self.ticket)
    }
}

impl Deref for SlotClaim<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        // SAFETY: claimed and not published until `self` is dropped, so the head stays behind it;
        // `self` is the only owner, and `&self` lets nobody write.
        unsafe { self.memory.frame(self.ticket, FRAME_BYTES_MAX) }
    }
}

impl DerefMut for SlotClaim<'_> {
    fn deref_mut(&mut self) -> &mut [u8] {
        // SAFETY: as in `deref`, and `&mut self` makes this slice the only one.
        unsafe { self.memory.slot_mut(self.ticket) }
    }
}

impl Drop for SlotClaim<'_> {
    fn drop(&mut self) {
        self.memory.ledger.publish(self.ticket, self.length);
    }
}

impl RingReader {
    /// The next published frame, or `None` until there is one. It stays occupied until it is
    /// released.
    #[must_use]
    #[expect(
        clippy::should_implement_trait,
        reason = "a lending iterator: slots borrow the reader"
    )]
    pub fn next(&mut self) -> Option<PublishedSlot<'_>> {
        let PublishedTicket { ticket, length } = self.cursor.next(&self.memory.ledger)?;
        let length = usize::try_from(length).unwrap_or(FRAME_BYTES_MAX);
        Some(PublishedSlot { memory: &self.memory, ticket, length })
    }

    /// Releases all frames up to and including `through`, except those never read. A slot that is still
    /// held is freed after its last holder lets go.
    pub fn release(&mut self, through: SlotTicket) {
        self.cursor.release(&self.memory.ledger, through.0);
    }

    /// Goes back to the first unreleased frame, to send it again on a new connection.
    pub fn rewind(&mut self) {
        self.cursor.rewind();
    }

    /// Frees what was released while somebody held it. [`RingReader::next`] and
    /// [`RingReader::release`] do it too; call it when neither is due and writers are refused.
    pub fn settle(&mut self) {
        self.cursor.settle(&self.memory.ledger);
    }

    /// Frames read and not released: the retransmission buffer's fill.
    #[cfg(test)]
    pub(crate) fn unreleased(&self) -> u64 {
        self.cursor.unreleased()
    }

    /// Slots in use, as [`RingWriter::occupied`].
    #[must_use]
    pub fn occupied(&self) -> u64 {
        self.memory.ledger.occupied()
    }

    /// Returns the number of slots.
    #[must_use]
    pub fn slots(&self) -> u64 {
        self.memory.slots.load(Relaxed)
    }

    /// A reader that empties the ring whenever this holds leaves room for every tick that fits at all, unless it is the
    /// largest yet and needs over half of the ring.
    pub(crate) fn needs_emptying(&self) -> bool {
        self.slots() <= self.occupied() * 2 || self.lacks_room_for_tick()
    }

    /// Returns whether another tick like the largest so far would not fit beside the frames that are there.
    pub(crate) fn lacks_room_for_tick(&self) -> bool {
        let occupied = self.occupied();
        occupied > 0 && occupied + self.memory.tick_slots_max.load(Relaxed) > self.slots()
    }

    /// Returns how many slots were claimed since the start. A change means that somebody has written.
    #[cfg(test)]
    pub(crate) fn claimed(&self) -> u64 {
        self.memory.ledger.claimed()
    }

    /// Claims refused since the start, by all writers.
    #[must_use]
    pub fn refused(&self) -> u64 {
        self.memory.refused.load(Relaxed)
    }
}

impl PublishedSlot<'_> {
    /// Returns the ticket to pass to [`RingReader::release`].
    #[must_use]
    pub fn ticket(&self) -> SlotTicket {
        SlotTicket(self.ticket)
    }

    /// The frame as [`Bytes`], without a copy. The slot is not written again while it, or any
    /// clone or part of it, is there.
    #[must_use]
    pub fn bytes(&self) -> Bytes {
        // The hold is taken while `self` still borrows the reader, so no release can come in between.
        self.memory.ledger.hold(self.ticket);
        let memory = Arc::clone(self.memory);
        Bytes::from_owner(SlotGuard { memory, ticket: self.ticket, length: self.length })
    }
}

impl Deref for PublishedSlot<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        // SAFETY: the reader has read this ticket, and cannot release it while `self` borrows it.
        unsafe { self.memory.frame(self.ticket, self.length) }
    }
}

/// Owner of a `Bytes` over a slot: keeps the memory mapped and the slot from being reused.
struct SlotGuard {
    memory: Arc<RingMemory>,
    ticket: u64,
    length: usize,
}

impl AsRef<[u8]> for SlotGuard {
    fn as_ref(&self) -> &[u8] {
        // SAFETY: read by the reader before the hold was taken, and the hold count keeps the
        // head behind the ticket until `self` is dropped.
        unsafe { self.memory.frame(self.ticket, self.length) }
    }
}

impl Drop for SlotGuard {
    fn drop(&mut self) {
        self.memory.ledger.let_go(self.ticket);
    }
}

impl fmt::Debug for RingWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Writer").field("memory", &self.memory).finish_non_exhaustive()
    }
}

impl fmt::Debug for SlotClaim<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Claim").field("ticket", &self.ticket).finish_non_exhaustive()
    }
}

impl fmt::Debug for RingReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reader").field("cursor", &self.cursor).finish_non_exhaustive()
    }
}

impl fmt::Debug for PublishedSlot<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Slot")
            .field("ticket", &self.ticket)
            .field("length", &self.length)
            .finish_non_exhaustive()
    }
}

/// 64 GiB of slots: far more than any agent has use for, and sums of indexes stay far from overflow.
const SLOTS_MAX: usize = 1 << 24;

#[cfg(test)]
mod tests;
