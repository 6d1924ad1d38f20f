//! The slots' bytes. The only unsafe code of the ring: three ways from a ticket to a slice.
//!
//! Invariants: the regions hold 4,096 bytes for each page of each level, and live as long as this value. They
//! were zeroed at the start, so every byte is initialised. The [ledger](super::ledger) decides who may touch
//! which slot.
//!
//! **Levels.** A ring with a reserve has more slots than it usually needs, and should not make all of them
//! resident by going round. So it has levels of `n`, `2n`, `4n`, … pages, the last with one for each slot. A
//! ticket `t` takes page `t % size` of the first level with `t - head < size`. Two tickets with the same page
//! are at least `size` apart, so the head had passed the earlier one when the later one was placed.

use super::ledger::SlotLedger;
use super::sync::AtomicU64;
use hugepage_config::{MemoryRegion, WantedPages};
use std::slice;
use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::Relaxed;
use strobe_wire::limits::FRAME_BYTES_MAX;

/// Everything that writers, the reader and the holders of bytes share.
#[derive(Debug)]
pub(super) struct RingMemory {
    /// The pages of the first level.
    region: MemoryRegion,
    first_pages: usize,
    reserve: Option<RingReserve>,
    pub(super) ledger: SlotLedger,
    /// The size that the ring is meant to have now. The rest of the ledger's slots are for emergencies.
    pub(super) slots: AtomicU64,
    /// The most slots that one tick has needed. Relaxed: it only decides when the reader empties the ring.
    pub(super) tick_slots_max: AtomicU64,
    pub(super) refused: AtomicU64,
}

/// The levels after the first, one behind the other.
#[derive(Debug)]
struct RingReserve {
    region: MemoryRegion,
    /// The level of each slot's ticket. It reaches the reader as the frame's bytes do.
    levels: Box<[AtomicU8]>,
}

impl RingMemory {
    /// The region must have room for all slots of the ledger.
    pub(super) fn new(region: MemoryRegion, slots: usize) -> Self {
        assert!(slots.checked_mul(FRAME_BYTES_MAX).is_some_and(|bytes| bytes <= region.bytes()));
        Self {
            region,
            first_pages: slots,
            reserve: None,
            ledger: SlotLedger::new(slots),
            slots: AtomicU64::new(slots as u64),
            tick_slots_max: AtomicU64::new(0),
            refused: AtomicU64::new(0),
        }
    }

    /// Lets a new ring grow to `slots_max`, a power of two. Without address space for that it stays as it is.
    pub(super) fn with_reserve(self, slots_max: usize) -> Self {
        let pages = 2 * slots_max.saturating_sub(self.first_pages);
        let Ok(region) = MemoryRegion::map(pages * FRAME_BYTES_MAX, WantedPages::Plain) else {
            return self;
        };
        let levels = (0..slots_max).map(|_| AtomicU8::new(0)).collect();
        let reserve = Some(RingReserve { region, levels });
        Self { reserve, ledger: SlotLedger::new(slots_max), ..self }
    }

    /// Chooses the page of a ticket that the caller has just claimed. `head_seen` is as for the claim.
    pub(super) fn place(&self, ticket: u64, head_seen: &mut u64) {
        let Some(reserve) = &self.reserve else { return };
        let first_pages = self.first_pages as u64;
        if first_pages <= ticket - *head_seen {
            *head_seen = self.ledger.head_for_reuse();
        }

        // The claim has made sure that the last level will do.
        let mut level = 0;
        while first_pages << level <= ticket - *head_seen {
            level += 1;
        }
        reserve.levels[self.ledger.index(ticket)].store(level, Relaxed);
    }

    /// The whole slot of a claimed ticket.
    ///
    /// # Safety
    /// The caller owns `ticket`: claimed, not published, and it makes no second slice of it
    /// while this one lives.
    #[expect(clippy::mut_from_ref, reason = "the ledger hands a ticket to one owner only")]
    pub(super) unsafe fn slot_mut(&self, ticket: u64) -> &mut [u8] {
        let at = self.slot(ticket);
        // SAFETY: a whole slot inside the region, initialised (module invariants); exclusive by
        // this function's contract.
        unsafe { slice::from_raw_parts_mut(at, FRAME_BYTES_MAX) }
    }

    /// The first `length` bytes of a ticket's slot.
    ///
    /// # Safety
    /// Until the slice ends nobody writes the slot and the head stays behind `ticket`: it is
    /// claimed and shared-borrowed by its owner, or read and kept by the reader's borrow or a hold.
    pub(super) unsafe fn frame(&self, ticket: u64, length: usize) -> &[u8] {
        let at = self.slot(ticket);
        // SAFETY: inside the slot because of the `min`, initialised; nobody writes it while the
        // head stays behind the ticket.
        unsafe { slice::from_raw_parts(at, length.min(FRAME_BYTES_MAX)) }
    }

    /// Prefetches the first `length` bytes of a slot for writing, which takes them out of other cores'
    /// caches.
    #[cfg(target_arch = "x86_64")]
    pub(super) fn prefetch_for_write(&self, ticket: u64, length: usize) {
        let at = self.slot(ticket);
        for offset in (0..length.min(FRAME_BYTES_MAX)).step_by(LINE_BYTES) {
            // `_mm_prefetch` turns a write hint into a read hint unless the build targets a specific
            // processor. Every x86-64 either implements this instruction or ignores it.
            // SAFETY: a hint; it reads and writes nothing that the program could see.
            unsafe {
                std::arch::asm!(
                    "prefetchw [{line}]",
                    line = in(reg) at.wrapping_add(offset),
                    options(nostack, preserves_flags, readonly)
                );
            }
        }
    }

    #[cfg(not(target_arch = "x86_64"))]
    pub(super) fn prefetch_for_write(&self, _: u64, _: usize) {}

    fn slot(&self, ticket: u64) -> *mut u8 {
        let index = self.ledger.index(ticket);
        let reserved = self.reserve.as_ref().and_then(|reserve| {
            // The levels between the first and one of `size` pages have `size - 2n` together.
            let size = self.first_pages << reserve.levels[index].load(Relaxed);
            Some((&reserve.region, size.checked_sub(2 * self.first_pages)? + (index & (size - 1))))
        });
        let (region, page) = reserved.unwrap_or((&self.region, index & (self.first_pages - 1)));

        // SAFETY: the first region holds `first_pages` pages (asserted in `new`), and the reserve those of
        // all other levels, of which `place` chooses none that is larger than the ledger.
        unsafe { region.address().as_ptr().add(page * FRAME_BYTES_MAX) }
    }
}

#[cfg(target_arch = "x86_64")]
const LINE_BYTES: usize = 64;
