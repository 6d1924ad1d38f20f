//! The point from which a file is read again after a restart.
//!
//! ```text
//! version (1) | encoding | is skipping | format | varints: binary test, clock, file offset, positions
//! ```

use crate::binary::BinaryTest;
use crate::encoding::TextEncoding;
use crate::timestamp::LineClock;
use strobe_wire::logs::{ENTRY_TEXT_BYTES_MAX, varint};

/// A point from which reading gives the same positions, and misses nothing that has not been emitted.
///
/// The default is the start of a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DecoderState {
    pub(crate) encoding: TextEncoding,
    pub(crate) binary_test: BinaryTest,
    /// The offset is in the part of a long line that is skipped.
    pub(crate) is_skipping: bool,
    pub(crate) point: ResumePoint,
}

/// What the lines before an offset leave behind.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct ResumePoint {
    pub(crate) file_offset: u64,
    pub(crate) format: FormatGuess,
    pub(crate) clock: LineClock,
    pub(crate) plain_position: u64,
    pub(crate) stdout: StreamCursor,
    pub(crate) stderr: StreamCursor,
}

/// How far a container's stream has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct StreamCursor {
    /// The position of the next byte.
    pub(crate) position: u64,
    /// How much of an unfinished line lies before it. That decides where the line is cut.
    pub(crate) line_bytes: usize,
}

/// What the first lines say about a file's format. Two are tried, since reading may begin within a line.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum FormatGuess {
    #[default]
    NoLineYet,
    OnePlainLine,
    Plain,
    Container,
}

impl DecoderState {
    /// Returns the state for a file whose content before `offset` is not wanted.
    #[must_use]
    pub fn at_offset(offset: u64) -> Self {
        let point =
            ResumePoint { file_offset: offset, plain_position: offset, ..ResumePoint::default() };
        Self { point, ..Self::default() }
    }

    /// Returns the offset of the first byte that a decoder with this state must be given.
    #[must_use]
    pub fn file_offset(&self) -> u64 {
        self.point.file_offset
    }

    /// Appends the encoded state to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let point = &self.point;
        out.extend([VERSION, self.encoding as u8, self.is_skipping.into(), point.format as u8]);
        self.binary_test.encode(out);
        point.clock.encode(out);
        varint::put(out, point.file_offset);
        varint::put(out, point.plain_position);
        for cursor in [point.stdout, point.stderr] {
            varint::put(out, cursor.position);
            varint::put(out, cursor.line_bytes as u64);
        }
    }

    /// Decodes a state from the front of `input`. Returns `None` if it is malformed or of another version.
    pub fn decode(input: &mut &[u8]) -> Option<Self> {
        let &[VERSION, encoding, is_skipping, format] = input.split_off(..4)? else { return None };
        let binary_test = BinaryTest::decode(input)?;
        let point = ResumePoint {
            format: *FORMAT_GUESSES.get(usize::from(format))?,
            clock: LineClock::decode(input)?,
            file_offset: take_position(input)?,
            plain_position: take_position(input)?,
            stdout: StreamCursor::decode(input)?,
            stderr: StreamCursor::decode(input)?,
        };
        let encoding = *TextEncoding::ALL.get(usize::from(encoding))?;
        Some(Self { encoding, binary_test, is_skipping: is_skipping != 0, point })
    }
}

impl StreamCursor {
    fn decode(input: &mut &[u8]) -> Option<Self> {
        let position = take_position(input)?;
        let line_bytes = usize::try_from(varint::take(input)?).ok()?;
        (line_bytes <= ENTRY_TEXT_BYTES_MAX).then_some(Self { position, line_bytes })
    }
}

/// No file is larger than `i64::MAX`, so counting on from such a position cannot overflow.
fn take_position(input: &mut &[u8]) -> Option<u64> {
    varint::take(input).filter(|&position| i64::try_from(position).is_ok())
}

const VERSION: u8 = 1;
const FORMAT_GUESSES: [FormatGuess; 4] =
    [FormatGuess::NoLineYet, FormatGuess::OnePlainLine, FormatGuess::Plain, FormatGuess::Container];
