//! An opened frame that owns its bytes, so that it can be queued and shared without being checked again.
//!
//! Invariant: the bytes have passed [`open`], and the layout says where it found the parts of the
//! payload. `Bytes` is immutable, so both stay true.

use super::{
    BurstView, FrameError, FrameHeader, FramePayload, OpenedFrame, RowView, at_wall, byte_range,
    open, parse_header,
};
use crate::limits::{FRAME_BYTES_MAX, FRAME_HEADER_BYTES};
use bytes::Bytes;
use rkyv::rancor::Failure;

/// A frame that has passed [`open`], with its bytes. Clones share them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SharedFrame {
    bytes: Bytes,
    layout: PayloadLayout,
}

/// A [`FramePayload`] with offsets in place of its references.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum PayloadLayout {
    Row { values: ByteSpan, valid: ByteSpan, scores: ByteSpan },
    Burst { columns: u16, samples: u16, packed: ByteSpan },
    Event,
    Loss,
}

/// A range of a frame's bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct ByteSpan {
    start: u16,
    end: u16,
}

impl SharedFrame {
    /// Checks `bytes` with [`open`] and keeps them, without a copy.
    ///
    /// # Errors
    /// As [`open`].
    pub fn open(bytes: Bytes) -> Result<Self, FrameError> {
        let span = |part| ByteSpan::locate(&bytes, part);
        let layout = match open(&bytes)?.payload {
            FramePayload::Row(RowView { values, valid, scores }) => PayloadLayout::Row {
                values: span(values.as_flattened()),
                valid: span(valid),
                scores: span(scores),
            },
            FramePayload::Burst(BurstView { columns, samples, packed, .. }) => {
                PayloadLayout::Burst { columns, samples, packed: span(packed) }
            }
            FramePayload::Event(_) => PayloadLayout::Event,
            FramePayload::Loss(_) => PayloadLayout::Loss,
        };
        Ok(Self { bytes, layout })
    }

    /// Returns the frame's header.
    #[must_use]
    pub fn header(&self) -> FrameHeader {
        // Decoding takes a few loads, whereas a stored copy would add 80 bytes to every queue entry.
        self.bytes.first_chunk().and_then(|head| parse_header(head).ok()).expect(OPENED)
    }

    /// Returns the whole frame, as it is sent and stored.
    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Like [`Self::bytes`], by value.
    #[cfg(test)]
    pub(crate) fn into_bytes(self) -> Bytes {
        self.bytes
    }

    /// Returns what [`open`] returned, without the CRC and without validating a row or a burst again.
    #[must_use]
    pub fn view(&self) -> OpenedFrame<'_> {
        let header = self.header();
        let part = |span: ByteSpan| &self.bytes[span.start.into()..span.end.into()];
        let body = &self.bytes[FRAME_HEADER_BYTES..];

        let payload = match self.layout {
            PayloadLayout::Row { values, valid, scores } => FramePayload::Row(RowView {
                values: part(values).as_chunks().0,
                valid: part(valid),
                scores: part(scores),
            }),
            PayloadLayout::Burst { columns, samples, packed } => FramePayload::Burst(BurstView {
                wall_ns: header.wall_ns,
                columns,
                samples,
                packed: part(packed),
            }),
            // These are read as rkyv's own types, which safe code gets only by validation. They are rare,
            // and hold two strings at most.
            PayloadLayout::Event => {
                FramePayload::Event(rkyv::access::<_, Failure>(body).expect(OPENED))
            }
            PayloadLayout::Loss => {
                FramePayload::Loss(rkyv::access::<_, Failure>(body).expect(OPENED))
            }
        };
        OpenedFrame { header, payload }
    }

    /// Returns a copy of the frame with another wall time.
    #[must_use]
    pub fn at_wall(&self, wall_ns: i64) -> Self {
        // Only the time and the CRC change, and `open` accepts any time, so the invariant holds.
        Self { bytes: at_wall(&self.bytes, wall_ns).into(), layout: self.layout }
    }
}

impl ByteSpan {
    /// Finds `part` in the `frame` that it borrows from.
    fn locate(frame: &[u8], part: &[u8]) -> Self {
        // The address of an empty slice means nothing.
        let range = if part.is_empty() { 0..0 } else { byte_range(frame, part) };
        let narrow = |offset| u16::try_from(offset).expect("a frame is at most FRAME_BYTES_MAX");
        Self { start: narrow(range.start), end: narrow(range.end) }
    }
}

const OPENED: &str = "these bytes have passed `open`";
const _: () = assert!(FRAME_BYTES_MAX <= u16::MAX as usize);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::burst::BurstPacker;
    use crate::frame::tests::{header, row_frame};
    use crate::frame::{
        BurstPayload, EventPayload, FrameKind, LossPayload, RowPayload, crc, seal_burst,
        seal_event, seal_loss, seal_row,
    };

    fn frames_of_every_kind() -> Vec<Vec<u8>> {
        let mut slot = [0; FRAME_BYTES_MAX];
        let mut frames = vec![row_frame()];

        let unscored = RowPayload { values: &[7; 9], valid: &[0xfe, 1], scores: &[] };
        let length = seal_row(&mut slot, &header(FrameKind::Row), &unscored).unwrap();
        frames.push(slot[..length].to_vec());

        let mut packer = BurstPacker::new(2);
        packer.push(500, &[Some(7), None]).unwrap();
        let burst = BurstPayload { columns: 2, samples: 1, packed: packer.packed() };
        let length = seal_burst(&mut slot, &header(FrameKind::Burst), &burst).unwrap();
        frames.push(slot[..length].to_vec());

        let event = EventPayload { name: "start".into(), text: "the agent starts".into() };
        frames.push(seal_event(&header(FrameKind::Event), &event).unwrap());
        let loss =
            LossPayload { reason: "ring_full".into(), first: 4, last: 9, from_ns: 1, to_ns: 2 };
        frames.push(seal_loss(&header(FrameKind::Loss), &loss).unwrap());
        frames
    }

    /// Everything that a view shows.
    fn describe(frame: OpenedFrame<'_>) -> String {
        let FramePayload::Row(row) = frame.payload else { return format!("{frame:?}") };
        format!("{frame:?} {:?} {:?}", row.valid(), row.scores())
    }

    #[test]
    fn it_accepts_refuses_and_shows_what_open_does() {
        let check = |bytes: &[u8]| {
            let shared = SharedFrame::open(Bytes::copy_from_slice(bytes));
            assert_eq!(shared.map(|frame| describe(frame.view())), open(bytes).map(describe));
        };
        for bytes in frames_of_every_kind() {
            check(&bytes);
            for bit in 0..bytes.len() * 8 {
                let mut changed = bytes.clone();
                changed[bit / 8] ^= 1 << (bit % 8);
                check(&changed);

                // With a right CRC, the change reaches the payload's pointers and lengths.
                let sum = crc(&changed);
                changed[12..16].copy_from_slice(&sum.to_le_bytes());
                check(&changed);
            }
        }
    }

    #[test]
    fn a_view_does_not_check_a_row_again() {
        let frame = SharedFrame::open(row_frame().into()).unwrap();
        let mut broken = row_frame();
        // The end of a row's frame holds rkyv's three pointers with their lengths.
        broken.last_chunk_mut::<24>().unwrap().fill(0xff);
        let unchecked = SharedFrame { bytes: broken.into(), layout: frame.layout };
        assert_eq!(describe(unchecked.view()), describe(frame.view()));
    }

    #[test]
    fn a_clone_on_another_thread_shares_the_bytes() {
        let bytes = Bytes::from(row_frame());
        let frame = SharedFrame::open(bytes.clone()).unwrap();
        let clone = frame.clone();
        let back = std::thread::spawn(move || clone.into_bytes()).join().unwrap();
        assert_eq!([frame.bytes().as_ptr(), back.as_ptr()], [bytes.as_ptr(); 2]);
        assert!(size_of::<SharedFrame>() <= 48);
    }

    #[test]
    fn at_another_time_it_is_still_a_valid_frame() {
        for bytes in frames_of_every_kind() {
            let moved = SharedFrame::open(bytes.into()).unwrap().at_wall(77);
            assert_eq!(moved.header().wall_ns, 77);
            assert_eq!(describe(moved.view()), describe(open(moved.bytes()).unwrap()));
        }
    }
}
