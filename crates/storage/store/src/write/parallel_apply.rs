//! Divides a commit's work on the head among threads. One thread gets all records of a source, in their order.

use super::apply::PendingWrite;
use crate::StoreWriter;
use crate::names::SampleBatch;
use crate::state::StoreState;
use std::sync::Arc;
use strobe_wire::helper_threads::HelperThreads;

struct CommitPart {
    shared: Arc<StoreState>,
    records: Vec<PartRecord>,
    /// Of the whole records that have been applied.
    sample_count: u64,
}

enum PartRecord {
    Whole(PendingWrite),
    /// The series of a batch that have these indexes.
    Series(Arc<SampleBatch>, Vec<usize>),
}

impl StoreWriter {
    /// Gives it threads that help with large commits.
    pub fn set_helpers(&mut self, helpers: HelperThreads) {
        self.helpers = helpers;
    }

    /// Adds the pending records to the head, and returns their number of samples.
    pub(super) fn apply_pending(&mut self) -> u64 {
        let part_count = self.helpers.part_count(self.pending_bytes, PART_BYTES_MIN);
        if part_count == 1 {
            return self
                .pending
                .drain(..)
                .map(|pending| self.shared.apply(pending, i64::MIN))
                .sum();
        }

        let part_of = |source: u128| usize::from(source.to_le_bytes()[0]) % part_count;
        let mut parts = Vec::from_iter((0..part_count).map(|_| CommitPart {
            shared: Arc::clone(&self.shared),
            records: Vec::with_capacity(self.pending.len()),
            sample_count: 0,
        }));
        let mut batches = Vec::new();
        for pending in self.pending.drain(..) {
            let source = match pending {
                PendingWrite::Labels(ref source, _)
                | PendingWrite::Row(ref source, ..)
                | PendingWrite::HeaderOnly(ref source, _) => source.id,
                PendingWrite::Samples(ref record) => record.source,
                PendingWrite::Batch(batch) => {
                    batches.push(divide_batch(batch, &mut parts, part_of));
                    continue;
                }
            };
            parts[part_of(source)].records.push(PartRecord::Whole(pending));
        }

        parts.retain(|part| !part.records.is_empty());
        let parts = self.helpers.run(parts, CommitPart::apply);
        let of_batches = batches.iter().map(|batch| self.shared.finish_batch(batch));
        parts.iter().map(|part| part.sample_count).chain(of_batches).sum()
    }
}

impl CommitPart {
    fn apply(&mut self) {
        for record in self.records.drain(..) {
            match record {
                PartRecord::Whole(pending) => {
                    self.sample_count += self.shared.apply(pending, i64::MIN);
                }
                PartRecord::Series(batch, indexes) => {
                    self.shared.apply_series(&batch, indexes.into_iter());
                }
            }
        }
    }
}

fn divide_batch(
    batch: SampleBatch,
    parts: &mut [CommitPart],
    part_of: impl Fn(u128) -> usize,
) -> Arc<SampleBatch> {
    let mut indexes = vec![Vec::new(); parts.len()];
    for index in 0..batch.series_count() {
        indexes[part_of(batch.series_at(index).source.id)].push(index);
    }

    let batch = Arc::new(batch);
    for (part, indexes) in parts.iter_mut().zip(indexes).filter(|(_, it)| !it.is_empty()) {
        part.records.push(PartRecord::Series(Arc::clone(&batch), indexes));
    }
    batch
}

/// The ticks of about 8 hosts, or 500 samples of remote-write.
const PART_BYTES_MIN: usize = 16 << 10;
