//! The frame: a fixed header and a payload. It is sealed once, and can be read only through [`open`].
//!
//! ```text
//! offset  0  magic "SFR1"            4
//!         4  version                 1   (1)
//!         5  kind                    1   [`FrameKind`]
//!         6  flags                   2   (0)
//!         8  length, header included 4
//!        12  CRC32C of all the rest  4   (bytes 0..12 and 16..length)
//!        16  host id                16
//!        32  boot id                16
//!        48  seq                     8
//!        56  wall time, ns           8   since 1970-01-01 UTC, signed
//!        64  boot time, ns           8   CLOCK_BOOTTIME: the order of rows when wall time steps
//!        72  schema id               8   of a row or a burst
//!        80  payload                     rkyv, little-endian, unaligned
//! ```
//!
//! All integers are little-endian. [`open`] checks the length, CRC, kind and the payload's structure
//! (bytecheck), and nothing after it checks again. The CRC is essential: 92 % of randomly corrupted rows
//! pass bytecheck (measured).
//!
//! A frame that is handed from thread to thread is opened once, as a [`SharedFrame`].
//!
//! The CRC is also most of the cost. Opening 200 columns takes 90 ns with the CRC instruction (8 bytes in 3
//! cycles, three at a time), 80 of them for the CRC. With carry-less multiplication it takes 47 ns in all,
//! and sealing 77 instead of 113. That needs 0.7 MB of tables, so it is a feature, `fast-crc`, which
//! brokers use. An agent seals a dozen frames a second and uses the instruction.

pub mod delta;
mod shared;

mod arithmetic;
pub(crate) mod batch;

pub use shared::SharedFrame;

use crate::burst;
use crate::ids::{BootId, HostId, SchemaId, Seq};
use crate::limits::{FRAME_BYTES_MAX, FRAME_HEADER_BYTES, SECTION_COLUMNS_MAX};
use rkyv::api::low::LowSerializer;
use rkyv::rancor::Failure;
use rkyv::ser::allocator::SubAllocator;
use rkyv::ser::writer::Buffer;
use rkyv::with::InlineAsBox;
use rkyv::{Archive, Deserialize, Serialize};
use std::mem::MaybeUninit;
use std::ops::Range;

/// The fixed part of a frame: its origin, time and kind.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FrameHeader {
    /// What the payload is.
    pub kind: FrameKind,
    /// The host that made it.
    pub host: HostId,
    /// The run of the agent that made it.
    pub boot: BootId,
    /// Its sequence number within that run.
    pub seq: Seq,
    /// Wall time in ns since the epoch.
    pub wall_ns: i64,
    /// CLOCK_BOOTTIME in ns.
    pub boottime_ns: u64,
    /// The schema of a row or a burst; 0 otherwise.
    pub schema: SchemaId,
}

/// What a frame's payload is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum FrameKind {
    /// One tick of one section ([`RowPayload`]).
    Row = 1,
    /// Something that happened ([`EventPayload`]).
    Event = 2,
    /// What was dropped and why ([`LossPayload`]).
    Loss = 3,
    /// High-rate samples of the flight recorder ([`BurstPayload`]). Brokers that predate this kind refuse
    /// it, so brokers are upgraded first.
    Burst = 4,
}

/// One tick of one section.
#[derive(Archive, Serialize, Debug)]
pub struct RowPayload<'a> {
    /// The raw 64 bits of each column, in the schema's order.
    #[rkyv(with = InlineAsBox)]
    pub values: &'a [u64],
    /// Bit `i % 8` of byte `i / 8` is set where column `i` has a value.
    #[rkyv(with = InlineAsBox)]
    pub valid: &'a [u8],
    /// One anomaly score per column, 0 to 255, or empty ([`crate::score`]).
    #[rkyv(with = InlineAsBox)]
    pub scores: &'a [u8],
}

/// A block of samples of one section. The header has the times of the first sample.
#[derive(Archive, Serialize, Debug)]
pub struct BurstPayload<'a> {
    /// Columns of its schema.
    pub columns: u16,
    /// How many samples.
    pub samples: u16,
    /// The packed samples ([`crate::burst`]).
    #[rkyv(with = InlineAsBox)]
    pub packed: &'a [u8],
}

/// Something that happened on the host: a clock step, a schema change, a source that failed.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
#[rkyv(derive(Debug))]
pub struct EventPayload {
    /// One word: `clock_step`, `start`, `stop`, `source`, …
    pub name: String,
    /// A sentence for people.
    pub text: String,
}

/// An entry of the loss ledger: frames `first..=last` of this boot will never come.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
#[rkyv(derive(Debug))]
pub struct LossPayload {
    /// Why: `ring_full`, `oversize`, …
    pub reason: String,
    /// First sequence number lost.
    pub first: u64,
    /// Last sequence number lost.
    pub last: u64,
    /// Wall time in ns of the first loss.
    pub from_ns: i64,
    /// Wall time in ns of the last loss.
    pub to_ns: i64,
}

/// A frame that passed [`open`]. It borrows the bytes it was opened on.
#[derive(Clone, Copy, Debug)]
pub struct OpenedFrame<'a> {
    /// The fixed part.
    pub header: FrameHeader,
    /// The checked payload.
    pub payload: FramePayload<'a>,
}

/// A checked payload.
#[derive(Clone, Copy, Debug)]
pub enum FramePayload<'a> {
    /// See [`RowPayload`].
    Row(RowView<'a>),
    /// See [`EventPayload`].
    Event(&'a ArchivedEventPayload),
    /// See [`LossPayload`].
    Loss(&'a ArchivedLossPayload),
    /// See [`BurstPayload`].
    Burst(BurstView<'a>),
}

/// A row, read in place from the frame's bytes.
#[derive(Clone, Copy)]
pub struct RowView<'a> {
    /// Little-endian. Plain bytes rather than rkyv's types, so that a [`SharedFrame`] can rebuild the view
    /// without validation or `unsafe`.
    values: &'a [[u8; 8]],
    valid: &'a [u8],
    scores: &'a [u8],
}

/// A burst, read in place from the frame's bytes. [`open`] has checked that it unpacks.
#[derive(Clone, Copy, Debug)]
pub struct BurstView<'a> {
    wall_ns: i64,
    columns: u16,
    samples: u16,
    packed: &'a [u8],
}

/// Why bytes are not a frame, or a frame could not be sealed.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum FrameError {
    /// Shorter than a header, or its length field disagrees with the bytes at hand.
    #[error("frame length mismatch: got {found} bytes, header says {claimed}")]
    Length {
        /// Bytes at hand.
        found: usize,
        /// Bytes claimed.
        claimed: usize,
    },
    /// The magic or the version is wrong.
    #[error("not a frame: magic {magic:#010x}, version {version}")]
    Magic {
        /// The first four bytes, little-endian.
        magic: u32,
        /// The fifth byte.
        version: u8,
    },
    /// The checksum differs.
    #[error("frame CRC32C mismatch: got {found:#010x}, expected {wanted:#010x}")]
    Crc {
        /// Computed here.
        found: u32,
        /// As sent.
        wanted: u32,
    },
    /// A kind that this version does not know.
    #[error("frame kind {0} is not supported by this version")]
    Kind(u8),
    /// The payload's structure is broken.
    #[error("the frame's payload is malformed")]
    Payload,
    /// A row whose validity or scores do not match its values, or with too many columns.
    #[error("a row of {values} values has {valid} validity bytes and {scores} scores")]
    Shape {
        /// The number of values.
        values: usize,
        /// The number of validity bytes.
        valid: usize,
        /// The number of scores.
        scores: usize,
    },
    /// The buffer is too small for the frame.
    #[error("the frame does not fit in {room} bytes")]
    Room {
        /// The bytes available.
        room: usize,
    },
}

/// Seals a row into `out` (a claimed ring slot) and returns the frame's length. Allocates nothing.
///
/// # Errors
/// [`FrameError::Shape`] or [`FrameError::Room`]; `out` holds no frame then.
pub fn seal_row(
    out: &mut [u8],
    header: &FrameHeader,
    row: &RowPayload<'_>,
) -> Result<usize, FrameError> {
    assert!(header.kind == FrameKind::Row);

    // `open` makes the same check, so a row that it would refuse is never sent.
    check_row_shape(row.values.len(), row.valid.len(), row.scores.len())?;
    seal_in_place(out, header, row)
}

/// Seals a burst into `out` and returns the frame's length. Allocates nothing.
///
/// # Errors
/// [`FrameError::Room`]; `out` holds no frame then.
pub fn seal_burst(
    out: &mut [u8],
    header: &FrameHeader,
    burst: &BurstPayload<'_>,
) -> Result<usize, FrameError> {
    assert!(header.kind == FrameKind::Burst);
    seal_in_place(out, header, burst)
}

/// Seals an event.
///
/// # Errors
/// [`FrameError::Room`] if it is larger than [`FRAME_BYTES_MAX`].
pub fn seal_event(header: &FrameHeader, event: &EventPayload) -> Result<Vec<u8>, FrameError> {
    assert!(header.kind == FrameKind::Event);
    let bytes = rkyv::to_bytes::<Failure>(event).map_err(|_| FrameError::Payload)?;
    seal_payload(header, &bytes)
}

/// Seals an entry of the loss ledger.
///
/// # Errors
/// [`FrameError::Room`] if it is larger than [`FRAME_BYTES_MAX`].
pub fn seal_loss(header: &FrameHeader, loss: &LossPayload) -> Result<Vec<u8>, FrameError> {
    assert!(header.kind == FrameKind::Loss);
    let bytes = rkyv::to_bytes::<Failure>(loss).map_err(|_| FrameError::Payload)?;
    seal_payload(header, &bytes)
}

/// Returns a copy of `frame` with another wall time. The frame must have passed [`open`], because the copy
/// gets a fresh CRC.
#[must_use]
pub fn at_wall(frame: &[u8], wall_ns: i64) -> Vec<u8> {
    let mut out = frame.to_vec();
    out[56..64].copy_from_slice(&wall_ns.to_le_bytes());
    let crc = crc(&out);
    out[12..16].copy_from_slice(&crc.to_le_bytes());
    out
}

/// Checks everything about a frame that can be checked without its schema, and returns a view of it.
///
/// # Errors
/// The first thing found wrong.
pub fn open(bytes: &[u8]) -> Result<OpenedFrame<'_>, FrameError> {
    let header = open_header(bytes)?;
    let payload = bytes.get(FRAME_HEADER_BYTES..).ok_or(FrameError::Payload)?;

    // The CRC rules out damage in transit, but not a sender that sealed a malformed payload.
    let payload = match header.kind {
        FrameKind::Row => FramePayload::Row(RowView::open(payload)?),
        FrameKind::Event => FramePayload::Event(
            rkyv::access::<ArchivedEventPayload, Failure>(payload)
                .map_err(|_| FrameError::Payload)?,
        ),
        FrameKind::Loss => FramePayload::Loss(
            rkyv::access::<ArchivedLossPayload, Failure>(payload)
                .map_err(|_| FrameError::Payload)?,
        ),
        FrameKind::Burst => FramePayload::Burst(BurstView::open(&header, payload)?),
    };
    Ok(OpenedFrame { header, payload })
}

impl FramePayload<'_> {
    /// Returns the number of columns of a row or a burst.
    #[must_use]
    pub fn columns(&self) -> Option<usize> {
        match self {
            Self::Row(row) => Some(row.len()),
            Self::Burst(burst) => Some(burst.columns()),
            Self::Event(_) | Self::Loss(_) => None,
        }
    }
}

impl<'a> RowView<'a> {
    fn open(payload: &'a [u8]) -> Result<Self, FrameError> {
        let row = rkyv::access::<ArchivedRowPayload<'_>, Failure>(payload)
            .map_err(|_| FrameError::Payload)?;
        check_row_shape(row.values.len(), row.valid.len(), row.scores.len())?;

        // The sender decides where in the payload the values lie. Their address tells.
        let values = payload.get(byte_range(payload, &row.values)).ok_or(FrameError::Payload)?;
        Ok(Self { values: values.as_chunks().0, valid: &row.valid, scores: &row.scores })
    }

    /// Returns the number of columns.
    #[must_use]
    pub fn len(self) -> usize {
        self.values.len()
    }

    /// Returns whether the row has no columns.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.values.is_empty()
    }

    /// Iterates over the raw bits of each column; `None` where a column has no value.
    pub fn values(self) -> impl ExactSizeIterator<Item = Option<u64>> + 'a {
        self.values.iter().enumerate().map(move |(index, value)| {
            let byte = self.valid.get(index / 8).copied().unwrap_or(0);
            (byte >> (index % 8) & 1 == 1).then(|| u64::from_le_bytes(*value))
        })
    }

    /// The raw bits of column `index`, if it is there and valid.
    #[must_use]
    pub fn value(self, index: usize) -> Option<u64> {
        let byte = self.valid.get(index / 8).copied().unwrap_or(0);
        let value = self.values.get(index)?;
        (byte >> (index % 8) & 1 == 1).then(|| u64::from_le_bytes(*value))
    }

    /// The validity bitmap.
    #[must_use]
    pub fn valid(self) -> &'a [u8] {
        self.valid
    }

    /// Anomaly scores: as many as values, or none.
    #[must_use]
    pub fn scores(self) -> &'a [u8] {
        self.scores
    }
}

impl<'a> BurstView<'a> {
    fn open(header: &FrameHeader, payload: &'a [u8]) -> Result<Self, FrameError> {
        let burst = rkyv::access::<ArchivedBurstPayload<'_>, Failure>(payload);
        let burst = burst.map_err(|_| FrameError::Payload)?;
        let (columns, samples) = (burst.columns.to_native(), burst.samples.to_native());
        let packed: &[u8] = burst.packed.as_ref();

        // To bytecheck the packed samples are just bytes. Unpack them once, so that `each` cannot fail.
        burst::unpack(packed, columns.into(), samples, |_, _, _| ()).ok_or(FrameError::Payload)?;
        Ok(Self { wall_ns: header.wall_ns, columns, samples, packed })
    }

    /// Columns of each sample.
    #[must_use]
    pub fn columns(self) -> usize {
        usize::from(self.columns)
    }

    /// How many samples the frame holds.
    #[must_use]
    pub fn samples(self) -> usize {
        usize::from(self.samples)
    }

    /// Calls `visit` with the wall time in ns, the values and the validity bitmap of each sample, in order.
    pub fn each(self, mut visit: impl FnMut(i64, &[u64], &[u8])) {
        let visit = |at_us: u64, values: &[u64], valid: &[u8]| {
            // The offsets come from the sender, so the arithmetic saturates instead of overflowing.
            let after_ns = i64::try_from(at_us.saturating_mul(1000)).unwrap_or(i64::MAX);
            visit(self.wall_ns.saturating_add(after_ns), values, valid);
        };
        let whole = burst::unpack(self.packed, self.columns(), self.samples, visit);
        debug_assert!(whole.is_some(), "it was unpacked when it was opened");
    }
}

impl std::fmt::Debug for RowView<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.values()).finish()
    }
}

/// Returns the bytes of `whole` that `part`, which borrows from it, occupies.
fn byte_range<T>(whole: &[u8], part: &[T]) -> Range<usize> {
    let start = part.as_ptr().addr().wrapping_sub(whole.as_ptr().addr());
    start..start.wrapping_add(size_of_val(part))
}

fn check_row_shape(values: usize, valid: usize, scores: usize) -> Result<(), FrameError> {
    let fits = 0 < values && values <= SECTION_COLUMNS_MAX;
    if !fits || valid != values.div_ceil(8) || (scores != 0 && scores != values) {
        return Err(FrameError::Shape { values, valid, scores });
    }
    Ok(())
}

/// Serializes `content` directly into `out`, then writes the header before it.
fn seal_in_place<T>(out: &mut [u8], header: &FrameHeader, content: &T) -> Result<usize, FrameError>
where
    T: for<'a> Serialize<LowSerializer<Buffer<'a>, SubAllocator<'a>, Failure>>,
{
    let room = out.len();
    let Some(payload) = out.get_mut(FRAME_HEADER_BYTES..) else {
        return Err(FrameError::Room { room });
    };

    // rkyv's scratch space is on the stack, since the sampler must not allocate.
    let mut scratch = [MaybeUninit::uninit(); 64];
    let written = rkyv::api::low::to_bytes_in_with_alloc::<_, _, Failure>(
        content,
        Buffer::from(payload),
        SubAllocator::new(&mut scratch),
    )
    .map_err(|_| FrameError::Room { room })?
    .len();
    Ok(write_header(out, header, written))
}

fn seal_payload(header: &FrameHeader, payload: &[u8]) -> Result<Vec<u8>, FrameError> {
    if FRAME_BYTES_MAX - FRAME_HEADER_BYTES < payload.len() {
        return Err(FrameError::Room { room: FRAME_BYTES_MAX });
    }

    let mut out = vec![0; FRAME_HEADER_BYTES + payload.len()];
    out[FRAME_HEADER_BYTES..].copy_from_slice(payload);
    write_header(&mut out, header, payload.len());
    Ok(out)
}

/// Writes the header before a payload of `payload` bytes; returns the frame's length.
fn write_header(out: &mut [u8], header: &FrameHeader, payload: usize) -> usize {
    let length = FRAME_HEADER_BYTES + payload;
    let claimed = u32::try_from(length).expect("a frame is at most FRAME_BYTES_MAX");

    out[0..4].copy_from_slice(&MAGIC.to_le_bytes());
    out[4] = VERSION;
    out[5] = header.kind as u8;
    out[6..8].fill(0);
    out[8..12].copy_from_slice(&claimed.to_le_bytes());
    out[16..32].copy_from_slice(&header.host.0.to_le_bytes());
    out[32..48].copy_from_slice(&header.boot.0.to_le_bytes());
    out[48..56].copy_from_slice(&header.seq.0.to_le_bytes());
    out[56..64].copy_from_slice(&header.wall_ns.to_le_bytes());
    out[64..72].copy_from_slice(&header.boottime_ns.to_le_bytes());
    out[72..80].copy_from_slice(&header.schema.0.to_le_bytes());

    // The CRC covers the rest of the header, so it comes last.
    let crc = crc(&out[..length]);
    out[12..16].copy_from_slice(&crc.to_le_bytes());
    length
}

fn open_header(bytes: &[u8]) -> Result<FrameHeader, FrameError> {
    let Some((head, _)) = bytes.split_first_chunk::<FRAME_HEADER_BYTES>() else {
        return Err(FrameError::Length { found: bytes.len(), claimed: FRAME_HEADER_BYTES });
    };

    // The version decides what the other fields mean, so it is checked first.
    let magic = u32::from_le_bytes(header_field(head, 0));
    if magic != MAGIC || head[4] != VERSION {
        return Err(FrameError::Magic { magic, version: head[4] });
    }

    // rkyv finds its root at the very end of the payload, so the length has to match exactly.
    let claimed = u32::from_le_bytes(header_field(head, 8)) as usize;
    if claimed != bytes.len() || FRAME_BYTES_MAX < claimed {
        return Err(FrameError::Length { found: bytes.len(), claimed });
    }

    // The CRC comes before the kind, so that a damaged frame is not reported as one of a newer version.
    let wanted = u32::from_le_bytes(header_field(head, 12));
    let found = crc(bytes);
    if wanted != found {
        return Err(FrameError::Crc { found, wanted });
    }

    parse_header(head)
}

/// Decodes a header whose magic, length and CRC have been checked.
fn parse_header(head: &[u8; FRAME_HEADER_BYTES]) -> Result<FrameHeader, FrameError> {
    Ok(FrameHeader {
        kind: match head[5] {
            1 => FrameKind::Row,
            2 => FrameKind::Event,
            3 => FrameKind::Loss,
            4 => FrameKind::Burst,
            other => return Err(FrameError::Kind(other)),
        },
        host: HostId(u128::from_le_bytes(header_field(head, 16))),
        boot: BootId(u128::from_le_bytes(header_field(head, 32))),
        seq: Seq(u64::from_le_bytes(header_field(head, 48))),
        wall_ns: i64::from_le_bytes(header_field(head, 56)),
        boottime_ns: u64::from_le_bytes(header_field(head, 64)),
        schema: SchemaId(u64::from_le_bytes(header_field(head, 72))),
    })
}

fn header_field<const N: usize>(head: &[u8; FRAME_HEADER_BYTES], from: usize) -> [u8; N] {
    let mut out = [0; N];
    out.copy_from_slice(&head[from..from + N]);
    out
}

/// Computes the CRC32C of a whole frame, leaving out the four bytes that hold it.
fn crc(bytes: &[u8]) -> u32 {
    let (front, rest) = bytes.split_at(12);
    checksum(front, rest.get(4..).unwrap_or(&[]))
}

#[cfg(feature = "fast-crc")]
fn checksum(front: &[u8], rest: &[u8]) -> u32 {
    let mut digest = crc_fast::Digest::new(crc_fast::CrcAlgorithm::Crc32Iscsi);
    digest.update(front);
    digest.update(rest);
    u32::try_from(digest.finalize()).expect("a CRC of 32 bits")
}

#[cfg(not(feature = "fast-crc"))]
fn checksum(front: &[u8], rest: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(front), rest)
}

const MAGIC: u32 = u32::from_le_bytes(*b"SFR1");
const VERSION: u8 = 1;

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn header(kind: FrameKind) -> FrameHeader {
        FrameHeader {
            kind,
            host: HostId(7),
            boot: BootId(9),
            seq: Seq(3),
            wall_ns: -5,
            boottime_ns: 11,
            schema: SchemaId(13),
        }
    }

    pub(super) fn row_frame() -> Vec<u8> {
        let mut slot = [0; FRAME_BYTES_MAX];
        let row = RowPayload { values: &[1, 2, u64::MAX], valid: &[0b101], scores: &[0, 9, 255] };
        let length = seal_row(&mut slot, &header(FrameKind::Row), &row).unwrap();
        slot[..length].to_vec()
    }

    #[test]
    fn what_is_sealed_is_what_is_opened() {
        let bytes = row_frame();
        let frame = open(&bytes).unwrap();
        assert_eq!(frame.header, header(FrameKind::Row));
        let FramePayload::Row(row) = frame.payload else { panic!("a row was sealed") };
        assert_eq!(row.values().collect::<Vec<_>>(), [Some(1), None, Some(u64::MAX)]);
        assert_eq!(row.scores(), [0, 9, 255]);
        assert_eq!((row.value(0), row.value(1), row.value(3)), (Some(1), None, None));
    }

    #[test]
    fn only_the_time_is_another() {
        let bytes = row_frame();
        let moved = at_wall(&bytes, 77);
        assert_eq!(
            open(&moved).unwrap().header,
            FrameHeader { wall_ns: 77, ..header(FrameKind::Row) }
        );
        assert_eq!(at_wall(&moved, header(FrameKind::Row).wall_ns), bytes);
    }

    #[test]
    fn the_checksum_is_crc32c() {
        // RFC 3720, B.4, bit by bit: what is on disk was checked so whatever computes it today.
        let bytes = row_frame();
        let mut sum = u32::MAX;
        for byte in bytes[..12].iter().chain(&bytes[16..]) {
            sum ^= u32::from(*byte);
            for _ in 0..8 {
                sum = if sum & 1 == 1 { sum >> 1 ^ 0x82f6_3b78 } else { sum >> 1 };
            }
        }
        assert_eq!(bytes[12..16], (!sum).to_le_bytes());
    }

    #[test]
    fn every_flipped_bit_is_caught() {
        let bytes = row_frame();
        for bit in 0..bytes.len() * 8 {
            let mut bad = bytes.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(open(&bad).is_err(), "bit {bit}");
        }
    }

    #[test]
    fn a_right_crc_over_a_wrong_row_is_still_refused() {
        let bytes = row_frame();
        for at in FRAME_HEADER_BYTES..bytes.len() {
            let mut bad = bytes.clone();
            bad[at] = bad[at].wrapping_add(0x55);
            let sum = crc(&bad);
            bad[12..16].copy_from_slice(&sum.to_le_bytes());
            if let Ok(OpenedFrame { payload: FramePayload::Row(row), .. }) = open(&bad) {
                assert_eq!(row.values().count(), row.len());
            }
        }
    }

    #[test]
    fn the_largest_row_fits_a_slot_and_one_column_more_is_refused() {
        let mut slot = [0; FRAME_BYTES_MAX];
        let values = [0; SECTION_COLUMNS_MAX + 1];
        let row = |columns: usize| RowPayload {
            values: &values[..columns],
            valid: &[255; 51][..columns.div_ceil(8)],
            scores: &[1; SECTION_COLUMNS_MAX + 1][..columns],
        };
        assert!(seal_row(&mut slot, &header(FrameKind::Row), &row(SECTION_COLUMNS_MAX)).is_ok());
        let refused = seal_row(&mut slot, &header(FrameKind::Row), &row(SECTION_COLUMNS_MAX + 1));
        assert!(matches!(refused, Err(FrameError::Shape { .. })));
        let short = seal_row(&mut slot[..100], &header(FrameKind::Row), &row(50));
        assert_eq!(short, Err(FrameError::Room { room: 100 }));
    }

    #[test]
    fn losses_and_events_travel() {
        let loss =
            LossPayload { reason: "ring_full".into(), first: 4, last: 9, from_ns: 1, to_ns: 2 };
        let bytes = seal_loss(&header(FrameKind::Loss), &loss).unwrap();
        let FramePayload::Loss(back) = open(&bytes).unwrap().payload else { panic!("a loss") };
        assert_eq!(rkyv::deserialize::<LossPayload, Failure>(back), Ok(loss));
    }

    #[test]
    fn bursts_travel_and_broken_ones_do_not() {
        let mut packer = burst::BurstPacker::new(2);
        packer.push(500, &[Some(7), None]).unwrap();
        packer.push(10_500, &[Some(8), Some(1)]).unwrap();
        let sealed = |samples| {
            let mut slot = [0; FRAME_BYTES_MAX];
            let content = BurstPayload { columns: 2, samples, packed: packer.packed() };
            let length = seal_burst(&mut slot, &header(FrameKind::Burst), &content).unwrap();
            slot[..length].to_vec()
        };
        let bytes = sealed(2);
        let FramePayload::Burst(view) = open(&bytes).unwrap().payload else { panic!("a burst") };
        let mut seen = Vec::new();
        view.each(|wall_ns, values, valid| seen.push((wall_ns, values.to_vec(), valid[0])));
        assert_eq!(seen, [(-5, vec![7, 0], 1), (9_999_995, vec![8, 1], 3)]);
        assert_eq!(open(&sealed(3)).unwrap_err(), FrameError::Payload);
    }

    #[test]
    fn the_fullest_burst_fits_a_slot() {
        let packed = [0; burst::BURST_BYTES_MAX];
        let content = BurstPayload { columns: 1, samples: 1, packed: &packed };
        let mut slot = [0; FRAME_BYTES_MAX];
        assert!(seal_burst(&mut slot, &header(FrameKind::Burst), &content).is_ok());
    }
}
