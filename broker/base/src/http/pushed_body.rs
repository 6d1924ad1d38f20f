//! Decompresses and expands pushed logs and metrics within the budget for requests.
//!
//! Errors are plain text, which senders put into their own logs.

use super::response::text_with_status;
use crate::system::request_memory::{MemoryBusy, RequestMemory};
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use std::borrow::Cow;
use std::io::Read;
use strobe_formats::log_push::{PUSH_BYTES_MAX, PushError};
use strobe_wire::logs::varint;
use strobe_wire::message::{ApiRequest, ApiResponse};

/// Returns whether a request's content type is JSON.
pub fn is_json(request: &ApiRequest) -> bool {
    let media_type = request.content_type.split(';').next().unwrap_or_default();
    media_type.trim().eq_ignore_ascii_case("application/json")
}

/// Returns the plain body, and charges `memory` for it and for parsing it.
pub fn decompress<'r>(
    request: &'r ApiRequest,
    memory: &mut RequestMemory<'_>,
) -> Result<Cow<'r, [u8]>, ApiResponse> {
    let body = request.body.as_slice();
    let encoding = request.content_encoding.trim().to_ascii_lowercase();
    let malformed =
        |why| text_with_status(400, &format!("the body is not valid {encoding}: {why}"));
    let reader: Box<dyn Read> = match encoding.as_str() {
        // Loki's protobuf is always in Snappy, whether or not the sender says so.
        "" | "identity" | "snappy" => {
            return charge_parsing(memory, plain_length(body)).map(|()| Cow::Borrowed(body));
        }
        "gzip" | "x-gzip" => Box::new(MultiGzDecoder::new(body)),
        // HTTP means zlib by this name (RFC 9110 §8.4.1.2), and Loki means raw DEFLATE.
        "deflate" if has_zlib_header(body) => Box::new(ZlibDecoder::new(body)),
        "deflate" => Box::new(DeflateDecoder::new(body)),
        "zstd" => Box::new(zstd::Decoder::with_buffer(body).map_err(malformed)?),
        _ => {
            let why =
                format!("unsupported Content-Encoding {encoding:.40}; use gzip, deflate or zstd");
            return Err(text_with_status(415, &why));
        }
    };

    let mut plain = Vec::new();
    let mut reader = reader.take(PUSH_BYTES_MAX as u64 + 1);
    loop {
        let count =
            reader.by_ref().take(STEP_BYTES as u64).read_to_end(&mut plain).map_err(malformed)?;
        if plain.len() > PUSH_BYTES_MAX {
            return Err(refusal(&PushError::TooLarge));
        }
        charge_parsing(memory, count)?;
        if count < STEP_BYTES {
            return Ok(Cow::Owned(plain));
        }
    }
}

/// Calls `expand` with the room for its output, which is charged first. It returns `None` if that is too little, and then
/// gets more, up to `room_max`. Shared labels let a small body expand to any size, but few do.
pub fn expand_within<T>(
    memory: &mut RequestMemory<'_>,
    body: &[u8],
    room_max: usize,
    mut expand: impl FnMut(usize) -> Option<T>,
) -> Result<Option<T>, ApiResponse> {
    let mut charged = 0;
    let mut room =
        plain_length(body).saturating_mul(USUAL_EXPANSION).max(ROOM_BYTES_MIN).min(room_max);
    loop {
        // What is expanded is copied once more on its way to the store.
        memory.grow(2 * (room - charged)).map_err(|why| busy(&why))?;
        charged = room;
        match expand(room) {
            None if room < room_max => room = room.saturating_mul(USUAL_EXPANSION).min(room_max),
            outcome => return Ok(outcome),
        }
    }
}

/// Reserves the memory for parsing a body of this size, or returns the response that the broker is busy.
pub fn charge_parsing(
    memory: &mut RequestMemory<'_>,
    plain_bytes: usize,
) -> Result<(), ApiResponse> {
    memory.grow(PARSING_FACTOR * plain_bytes).map_err(|why| busy(&why))
}

/// Snappy begins with the plain length. In any other body, the same bytes hardly ever read as a large number.
pub fn plain_length(mut body: &[u8]) -> usize {
    let length = body.len();
    let stated = varint::take(&mut body).and_then(|stated| usize::try_from(stated).ok());
    stated
        .filter(|stated| *stated <= PUSH_BYTES_MAX.min(SNAPPY_RATIO_MAX * length))
        .unwrap_or(0)
        .max(length)
}

fn busy(why: &MemoryBusy) -> ApiResponse {
    text_with_status(503, &why.to_string())
}

/// RFC 1950 §2.2: the method is 8, and the first two bytes are a multiple of 31.
pub fn has_zlib_header(body: &[u8]) -> bool {
    body.first_chunk().is_some_and(|&head: &[u8; 2]| {
        head[0] & 0x0f == 8 && u16::from_be_bytes(head).is_multiple_of(31)
    })
}

/// Returns the response to a push that cannot be decoded.
pub fn refusal(error: &PushError) -> ApiResponse {
    text_with_status(if *error == PushError::TooLarge { 413 } else { 400 }, &error.to_string())
}

const STEP_BYTES: usize = 1 << 20;
/// The text, the decompressor's window or a repaired copy, and what is parsed at one time.
const PARSING_FACTOR: usize = 4;
const USUAL_EXPANSION: usize = 6;
const ROOM_BYTES_MIN: usize = 1 << 20;
const SNAPPY_RATIO_MAX: usize = 22;
