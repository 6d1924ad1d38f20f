//! An incremental, bounded HTTP/1.1 parser: enough for a scrape's response and a remote-write request.
//!
//! Call [`HttpMessage::feed`] until it returns true, or [`HttpMessage::close`] if the connection ends
//! first.

/// A request or response that is being received.
#[derive(Debug)]
pub(crate) struct HttpMessage {
    /// The incomplete head, or the incomplete line before a chunk.
    pending: Vec<u8>,
    state: HttpParseState,
    body: Vec<u8>,
    body_max: usize,
    /// Of a request.
    pub(crate) method: String,
    pub(crate) target: String,
    /// Of a response.
    pub(crate) status: u16,
    pub(crate) content_type: String,
    pub(crate) content_encoding: String,
    /// Where a redirect leads.
    pub(crate) location: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum HttpParseState {
    Head,
    /// This many bytes of the body are still to come.
    Sized(usize),
    /// The line with the next chunk's size.
    ChunkSize,
    /// This many bytes of the current chunk are still to come.
    Chunk(usize),
    /// Lines up to an empty one.
    Trailer,
    /// The body lasts until the connection is closed.
    UntilClosed,
    Done,
}

/// Which side sent the message: a server sends responses, a client requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum HttpSender {
    Server,
    Client,
}

/// Why a message cannot be parsed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum HttpError {
    #[error("the headers are not valid HTTP/1.1, or exceed 16 KiB")]
    MalformedHead,
    #[error("the body is too large")]
    BodyTooLarge,
    #[error("malformed chunk")]
    MalformedChunk,
    #[error("Content-Length is required")]
    LengthRequired,
    #[error("the connection closed unexpectedly")]
    Truncated,
}

impl HttpMessage {
    pub(crate) fn new(body_max: usize) -> Self {
        Self {
            pending: Vec::new(),
            state: HttpParseState::Head,
            body: Vec::new(),
            body_max,
            method: String::new(),
            target: String::new(),
            status: 0,
            content_type: String::new(),
            content_encoding: String::new(),
            location: String::new(),
        }
    }

    /// Consumes `bytes`. Returns whether the message is complete.
    pub(crate) fn feed(&mut self, from: HttpSender, mut bytes: &[u8]) -> Result<bool, HttpError> {
        // Bytes after the end of the message are dropped: pipelined requests are not supported.
        while !bytes.is_empty() && self.state != HttpParseState::Done {
            bytes = match self.state {
                HttpParseState::Head => self.read_head(from, bytes)?,
                HttpParseState::ChunkSize | HttpParseState::Trailer => {
                    self.read_chunk_line(bytes)?
                }
                HttpParseState::Sized(left) => {
                    let rest = self.read_body(left, bytes)?;
                    let left = left - (bytes.len() - rest.len());
                    self.state =
                        if left == 0 { HttpParseState::Done } else { HttpParseState::Sized(left) };
                    rest
                }
                HttpParseState::Chunk(left) => {
                    let rest = self.read_body(left, bytes)?;
                    let left = left - (bytes.len() - rest.len());
                    // The CRLF after a chunk is read as an empty line before the next size.
                    self.state = if left == 0 {
                        HttpParseState::ChunkSize
                    } else {
                        HttpParseState::Chunk(left)
                    };
                    rest
                }
                HttpParseState::UntilClosed => self.read_body(bytes.len(), bytes)?,
                HttpParseState::Done => &[],
            };
        }

        Ok(self.state == HttpParseState::Done)
    }

    /// Checks that the message is complete now that the connection has ended.
    pub(crate) fn close(&self) -> Result<(), HttpError> {
        match self.state {
            HttpParseState::Done | HttpParseState::UntilClosed => Ok(()),
            _ => Err(HttpError::Truncated),
        }
    }

    /// Returns the body received so far.
    pub(crate) fn body(&self) -> &[u8] {
        &self.body
    }

    fn read_head<'b>(&mut self, from: HttpSender, bytes: &'b [u8]) -> Result<&'b [u8], HttpError> {
        let before = self.pending.len();
        self.pending
            .extend_from_slice(bytes.get(..bytes.len().min(HEAD_BYTES_MAX + 1)).unwrap_or(&[]));

        // The blank line may straddle two reads, so the search starts three bytes back.
        let start = before.saturating_sub(3);
        let end = self.pending.windows(4).skip(start).position(|part| part == b"\r\n\r\n");
        let Some(end) = end.map(|end| end + start) else {
            return if HEAD_BYTES_MAX < self.pending.len() {
                Err(HttpError::MalformedHead)
            } else {
                Ok(&[])
            };
        };

        // What follows the blank line belongs to the body.
        let rest = bytes.get((end + 4).saturating_sub(before)..).unwrap_or(&[]);
        let head = std::mem::take(&mut self.pending);
        let head = head.get(..end + 4).unwrap_or(&[]);
        self.state = self.parse_head(from, head)?;
        Ok(rest)
    }

    fn parse_head(&mut self, from: HttpSender, head: &[u8]) -> Result<HttpParseState, HttpError> {
        let mut headers = vec![httparse::EMPTY_HEADER; head.split(|byte| *byte == b'\n').count()];
        let parsed = match from {
            HttpSender::Server => {
                // A home-made exporter with a sloppy header still has good samples.
                let mut response = httparse::Response::new(&mut headers);
                let parsed = httparse::ParserConfig::default()
                    .allow_multiple_spaces_in_response_status_delimiters(true)
                    .allow_spaces_after_header_name_in_responses(true)
                    .allow_obsolete_multiline_headers_in_responses(true)
                    .ignore_invalid_headers_in_responses(true)
                    .parse_response(&mut response, head);
                self.status = response.code.unwrap_or(0);
                parsed
            }
            HttpSender::Client => {
                let mut request = httparse::Request::new(&mut headers);
                let parsed = request.parse(head);
                self.method = request.method.unwrap_or_default().to_owned();
                self.target = request.path.unwrap_or_default().to_owned();
                parsed
            }
        };
        if !parsed.is_ok_and(|status| status.is_complete()) {
            return Err(HttpError::MalformedHead);
        }

        let (mut length, mut chunked) = (None, false);
        for header in headers.iter().take_while(|header| !header.name.is_empty()) {
            let value = &*String::from_utf8_lossy(header.value);
            match header.name.to_ascii_lowercase().as_str() {
                "content-length" => {
                    length = Some(value.parse().map_err(|_| HttpError::MalformedHead)?);
                }
                "transfer-encoding" => chunked = value.eq_ignore_ascii_case("chunked"),
                "content-type" => value.clone_into(&mut self.content_type),
                "content-encoding" => self.content_encoding = value.to_ascii_lowercase(),
                "location" => value.clone_into(&mut self.location),
                _ => {}
            }
        }

        // Only a response may be chunked or end with the connection. A request must state its length.
        match length {
            _ if chunked && from == HttpSender::Server => Ok(HttpParseState::ChunkSize),
            // An oversized body is refused before any of it is buffered.
            Some(length) if self.body_max < length => Err(HttpError::BodyTooLarge),
            Some(0) => Ok(HttpParseState::Done),
            Some(length) => Ok(HttpParseState::Sized(length)),
            None if from == HttpSender::Server => Ok(HttpParseState::UntilClosed),
            None => Err(HttpError::LengthRequired),
        }
    }

    /// Consumes a chunk's size line or a trailer line. Returns the bytes after it.
    fn read_chunk_line<'b>(&mut self, bytes: &'b [u8]) -> Result<&'b [u8], HttpError> {
        let end = bytes.iter().position(|byte| *byte == b'\n');
        let (line, rest) = match end {
            Some(end) => (bytes.get(..end).unwrap_or(&[]), bytes.get(end + 1..).unwrap_or(&[])),
            None => (bytes, &[][..]),
        };
        if CHUNK_LINE_BYTES_MAX < self.pending.len() + line.len() {
            return Err(HttpError::MalformedChunk);
        }
        self.pending.extend_from_slice(line);
        if end.is_none() {
            return Ok(rest);
        }

        let held = std::mem::take(&mut self.pending);
        let line = held.trim_ascii();
        if self.state == HttpParseState::Trailer {
            if line.is_empty() {
                self.state = HttpParseState::Done;
            }
            return Ok(rest);
        }

        // An empty line is valid only as the CRLF that ends a chunk.
        if line.is_empty() {
            return if self.body.is_empty() { Err(HttpError::MalformedChunk) } else { Ok(rest) };
        }

        let Ok(httparse::Status::Complete((_, size))) =
            httparse::parse_chunk_size(&[line, b"\r\n"].concat())
        else {
            return Err(HttpError::MalformedChunk);
        };
        let size = usize::try_from(size).map_err(|_| HttpError::BodyTooLarge)?;
        self.state = if size == 0 { HttpParseState::Trailer } else { HttpParseState::Chunk(size) };
        Ok(rest)
    }

    fn read_body<'b>(&mut self, bytes_max: usize, bytes: &'b [u8]) -> Result<&'b [u8], HttpError> {
        let (body, rest) = bytes.split_at_checked(bytes_max).unwrap_or((bytes, &[]));

        // Chunked bodies, and those without a length, can only be checked as they arrive.
        if self.body_max < self.body.len() + body.len() {
            return Err(HttpError::BodyTooLarge);
        }
        self.body.extend_from_slice(body);
        Ok(rest)
    }
}

const HEAD_BYTES_MAX: usize = 16 << 10;
const CHUNK_LINE_BYTES_MAX: usize = 1 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    /// The same in every way of cutting it.
    fn read(from: HttpSender, text: &str) -> Result<(u16, String), HttpError> {
        let all = |step: usize| {
            let mut message = HttpMessage::new(20);
            for bytes in text.as_bytes().chunks(step) {
                if message.feed(from, bytes)? {
                    break;
                }
            }
            message.close()?;
            Ok((message.status, String::from_utf8(message.body().to_vec()).unwrap()))
        };
        let whole = all(text.len());
        for step in 1..text.len() {
            assert_eq!(all(step), whole, "in pieces of {step}: {text}");
        }
        whole
    }

    #[test]
    fn answers_of_every_kind() {
        let head = "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\n";
        for (rest, wanted) in [
            ("Content-Length: 3\r\n\r\nabc", Ok("abc")),
            ("content-length: 0\r\n\r\n", Ok("")),
            ("\r\nabc", Ok("abc")),
            (
                "Transfer-Encoding: chunked\r\n\r\n2;x=y\r\nab\r\n3\r\ncde\r\n0\r\nT: v\r\n\r\n",
                Ok("abcde"),
            ),
            ("Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n", Err(HttpError::Truncated)),
            ("Transfer-Encoding: chunked\r\n\r\nxy\r\n", Err(HttpError::MalformedChunk)),
            (
                "Transfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\n123456789012345678901",
                Err(HttpError::BodyTooLarge),
            ),
            ("Content-Length: 4\r\n\r\nabc", Err(HttpError::Truncated)),
            ("Content-Length: 21\r\n\r\n", Err(HttpError::BodyTooLarge)),
            ("\r\n123456789012345678901", Err(HttpError::BodyTooLarge)),
            ("Content-Length: x\r\n\r\n", Err(HttpError::MalformedHead)),
        ] {
            let found = read(HttpSender::Server, &format!("{head}{rest}"));
            assert_eq!(found, wanted.map(|body| (200, body.to_owned())), "{rest}");
        }
        assert_eq!(read(HttpSender::Server, "SSH-2.0-x\r\n\r\n"), Err(HttpError::MalformedHead));
        let long = format!("HTTP/1.1 200 OK\r\nX: {}", "x".repeat(20_000));
        assert_eq!(
            HttpMessage::new(1).feed(HttpSender::Server, long.as_bytes()),
            Err(HttpError::MalformedHead)
        );
    }

    #[test]
    fn a_sloppy_header_does_not_cost_the_body() {
        let many = ["X: a"; 200].join("\r\n");
        for header in ["X : a", "X Y: a", "X: a\r\n b: c", &many] {
            let text = format!("HTTP/1.1 200 OK\r\n{header}\r\nContent-Length: 2\r\n\r\nabc");
            assert_eq!(read(HttpSender::Server, &text), Ok((200, "ab".to_owned())), "{header}");
        }
    }

    #[test]
    fn requests_say_how_long_they_are() {
        let of = |head: &str| read(HttpSender::Client, head).map(|(_, body)| body);
        assert_eq!(of("POST /w HTTP/1.1\r\nContent-Length: 2\r\n\r\nab").as_deref(), Ok("ab"));
        assert_eq!(of("POST /w HTTP/1.1\r\n\r\n"), Err(HttpError::LengthRequired));
        assert_eq!(of("POST /w\r\n\r\n"), Err(HttpError::MalformedHead));
    }
}
