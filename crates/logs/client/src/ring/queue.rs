//! The ring's algorithm. It takes its atomics from `sync`, and uses nothing else of the crate.

use super::sync::{AtomicU64, FREE, PUBLISH, READ, REUSE};
use std::collections::TryReserveError;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};

pub(crate) struct RecordRing {
    pub(super) words: Box<[AtomicU64]>,
    head: RingOffset,
    tail: RingOffset,
}

/// The one reader's place. Writers get the room of what it has read at [`RingReader::release`].
#[derive(Debug, Default)]
pub(crate) struct RingReader {
    pub(crate) offset: u64,
}

/// Each has its cache lines to itself.
#[repr(align(128))]
struct RingOffset(AtomicU64);

impl RecordRing {
    /// Returns a ring of `bytes`, rounded up to a power of two.
    pub(crate) fn new(bytes: usize) -> Result<Self, TryReserveError> {
        let count = bytes.next_power_of_two() / WORD_BYTES;
        let mut words = Vec::new();
        words.try_reserve_exact(count)?;
        words.resize_with(count, || AtomicU64::new(0));

        // Zeroed memory is mapped lazily, and the page faults would be the application's.
        words
            .iter()
            .step_by(PAGE_WORDS)
            .for_each(|word| std::hint::black_box(word).store(0, Relaxed));
        let start = || RingOffset(AtomicU64::new(0));
        Ok(Self { words: words.into(), head: start(), tail: start() })
    }

    /// Returns its size in words.
    pub(crate) fn capacity(&self) -> u64 {
        self.words.len() as u64
    }

    /// Returns the offset after the last record that has been claimed.
    pub(crate) fn tail(&self) -> u64 {
        self.tail.0.load(SeqCst)
    }

    /// Appends a record that is not empty, unless more than `used_max` words would then be in use. Returns how many are.
    #[inline]
    pub(crate) fn push(&self, record: &[u8], used_max: u64) -> Option<u64> {
        debug_assert!(!record.is_empty() && used_max <= self.capacity());
        let needed = 1 + record.len().div_ceil(WORD_BYTES) as u64;
        loop {
            let head = self.head.0.load(REUSE);
            let tail = self.tail.0.load(Relaxed);
            let used = tail - head + needed;
            if used > used_max {
                // A thread that was suspended between the two loads sees too little room.
                if self.head.0.load(Relaxed) == head {
                    return None;
                }
            } else if self
                .tail
                .0
                .compare_exchange_weak(tail, tail + needed, SeqCst, Relaxed)
                .is_ok()
            {
                self.fill(tail, record);
                return Some(used);
            }
        }
    }

    #[inline]
    fn fill(&self, start: u64, record: &[u8]) {
        let (whole, rest) = record.as_chunks::<WORD_BYTES>();
        let mut offset = start + 1;
        for &bytes in whole {
            self.word(offset).store(u64::from_le_bytes(bytes), Relaxed);
            offset += 1;
        }
        if !rest.is_empty() {
            let last = rest.iter().rev().fold(0, |word, &byte| word << 8 | u64::from(byte));
            self.word(offset).store(last, Relaxed);
        }
        self.word(start).store(record.len() as u64, PUBLISH);
    }

    #[inline]
    #[expect(clippy::cast_possible_truncation, reason = "only the low bits are used")]
    fn word(&self, offset: u64) -> &AtomicU64 {
        &self.words[offset as usize & (self.words.len() - 1)]
    }
}

impl RingReader {
    /// Replaces the content of `record` by the next one. Returns false if that is not complete yet.
    pub(crate) fn pop(&mut self, ring: &RecordRing, record: &mut Vec<u8>) -> bool {
        let length = usize::try_from(ring.word(self.offset).load(READ)).expect("it was a usize");
        if length == 0 {
            return false;
        }
        ring.word(self.offset).store(0, Relaxed);
        self.offset += 1;

        record.clear();
        while record.len() < length {
            let word = ring.word(self.offset);
            record.extend_from_slice(&word.load(Relaxed).to_le_bytes());
            word.store(0, Relaxed);
            self.offset += 1;
        }
        record.truncate(length);
        true
    }

    pub(crate) fn release(&self, ring: &RecordRing) {
        ring.head.0.store(self.offset, FREE);
    }
}

const WORD_BYTES: usize = 8;
const PAGE_WORDS: usize = 4096 / WORD_BYTES;
