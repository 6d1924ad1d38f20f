//! Everything that has been appended since the last commit. It is stored, or fails, as a whole.
//!
//! After a batch has failed, so does every later one that the network loop made before it learned of the
//! failure. Otherwise an acknowledgement could skip the frames that failed. Each batch carries the count of
//! failures that the loop knew, which is how such stale batches are recognised.

use super::messages::{UnstoredFrames, WriteBatch, WriteEvent, WriteItem};
use crate::redis_ack_gate::RedisAckGate;
use std::sync::mpsc::SyncSender;
use strobe_broker_base::settings::durability::Durability;
use strobe_journal::JournalPosition;
use strobe_store::{DurableFrames, StoreError, StoreWriter};
use strobe_wire::frame::{self, FramePayload};
use strobe_wire::ids::HostId;
use strobe_wire::schema::Labels;

#[derive(Debug, Default)]
pub(super) struct GroupCommit {
    batches: Vec<WriteBatch>,
    replies: Vec<PendingReply>,
    /// Frames appended from a lost broker's log.
    recovered: Option<Vec<DurableFrames>>,
    /// Whether a frame of class `wal+redis` has been appended.
    needs_redis: bool,
    /// The first append that failed. It makes the next commit fail.
    append_error: Option<StoreError>,
    /// Failed commits that contained a batch, since start.
    failures: u64,
    /// Whether the last commit failed.
    is_failing: bool,
}

/// A sender of samples that waits for them to be durable.
#[derive(Debug)]
struct PendingReply {
    class: Durability,
    reply: SyncSender<Result<(), StoreError>>,
}

impl GroupCommit {
    pub(super) fn append_batch(&mut self, store: &mut StoreWriter, batch: WriteBatch) {
        let is_stale = batch.failures != self.failures;

        for item in &batch.items {
            // Frames that are bound to fail are skipped. Hosts and schemas are not sent again, so they are
            // appended in any case.
            if let WriteItem::Frame(_, class) | WriteItem::Opened(_, class) = item {
                if is_stale || self.append_error.is_some() {
                    continue;
                }
                self.needs_redis |= class.is_copied();
            }

            if let Err(error) = append_item(store, item) {
                self.append_error.get_or_insert(error);
            }
        }

        // The batch is kept until the commit, in case its frames have to be reported as not stored.
        self.batches.push(batch);
    }

    /// Arranges the reply for samples that were `appended`. If that failed, it replies at once.
    pub(super) fn reply_when_durable(
        &mut self,
        appended: Result<(), StoreError>,
        class: Durability,
        reply: SyncSender<Result<(), StoreError>>,
    ) {
        match appended {
            Ok(()) => self.replies.push(PendingReply { class, reply }),
            // Here and below, a reply that cannot be sent means that the sender has given up.
            Err(error) => drop(reply.try_send(Err(error))),
        }
    }

    /// Appends the records that are offered from a lost broker's log. If that fails, they are offered again.
    pub(super) fn append_recovered(&mut self, store: &mut StoreWriter, gate: &RedisAckGate) {
        let Some(records) = gate.take_recovered() else { return };

        match store.import_recovered(&records) {
            Ok(damage) => {
                damage.iter().for_each(|place| log::warn!("a lost broker's log: {place}"));
                self.recovered = Some(records.seen());
            }
            Err(error) => {
                log::error!("cannot import a lost broker's log yet: {error}");

                // Failing the commit discards the part that was appended, which would be in the log twice.
                self.append_error.get_or_insert(error);
                gate.confirm_recovered(None);
            }
        }
    }

    /// Makes everything appended durable with one fdatasync, or discards it, and tells all who wait.
    pub(super) fn commit(
        &mut self,
        store: &mut StoreWriter,
        gate: &mut RedisAckGate,
        now_ms: i64,
        report: &mut dyn FnMut(WriteEvent),
    ) {
        let committed = self.append_error.take().map_or_else(|| store.commit(now_ms), Err);

        match committed {
            Ok(()) => self.report_success(gate, store.synced(), report),
            Err(error) => {
                // What was appended will be sent again, and must not be stored twice.
                store.discard();
                self.report_failure(gate, &error.to_string(), report);
            }
        }
    }

    pub(super) fn has_batches(&self) -> bool {
        !self.batches.is_empty()
    }

    pub(super) fn has_replies(&self) -> bool {
        !self.replies.is_empty()
    }

    pub(super) fn has_recovered(&self) -> bool {
        self.recovered.is_some()
    }

    pub(super) fn has_failed_append(&self) -> bool {
        self.append_error.is_some()
    }

    pub(super) fn failures(&self) -> u64 {
        self.failures
    }

    pub(super) fn is_failing(&self) -> bool {
        self.is_failing
    }

    fn report_success(
        &mut self,
        gate: &mut RedisAckGate,
        synced_through: JournalPosition,
        report: &mut dyn FnMut(WriteEvent),
    ) {
        if std::mem::take(&mut self.is_failing) {
            report(WriteEvent::Resumed);
        }

        for PendingReply { class, reply } in std::mem::take(&mut self.replies) {
            if class.is_copied() {
                gate.hold_reply(synced_through, reply);
            } else {
                drop(reply.try_send(Ok(())));
            }
        }

        // Stale batches have to be reported first, because `Stored` covers every earlier turn that is left.
        let mut last_stored = None;
        for batch in std::mem::take(&mut self.batches) {
            if batch.failures == self.failures {
                last_stored = Some(batch.turn);
            } else {
                report(failure_event(
                    &batch,
                    self.failures,
                    "an earlier batch could not be stored",
                ));
            }
        }
        if let Some(turn) = last_stored {
            report(WriteEvent::Stored { turn, at: synced_through });
        }

        // An agent that sent only duplicates added no frame, but its acknowledgement waits for this position.
        let acks_may_wait = last_stored.is_some() && gate.is_wanted();
        if std::mem::take(&mut self.needs_redis) || acks_may_wait {
            gate.await_position(synced_through);
        }

        if let Some(recovered) = self.recovered.take() {
            report(WriteEvent::Known(recovered));
            gate.confirm_recovered(Some(synced_through));
        }
    }

    fn report_failure(
        &mut self,
        gate: &RedisAckGate,
        why: &str,
        report: &mut dyn FnMut(WriteEvent),
    ) {
        self.needs_redis = false;
        if self.recovered.take().is_some() {
            gate.confirm_recovered(None);
        }

        if !std::mem::replace(&mut self.is_failing, true) {
            report(WriteEvent::Stopped);
            log::error!("acknowledgements are suspended: {why}");
        }

        // The network loop learns the count from failed batches. Raising it without one would make the next
        // batch stale for no reason.
        self.failures += u64::from(self.has_batches());

        for PendingReply { reply, .. } in std::mem::take(&mut self.replies) {
            drop(reply.try_send(Err(StoreError::Visitor(why.to_owned()))));
        }
        for batch in std::mem::take(&mut self.batches) {
            report(failure_event(&batch, self.failures, why));
        }
    }
}

fn append_item(store: &mut StoreWriter, item: &WriteItem) -> Result<(), StoreError> {
    match item {
        WriteItem::Host(hello) => {
            let labels = Labels::new(hello.labels.clone());
            store.host(HostId(hello.host), &hello.job, &hello.instance, &labels)
        }
        WriteItem::Schema(schema) => store.shared_schema(schema),
        WriteItem::Frame(bytes, class) => store.frame_of(bytes, *class),
        WriteItem::Opened(frame, class) => store.append_frame(frame, *class),
    }
}

/// Lists the sequence numbers of a failed batch, so that ingest can accept them again.
fn failure_event(batch: &WriteBatch, failures: u64, why: &str) -> WriteEvent {
    let mut frames = Vec::new();
    for item in &batch.items {
        let opened = match item {
            WriteItem::Opened(frame, _) => Some(frame.view()),
            WriteItem::Frame(bytes, _) => frame::open(bytes).ok(),
            WriteItem::Host(_) | WriteItem::Schema(_) => None,
        };
        let Some(frame) = opened else { continue };
        let (host, boot, seq) = (frame.header.host, frame.header.boot, frame.header.seq.0);
        frames.push(UnstoredFrames { host, boot, first: seq, last: seq });

        // A loss entry has also closed the hole that it describes.
        if let FramePayload::Loss(loss) = frame.payload {
            let (first, last) = (loss.first.to_native(), loss.last.to_native());
            frames.push(UnstoredFrames { host, boot, first, last });
        }
    }

    WriteEvent::Failed { turn: batch.turn, failures, frames, why: why.to_owned() }
}
