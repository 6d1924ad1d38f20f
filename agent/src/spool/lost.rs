//! Remembers which frames a full spool has dropped, until the broker has been told.

use super::item::{SpoolLocation, SpoolMark, SpooledItem};
use bytes::Bytes;
use std::collections::VecDeque;
use strobe_wire::frame::{self, FrameHeader, FrameKind, FramePayload, LossPayload};
use strobe_wire::ids::{BootId, HostId, SchemaId, Seq};

/// A contiguous range of lost frames of one boot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct LostFrames {
    pub(super) boot: BootId,
    pub(super) first: u64,
    pub(super) last: u64,
    pub(super) from_ns: i64,
    pub(super) to_ns: i64,
    pub(super) boottime_ns: u64,
    pub(super) reason: &'static str,
}

/// Ranges of lost frames, in order. Beyond `LOSSES_MAX` the oldest is forgotten, and the broker sees only a
/// gap.
#[derive(Debug, Default)]
pub(super) struct LossQueue(VecDeque<LostFrames>);

impl LostFrames {
    pub(super) fn of(header: &FrameHeader, reason: &'static str) -> Self {
        let (first, last) = (header.seq.0, header.seq.0);
        let (from_ns, to_ns) = (header.wall_ns, header.wall_ns);
        let (boot, boottime_ns) = (header.boot, header.boottime_ns);
        Self { boot, first, last, from_ns, to_ns, boottime_ns, reason }
    }

    /// Parses a loss frame that [`Self::seal`] wrote for `reason`. Returns `None` for any other frame.
    pub(super) fn from_loss_frame(
        header: &FrameHeader,
        frame: &[u8],
        reason: &'static str,
    ) -> Option<Self> {
        let FramePayload::Loss(loss) = frame::open(frame).ok()?.payload else { return None };
        let (first, last) = (loss.first.to_native(), loss.last.to_native());

        // The sealer's loss frames come after their range. The spool's take its last number.
        let is_ours = loss.reason.as_str() == reason && last == header.seq.0 && first <= last;
        let from_ns = loss.from_ns.to_native();
        is_ours.then(|| Self { first, from_ns, ..Self::of(header, reason) })
    }

    /// Extends the range by `next` if that follows directly and has the same reason. Returns whether it
    /// did.
    pub(super) fn join(&mut self, next: &Self) -> bool {
        let follows = self.boot == next.boot
            && self.last.checked_add(1) == Some(next.first)
            && self.reason == next.reason;
        if follows {
            self.last = next.last;
            self.to_ns = next.to_ns;
        }
        follows
    }

    /// Seals the range as a loss frame, which takes the range's last sequence number.
    pub(super) fn seal(&self, host: HostId) -> Bytes {
        let header = FrameHeader {
            kind: FrameKind::Loss,
            host,
            boot: self.boot,
            seq: Seq(self.last),
            wall_ns: self.to_ns,
            boottime_ns: self.boottime_ns,
            schema: SchemaId(0),
        };

        let Self { first, last, from_ns, to_ns, .. } = *self;
        let loss = LossPayload { reason: self.reason.to_owned(), first, last, from_ns, to_ns };
        Bytes::from(frame::seal_loss(&header, &loss).expect("a reason of one word fits a frame"))
    }

    pub(super) fn to_item(&self, host: HostId, place: SpoolLocation) -> SpooledItem {
        let mark = SpoolMark { boot: self.boot, seq: self.last, place };
        SpooledItem::Frame { schema: None, bytes: self.seal(host), mark }
    }
}

impl LossQueue {
    pub(super) fn add(&mut self, lost: LostFrames) {
        if self.0.back_mut().is_some_and(|before| before.join(&lost)) {
            return;
        }
        self.0.push_back(lost);
        if LOSSES_MAX < self.0.len() {
            self.0.pop_front();
        }
    }

    pub(super) fn at(&self, index: usize) -> Option<&LostFrames> {
        self.0.get(index)
    }

    /// Removes the oldest range. Returns whether there was one.
    pub(super) fn pop(&mut self) -> bool {
        self.0.pop_front().is_some()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

const LOSSES_MAX: usize = 1024;
