//! Reduces the head of a response to the headers that a check reads.
//!
//! Browsers and Go accept folded lines, spaces in a name and thousands of headers. ureq does not, and a check must not
//! call such a site down. What Go rejects is passed on, for ureq to reject too.

use std::collections::VecDeque;
use std::io::Read;
use std::mem;
use ureq::Error;
use ureq::unversioned::transport::{Buffers, NextTimeout, Transport};

/// Filters the head of the one response on a connection.
#[derive(Debug)]
pub(super) struct HeadFilterTransport {
    server: Box<dyn Transport>,
    filter: HeadFilter,
    /// The filtered head and the first bytes of the body, as far as ureq has not got them.
    unread: VecDeque<u8>,
}

#[derive(Debug, Default)]
struct HeadFilter {
    /// The status line, and the headers that stay.
    kept: Vec<u8>,
    /// The header that a folded line would continue.
    header: Vec<u8>,
    /// The line that has not ended yet.
    line: Vec<u8>,
    cookie_count: usize,
    read_bytes: usize,
    is_done: bool,
}

impl HeadFilterTransport {
    pub(super) fn new(server: Box<dyn Transport>) -> Self {
        Self { server, filter: HeadFilter::default(), unread: VecDeque::new() }
    }
}

impl Transport for HeadFilterTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        self.server.buffers()
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.server.transmit_output(amount, timeout)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        if self.unread.is_empty() {
            let has_input = self.server.await_input(timeout)?;
            if self.filter.is_done || !has_input {
                return Ok(has_input);
            }
            let buffers = self.server.buffers();
            self.unread = self.filter.push(buffers.input())?.into();
            buffers.input_consume(buffers.input().len());
        }

        // Until the head is whole this adds nothing, and ureq calls again with the time that is left.
        let buffers = self.server.buffers();
        let len = self.unread.read(buffers.input_append_buf())?;
        buffers.input_appended(len);
        Ok(true)
    }

    fn is_open(&mut self) -> bool {
        false
    }

    fn is_tls(&self) -> bool {
        self.server.is_tls()
    }
}

impl HeadFilter {
    /// Takes the next bytes of the response. Once the head has ended, returns what stays of it, and the bytes after it.
    fn push(&mut self, input: &[u8]) -> Result<Vec<u8>, Error> {
        let mut pieces = input.split_inclusive(|byte| *byte == b'\n');
        while let Some(piece) = pieces.next() {
            self.line.extend_from_slice(piece);
            self.read_bytes += piece.len();
            let held_bytes = self.kept.len() + self.header.len() + self.line.len();
            if held_bytes > HELD_BYTES_MAX || self.read_bytes > HEAD_BYTES_MAX {
                return Err(Error::LargeResponseHeader(self.read_bytes, HEAD_BYTES_MAX));
            }

            // A server of another protocol may never send an empty line.
            self.is_done = self.kept.is_empty()
                && self.line.iter().zip(b"HTTP/").any(|(got, wanted)| got != wanted);
            if !self.is_done && piece.ends_with(b"\n") {
                let line = mem::take(&mut self.line);
                self.push_line(&line);
            }
            if self.is_done {
                self.kept.append(&mut self.line);
                self.kept.extend(pieces.flatten());
                return Ok(mem::take(&mut self.kept));
            }
        }
        Ok(Vec::new())
    }

    fn push_line(&mut self, line: &[u8]) {
        match line {
            _ if self.kept.is_empty() => self.kept.extend_from_slice(line),
            [b' ' | b'\t', ..] if !self.header.is_empty() => {
                self.header.push(b' ');
                self.header.extend_from_slice(line.trim_ascii());
            }
            b"\r\n" | b"\n" if is_interim(&self.kept) => {
                *self = Self { read_bytes: self.read_bytes, ..Self::default() };
            }
            b"\r\n" | b"\n" => {
                self.end_header();
                self.kept.extend_from_slice(line);
                self.is_done = true;
            }
            _ => {
                self.end_header();
                self.header.extend_from_slice(line.trim_ascii_end());
            }
        }
    }

    fn end_header(&mut self) {
        let stays = match name_if_valid(&self.header) {
            Some(name) if name.eq_ignore_ascii_case(b"set-cookie") => {
                self.cookie_count += 1;
                self.cookie_count <= COOKIES_MAX
                    && self.kept.len() + self.header.len() <= COOKIE_BYTES_MAX
            }
            Some(name) => NEEDED.iter().any(|needed| name.eq_ignore_ascii_case(needed.as_bytes())),
            None => !self.header.is_empty(),
        };
        if stays {
            self.kept.extend(self.header.iter().chain(b"\r\n"));
        }
        self.header.clear();
    }
}

/// Returns whether another response follows the one with this head, as after 103 Early Hints.
fn is_interim(head: &[u8]) -> bool {
    let status = head.get("HTTP/1.1 ".len()..).unwrap_or_default();
    status.starts_with(b"1") && !status.starts_with(b"101")
}

/// Returns the name of a header that Go accepts.
fn name_if_valid(header: &[u8]) -> Option<&[u8]> {
    let (name, value) = header.split_at(memchr::memchr(b':', header)?);
    let is_valid = name.first().is_some_and(|first| *first != b' ')
        && name
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || b" !#$%&'*+-.^_`|~".contains(byte))
        && value.iter().all(|byte| *byte == b'\t' || !byte.is_ascii_control());
    is_valid.then_some(name)
}

const NEEDED: [&str; 5] =
    ["connection", "content-encoding", "content-length", "location", "transfer-encoding"];
/// As in Go.
const HEAD_BYTES_MAX: usize = 10 << 20;
/// As much as Chromium takes of a whole head.
const HELD_BYTES_MAX: usize = 256 << 10;
/// ureq takes 128 headers.
const COOKIES_MAX: usize = 100;
const COOKIE_BYTES_MAX: usize = 32 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    fn filtered(response: &str, piece_bytes: usize) -> String {
        let mut filter = HeadFilter::default();
        let pieces = response.as_bytes().chunks(piece_bytes);
        let output = pieces.flat_map(|piece| {
            if filter.is_done { piece.to_vec() } else { filter.push(piece).unwrap() }
        });
        String::from_utf8(output.collect()).unwrap()
    }

    #[test]
    fn the_result_does_not_depend_on_how_the_bytes_arrive() {
        for (response, expected) in [
            ("HTTP/1.1 200 OK\r\nA b: c\r\n d\r\n\r\nE: f\r\n", "HTTP/1.1 200 OK\r\n\r\nE: f\r\n"),
            ("HTTP/1.1 302 \nLOCATION:\n\t/a\n\n", "HTTP/1.1 302 \nLOCATION: /a\r\n\n"),
            ("HTTP/1.1 103 \r\nLocation: a\r\n\r\nHTTP/1.1 200 \r\n\r\n", "HTTP/1.1 200 \r\n\r\n"),
            ("HTTP/1.1 200 \r\nno colon\r\n\r\n", "HTTP/1.1 200 \r\nno colon\r\n\r\n"),
            ("SSH-2.0", "SSH-2.0"),
        ] {
            for piece_bytes in 1..=response.len() {
                assert_eq!(filtered(response, piece_bytes), expected);
            }
        }
    }

    #[test]
    fn an_endless_head_is_refused() {
        for repeated in ["x", " folded\r\n", "Name: value\r\n", "\r\nHTTP/1.1 103 \r\n"] {
            let head =
                format!("HTTP/1.1 103 \r\n{}", repeated.repeat(HEAD_BYTES_MAX / repeated.len()));
            assert!(HeadFilter::default().push(head.as_bytes()).is_err(), "{repeated:?}");
        }
    }
}
