//! Delivers log batches to a broker, as a state machine.
//!
//! ```text
//!        route          due           Connected            200
//! Idle -------> Waiting ---> Connecting -------> Greeting -----> Streaming
//!                  ^-- back-off: closed, no reply; at once: a new route --+
//! ```
//!
//! The log connection follows the metric uplink, which finds the broker that owns the host, fails over and renews the
//! certificate. Each new metric session is a new [`LogRoute`]. The protocol is described in the broker's
//! `sessions/log_sessions.rs`.
//!
//! Batches are kept until they are answered, and are resolved strictly in order. After a reconnect or any reply but
//! "stored", everything unresolved is sent again; the broker drops what it has.
//!
//! In each turn, pass the link's events to [`LogUplink::handle_event`], drain [`LogUplink::poll_resolved`],
//! [`LogUplink::push`] while there is room, and call [`LogUplink::advance`].

#![deny(clippy::indexing_slicing)]

use super::backlog::{BatchBacklog, ResolvedBatch};
use bytes::Bytes;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use strobe_log_pipeline::deploy::PROCESSED_BATCH_MARK;
use strobe_wire::back_off::BackOff;
use strobe_wire::link::{Alpn, ConnId, DialMode, LinkEvent, QuicLink, ReceiveProgress, StreamId};
use strobe_wire::message::{
    ApiRequest, ApiResponse, ControlMessage, IncomingMessage, MessageReader, encode,
};

/// The state machine that delivers log batches.
#[derive(Debug)]
pub struct LogUplink {
    state: LogUplinkState,
    route: Option<LogRoute>,
    backlog: BatchBacklog,
    back_off: BackOff,
    reader: MessageReader,
    /// What QUIC could not take yet.
    chunks: Vec<Bytes>,
    /// The bytes that the broker allows in flight. One batch is always allowed.
    window_bytes: usize,
    /// Replies that are still due for batches that will be sent again anyway.
    stale_replies: usize,
    /// Nothing is sent before this time, because the broker has asked for a retry.
    paused_until: Option<Instant>,
    status: LogUplinkStatus,
    has_new_error: bool,
}

/// Where the metric uplink has its session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogRoute {
    /// The broker's address.
    pub remote: SocketAddr,
    /// The metric uplink's connection, which tells one session from the next.
    pub session: ConnId,
}

/// The state of log delivery.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogUplinkStatus {
    /// Whether a broker accepts logs now.
    pub is_streaming: bool,
    /// Batches that a broker has stored.
    pub stored_batches: u64,
    /// Times that a broker has asked for a retry, for example because its disk was full.
    pub retries: u64,
    /// Compressed bytes that wait for an acknowledgement.
    pub unacknowledged_bytes: u64,
    /// Why logs are not delivered. It is empty while they are.
    pub last_error: String,
}

#[derive(Clone, Copy, Debug)]
enum LogUplinkState {
    Idle,
    Waiting { until: Instant },
    Connecting { conn: ConnId },
    Greeting { conn: ConnId, since: Instant },
    Streaming { conn: ConnId, stream: StreamId, progress: Instant },
}

impl LogUplink {
    /// Returns an uplink that waits for a route. `seed` should differ between hosts.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            state: LogUplinkState::Idle,
            route: None,
            backlog: BatchBacklog::default(),
            back_off: BackOff::new(BACK_OFF_MIN, BACK_OFF_MAX, seed),
            reader: MessageReader::default(),
            chunks: Vec::new(),
            window_bytes: 0,
            stale_replies: 0,
            paused_until: None,
            status: LogUplinkStatus::default(),
            has_new_error: false,
        }
    }

    /// Tells brokers that the fleet's pipelines have already run on all further batches.
    pub(super) fn mark_as_processed(&mut self) {
        self.backlog.mark = &PROCESSED_BATCH_MARK;
    }

    /// Follows the metric uplink to its session, unless that is already done.
    pub fn set_route(&mut self, now: Instant, link: &mut QuicLink, route: LogRoute) {
        if self.route.replace(route) != Some(route) {
            self.disconnect(now, link, "following the metric session");
            self.back_off.succeeded();
            self.state = LogUplinkState::Waiting { until: now };
        }
    }

    /// Returns whether another batch may be pushed.
    #[must_use]
    pub fn has_room(&self) -> bool {
        self.backlog.has_room()
    }

    /// Adds an encoded `LogBatch` with so many entries.
    pub fn push(&mut self, encoded: &[u8], entries: u64) {
        self.backlog.push(encoded, entries);
    }

    /// Returns the result for the oldest batch whose result has not been returned yet.
    pub fn poll_resolved(&mut self) -> Option<ResolvedBatch> {
        self.backlog.poll_resolved()
    }

    /// Handles an event of the link.
    pub fn handle_event(&mut self, now: Instant, event: &LinkEvent, link: &mut QuicLink) {
        // Events of earlier connections may still arrive.
        match *event {
            LinkEvent::Connected { conn, .. } if Some(conn) == self.conn() => {
                self.greet(now, link, conn);
            }
            LinkEvent::Readable { conn, stream } if Some(conn) == self.conn() => {
                if let Err(why) = self.read(now, link, conn, stream) {
                    self.fail(now, link, why);
                }
            }
            LinkEvent::Closed { conn, ref why } if Some(conn) == self.conn() => {
                self.fail(now, link, why.to_string());
            }
            _ => {}
        }
    }

    /// Handles timeouts, dials, and sends the batches that the window allows.
    pub fn advance(&mut self, now: Instant, link: &mut QuicLink) {
        self.paused_until.take_if(|until| *until <= now);
        if self.deadline().is_some_and(|at| at <= now) {
            match self.state {
                LogUplinkState::Waiting { .. } => self.dial(now, link),
                _ => self.fail(now, link, "the broker is not acknowledging logs".to_owned()),
            }
        }

        let is_awaiting = self.is_awaiting();
        let LogUplinkState::Streaming { conn, stream, progress } = &mut self.state else { return };
        if !is_awaiting {
            *progress = now;
        }
        if self.paused_until.is_none() && self.stale_replies == 0 {
            self.chunks.extend(std::iter::from_fn(|| self.backlog.send_next(self.window_bytes)));
        }
        if !self.chunks.is_empty() {
            let sent = link.send(*conn, *stream, &mut self.chunks);
            self.chunks.retain(|chunk| !chunk.is_empty());
            if let Err(why) = sent {
                self.fail(now, link, why.to_string());
            }
        }
    }

    /// Returns when [`Self::advance`] is due at the latest.
    #[must_use]
    pub fn timeout(&self) -> Option<Instant> {
        self.deadline().into_iter().chain(self.paused_until).min()
    }

    /// Returns the current status.
    #[must_use]
    pub fn status(&self) -> LogUplinkStatus {
        LogUplinkStatus {
            is_streaming: matches!(self.state, LogUplinkState::Streaming { .. }),
            unacknowledged_bytes: self.backlog.bytes() as u64,
            ..self.status.clone()
        }
    }

    /// Returns the last error for the log, unless it has been returned before.
    pub(super) fn take_warning(&mut self) -> Option<&str> {
        std::mem::take(&mut self.has_new_error).then_some(&self.status.last_error)
    }

    /// Returns whether acknowledgements can be expected soon.
    pub(super) fn is_delivering(&self) -> bool {
        self.conn().is_some() && self.back_off.failures() == 0
    }

    /// Returns whether one small batch is in flight and nothing else waits, so that its reply is not urgent.
    pub(super) fn is_trickling(&self) -> bool {
        self.chunks.is_empty() && self.back_off.failures() == 0 && self.backlog.is_trickling()
    }

    fn is_awaiting(&self) -> bool {
        self.backlog.in_flight() + self.stale_replies > 0
    }

    fn deadline(&self) -> Option<Instant> {
        match self.state {
            // The handshake is left to QUIC's timeout. A failover is noticed by the metric uplink.
            LogUplinkState::Idle | LogUplinkState::Connecting { .. } => None,
            LogUplinkState::Waiting { until } => Some(until),
            LogUplinkState::Greeting { since, .. } => Some(since + GREETING_TIMEOUT),
            LogUplinkState::Streaming { progress, .. } => {
                self.is_awaiting().then(|| progress + STALL_TIMEOUT)
            }
        }
    }

    fn conn(&self) -> Option<ConnId> {
        match self.state {
            LogUplinkState::Idle | LogUplinkState::Waiting { .. } => None,
            LogUplinkState::Connecting { conn }
            | LogUplinkState::Greeting { conn, .. }
            | LogUplinkState::Streaming { conn, .. } => Some(conn),
        }
    }

    fn dial(&mut self, now: Instant, link: &mut QuicLink) {
        let Some(route) = self.route else { return };
        match link.connect(now, route.remote, &DialMode::With(Alpn::Agent)) {
            Ok(conn) => self.state = LogUplinkState::Connecting { conn },
            Err(why) => self.fail(now, link, why.to_string()),
        }
    }

    fn greet(&mut self, now: Instant, link: &mut QuicLink, conn: ConnId) {
        let Some(stream) = link.open(conn) else {
            return self.fail(now, link, "the broker does not allow opening a stream".to_owned());
        };
        self.state = LogUplinkState::Greeting { conn, since: now };

        let request = ApiRequest {
            method: "POST".to_owned(),
            path: STREAM_PATH.to_owned(),
            ..ApiRequest::default()
        };
        // A stream's first bytes always fit. If the stream is gone, the greeting times out.
        let _ = link.send(conn, stream, &mut [encode(&ControlMessage::ApiRequest(request))]);
    }

    fn read(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        conn: ConnId,
        stream: StreamId,
    ) -> Result<(), String> {
        loop {
            // If the connection is gone, its `Closed` event follows and says why.
            let received = match link.recv(conn, stream, &mut self.reader) {
                Err(_) if link.remote(conn).is_none() => return Ok(()),
                received => received.map_err(|why| why.to_string())?,
            };
            while let Some(message) = self.reader.pull().map_err(|why| why.to_string())? {
                let IncomingMessage::Control(message) = message else {
                    return Err(UNEXPECTED.to_owned());
                };
                let ControlMessage::ApiResponse(response) = *message else {
                    return Err(UNEXPECTED.to_owned());
                };
                self.on_response(now, &response)?;
                self.state = LogUplinkState::Streaming { conn, stream, progress: now };
            }

            match received {
                ReceiveProgress::More => {}
                ReceiveProgress::Blocked => return Ok(()),
                ReceiveProgress::Finished => return Err("the broker closed the stream".to_owned()),
            }
        }
    }

    fn on_response(&mut self, now: Instant, response: &ApiResponse) -> Result<(), String> {
        let body = String::from_utf8_lossy(&response.body);
        let why = || body.chars().filter(|c| !c.is_control()).take(REASON_CHARS_MAX).collect();
        if matches!(self.state, LogUplinkState::Greeting { .. }) {
            self.window_bytes = body.parse().unwrap_or(0);

            // With nothing to send, no reply would ever show that the trouble is over.
            if self.backlog.bytes() == 0 {
                self.on_success();
            }
            return if response.status == STORED { Ok(()) } else { Err(why()) };
        }

        if self.stale_replies > 0 {
            self.stale_replies -= 1;
            return Ok(());
        }
        if self.backlog.in_flight() == 0 {
            return Err(UNEXPECTED.to_owned());
        }

        if response.status == STORED {
            self.backlog.on_stored();
            self.window_bytes = body.parse().unwrap_or(0);
            self.status.stored_batches += 1;
            self.on_success();
            return Ok(());
        }

        // The batches behind this one are sent again, so that nothing is resolved out of order.
        let why: String = why();
        self.stale_replies = self.backlog.rewind() - 1;
        self.window_bytes = 0;
        if response.status == REFUSED {
            self.backlog.on_refused(&why);
        } else {
            self.status.retries += 1;
            self.paused_until = Some(now + self.back_off.failed());
            self.set_error(format!("the broker cannot store logs now: {why}"));
        }
        Ok(())
    }

    fn on_success(&mut self) {
        self.back_off.succeeded();
        self.status.last_error.clear();
        self.has_new_error = false;
    }

    fn fail(&mut self, now: Instant, link: &mut QuicLink, why: String) {
        self.disconnect(now, link, &why);
        self.state = LogUplinkState::Waiting { until: now + self.back_off.failed() };
        self.set_error(why);
    }

    fn disconnect(&mut self, now: Instant, link: &mut QuicLink, why: &str) {
        if let Some(conn) = self.conn() {
            link.close(now, conn, why);
        }
        self.reader = MessageReader::default();
        self.chunks.clear();
        self.backlog.rewind();
        self.stale_replies = 0;
        self.paused_until = None;
    }

    fn set_error(&mut self, why: String) {
        self.has_new_error |= self.status.last_error != why;
        self.status.last_error = why;
    }
}

const STREAM_PATH: &str = "/logs/stream/v1";
const STORED: u16 = 200;
const REFUSED: u16 = 400;
const UNEXPECTED: &str = "the broker sent an unexpected message";
const REASON_CHARS_MAX: usize = 400;
const BACK_OFF_MIN: Duration = Duration::from_millis(250);
const BACK_OFF_MAX: Duration = Duration::from_secs(8);
const GREETING_TIMEOUT: Duration = Duration::from_secs(10);
/// A busy broker holds batches back by flow control. One that answers none for this long is stuck.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
