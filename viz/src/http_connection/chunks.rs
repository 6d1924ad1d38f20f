//! Decodes a chunked body (RFC 9112, 7.1), which clients send when they do not know its length.
//!
//! The framing is read strictly, so that no proxy before us can see the request end elsewhere. Extensions and trailers
//! are refused: no usual client sends them.

use super::headers::refusal;
use super::request::HttpRefusal;

/// Where the decoder is within a body.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum ChunkDecoder {
    /// Before the line with a chunk's size.
    #[default]
    Size,
    /// Within a chunk, with this many bytes and a line end to come.
    Data(usize),
    /// After the empty chunk, before the empty line.
    End,
    Done,
}

impl ChunkDecoder {
    /// Moves what it can from `input` to `body`. What follows the body stays in `input`.
    pub(super) fn decode(
        &mut self,
        input: &mut Vec<u8>,
        body: &mut Vec<u8>,
        body_bytes_max: usize,
    ) -> Result<(), HttpRefusal> {
        let mut rest = input.as_slice();
        loop {
            *self = match *self {
                Self::Size => match take_size(&mut rest)? {
                    None => break,
                    Some(0) => Self::End,
                    Some(size) if size > body_bytes_max.saturating_sub(body.len()) => {
                        return refusal(413, format!("the body exceeds {body_bytes_max} bytes"));
                    }
                    Some(size) => Self::Data(size),
                },
                Self::Data(0) | Self::End => match rest.split_off(..2) {
                    None => break,
                    Some(b"\r\n") if *self == Self::End => Self::Done,
                    Some(b"\r\n") => Self::Size,
                    Some(_) => return refusal(400, MALFORMED),
                },
                Self::Data(_) if rest.is_empty() => break,
                Self::Data(left) => {
                    let data = rest.split_off(..left.min(rest.len())).unwrap_or_default();
                    body.extend_from_slice(data);
                    Self::Data(left - data.len())
                }
                Self::Done => break,
            };
        }
        input.drain(..input.len() - rest.len());
        Ok(())
    }
}

/// Takes the line with a chunk's size, if all of it has arrived.
fn take_size(input: &mut &[u8]) -> Result<Option<usize>, HttpRefusal> {
    let length = input.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
    let (digits, after) = input.split_at(length);
    let size = str::from_utf8(digits).ok().and_then(|text| usize::from_str_radix(text, 16).ok());

    match (after, size) {
        _ if length > SIZE_DIGITS_MAX => refusal(400, MALFORMED),
        ([] | [b'\r'], _) => Ok(None),
        ([b'\r', b'\n', rest @ ..], Some(size)) => {
            *input = rest;
            Ok(Some(size))
        }
        _ => refusal(400, MALFORMED),
    }
}

const SIZE_DIGITS_MAX: usize = 16;
const MALFORMED: &str = "the chunked body is malformed, or has extensions or trailers";

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Returns the body and what follows it, or the status of the refusal, or 0 if the body has not ended.
    fn decode(bytes: &[u8], piece: usize) -> Result<[Vec<u8>; 2], u16> {
        let mut decoder = ChunkDecoder::default();
        let [mut input, mut body] = [Vec::new(), Vec::new()];
        for piece in bytes.chunks(piece) {
            input.extend_from_slice(piece);
            decoder.decode(&mut input, &mut body, 1000).map_err(|refusal| refusal.status)?;
        }
        if decoder == ChunkDecoder::Done { Ok([body, input]) } else { Err(0) }
    }

    #[test]
    fn doubtful_framing_is_refused() {
        for (bytes, status) in [
            ("1\nx\n0\n\n", 400),
            ("1;a=b\r\nx\r\n0\r\n\r\n", 400),
            ("+1\r\nx\r\n0\r\n\r\n", 400),
            ("\r\n", 400),
            ("1\r\nxy\r\n0\r\n\r\n", 400),
            ("0\r\nA: b\r\n\r\n", 400),
            ("00000000000000001", 400),
            ("3E9\r\n", 413),
            ("ffffffffffffffff\r\n", 413),
            ("1\r\nx\r\n0\r\n", 0),
        ] {
            assert_eq!(decode(bytes.as_bytes(), 1), Err(status), "{bytes:?}");
        }
    }

    proptest! {
        #[test]
        fn chunks_are_joined_however_they_arrive(
            chunks in prop::collection::vec(prop::collection::vec(any::<u8>(), 1..40), 0..9),
            piece in 1_usize..100,
        ) {
            let framed = chunks.iter().map(|it| [format!("{:x}\r\n", it.len()).as_bytes(), it, b"\r\n"].concat());
            let bytes = [framed.flatten().collect(), b"0\r\n\r\nGET".to_vec()].concat();
            prop_assert_eq!(decode(&bytes, piece), Ok([chunks.concat(), b"GET".to_vec()]));
        }

        #[test]
        fn the_outcome_of_any_text_does_not_depend_on_its_pieces(text in "[012x\r\n]{0,24}") {
            prop_assert_eq!(decode(text.as_bytes(), 1), decode(text.as_bytes(), 100));
        }
    }
}
