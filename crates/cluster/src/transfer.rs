//! The two ends of a snapshot's transfer in chunks.
//!
//! The receiver says how much it has, and the sender resumes from there: after a lost chunk, after a broken
//! connection, and, since images are canonical, under another leader too. A sender gives up after [`TIMEOUTS_MAX`]
//! timeouts without progress, and that is reported to raft.

use crate::codec;
use crate::log_position::LogPosition;
use crate::peer::{SnapshotAck, SnapshotChunk, SnapshotVerdict};
use crate::state::AgreedState;
use bytes::Bytes;
use raft::SnapshotStatus;
use std::time::{Duration, Instant};

/// A snapshot that is being sent.
#[derive(Debug)]
pub(crate) struct OutgoingSnapshot {
    message: codec::MessageRecord,
    image: Bytes,
    crc: u32,
    acked_bytes: usize,
    sent_bytes: usize,
    waiting_since: Instant,
    timeouts: u32,
    /// The offset from which chunks were last sent again because an ack showed a gap.
    resent_from: Option<usize>,
}

/// A partly received snapshot. It is only in memory, so the transfer starts over after a restart.
#[derive(Debug)]
pub(crate) struct IncomingSnapshot {
    index: u64,
    term: u64,
    total: usize,
    crc: u32,
    bytes: Vec<u8>,
}

/// The result of receiving a chunk.
#[derive(Debug)]
pub(crate) enum TransferStep {
    /// There is nothing to do but send this ack.
    Ack(SnapshotAck),
    /// The snapshot is complete: the ack, the message for raft, and the image.
    Complete(SnapshotAck, Box<codec::MessageRecord>, Bytes),
}

impl OutgoingSnapshot {
    pub(crate) fn new(now: Instant, message: codec::MessageRecord, image: Bytes) -> Self {
        let crc = crc32c::crc32c(&image);
        Self {
            message,
            image,
            crc,
            acked_bytes: 0,
            sent_bytes: 0,
            waiting_since: now,
            timeouts: 0,
            resent_from: None,
        }
    }

    /// Returns the next chunk, unless all are sent or the window is full.
    pub(crate) fn next_chunk(&mut self, chunk_bytes: usize) -> Option<SnapshotChunk> {
        if self.image.len() <= self.sent_bytes
            || self.acked_bytes + WINDOW_CHUNKS * chunk_bytes <= self.sent_bytes
        {
            return None;
        }

        // Every chunk repeats raft's message, the length and the checksum, so a receiver that has restarted
        // can tell from any of them which snapshot it is sent.
        let end = (self.sent_bytes + chunk_bytes).min(self.image.len());
        let chunk = SnapshotChunk {
            message: Some(self.message.clone()),
            total: self.image.len() as u64,
            crc: self.crc,
            offset: self.sent_bytes as u64,
            data: self.image.slice(self.sent_bytes..end),
        };
        self.sent_bytes = end;
        Some(chunk)
    }

    /// Handles the receiver's ack. Returns the outcome if the transfer has ended.
    pub(crate) fn on_ack(&mut self, now: Instant, ack: SnapshotAck) -> Option<SnapshotStatus> {
        // A late ack may belong to an earlier transfer to the same peer.
        if self.message.snapshot_position()
            != Some(LogPosition { index: ack.index, term: ack.term })
        {
            return None;
        }
        match ack.verdict() {
            SnapshotVerdict::Taken => return Some(SnapshotStatus::Finish),
            SnapshotVerdict::Refused => return Some(SnapshotStatus::Failure),
            SnapshotVerdict::More => {}
        }

        let through = usize::try_from(ack.through).unwrap_or(usize::MAX).min(self.image.len());
        if self.acked_bytes < through {
            (self.acked_bytes, self.waiting_since, self.timeouts) = (through, now, 0);

            // The receiver may have more than was sent, from an earlier leader's transfer.
            self.sent_bytes = self.sent_bytes.max(through);
        } else if self.resent_from != Some(through) {
            // A chunk was lost, or the receiver restarted. Chunks still in flight will all cause this same
            // ack, so the sender goes back only once for each offset.
            (self.acked_bytes, self.sent_bytes, self.resent_from) =
                (through, through, Some(through));
        }
        None
    }

    /// After `pause` without progress, goes back to the last ack. Returns false when it is time to give up.
    pub(crate) fn on_timeout(&mut self, now: Instant, pause: Duration) -> bool {
        if self.waiting_since + pause <= now {
            (self.waiting_since, self.sent_bytes, self.resent_from) = (now, self.acked_bytes, None);
            self.timeouts += 1;
        }
        self.timeouts < TIMEOUTS_MAX
    }
}

impl IncomingSnapshot {
    /// Adds a chunk to `slot`, which holds the one partly received snapshot. Returns `None` if it is
    /// ignored.
    pub(crate) fn receive(slot: &mut Option<Self>, chunk: SnapshotChunk) -> Option<TransferStep> {
        let SnapshotChunk { message, total, crc, offset, data } = chunk;
        let message = message.filter(codec::MessageRecord::is_snapshot)?;
        let LogPosition { index, term } = message.snapshot_position()?;
        let ack = |through: usize, verdict: SnapshotVerdict| SnapshotAck {
            index,
            term,
            through: through as u64,
            verdict: verdict.into(),
        };

        // The image is collected in memory, so the size that the sender claims needs a bound.
        let total = usize::try_from(total).ok().filter(|&total| total <= IMAGE_BYTES_MAX);
        let Some(total) = total else {
            return Some(TransferStep::Ack(ack(0, SnapshotVerdict::Refused)));
        };

        // A late chunk of an older snapshot must not discard the progress of a newer one.
        let is_same = |partial: &Self| {
            (partial.index, partial.term, partial.total, partial.crc) == (index, term, total, crc)
        };
        if slot.as_ref().is_some_and(|partial| !is_same(partial) && index < partial.index) {
            return None;
        }
        if !slot.as_ref().is_some_and(is_same) {
            *slot = Some(Self { index, term, total, crc, bytes: Vec::new() });
        }

        // Only bytes that continue the image are kept. A chunk after a gap adds nothing, and the ack then
        // shows the sender where the gap is.
        let partial = slot.as_mut()?;
        let have = partial.bytes.len();
        let skip = usize::try_from(offset).ok().and_then(|offset| have.checked_sub(offset));
        if let Some(new) = skip.and_then(|skip| data.get(skip..)) {
            let room = total.saturating_sub(have);
            partial.bytes.extend(new.iter().take(room));
        }

        if partial.bytes.len() < total {
            return Some(TransferStep::Ack(ack(partial.bytes.len(), SnapshotVerdict::More)));
        }

        // The image is decoded once on trial. After raft has accepted it, a bad one would stop the node.
        let image = Bytes::from(std::mem::take(&mut partial.bytes));
        *slot = None;
        if crc32c::crc32c(&image) != crc || AgreedState::of_image(&image).is_err() {
            return Some(TransferStep::Ack(ack(0, SnapshotVerdict::Refused)));
        }
        Some(TransferStep::Complete(ack(total, SnapshotVerdict::Taken), Box::new(message), image))
    }
}

/// Chunks in flight at once.
const WINDOW_CHUNKS: usize = 4;
/// Timeouts in a row after which a sender gives up.
const TIMEOUTS_MAX: u32 = 5;
/// For scale: a state with a hundred thousand hosts has 10 MB.
const IMAGE_BYTES_MAX: usize = 256 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kinds::members;
    use raft::eraftpb;

    #[expect(clippy::disallowed_methods, reason = "a beginning for the virtual clock")]
    fn now() -> Instant {
        Instant::now()
    }

    fn message() -> codec::MessageRecord {
        let mut message = eraftpb::Message::default();
        message.set_msg_type(eraftpb::MessageType::MsgSnapshot);
        message.mut_snapshot().mut_metadata().index = 9;
        codec::MessageRecord::of(&message)
    }

    /// Pieces get lost, the sender is replaced by another leader's, and it is whole all the same.
    #[test]
    fn a_snapshot_goes_on_where_it_was() {
        let state = members::first_state(1, &"a".repeat(200), 7);
        let image = Bytes::from(state.image());
        let now = now();
        let mut sender = OutgoingSnapshot::new(now, message(), image.clone());
        let mut slot = None;
        assert!(IncomingSnapshot::receive(&mut slot, sender.next_chunk(50).unwrap()).is_some());
        let _lost = sender.next_chunk(50).unwrap();
        let Some(TransferStep::Ack(got)) =
            IncomingSnapshot::receive(&mut slot, sender.next_chunk(50).unwrap())
        else {
            panic!("not whole yet")
        };
        assert_eq!(got.through, 50, "behind the hole nothing counts");
        let mut sender = OutgoingSnapshot::new(now, message(), image.clone());
        assert_eq!(sender.on_ack(now, got), None);
        let mut pieces = 1;
        loop {
            let chunk = sender.next_chunk(50).expect("not at the end");
            assert!(50 <= chunk.offset);
            pieces += 1;
            match IncomingSnapshot::receive(&mut slot, chunk).unwrap() {
                TransferStep::Ack(got) => assert_eq!(sender.on_ack(now, got), None),
                TransferStep::Complete(got, _, whole) => {
                    assert_eq!(whole, image);
                    assert_eq!(sender.on_ack(now, got), Some(SnapshotStatus::Finish));
                    break;
                }
            }
        }
        assert_eq!(pieces, image.len().div_ceil(50));
    }

    #[test]
    fn a_sender_that_hears_nothing_gives_up() {
        let (mut now, pause) = (now(), Duration::from_secs(1));
        let mut sender = OutgoingSnapshot::new(now, message(), Bytes::from_static(b"image"));
        let mut sent = 0;
        while sender.on_timeout(now, pause) {
            sent += usize::from(sender.next_chunk(50).is_some());
            now += pause;
        }
        assert_eq!(sent, 5);
    }

    #[test]
    fn a_damaged_snapshot_is_refused() {
        let image = Bytes::from(members::first_state(1, "a", 7).image());
        let mut chunk = OutgoingSnapshot::new(now(), message(), image).next_chunk(9999).unwrap();
        let mut bytes = chunk.data.to_vec();
        bytes[20] ^= 1;
        chunk.data = bytes.into();
        let step = IncomingSnapshot::receive(&mut None, chunk).unwrap();
        let TransferStep::Ack(got) = step else { panic!("taken") };
        assert_eq!(got.verdict(), SnapshotVerdict::Refused);
    }
}
