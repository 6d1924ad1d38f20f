//! The allocator's setting holds for a whole process, so this test has one to itself.
#![cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]

use hugepage_config::resident::allow_heap_per_thread;
use std::collections::BTreeSet;
use std::sync::Barrier;

/// With shared heaps, a broker's queries go through all of them in turn, and leave megabytes in each.
#[test]
fn threads_share_no_heap() {
    allow_heap_per_thread();

    let all_have_allocated = Barrier::new(THREADS);
    let find_heap = || {
        let allocation = std::hint::black_box(vec![0_u8; 4096]);
        all_have_allocated.wait();
        allocation.as_ptr().addr() / HEAP_ALIGNMENT_BYTES
    };
    let heaps: BTreeSet<usize> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..THREADS).map(|_| scope.spawn(find_heap)).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    });

    assert_eq!(heaps.len(), THREADS);
}

const THREADS: usize = 100;
/// `HEAP_MAX_SIZE` in glibc's `malloc/arena.c`.
const HEAP_ALIGNMENT_BYTES: usize = 64 << 20;
