//! The broker's entries in the loss ledger. Frames that it does not store are recorded in the same way as
//! frames that an agent has lost.

use bytes::Bytes;
use strobe_broker_base::storage::seq_window::SeqWindow;
use strobe_wire::frame::{self, ArchivedLossPayload, FrameHeader, FrameKind, LossPayload};
use strobe_wire::ids::{SchemaId, Seq};

/// A range of a boot's sequence numbers that will never be stored, and why.
pub(super) struct LostRange {
    pub(super) reason: &'static str,
    pub(crate) first: u64,
    pub(crate) last: u64,
}

/// Closes the hole that an agent's loss entry with the number `seq` describes. Returns the range to count.
pub(crate) fn cover(
    window: &mut SeqWindow,
    seq: u64,
    loss: &ArchivedLossPayload,
) -> Option<LostRange> {
    let (first, last) = (loss.first.to_native(), loss.last.to_native());

    // An entry cannot give up numbers that come after its own.
    if seq < last {
        return None;
    }

    // An entry made by the spool carries its last lost number, which must stay free to admit the entry
    // itself.
    window.cover(first, last.min(seq.saturating_sub(1)));

    // The reason becomes a label of a counter, so an agent must not be able to invent new ones.
    let reason = AGENT_REASONS.iter().find(|reason| **reason == loss.reason.as_str());
    Some(LostRange { reason: reason.copied().unwrap_or("other"), first, last })
}

/// Builds a loss entry for the boot of the frame `of`. `time_ns` dates the lost frames, as far as is known.
pub(super) fn seal(of: &FrameHeader, cause: &LostRange, time_ns: i64, now_ms: i64) -> Bytes {
    // The entry carries the last lost number, so that a replay of the log finds the whole range taken.
    let header = FrameHeader {
        kind: FrameKind::Loss,
        seq: Seq(cause.last),
        wall_ns: now_ns(now_ms),
        schema: SchemaId(0),
        ..*of
    };

    let (reason, first, last) = (cause.reason.to_owned(), cause.first, cause.last);
    let loss = LossPayload { reason, first, last, from_ns: time_ns, to_ns: time_ns };
    Bytes::from(frame::seal_loss(&header, &loss).expect("a reason of one word fits a frame"))
}

pub(super) fn now_ns(now_ms: i64) -> i64 {
    now_ms.saturating_mul(1_000_000)
}

/// The reasons for a loss that agents are known to give.
const AGENT_REASONS: [&str; 7] =
    ["ring_full", "oversize", "malformed", "spool_full", "thinned", "no_schema", "killed"];
