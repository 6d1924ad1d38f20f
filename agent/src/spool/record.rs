//! The records of the spool's journal. The first byte of each gives its kind.

use std::borrow::Cow;
use std::path::Path;
use strobe_journal::{JournalPosition, ScanBounds};
use strobe_wire::at_rest;
use strobe_wire::frame::delta::{DeltaDecoder, DeltaEncoder, DeltaLimits};
use strobe_wire::frame::{self, FrameHeader};
use strobe_wire::ids::SchemaId;

/// A record that was read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum SpoolRecord<'a> {
    /// A valid frame.
    Frame(FrameHeader, &'a [u8]),
    /// A schema, encoded as the message that is sent.
    Schema(SchemaId, &'a [u8]),
    /// Everything before this place is acknowledged.
    Mark(JournalPosition),
    /// A row that only a [`RecordReader`] can restore.
    Delta(&'a [u8]),
    /// A record that this version cannot parse, or a row whose predecessor is damaged.
    Other,
}

/// Parses the records of one file, from its start and in order.
#[derive(Debug)]
pub(super) struct RecordReader(DeltaDecoder);

/// Makes the records of one file's frames, in order.
#[derive(Debug)]
pub(super) struct RecordWriter(DeltaEncoder);

impl RecordReader {
    pub(super) fn new() -> Self {
        Self(DeltaDecoder::new(DeltaLimits::FILE))
    }

    /// Like [`SpoolRecord::parse`], but a delta comes as its frame.
    pub(super) fn parse<'a>(&'a mut self, bytes: &'a [u8]) -> SpoolRecord<'a> {
        match SpoolRecord::parse(bytes) {
            SpoolRecord::Delta(item) => {
                self.0.decode(item).and_then(SpoolRecord::of_frame).unwrap_or(SpoolRecord::Other)
            }
            other => other,
        }
    }
}

impl RecordWriter {
    pub(super) fn new() -> Self {
        Self(DeltaEncoder::new(DeltaLimits::FILE))
    }

    /// Returns a frame's record, which is a delta where that is possible.
    pub(super) fn record(&mut self, frame: &[u8]) -> Vec<u8> {
        let mut record = vec![DELTA];
        match self.0.encode(frame, &mut record) {
            Some(()) => record,
            None => [&[FRAME], frame].concat(),
        }
    }
}

impl<'a> SpoolRecord<'a> {
    pub(super) fn parse(bytes: &'a [u8]) -> Self {
        let known = match bytes.split_first() {
            Some((&FRAME, frame)) => Self::of_frame(frame),
            Some((&DELTA, item)) => Some(Self::Delta(item)),
            Some((&SCHEMA, rest)) => rest
                .split_first_chunk()
                .map(|(id, message)| Self::Schema(SchemaId(u64::from_le_bytes(*id)), message)),
            Some((&MARK, rest)) => mark(rest).map(Self::Mark),
            _ => None,
        };
        known.unwrap_or(Self::Other)
    }

    fn of_frame(frame: &'a [u8]) -> Option<Self> {
        Some(Self::Frame(frame::open(frame).ok()?.header, frame))
    }
}

/// Joins the parts of a record. In the encrypted state directory of `strobe up`, it also encrypts them.
pub(super) fn encrypted(dir: &Path, parts: &[&[u8]]) -> Result<Vec<u8>, String> {
    let plain = parts.concat();
    match at_rest::encrypt(dir, &plain).map_err(|why| why.to_string())? {
        Cow::Owned(message) => Ok(message),
        Cow::Borrowed(_) => Ok(plain),
    }
}

/// The inverse of [`encrypted`]. A record that was changed comes back empty.
pub(super) fn decrypted<'a>(dir: &Path, stored: &'a [u8]) -> Cow<'a, [u8]> {
    // The key cannot be missing here: the agent would not have got past its host file.
    at_rest::decrypt(dir, stored).unwrap_or_default()
}

fn mark(bytes: &[u8]) -> Option<JournalPosition> {
    let (file, rest) = bytes.split_first_chunk()?;
    let offset = rest.first_chunk()?;
    Some(JournalPosition { file: u64::from_le_bytes(*file), offset: u64::from_le_bytes(*offset) })
}

pub(super) const FRAME: u8 = 1;
pub(super) const SCHEMA: u8 = 2;
pub(super) const MARK: u8 = 3;
const DELTA: u8 = 4;
/// A schema of 400 columns usually takes 3 to 12 KB. One that exceeds a record is not stored, so its rows can be
/// sent only while the agent still knows it. The read buffer of 64 KiB exists only during a read.
pub(super) const BOUNDS: ScanBounds =
    ScanBounds { record_bytes_max: 256 << 10, read_bytes: 64 << 10 };
