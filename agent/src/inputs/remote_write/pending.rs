//! A request whose response waits until its samples would outlast the agent. A sender discards what gets a 2xx status.

use crate::delivery::DeliveryProgress;
use crate::inputs::outbox::RowReceipt;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct PendingWrite {
    receipt: Arc<RowReceipt>,
    deadline_ns: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum WriteProgress {
    Waiting,
    /// A broker has acknowledged its rows, or the spool has synced them.
    Safe,
    /// The sender has to repeat it. Samples have their own times, so one that arrives twice counts once.
    Failed,
}

impl PendingWrite {
    pub(super) fn new(receipt: Arc<RowReceipt>, now_ns: u64) -> Self {
        Self { receipt, deadline_ns: now_ns + WAIT_NS_MAX }
    }

    /// Returns how far it has come, and wakes the sampler while some of its rows are in the outbox.
    pub(super) fn poll(&mut self, delivery: &DeliveryProgress, now_ns: u64) -> WriteProgress {
        // Each row in the outbox shares the receipt.
        match Arc::get_mut(&mut self.receipt) {
            Some(receipt) if receipt.has_lost_row() => return WriteProgress::Failed,
            Some(receipt) if receipt.last_seq() <= delivery.safe() => return WriteProgress::Safe,
            Some(_) => {}
            // A write fails only if the counter is full, and then the event is readable anyway.
            None => drop(delivery.rows_event.as_ref().map(|event| event.write(1))),
        }
        if now_ns < self.deadline_ns { WriteProgress::Waiting } else { WriteProgress::Failed }
    }
}

/// Enough to notice an outage and to spool, and less than Prometheus' timeout of 30 s.
const WAIT_NS_MAX: u64 = 25_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::RowOutbox;
    use crate::inputs::outbox::InputRow;
    use crate::ring::FrameRing;
    use crate::sampler::TickTime;
    use crate::sealer::FrameSealer;
    use hugepage_config::{MemoryRegion, WantedPages};
    use strobe_wire::ids::{BootId, HostId, SchemaId, Seq};
    use strobe_wire::limits::FRAME_BYTES_MAX;
    use strobe_wire::schema::Schema;

    fn write(outbox: &RowOutbox, rows: usize) -> PendingWrite {
        let schema = Arc::new(Schema { section: "x".to_owned(), columns: Vec::new() });
        let staged = RowOutbox::staging();
        for _ in 0..rows {
            let at = TickTime { wall_ns: 1, boottime_ns: 1 };
            let schema = Arc::clone(&schema);
            staged.put(InputRow { at, schema, id: SchemaId(1), values: vec![0], valid: vec![1] });
        }
        let receipt = Arc::default();
        assert!(outbox.with_receipt(&receipt).append(&staged));
        PendingWrite::new(receipt, 0)
    }

    #[test]
    fn a_write_succeeds_only_when_all_of_its_rows_are_safe() {
        let region = MemoryRegion::map(8 * FRAME_BYTES_MAX, WantedPages::Plain).unwrap();
        let ring = FrameRing::new(8, region).unwrap();
        let mut sealer = FrameSealer::new(HostId(1), BootId(1), ring.writer);
        let (outbox, delivery) = (RowOutbox::default(), DeliveryProgress::default());

        // Between ticks, only half of the ring is used.
        let mut first = write(&outbox, 6);
        outbox.seal_between_ticks(&mut sealer, &delivery);
        delivery.note_safe(Seq(4));
        assert_eq!(sealer.seq(), Seq(4));
        assert_eq!(first.poll(&delivery, 0), WriteProgress::Waiting);

        outbox.seal(&mut sealer, &delivery);
        assert!(delivery.is_awaited());
        assert_eq!(first.poll(&delivery, 0), WriteProgress::Waiting);
        assert_eq!(first.poll(&delivery, WAIT_NS_MAX), WriteProgress::Failed);
        delivery.note_safe(Seq(6));
        assert_eq!(first.poll(&delivery, 0), WriteProgress::Safe);

        // Its last row finds the ring full.
        let mut second = write(&outbox, 3);
        outbox.seal(&mut sealer, &delivery);
        delivery.note_safe(Seq(100));
        assert_eq!(second.poll(&delivery, 0), WriteProgress::Failed);
    }
}
