//! The queue that carries the inputs' rows to the sampler's thread, which numbers and seals all frames.
//!
//! ```text
//!   inputs ── put ──▶ queue of BYTES_MAX ── drain, DRAIN_MAX a tick ──▶ sampler ──▶ ring
//! ```
//!
//! The inputs' thread holds the lock only to push. The sampler never waits for the lock: if it is taken,
//! the rows go with the next tick. A full queue refuses the new row, and the inputs' thread counts that.
//!
//! The rows that a sender waits for share its [`RowReceipt`] until they are sealed.

use crate::delivery::DeliveryProgress;
use crate::sampler::{SectionRow, TickTime};
use crate::sealer::FrameSealer;
use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use strobe_wire::ids::{SchemaId, Seq};
use strobe_wire::schema::Schema;

/// A handle to the queue. Clones share the same queue.
#[derive(Clone, Debug, Default)]
pub struct RowOutbox {
    queue: Arc<Mutex<OutboxQueue>>,
    /// Shared by the rows that this handle appends.
    receipt: Option<Arc<RowReceipt>>,
}

/// What became of a sender's rows. Read it once no row shares it: `Arc::get_mut` then orders the `Relaxed` stores.
#[derive(Debug, Default)]
pub(crate) struct RowReceipt {
    last_seq: AtomicU64,
    has_lost_row: AtomicBool,
}

#[derive(Debug)]
struct QueuedRow {
    row: InputRow,
    receipt: Option<Arc<RowReceipt>>,
}

#[derive(Debug)]
struct OutboxQueue {
    rows: VecDeque<QueuedRow>,
    bytes: usize,
    bytes_max: usize,
}

impl Default for OutboxQueue {
    fn default() -> Self {
        Self { rows: VecDeque::new(), bytes: 0, bytes_max: BYTES_MAX }
    }
}

/// A section's values at one moment.
#[derive(Debug)]
pub(crate) struct InputRow {
    pub(crate) at: TickTime,
    pub(crate) schema: Arc<Schema>,
    pub(crate) id: SchemaId,
    pub(crate) values: Vec<u64>,
    pub(crate) valid: Vec<u8>,
}

impl RowOutbox {
    /// Creates a queue for rows that [`append`](Self::append) will move as a whole. It has half the usual
    /// capacity, so that its rows fit eventually whatever the other inputs bring.
    pub(crate) fn staging() -> Self {
        let queue = OutboxQueue { bytes_max: BYTES_MAX / 2, ..OutboxQueue::default() };
        Self { queue: Arc::new(Mutex::new(queue)), receipt: None }
    }

    /// Returns a handle to the same queue, whose appended rows report to `receipt`.
    pub(crate) fn with_receipt(&self, receipt: &Arc<RowReceipt>) -> Self {
        Self { queue: Arc::clone(&self.queue), receipt: Some(Arc::clone(receipt)) }
    }

    /// Moves all rows of `other` here, or drops them all. Returns whether they fit.
    pub(crate) fn append(&self, other: &Self) -> bool {
        // `other` is emptied first, so the two locks are never held together.
        let OutboxQueue { mut rows, bytes, .. } = std::mem::take(&mut *other.lock());
        rows.iter_mut().for_each(|queued| queued.receipt.clone_from(&self.receipt));

        let mut queue = self.lock();
        let fits = queue.bytes + bytes <= queue.bytes_max;
        if fits {
            queue.bytes += bytes;
            queue.rows.append(&mut rows);
        }
        fits
    }

    /// Queues a row. Returns false, dropping the row, if the queue is full.
    pub(crate) fn put(&self, row: InputRow) -> bool {
        let mut queue = self.lock();
        let fits = queue.bytes + row.bytes() <= queue.bytes_max;
        if fits {
            queue.bytes += row.bytes();
            queue.rows.push_back(QueuedRow { row, receipt: None });
        }
        fits
    }

    /// Passes a bounded number of the oldest rows to `sink`. Never blocks.
    pub fn drain(&self, mut sink: impl FnMut(TickTime, SectionRow<'_>)) {
        self.take(DRAIN_MAX).for_each(|QueuedRow { row, .. }| sink(row.at, row.section()));
    }

    /// Seals the rows of one tick. Never blocks.
    pub(crate) fn seal(&self, sealer: &mut FrameSealer, delivery: &DeliveryProgress) {
        self.take(DRAIN_MAX).for_each(|queued| queued.seal(sealer, delivery));
    }

    /// Like [`Self::seal`], but only as many as the ring can spare.
    pub(crate) fn seal_between_ticks(&self, sealer: &mut FrameSealer, delivery: &DeliveryProgress) {
        let spare = usize::try_from(sealer.spare_frames()).unwrap_or(usize::MAX);
        self.take(spare.min(DRAIN_MAX)).for_each(|queued| queued.seal(sealer, delivery));
    }

    /// Locks once for each row, so that the inputs' thread does not wait while one is sealed.
    fn take(&self, rows_max: usize) -> impl Iterator<Item = QueuedRow> {
        let next = || {
            let mut queue = self.queue.try_lock().ok()?;
            let queued = queue.rows.pop_front()?;
            queue.bytes -= queued.row.bytes();
            Some(queued)
        };
        std::iter::from_fn(next).take(rows_max)
    }

    fn lock(&self) -> MutexGuard<'_, OutboxQueue> {
        // Nothing under the lock leaves the queue half-changed.
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RowReceipt {
    /// Returns the number of the last row's frame, or 0 if the rows were not sealed as frames.
    pub(crate) fn last_seq(&self) -> Seq {
        Seq(self.last_seq.load(Relaxed))
    }

    pub(crate) fn has_lost_row(&self) -> bool {
        self.has_lost_row.load(Relaxed)
    }
}

impl QueuedRow {
    fn seal(self, sealer: &mut FrameSealer, delivery: &DeliveryProgress) {
        let lost_before = sealer.lost();
        sealer.row(self.row.at, &self.row.section());

        if let Some(receipt) = self.receipt {
            receipt.last_seq.store(sealer.seq().0, Relaxed);
            receipt.has_lost_row.fetch_or(sealer.lost() != lost_before, Relaxed);
            delivery.note_awaited(sealer.seq());
        }
    }
}

impl InputRow {
    fn section(&self) -> SectionRow<'_> {
        let Self { schema, id, values, valid, .. } = self;
        SectionRow { schema, id: *id, values, valid, scores: &[] }
    }

    fn bytes(&self) -> usize {
        size_of::<QueuedRow>() + self.values.len() * 8 + self.valid.len()
    }
}

/// A thousand rows of the largest kind.
const BYTES_MAX: usize = 4 << 20;
/// Rows per tick: up to 25,600 series, and a quarter of the default ring.
const DRAIN_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_bounded_in_bytes_and_in_what_a_tick_takes() {
        let (outbox, at) = (RowOutbox::default(), TickTime { wall_ns: 1, boottime_ns: 2 });
        let schema = Arc::new(Schema { section: "x".to_owned(), columns: Vec::new() });
        let row = || {
            let (values, valid) = (vec![7; 400], vec![255; 50]);
            InputRow { at, schema: Arc::clone(&schema), id: SchemaId(3), values, valid }
        };
        let put = (0..10_000).take_while(|_| outbox.put(row())).count();
        assert!((1_000..1_400).contains(&put), "{put}");
        let drained = |of: &RowOutbox| {
            let mut count = 0;
            of.drain(|_, row| {
                assert_eq!((row.values[399], row.valid.len()), (7, 50));
                count += 1;
            });
            count
        };
        assert_eq!(drained(&outbox), DRAIN_MAX);
        assert!(outbox.put(row()), "there is room again");
        assert_eq!((0..100).map(|_| drained(&outbox)).sum::<usize>(), put - DRAIN_MAX + 1);

        // What a request brings goes in whole or not at all.
        let fill = |of: &RowOutbox| (0..10_000).take_while(|_| of.put(row())).count();
        let (one, more) = (RowOutbox::staging(), RowOutbox::staging());
        assert!((put / 2 - 1..=put / 2).contains(&fill(&one)));
        assert!(outbox.append(&one) && (0..9).all(|_| outbox.put(row())));
        fill(&more);
        assert!(!outbox.append(&more));
        let left = (0..100).map(|_| drained(&outbox)).sum::<usize>();
        assert!(left <= put / 2 + 9, "{left}");

        let held = outbox.lock();
        assert_eq!((drained(&outbox.clone()), held.bytes), (0, 0), "nobody is waited for");
    }
}
