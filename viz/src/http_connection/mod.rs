//! One HTTP/1.1 connection as a state machine: bytes and `now` in, whole requests or a refusal out.
//!
//! ```text
//!          bytes            CRLF CRLF           body whole
//!  Idle ─────────▶ Head ──────────────▶ Body ──────────────▶ Busy ── answered ──▶ Idle …
//!    │ 60 s          │ 10 s               │ 30 s               └─ Upgraded (WebSocket)
//!    ▼               ▼                    ▼
//!  closed           408                  408
//! ```
//!
//! Call [`HttpConnection::push`] with the client's bytes, then [`HttpConnection::poll`] for events, and
//! [`HttpConnection::answered`] after each request. `now_ms` is monotonic, from any starting point.
//!
//! The event loop splits `poll` into `advance` and `release`. Between them a whole head is held, so that it can
//! find out who asks before it reads a body or opens a stream.
//!
//! Invariants:
//! - At most one request is being answered at a time.
//! - At most one head's worth of pipelined bytes is buffered ([`HttpConnection::wants_read`] turns false).
//! - A body's memory grows with the bytes that arrive, never with what Content-Length claims.
//! - Every failure is an [`HttpRefusal`], after which the connection ends.

#![deny(clippy::indexing_slicing)]

mod attempt;
mod chunks;
#[cfg(any(fuzzing, feature = "fuzz"))]
pub mod fuzz;
mod head;
mod headers;
mod log_targets;
mod request;
mod sender;
mod sites;

pub(crate) use request::HEADERS_MAX;
pub use request::{FrontLimits, HostPolicy, HttpMethod, HttpRefusal, HttpRequest};
pub(crate) use sites::OWN_PAGE;

pub(crate) use attempt::AttemptId;
pub(crate) use head::{JOB_REPORT_PATH, RequestHead, TailHandshake};
pub(crate) use sender::{ConnectionPeer, has_session};

use chunks::ChunkDecoder;
use std::net::IpAddr;
use strobe_wire::message::{ClientCertificate, RequestOrigin};

/// What happened on the connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HttpEvent {
    /// Send `HTTP/1.1 100 Continue`: the client waits for it before its body.
    Continue,
    /// Answer this, then call [`HttpConnection::answered`].
    Request(HttpRequest),
    /// A WebSocket handshake: answer 101.
    Upgrade {
        /// The key the client sent.
        key: String,
        /// The bytes after the head, which are the first of the WebSocket.
        rest: Vec<u8>,
    },
    /// Answer this status and reason, then close.
    Refused(HttpRefusal),
    /// Close without a response: the client is gone or was idle for too long.
    Close,
}

/// The HTTP side of one connection, without its socket.
pub struct HttpConnection {
    state: HttpState,
    /// Bytes not consumed yet: a head (or a pipelined one).
    buffer: Vec<u8>,
    /// How far `buffer` was searched for the end of the head.
    searched: usize,
    requests: u32,
    peer: ConnectionPeer,
    origin: RequestOrigin,
    /// The address in `origin`, or the peer's before the first head.
    client: IpAddr,
    /// Whether a trusted proxy reported HTTPS in the last head.
    is_forwarded_https: bool,
    /// What is still to come of a body that is dropped.
    unwanted_bytes: usize,
    /// The page's number for the last head, if that was for the live stream.
    attempt: Option<AttemptId>,
    /// Set if the last head asks for a log tail. It is reported as an ordinary request.
    tail: Option<TailHandshake>,
    /// The client has sent its last byte.
    ended: bool,
}

#[derive(Debug)]
enum HttpState {
    /// Waits for a request's first byte or, once it has `begun`, for the end of its head.
    Head { deadline_ms: u64, begun: bool },
    /// Has the head, and waits to be told to go on.
    Held { deadline_ms: u64, head: RequestHead },
    /// Has the head, collects the body.
    Body { deadline_ms: u64, request: HttpRequest, body_bytes: usize, expects_continue: bool },
    /// The same for a chunked body, whose bytes pass through the buffer.
    Chunks {
        deadline_ms: u64,
        request: HttpRequest,
        decoder: ChunkDecoder,
        bytes_max: usize,
        expects_continue: bool,
    },
    /// A request is being answered.
    Busy { keep_alive: bool },
    /// Nothing more comes: refused, upgraded or closed.
    Closed,
}

impl HttpConnection {
    /// Creates the state of a connection accepted at `now_ms`.
    #[must_use]
    pub fn new(now_ms: u64, limits: &FrontLimits) -> Self {
        Self::with_peer(now_ms, limits, ConnectionPeer::default())
    }

    pub(crate) fn with_peer(now_ms: u64, limits: &FrontLimits, peer: ConnectionPeer) -> Self {
        let deadline_ms = now_ms.saturating_add(limits.head_timeout_ms);
        Self {
            state: HttpState::Head { deadline_ms, begun: false },
            buffer: Vec::new(),
            searched: 0,
            requests: 0,
            origin: RequestOrigin::default(),
            client: peer.address.ip().to_canonical(),
            peer,
            is_forwarded_https: false,
            unwanted_bytes: 0,
            attempt: None,
            tail: None,
            ended: false,
        }
    }

    /// Takes as many of the client's bytes as there is room for, and returns how many. Call [`Self::poll`]
    /// afterwards.
    pub fn push(&mut self, bytes: &[u8], limits: &FrontLimits) -> usize {
        match &mut self.state {
            HttpState::Body { .. } if self.unwanted_bytes > 0 => self.drop_unwanted(bytes.len()),
            HttpState::Body { request, body_bytes, .. } => {
                let taken = bytes.len().min(body_bytes.saturating_sub(request.body.len()));
                request.body.extend_from_slice(bytes.get(..taken).unwrap_or_default());
                taken
            }
            HttpState::Head { .. } | HttpState::Chunks { .. } | HttpState::Busy { .. } => {
                // One byte over the limit is taken, so that an oversized head can be recognised.
                let room = (limits.head_bytes_max + 1).saturating_sub(self.buffer.len());
                let taken = bytes.len().min(room);
                self.buffer.extend_from_slice(bytes.get(..taken).unwrap_or_default());
                taken
            }
            HttpState::Held { .. } => 0,
            HttpState::Closed => bytes.len(),
        }
    }

    /// Which attempt to open the live stream the last head was, if any.
    pub(crate) fn attempt(&self) -> Option<AttemptId> {
        self.attempt
    }

    /// Takes the handshake of the last request, if that was for a log tail.
    pub(crate) fn take_tail(&mut self) -> Option<TailHandshake> {
        self.tail.take()
    }

    /// Takes no further request, and returns the bytes that followed the last one.
    pub(crate) fn leave_http(&mut self) -> Vec<u8> {
        self.state = HttpState::Closed;
        std::mem::take(&mut self.buffer)
    }

    /// Whether the last head came through a proxy that its client reaches by HTTPS.
    pub(crate) fn is_forwarded_https(&self) -> bool {
        self.is_forwarded_https
    }

    /// The address of the other end of the connection, which may be a proxy.
    pub(crate) fn peer_address(&self) -> IpAddr {
        self.peer.address.ip().to_canonical()
    }

    /// Who sent the head that was parsed last.
    pub(crate) fn origin(&self) -> &RequestOrigin {
        &self.origin
    }

    pub(crate) fn client(&self) -> IpAddr {
        self.client
    }

    /// Adds to the origin what TLS knows of the peer.
    pub(crate) fn set_certificate(&mut self, certificate: Option<&ClientCertificate>) {
        // A proxy's own certificate would sign in everybody who comes through it.
        self.origin.certificate = certificate.filter(|_| !self.peer.is_proxy()).cloned();
    }

    /// The head that waits for [`Self::release`] or [`Self::close`].
    pub(crate) fn held(&self) -> Option<&RequestHead> {
        if let HttpState::Held { head, .. } = &self.state { Some(head) } else { None }
    }

    /// Lowers the limit of the held head's body, if that is chunked.
    pub(crate) fn limit_chunks(&mut self, bytes_max: usize) {
        if let HttpState::Held { head, .. } = &mut self.state
            && let RequestHead::Request { body_bytes, is_chunked: true, .. } = head
        {
            *body_bytes = bytes_max.min(*body_bytes);
        }
    }

    /// Gives up the current request and takes no further one.
    pub(crate) fn close(&mut self) {
        self.state = HttpState::Closed;
        self.buffer = Vec::new();
    }

    /// Records that the client has sent its last byte.
    pub fn end(&mut self) {
        self.ended = true;
    }

    /// Whether there is room for more bytes now.
    pub(crate) fn wants_read(&self, limits: &FrontLimits) -> bool {
        match &self.state {
            HttpState::Head { .. } | HttpState::Chunks { .. } | HttpState::Busy { .. } => {
                self.buffer.len() <= limits.head_bytes_max
            }
            HttpState::Body { request, body_bytes, .. } => {
                request.body.len() < *body_bytes || self.unwanted_bytes > 0
            }
            HttpState::Held { .. } | HttpState::Closed => false,
        }
    }

    /// The announced size of the body being read, which the event loop counts against its memory budget.
    pub(crate) fn claimed(&self) -> usize {
        match &self.state {
            HttpState::Body { body_bytes, .. } => *body_bytes,
            HttpState::Chunks { request, .. } => request.body.len(),
            HttpState::Head { .. }
            | HttpState::Busy { .. }
            | HttpState::Held { .. }
            | HttpState::Closed => 0,
        }
    }

    pub(crate) fn unparsed_bytes(&self) -> usize {
        self.buffer.len()
    }

    /// Whether it is between requests.
    pub(crate) fn is_idle(&self) -> bool {
        matches!(self.state, HttpState::Head { begun: false, .. })
    }

    /// Whether a body of unknown size is being read, so that [`Self::claimed`] grows.
    pub(crate) fn is_reading_chunks(&self) -> bool {
        matches!(self.state, HttpState::Chunks { .. })
    }

    /// When [`Self::poll`] must be called even if no byte comes.
    pub(crate) fn timeout(&self) -> Option<u64> {
        match &self.state {
            HttpState::Head { deadline_ms, .. }
            | HttpState::Held { deadline_ms, .. }
            | HttpState::Chunks { deadline_ms, .. }
            | HttpState::Body { deadline_ms, .. } => Some(*deadline_ms),
            HttpState::Busy { .. } | HttpState::Closed => None,
        }
    }

    /// Returns the next event, or `None` until more bytes arrive or time passes. `body_room` is what is
    /// left of the memory budget; a larger body is refused with 503.
    pub fn poll(
        &mut self,
        now_ms: u64,
        limits: &FrontLimits,
        policy: &HostPolicy,
        body_room: usize,
    ) -> Option<HttpEvent> {
        self.advance(now_ms, limits, policy).or_else(|| self.release(now_ms, limits, body_room))
    }

    /// Like [`Self::poll`], but stops when it has a whole head: see [`Self::held`].
    pub(crate) fn advance(
        &mut self,
        now_ms: u64,
        limits: &FrontLimits,
        policy: &HostPolicy,
    ) -> Option<HttpEvent> {
        match &mut self.state {
            HttpState::Head { begun, deadline_ms } => {
                // At its first byte a request's head timeout replaces the idle timeout. That of the first
                // request has been running since the accept.
                if !*begun && !self.buffer.is_empty() {
                    *begun = true;
                    if 0 < self.requests {
                        *deadline_ms = now_ms.saturating_add(limits.head_timeout_ms);
                    }
                }

                let is_late = *deadline_ms <= now_ms;
                let event = self.poll_head(now_ms, limits, policy);
                if event.is_some() || !matches!(self.state, HttpState::Head { .. }) {
                    return event;
                }
                self.unfinished_head(is_late)
            }
            HttpState::Held { deadline_ms, .. } => (*deadline_ms <= now_ms).then(|| {
                self.refuse(503, "timed out waiting for the broker to authenticate the request")
            }),
            HttpState::Body { .. } => self.poll_body(now_ms),
            HttpState::Chunks { .. } => self.poll_chunks(now_ms),
            HttpState::Busy { .. } | HttpState::Closed => None,
        }
    }

    /// Records that the response to the current request has been queued for sending.
    pub fn answered(&mut self, now_ms: u64, limits: &FrontLimits) -> AfterResponse {
        let HttpState::Busy { keep_alive: true } = self.state else {
            self.state = HttpState::Closed;
            return AfterResponse::Close;
        };

        let deadline_ms = now_ms.saturating_add(limits.idle_timeout_ms);
        self.state = HttpState::Head { deadline_ms, begun: false };
        self.buffer.shrink_to_fit();
        AfterResponse::Poll
    }

    fn unfinished_head(&mut self, is_late: bool) -> Option<HttpEvent> {
        // A client that has not begun a request is not waiting for a 408.
        if self.ended || (is_late && self.buffer.is_empty()) {
            self.state = HttpState::Closed;
            return Some(HttpEvent::Close);
        }
        if is_late {
            return Some(self.refuse(408, "timed out reading the request headers"));
        }
        None
    }

    fn poll_head(
        &mut self,
        now_ms: u64,
        limits: &FrontLimits,
        policy: &HostPolicy,
    ) -> Option<HttpEvent> {
        // An empty line before a request line is allowed (RFC 9112, 2.2).
        if self.searched == 0 {
            let lines = self.buffer.chunks(2).take_while(|pair| pair == b"\r\n").count();
            self.buffer.drain(..2 * lines);
        }

        // A method begins with a capital letter. Anything else is refused at once, since its head may never
        // end.
        let end = self.head_end();
        let can_begin_request = |first: &u8| first.is_ascii_uppercase() || *first == b'\r';
        if end.is_none() && !self.buffer.first().is_none_or(can_begin_request) {
            return Some(self.refuse(400, "not an HTTP/1.1 request (is the client using TLS?)"));
        }

        if limits.head_bytes_max < end.unwrap_or(self.buffer.len()) {
            let why = format!("the request headers exceed {} bytes", limits.head_bytes_max);
            return Some(self.refuse(431, &why));
        }

        let end = end?;
        let rest = self.buffer.split_off(end);
        let bytes = std::mem::replace(&mut self.buffer, rest);
        self.searched = 0;
        self.requests += 1;
        self.attempt = AttemptId::of_head(&bytes);

        // A gRPC client shows no HTTP/1.1 response to anybody, so the broker has to tell the operator.
        let bytes = if bytes == HTTP2_PREFACE { HTTP2_REPORT } else { &bytes };
        let parsed = match head::parse(bytes, limits, policy, &self.peer) {
            Ok(parsed) => parsed,
            Err(refusal) => return Some(self.refuse(refusal.status, &refusal.why)),
        };

        // Every head replaces them: a proxy sends the requests of many people on one connection.
        (self.origin, self.client) = (parsed.origin, parsed.client);
        self.is_forwarded_https = parsed.is_forwarded_https;
        self.tail = parsed.tail;
        self.unwanted_bytes = parsed.unwanted_bytes;
        let deadline_ms = now_ms.saturating_add(limits.body_timeout_ms);
        self.state = HttpState::Held { deadline_ms, head: parsed.head };
        None
    }

    /// Goes on with the held head, if there is one. A body over `body_room` is refused with 503.
    pub(crate) fn release(
        &mut self,
        now_ms: u64,
        limits: &FrontLimits,
        body_room: usize,
    ) -> Option<HttpEvent> {
        self.held()?;
        let state = std::mem::replace(&mut self.state, HttpState::Closed);
        let HttpState::Held { head, .. } = state else { return None };

        match head {
            RequestHead::Upgrade { key } => {
                Some(HttpEvent::Upgrade { key, rest: std::mem::take(&mut self.buffer) })
            }
            RequestHead::Request { mut request, body_bytes, is_chunked, expects_continue } => {
                request.keep_alive &= self.requests < limits.requests_max;
                let deadline_ms = now_ms.saturating_add(limits.body_timeout_ms);
                if is_chunked {
                    let decoder = ChunkDecoder::default();
                    self.state = HttpState::Chunks {
                        deadline_ms,
                        request,
                        decoder,
                        bytes_max: body_bytes,
                        expects_continue,
                    };
                    return self.poll_chunks(now_ms);
                }

                // Refusing by the announced length spares reading the body, and a client that waits for
                // `100 Continue` does not even send it.
                if body_room < body_bytes {
                    return Some(
                        self.refuse(503, "too many concurrent large requests; retry later"),
                    );
                }

                // What is buffered beyond the body is the next pipelined request, and stays.
                let dropped = self.drop_unwanted(self.buffer.len());
                self.buffer.drain(..dropped);
                let taken = body_bytes.min(self.buffer.len());
                let rest = self.buffer.split_off(taken);
                request.body = std::mem::replace(&mut self.buffer, rest);
                self.state = HttpState::Body { deadline_ms, request, body_bytes, expects_continue };

                // The body may have arrived with the head, or be empty.
                self.poll_body(now_ms)
            }
        }
    }

    /// Returns how many of the arrived bytes are dropped.
    fn drop_unwanted(&mut self, arrived: usize) -> usize {
        let dropped = arrived.min(self.unwanted_bytes);
        self.unwanted_bytes -= dropped;
        dropped
    }

    fn poll_body(&mut self, now_ms: u64) -> Option<HttpEvent> {
        let HttpState::Body { deadline_ms, request, body_bytes, expects_continue } =
            &mut self.state
        else {
            return None;
        };

        // Checked first: a complete request is served even if the client has closed its half since.
        if request.body.len() == *body_bytes && self.unwanted_bytes == 0 {
            let keep_alive = request.keep_alive;
            let state = std::mem::replace(&mut self.state, HttpState::Busy { keep_alive });
            let HttpState::Body { request, .. } = state else { return None };
            return Some(HttpEvent::Request(request));
        }

        // `100 Continue` is sent once, and not to a client that has begun its body anyway.
        let is_waiting = std::mem::take(expects_continue) && request.body.is_empty();
        let is_late = *deadline_ms <= now_ms;
        self.unfinished_body(is_late).or_else(|| is_waiting.then_some(HttpEvent::Continue))
    }

    fn poll_chunks(&mut self, now_ms: u64) -> Option<HttpEvent> {
        let HttpState::Chunks { deadline_ms, request, decoder, bytes_max, expects_continue } =
            &mut self.state
        else {
            return None;
        };

        // Of a job's report only the end is kept, so it needs no limit.
        let is_report = request.target.starts_with(JOB_REPORT_PATH);
        let refused_from = if is_report { usize::MAX } else { *bytes_max };
        if let Err(refusal) = decoder.decode(&mut self.buffer, &mut request.body, refused_from) {
            return Some(self.refuse(refusal.status, &refusal.why));
        }
        request.body.drain(..request.body.len().saturating_sub(*bytes_max));

        if *decoder == ChunkDecoder::Done {
            let keep_alive = request.keep_alive;
            let state = std::mem::replace(&mut self.state, HttpState::Busy { keep_alive });
            let HttpState::Chunks { request, .. } = state else { return None };
            return Some(HttpEvent::Request(request));
        }

        let is_waiting = std::mem::take(expects_continue) && request.body.is_empty();
        let is_late = *deadline_ms <= now_ms;
        self.unfinished_body(is_late).or_else(|| is_waiting.then_some(HttpEvent::Continue))
    }

    fn unfinished_body(&mut self, is_late: bool) -> Option<HttpEvent> {
        if self.ended {
            self.state = HttpState::Closed;
            return Some(HttpEvent::Close);
        }
        is_late.then(|| self.refuse(408, "timed out reading the request body"))
    }

    /// Returns the length of the head, if all of it is buffered.
    fn head_end(&mut self) -> Option<usize> {
        // Resume three bytes early: the terminator may straddle two reads.
        let from = self.searched.saturating_sub(3);
        let found = self.buffer.get(from..)?.windows(4).position(|four| four == b"\r\n\r\n");
        self.searched = self.buffer.len();
        found.map(|at| from + at + 4)
    }

    fn refuse(&mut self, status: u16, why: &str) -> HttpEvent {
        self.state = HttpState::Closed;
        HttpEvent::Refused(HttpRefusal { status, why: why.to_owned() })
    }
}

impl std::fmt::Debug for HttpConnection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The buffer is left out, since a raw head contains credentials.
        f.debug_struct("HttpConnection").field("state", &self.state).finish_non_exhaustive()
    }
}

/// What to do with a connection after a response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AfterResponse {
    /// Keep it and poll again: a pipelined request may be waiting.
    Poll,
    /// Close it once the response is sent.
    Close,
}

#[cfg(test)]
mod tests;

/// RFC 9113, 3.4, as far as it looks like a head.
const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\n";
const HTTP2_REPORT: &[u8] = b"GET /api/strobe/v1/http2-attempt HTTP/1.0\r\n\r\n";
