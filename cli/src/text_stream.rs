//! Reads text that is too long to hold in memory, or that comes from a pipe.

use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};
use std::io::Read;

/// UTF-8 without a byte order mark.
pub(crate) type DecodedStream<R> = DecodeReaderBytes<R, Vec<u8>>;

/// Converts UTF-16 that has a byte order mark, and drops the mark of UTF-8. Other bytes pass unchanged.
pub(crate) fn decode<R: Read>(input: R) -> DecodedStream<R> {
    DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input)
}
