//! Turns a tiny_http response into the one that a client gets, as its bytes arrive.

#![deny(clippy::indexing_slicing)]
#![expect(deprecated, reason = "this file implements the deprecated type")]

use crate::http_connection::HttpMethod;
use crate::relay::head;

/// A response being relayed from a worker to a client.
#[deprecated = "viz's workers hand over whole responses, which need no relaying"]
#[derive(Debug)]
pub struct ResponseRelay {
    /// The worker's head as far as it came.
    head: Vec<u8>,
    method: HttpMethod,
    keep_alive: bool,
    state: RelayState,
    /// Bytes of the client's head.
    head_bytes: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RelayState {
    Head,
    Body { left: usize },
    Done,
}

/// The worker broke the protocol.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("a worker's answer is malformed: {0}")]
pub struct RelayError(&'static str);

impl ResponseRelay {
    /// For the answer to a request of `method`.
    #[must_use]
    pub fn new(method: HttpMethod, keep_alive: bool) -> Self {
        Self { head: Vec::new(), method, keep_alive, state: RelayState::Head, head_bytes: 0 }
    }

    /// Whether the answer is whole.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.state == RelayState::Done
    }

    /// Whether the client has got nothing of the answer yet.
    #[must_use]
    pub fn is_untouched(&self) -> bool {
        self.state == RelayState::Head
    }

    /// Bytes of the head that the client got before the body.
    #[must_use]
    pub fn head_bytes(&self) -> usize {
        self.head_bytes
    }

    /// More bytes of the worker; what the client gets is put behind `out`.
    ///
    /// # Errors
    /// The worker's bytes are no answer; its connection is of no more use.
    pub fn push(&mut self, bytes: &[u8], out: &mut Vec<u8>) -> Result<(), RelayError> {
        let mut rest = bytes;
        let buffered;
        if self.state == RelayState::Head {
            self.head.extend_from_slice(bytes);
            let Some(end) = self.head.windows(4).position(|four| four == b"\r\n\r\n") else {
                if HEAD_BYTES_MAX < self.head.len() {
                    return Err(RelayError("its head does not end"));
                }
                return Ok(());
            };
            buffered = self.head.split_off(end + 4);
            self.begin(out)?;
            rest = &buffered;
        }
        if let RelayState::Body { left } = &mut self.state {
            let Some(body) = rest.get(..rest.len().min(*left)) else { return Ok(()) };
            out.extend_from_slice(body);
            *left -= body.len();
            rest = rest.get(body.len()..).unwrap_or_default();
            if *left == 0 {
                self.state = RelayState::Done;
            }
        }
        if rest.is_empty() { Ok(()) } else { Err(RelayError("bytes behind its end")) }
    }

    fn begin(&mut self, out: &mut Vec<u8>) -> Result<(), RelayError> {
        let mut room = [httparse::EMPTY_HEADER; 32];
        let mut answer = httparse::Response::new(&mut room);
        match answer.parse(&self.head) {
            Ok(httparse::Status::Complete(length)) if length == self.head.len() => {}
            _ => return Err(RelayError("its head does not parse")),
        }
        let status = answer.code.ok_or(RelayError("it has no status"))?;
        let value = |name: &str| {
            let header = answer.headers.iter().find(|h| h.name.eq_ignore_ascii_case(name))?;
            std::str::from_utf8(header.value).ok()
        };
        let bare = matches!(status, 100..=199 | 204 | 304);
        let length = value("content-length").and_then(|text| text.trim().parse::<usize>().ok());
        let length = match length {
            _ if bare => None,
            Some(length) => Some(length),
            None => return Err(RelayError("it has no Content-Length")),
        };
        let mut text = head(status, length, self.keep_alive);
        for name in PASSED {
            if let Some(value) = value(name) {
                text.push_str(name);
                text.push_str(": ");
                text.push_str(value);
                text.push_str("\r\n");
            }
        }
        text.push_str("\r\n");
        out.extend_from_slice(text.as_bytes());
        self.head_bytes = text.len();
        self.state = match length {
            Some(left) if 0 < left && self.method != HttpMethod::Head => RelayState::Body { left },
            _ => RelayState::Done,
        };
        Ok(())
    }
}

/// Headers of a worker's answer that the client gets.
const PASSED: [&str; 8] = [
    "Content-Type",
    "Content-Encoding",
    "Cache-Control",
    "ETag",
    "Vary",
    "Retry-After",
    "Allow",
    "Set-Cookie",
];

const HEAD_BYTES_MAX: usize = 16 << 10;

#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "tests may panic")]
mod tests {
    use super::*;

    fn relay(method: HttpMethod, bytes: &[u8], cut: usize) -> Result<(String, bool), RelayError> {
        let mut relay = ResponseRelay::new(method, true);
        let mut out = Vec::new();
        relay.push(&bytes[..cut], &mut out)?;
        relay.push(&bytes[cut..], &mut out)?;
        Ok((String::from_utf8(out).unwrap(), relay.is_done()))
    }

    #[test]
    fn answers_survive_any_cut_and_lose_what_is_not_ours() {
        let bytes = b"HTTP/1.1 200 OK\r\nServer: tiny-http\r\nETag: \"1\"\r\nContent-Length: 5\r\n\r\nhello";
        for cut in 0..=bytes.len() {
            let (text, done) = relay(HttpMethod::Get, bytes, cut).unwrap();
            assert!(done && text.ends_with("\r\nETag: \"1\"\r\n\r\nhello"), "{cut}: {text}");
            assert!(text.starts_with("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n"));
            assert!(!text.contains("tiny-http") && text.contains("default-src 'none'"));
        }
        let head = &bytes[..bytes.len() - 5];
        assert!(relay(HttpMethod::Head, head, 0).unwrap().1);
        assert!(!relay(HttpMethod::Get, head, 0).unwrap().1);
        let (text, done) = relay(HttpMethod::Get, b"HTTP/1.1 304 X\r\n\r\n", 0).unwrap();
        assert!(done && !text.contains("Content-Length"));
    }

    #[test]
    fn a_worker_that_breaks_the_protocol_is_named() {
        for bytes in [
            &b"HTTP/1.1 200 OK\r\n\r\nhello"[..],
            b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\nhello",
            b"nonsense\r\n\r\n",
            &vec![b'x'; HEAD_BYTES_MAX + 1],
        ] {
            assert!(relay(HttpMethod::Get, bytes, 0).is_err());
        }
    }
}
