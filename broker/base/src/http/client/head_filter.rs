//! Reduces the head of a response to the headers that a check reads.
//!
//! Browsers and Go accept folded lines, spaces in a name and thousands of headers. ureq does not, and a check must not
//! call such a site down. What Go rejects is passed on, for ureq to reject too.

use super::chunk_filter::ChunkFilter;
use crate::system::clock::monotonic;
use std::collections::VecDeque;
use std::io::Read;
use std::mem;
use ureq::Error;
use ureq::unversioned::transport::{Buffers, NextTimeout, Transport};

/// Filters the one response on a connection. Its request must have a timeout, and no body.
#[derive(Debug)]
pub(super) struct HeadFilterTransport {
    server: Box<dyn Transport>,
    filter: HeadFilter,
    /// Filtered bytes that ureq has not got yet.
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
    /// Set if the body is chunked.
    chunks: Option<ChunkFilter>,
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
        capitalize_names(&mut self.server.buffers().output()[..amount]);
        self.server.transmit_output(amount, timeout)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        // ureq would take an empty buffer for the end of the body, so this waits until the filter lets something through.
        let started_at = monotonic();
        while self.unread.is_empty() {
            let time_left = timeout
                .after
                .checked_sub(monotonic() - started_at)
                .ok_or(Error::Timeout(timeout.reason))?;
            let timeout = NextTimeout { after: time_left.into(), ..timeout };
            if self.filter.is_done && self.filter.chunks.is_none() {
                return self.server.await_input(timeout);
            }

            // The buffer is the server's too. What ureq has left in it is filtered already.
            let filtered_bytes = self.server.buffers().input().len();
            if !self.server.await_input(timeout)? {
                return Ok(false);
            }
            let buffers = self.server.buffers();
            let (filtered, new) = buffers.input().split_at(filtered_bytes);
            let mut output = filtered.to_vec();
            self.filter.push(new, &mut output)?;
            self.unread = output.into();
            buffers.input_consume(buffers.input().len());
        }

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
    /// Takes the next bytes of the response, and appends what ureq gets of them. That is nothing until the head has ended.
    fn push(&mut self, mut input: &[u8], out: &mut Vec<u8>) -> Result<(), Error> {
        while !self.is_done {
            let Some(piece) = input.split_inclusive(|byte| *byte == b'\n').next() else {
                return Ok(());
            };
            input = &input[piece.len()..];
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
        }

        out.append(&mut self.kept);
        out.append(&mut self.line);
        match &mut self.chunks {
            Some(chunks) => chunks.push(input, out)?,
            None => out.extend_from_slice(input),
        }
        Ok(())
    }

    fn push_line(&mut self, line: &[u8]) {
        match line {
            _ if self.kept.is_empty() => {
                self.kept = plain_status_line(line).unwrap_or_else(|| line.to_vec());
            }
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
            Some(name) if name.len() + ":".len() == self.header.len() => false,
            Some(name) if name.eq_ignore_ascii_case(b"transfer-encoding") => {
                let is_chunked = self.header.to_ascii_lowercase().ends_with(b"chunked");
                self.chunks =
                    (is_chunked && self.kept.starts_with(b"HTTP/1.1")).then(ChunkFilter::default);
                true
            }
            Some(name) if name.eq_ignore_ascii_case(b"set-cookie") => {
                self.cookie_count += 1;
                // Browsers ignore such a cookie, and ureq would refuse the whole response.
                let has_controls =
                    self.header.iter().any(|byte| byte.is_ascii_control() && *byte != b'\t');
                !has_controls
                    && self.cookie_count <= COOKIES_MAX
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

/// ureq writes whole lines, with names in lower case. The servers of some devices know only `Host` and `Authorization`.
fn capitalize_names(request: &mut [u8]) {
    for line in request.split_mut(|byte| *byte == b'\n') {
        let name = line.split_mut(|byte| matches!(byte, b':' | b' ')).next().unwrap_or_default();
        name.split_mut(|byte| *byte == b'-')
            .filter_map(<[u8]>::first_mut)
            .for_each(u8::make_ascii_uppercase);
    }
}

/// Returns a status line without extra spaces or a phrase, and with a version that ureq knows.
fn plain_status_line(line: &[u8]) -> Option<Vec<u8>> {
    let mut words = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    let version = match words.next()?.strip_prefix(b"HTTP/")? {
        b"1.0" | b"0.9" => b"HTTP/1.0 ",
        [b'1'..=b'9', b'.', b'0'..=b'9'] => b"HTTP/1.1 ",
        _ => return None,
    };
    Some([version, words.next()?, b" \r\n"].concat())
}

/// Returns whether another response follows the one with this head, as after 103 Early Hints.
fn is_interim(head: &[u8]) -> bool {
    let status = head.get("HTTP/1.1 ".len()..).unwrap_or_default();
    status.starts_with(b"1") && !status.starts_with(b"101")
}

/// Returns the name of a header that Go accepts.
fn name_if_valid(header: &[u8]) -> Option<&[u8]> {
    header.get(..memchr::memchr(b':', header)?).filter(|name| !matches!(name, [b' ' | b'\t', ..]))
}

const NEEDED: [&str; 4] = ["connection", "content-encoding", "content-length", "location"];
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
        let mut output = Vec::new();
        response
            .as_bytes()
            .chunks(piece_bytes)
            .for_each(|piece| filter.push(piece, &mut output).unwrap());
        String::from_utf8(output).unwrap()
    }

    #[test]
    fn the_result_does_not_depend_on_how_the_bytes_arrive() {
        for (response, expected) in [
            ("HTTP/1.1 200 OK\r\nA b: c\r\n d\r\n\r\nE: f\r\n", "HTTP/1.1 200 \r\n\r\nE: f\r\n"),
            ("HTTP/1.1 302 \nLOCATION:\n\t/a\n\n", "HTTP/1.1 302 \r\nLOCATION: /a\r\n\n"),
            ("HTTP/1.1 103 \r\nLocation: a\r\n\r\nHTTP/1.1 200 \r\n\r\n", "HTTP/1.1 200 \r\n\r\n"),
            ("HTTP/1.1 200 \r\nno colon\r\n\r\n", "HTTP/1.1 200 \r\nno colon\r\n\r\n"),
            (
                "HTTP/2.0  200\nTransfer-Encoding: chunked\n\n02;a=b\n1\n\r\n0\n\r\n",
                "HTTP/1.1 200 \r\nTransfer-Encoding: chunked\r\n\n2\r\n1\n\r\n0\r\n\r\n",
            ),
            ("HTTP/1.1 200 \r\nSet-Cookie: a=\x01b\r\n\r\n", "HTTP/1.1 200 \r\n\r\n"),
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
            assert!(
                HeadFilter::default().push(head.as_bytes(), &mut Vec::new()).is_err(),
                "{repeated:?}"
            );
        }
    }
}
