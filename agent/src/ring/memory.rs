//! The slots' bytes. The only unsafe code of the ring: three ways from a ticket to a slice.
//!
//! Invariants: the region holds `slots` × 4,096 bytes and lives as long as this value. It was zeroed at the
//! start, so every byte is initialised. The [ledger](super::ledger) decides who may touch which slot.

use super::ledger::SlotLedger;
use super::sync::AtomicU64;
use hugepage_config::{MemoryRegion, ObtainedPages};
use std::slice;
use strobe_wire::limits::FRAME_BYTES_MAX;

/// Everything that writers, the reader and the holders of bytes share.
#[derive(Debug)]
pub(super) struct RingMemory {
    region: MemoryRegion,
    pub(super) ledger: SlotLedger,
    pub(super) refused: AtomicU64,
}

impl RingMemory {
    /// The region must have room for all slots of the ledger.
    pub(super) fn new(region: MemoryRegion, slots: usize) -> Self {
        assert!(slots.checked_mul(FRAME_BYTES_MAX).is_some_and(|bytes| bytes <= region.bytes()));
        Self { region, ledger: SlotLedger::new(slots), refused: AtomicU64::new(0) }
    }

    /// Returns the kind of pages that back the slots.
    pub(super) fn pages(&self) -> ObtainedPages {
        self.region.obtained_pages()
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
        let offset = self.ledger.index(ticket) * FRAME_BYTES_MAX;
        // SAFETY: `index < slots`, and the region holds that many slots (asserted in `new`).
        unsafe { self.region.address().as_ptr().add(offset) }
    }
}

#[cfg(target_arch = "x86_64")]
const LINE_BYTES: usize = 64;
