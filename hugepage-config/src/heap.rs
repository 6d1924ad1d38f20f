//! Counts what each thread allocates, so that a query's memory is measured and not estimated.
//!
//! A program installs [`CountingAllocator`]. Without it, the growth is always 0. Threads share no counter, so an
//! allocation costs one addition.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

/// The system's allocator, with a count for each thread.
#[derive(Clone, Copy, Debug)]
pub struct CountingAllocator;

/// Returns the bytes that this thread has allocated, less those that it has freed, since [`take_growth`].
#[must_use]
#[inline]
pub fn growth() -> isize {
    GROWTH.get()
}

/// Returns [`growth`], and starts again from 0.
#[must_use]
#[inline]
pub fn take_growth() -> isize {
    GROWTH.take()
}

/// Takes over the growth of a thread that worked for this one, which will free what that allocated.
#[inline]
pub fn add_growth(bytes: isize) {
    GROWTH.set(GROWTH.get().wrapping_add(bytes));
}

// SAFETY: every call goes to `System` unchanged. The count neither allocates nor has a destructor.
unsafe impl GlobalAlloc for CountingAllocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        add_growth(chunk_bytes(layout.size()));
        // SAFETY: the caller's promises are those that `System` needs.
        unsafe { System.alloc(layout) }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        add_growth(chunk_bytes(layout.size()));
        // SAFETY: as in `alloc`.
        unsafe { System.alloc_zeroed(layout) }
    }

    #[inline]
    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        add_growth(chunk_bytes(new_size).wrapping_sub(chunk_bytes(layout.size())));
        // SAFETY: the pointer came from `System`, with this layout.
        unsafe { System.realloc(pointer, layout, new_size) }
    }

    #[inline]
    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        add_growth(chunk_bytes(layout.size()).wrapping_neg());
        // SAFETY: as in `realloc`.
        unsafe { System.dealloc(pointer, layout) }
    }
}

/// Rounds as `request2size` in glibc's `malloc.c` does. A short label takes several times its length.
#[inline]
fn chunk_bytes(size: usize) -> isize {
    ((size + 23) & !15).max(32).cast_signed()
}

thread_local! {
    static GROWTH: Cell<isize> = const { Cell::new(0) };
}
