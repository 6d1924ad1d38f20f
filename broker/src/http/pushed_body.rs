//! Decompresses pushed logs and metrics. Errors are plain text, which senders put into their own logs.

use super::response::text_with_status;
use crate::system::permits::PermitPool;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use std::borrow::Cow;
use std::io::Read;
use strobe_formats::log_push::{PUSH_BYTES_MAX, PushError};
use strobe_wire::message::{ApiRequest, ApiResponse};

pub(crate) fn is_json(request: &ApiRequest) -> bool {
    let media_type = request.content_type.split(';').next().unwrap_or_default();
    media_type.trim().eq_ignore_ascii_case("application/json")
}

pub(crate) fn decompress(
    request: &ApiRequest,
    before_growing: impl FnOnce(),
) -> Result<Cow<'_, [u8]>, ApiResponse> {
    let body = request.body.as_slice();
    let encoding = request.content_encoding.trim().to_ascii_lowercase();
    let malformed =
        |why| text_with_status(400, &format!("the body is not valid {encoding}: {why}"));
    let reader: Box<dyn Read> = match encoding.as_str() {
        // Loki's protobuf is always in Snappy, whether or not the sender says so.
        "" | "identity" | "snappy" => return Ok(Cow::Borrowed(body)),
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
    if reader.by_ref().take(LARGE_BYTES).read_to_end(&mut plain).map_err(malformed)? as u64
        == LARGE_BYTES
    {
        before_growing();
        reader.read_to_end(&mut plain).map_err(malformed)?;
    }
    if plain.len() > PUSH_BYTES_MAX {
        return Err(refusal(&PushError::TooLarge));
    }
    Ok(Cow::Owned(plain))
}

/// RFC 1950 §2.2: the method is 8, and the first two bytes are a multiple of 31.
fn has_zlib_header(body: &[u8]) -> bool {
    body.first_chunk().is_some_and(|&head: &[u8; 2]| {
        head[0] & 0x0f == 8 && u16::from_be_bytes(head).is_multiple_of(31)
    })
}

pub(crate) fn refusal(error: &PushError) -> ApiResponse {
    text_with_status(if *error == PushError::TooLarge { 413 } else { 400 }, &error.to_string())
}

/// Many threads serve small requests, and a small request can inflate to the largest size.
pub(crate) static LARGE_BODIES: PermitPool = PermitPool::new(4);
const LARGE_BYTES: u64 = 1 << 20;
