//! The HTTP messages that viz writes: requests to its workers, and responses to its clients. No I/O.
//!
//! tiny_http only ever sees a head that we wrote ourselves: a method, a target, the few headers a
//! worker needs and a plain Content-Length. Nothing of the client's head reaches it unchecked.

#![deny(clippy::indexing_slicing)]

use crate::http_connection::{HttpMethod, HttpRefusal, HttpRequest};
use crate::streamed_body::StreamedBody;
use crate::write_buffer::WriteBuffer;

/// A worker's whole response.
pub(crate) struct HttpResponse {
    status: u16,
    /// Header lines, each with its CR LF, besides those that every response has.
    headers: String,
    pub(crate) body: Vec<u8>,
    /// Takes the place of `body`.
    pub(crate) streamed: Option<Box<StreamedBody>>,
}

impl HttpResponse {
    pub(crate) fn new(status: u16, body: Vec<u8>) -> Self {
        Self { status, headers: String::new(), body, streamed: None }
    }

    pub(crate) fn streaming(body: StreamedBody) -> Self {
        Self { streamed: Some(Box::new(body)), ..Self::new(200, Vec::new()) }
    }

    pub(crate) fn status(&self) -> u16 {
        self.status
    }

    pub(crate) fn header(mut self, name: &str, value: &str) -> Self {
        push_header(&mut self.headers, name, value);
        self
    }

    pub(crate) fn header_if(self, condition: bool, name: &str, value: &str) -> Self {
        if condition { self.header(name, value) } else { self }
    }

    /// Queues the response for a client that asked with `method`. Returns a body that is still to be written.
    pub(crate) fn write_to(
        self,
        out: &mut WriteBuffer,
        method: HttpMethod,
        keep_alive: bool,
    ) -> Option<Box<StreamedBody>> {
        if let Some(mut body) = self.streamed {
            // HTTP/1.0 has no chunks, and its connections are never kept.
            body.is_chunked = keep_alive;
            let framing = if keep_alive { "Transfer-Encoding: chunked\r\n" } else { "" };
            let head = head(self.status, None, keep_alive);
            out.append((head + framing + &self.headers + "\r\n").into_bytes());
            return (method != HttpMethod::Head).then_some(body);
        }

        // These statuses have neither body nor length. A response to HEAD has the length alone.
        let has_body = !matches!(self.status, 100..=199 | 204 | 304);
        let head = head(self.status, has_body.then_some(self.body.len()), keep_alive);
        out.append((head + &self.headers + "\r\n").into_bytes());

        if has_body && method != HttpMethod::Head {
            out.append(self.body);
        }
        None
    }
}

/// Encodes `request` and its body for tiny_http. The worker recognises it by `number`.
pub(crate) fn request_bytes(request: &HttpRequest, number: usize) -> Vec<u8> {
    let mut head = format!(
        "{} {} HTTP/1.1\r\nHost: viz\r\n{REQUEST_NUMBER}: {number}\r\nContent-Length: {}\r\n",
        request.method.text(),
        request.target,
        request.body.len()
    );

    for (name, value) in [
        ("Content-Type", &request.content_type),
        ("Content-Encoding", &request.content_encoding),
        ("Accept-Encoding", &request.accept_encoding),
        ("If-None-Match", &request.if_none_match),
    ] {
        if !value.is_empty() {
            push_header(&mut head, name, value);
        }
    }
    [head.as_bytes(), b"\r\n", &request.body].concat()
}

/// Encodes the response to a refused request, after which the connection is closed.
pub(crate) fn refusal_bytes(refusal: &HttpRefusal) -> Vec<u8> {
    let body = format!("{}\n", refusal.why);
    let mut out = head(refusal.status, Some(body.len()), false);

    out.push_str(match refusal.status {
        405 => "Allow: GET, HEAD, POST, PUT, DELETE, OPTIONS\r\n",
        426 => "Sec-WebSocket-Version: 13\r\nUpgrade: websocket\r\n",
        503 => "Retry-After: 1\r\n",
        _ => "",
    });
    out.push_str("Content-Type: text/plain; charset=utf-8\r\nCache-Control: no-store\r\n\r\n");
    out.push_str(&body);
    out.into_bytes()
}

/// Encodes the response to a WebSocket handshake with this key.
pub(crate) fn upgrade_bytes(key: &str) -> Vec<u8> {
    let accept = tungstenite::handshake::derive_accept_key(key.as_bytes());
    format!(
        "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
         Sec-WebSocket-Accept: {accept}\r\n\r\n"
    )
    .into_bytes()
}

fn push_header(head: &mut String, name: &str, value: &str) {
    // Values come from clients and brokers. One with a line break could add headers of its own.
    if value.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
        head.extend([name, ": ", value, "\r\n"]);
    }
}

/// The status line and the headers that every response has.
pub(crate) fn head(status: u16, length: Option<usize>, keep_alive: bool) -> String {
    let length = length.map_or_else(String::new, |length| format!("Content-Length: {length}\r\n"));
    let connection = if keep_alive { "keep-alive" } else { "close" };
    format!(
        "HTTP/1.1 {status} {}\r\n{length}Connection: {connection}\r\n{SECURITY}",
        reason(status)
    )
}

fn reason(status: u16) -> &'static str {
    match status {
        200 => "OK",
        204 => "No Content",
        303 => "See Other",
        304 => "Not Modified",
        307 => "Temporary Redirect",
        400 => "Bad Request",
        401 => "Unauthorized",
        403 => "Forbidden",
        404 => "Not Found",
        405 => "Method Not Allowed",
        408 => "Request Timeout",
        409 => "Conflict",
        411 => "Length Required",
        413 => "Content Too Large",
        414 => "URI Too Long",
        415 => "Unsupported Media Type",
        417 => "Expectation Failed",
        421 => "Misdirected Request",
        422 => "Unprocessable Content",
        426 => "Upgrade Required",
        429 => "Too Many Requests",
        431 => "Request Header Fields Too Large",
        500 => "Internal Server Error",
        501 => "Not Implemented",
        502 => "Bad Gateway",
        503 => "Service Unavailable",
        504 => "Gateway Timeout",
        505 => "HTTP Version Not Supported",
        _ => "Status",
    }
}

/// The header with a request's number, by which the worker finds its ticket.
pub(crate) const REQUEST_NUMBER: &str = "X-Strobe-Lane";

/// Sent with every response: only our own scripts run, no other page frames ours, no type is sniffed.
const SECURITY: &str = "Content-Security-Policy: default-src 'none'; script-src 'self'; \
style-src 'self'; connect-src 'self'; img-src 'self' data:; frame-ancestors 'none'; \
base-uri 'none'; form-action 'none'\r\nX-Content-Type-Options: nosniff\r\n\
X-Frame-Options: DENY\r\nReferrer-Policy: no-referrer\r\n\
Cross-Origin-Opener-Policy: same-origin\r\nCross-Origin-Resource-Policy: same-origin\r\n";
