//! Serves remote-write over HTTP/1.1 on a loopback address.
//!
//! A web page can make a browser send requests here, but with this content type only after a CORS
//! preflight, which is never granted. So the header is required here, unlike at a broker, which knows its
//! callers.

use super::pending::{PendingWrite, WriteProgress};
use super::rows::{RemoteWriteInput, WriteError};
use crate::delivery::DeliveryProgress;
use crate::inputs::InputsConfig;
use crate::inputs::bind::BIND_RETRY_NS;
use crate::inputs::context::{InputContext, InputCounts, REMOTE_WRITE, token};
use crate::inputs::http::{HttpError, HttpMessage, HttpSender};
use crate::inputs::outbox::RowOutbox;
use crate::inputs::series_budget::SeriesBudget;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use mio::Interest;
use mio::net::{TcpListener, TcpStream};
use std::io::{ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::sync::Arc;
use strobe_formats::remote_write::check_media_type;

/// The listener and its clients.
pub(crate) struct RemoteWriteServer {
    address: Option<SocketAddr>,
    listener: Option<TcpListener>,
    can_accept: bool,
    has_logged_failure: bool,
    retry_ns: u64,
    clients: Vec<Option<RemoteWriteClient>>,
    input: RemoteWriteInput,
    delivery: Arc<DeliveryProgress>,
    refused: u64,
}

struct RemoteWriteClient {
    stream: TcpStream,
    message: HttpMessage,
    answer: Vec<u8>,
    /// While this is set, `answer` is held back.
    pending: Option<PendingWrite>,
    sent: usize,
    /// When bytes last arrived.
    since_ns: u64,
    ready: bool,
}

/// The status line and the text of a response.
struct WriteResponse {
    status: &'static str,
    body: String,
}

impl WriteResponse {
    fn new(status: &'static str, body: String) -> Self {
        Self { status, body }
    }
}

impl RemoteWriteServer {
    pub(crate) fn new(
        inputs: &InputsConfig,
        budget: &SeriesBudget,
        schemas: &Arc<SchemaTableState>,
        delivery: &Arc<DeliveryProgress>,
    ) -> Self {
        Self {
            address: inputs.remote_write,
            listener: None,
            can_accept: false,
            has_logged_failure: false,
            retry_ns: 0,
            clients: (0..CLIENTS_MAX).map(|_| None).collect(),
            input: RemoteWriteInput::new(budget.clone(), Arc::clone(schemas)),
            delivery: Arc::clone(delivery),
            refused: 0,
        }
    }

    pub(crate) fn mark_ready(&mut self, index: usize) {
        match self.clients.get_mut(index) {
            Some(Some(client)) => client.ready = true,
            Some(None) => {}
            // The listener's index is the one after the last client's.
            None => self.can_accept = true,
        }
    }

    pub(crate) fn turn(&mut self, context: &mut InputContext<'_>) -> Option<u64> {
        let address = self.address?;
        let now_ns = context.now.boottime_ns;
        if self.listener.is_none() && self.retry_ns <= now_ns {
            self.open(address, context);
        }
        self.accept(context);
        self.input.expire(now_ns);

        let mut next_ns = if self.listener.is_none() { self.retry_ns } else { u64::MAX };
        for place in &mut self.clients {
            let Some(client) = place else { continue };

            // There are few slots, so an idle connection must not keep one for ever.
            let late_ns = client.since_ns + IDLE_TIMEOUT_NS;
            let stays = !client.ready || client.step(context, &mut self.input, &self.delivery);
            if !stays || late_ns <= now_ns {
                *place = None;
            } else if client.pending.is_some() {
                next_ns = next_ns.min(now_ns + PENDING_POLL_NS);
            } else {
                next_ns =
                    next_ns.min(if client.ready { 0 } else { client.since_ns + IDLE_TIMEOUT_NS });
            }
        }
        Some(next_ns)
    }

    pub(crate) fn counts(&self) -> Option<InputCounts> {
        let counts = self.input.counts;
        self.address.map(|_| InputCounts {
            input: "remote_write".to_owned(),
            accepted: Some(counts.accepted),
            refused: vec![
                ("malformed", counts.malformed),
                ("series", counts.refused),
                ("queue", counts.dropped),
                ("connections", self.refused),
            ],
        })
    }

    fn open(&mut self, address: SocketAddr, context: &InputContext<'_>) {
        let opened = TcpListener::bind(address).and_then(|mut listener| {
            let place = token(REMOTE_WRITE, CLIENTS_MAX);
            context.registry.register(&mut listener, place, Interest::READABLE)?;
            Ok(listener)
        });

        match opened {
            Ok(listener) => (self.listener, self.can_accept) = (Some(listener), true),
            Err(why) => {
                // Binding is retried for as long as it takes, but only the first failure is logged.
                self.retry_ns = context.now.boottime_ns + BIND_RETRY_NS;
                if !std::mem::replace(&mut self.has_logged_failure, true) {
                    log::error!("cannot listen for remote-write on {address}: {why}");
                }
            }
        }
    }

    fn accept(&mut self, context: &InputContext<'_>) {
        if !std::mem::take(&mut self.can_accept) {
            return;
        }

        // Any error ends the loop: `WouldBlock` means done, and a lack of descriptors must not make it
        // spin.
        while let Some(Ok((mut stream, _))) = self.listener.as_ref().map(TcpListener::accept) {
            let Some(index) = self.clients.iter().position(Option::is_none) else {
                // Dropping the stream closes it, so the sender does not wait in the backlog.
                self.refused += 1;
                continue;
            };

            let interest = Interest::READABLE | Interest::WRITABLE;
            if context.registry.register(&mut stream, token(REMOTE_WRITE, index), interest).is_ok()
                && let Some(place) = self.clients.get_mut(index)
            {
                *place = Some(RemoteWriteClient {
                    stream,
                    message: HttpMessage::new(BODY_BYTES_MAX),
                    answer: Vec::new(),
                    pending: None,
                    sent: 0,
                    since_ns: context.now.boottime_ns,
                    ready: true,
                });
            }
        }
    }
}

impl RemoteWriteClient {
    /// Reads requests and answers them, up to a bound. Returns whether the connection stays open.
    fn step(
        &mut self,
        context: &mut InputContext<'_>,
        input: &mut RemoteWriteInput,
        delivery: &DeliveryProgress,
    ) -> bool {
        for _ in 0..READS_MAX {
            if let Some(pending) = &mut self.pending {
                match pending.poll(delivery, context.now.boottime_ns) {
                    WriteProgress::Waiting => return true,
                    WriteProgress::Safe => {}
                    WriteProgress::Failed => {
                        self.queue_response(UNAVAILABLE, NOT_SAFE, "keep-alive");
                    }
                }
                self.pending = None;
            }
            if !self.flush() {
                return false;
            }

            // The next request is not read until the last response is out, so responses cannot pile up.
            if !self.answer.is_empty() {
                // The socket is also polled for writability, and that event sets `ready` again.
                self.ready = false;
                return true;
            }

            match self.stream.read(context.buffer) {
                Ok(0) => return false,
                Ok(length) => {
                    self.since_ns = context.now.boottime_ns;
                    let bytes = context.buffer.get(..length).unwrap_or(&[]);
                    match self.message.feed(HttpSender::Client, bytes) {
                        Ok(false) => {}
                        Ok(true) => self.answer(context, input),
                        Err(why) => self.refuse(why),
                    }
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    self.ready = false;
                    return true;
                }
                Err(_) => return false,
            }
        }
        true
    }

    fn answer(&mut self, context: &InputContext<'_>, input: &mut RemoteWriteInput) {
        let message = std::mem::replace(&mut self.message, HttpMessage::new(BODY_BYTES_MAX));
        let (method, path) = (message.method.as_str(), message.target.as_str());

        let response = match (method, path.split('?').next()) {
            ("POST", Some("/api/v1/write")) => {
                let (content_type, encoding) = (&message.content_type, &message.content_encoding);
                match check_media_type(content_type, encoding) {
                    Ok(()) if !content_type.is_empty() => {
                        let receipt = Arc::default();
                        let outbox = context.outbox.with_receipt(&receipt);
                        self.pending = Some(PendingWrite::new(receipt, context.now.boottime_ns));
                        ingest(context.now, message.body(), &outbox, input)
                    }
                    // A browser could send this one without a preflight.
                    Ok(()) => WriteResponse::new(
                        "415 Unsupported Media Type",
                        "Content-Type is missing\n".to_owned(),
                    ),
                    Err(why) => {
                        WriteResponse::new("415 Unsupported Media Type", format!("{why}\n"))
                    }
                }
            }
            (_, Some("/api/v1/write")) => {
                WriteResponse::new("405 Method Not Allowed", "only POST is supported\n".to_owned())
            }
            _ => WriteResponse::new("404 Not Found", "not found; try /api/v1/write\n".to_owned()),
        };
        self.queue_response(response.status, &response.body, "keep-alive");
    }

    fn refuse(&mut self, why: HttpError) {
        let status = match why {
            HttpError::BodyTooLarge => "413 Content Too Large",
            HttpError::LengthRequired => "411 Length Required",
            _ => "400 Bad Request",
        };
        self.queue_response(status, &format!("{why}\n"), "close");
        // After a malformed message the start of the next is unknown, so the connection is closed.
        self.message = HttpMessage::new(0);
    }

    fn queue_response(&mut self, status: &str, body: &str, connection: &str) {
        let length = body.len();
        let head = format!("HTTP/1.1 {status}\r\nConnection: {connection}\r\n");
        // 204 has no body and no length.
        let length =
            if body.is_empty() { String::new() } else { format!("Content-Length: {length}\r\n") };
        self.answer = format!("{head}{length}\r\n{body}").into_bytes();
        self.sent = 0;
    }

    /// Sends as much of the response as the socket takes. Returns whether the connection stays open.
    fn flush(&mut self) -> bool {
        while let Some(rest) = self.answer.get(self.sent..).filter(|rest| !rest.is_empty()) {
            #[expect(clippy::disallowed_methods, reason = "non-blocking: `sent` counts what went")]
            match self.stream.write(rest) {
                Ok(length) => self.sent += length,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return true,
                Err(_) => return false,
            }
        }

        let closes = self.answer.windows(17).any(|part| part == b"Connection: close");
        self.answer.clear();
        !closes
    }
}

/// Ingests a body and chooses the response. A sender retries after a 5xx status and after no other.
fn ingest(
    now: TickTime,
    body: &[u8],
    outbox: &RowOutbox,
    input: &mut RemoteWriteInput,
) -> WriteResponse {
    match input.ingest_body(now, body, outbox) {
        Ok(tally) if tally.is_whole() => WriteResponse::new("204 No Content", String::new()),
        // The accepted samples are stored. A retry would only have the others refused again.
        Ok(tally) => WriteResponse::new("400 Bad Request", format!("remote-write: {tally}\n")),
        Err(why @ WriteError::Busy) => {
            WriteResponse::new(UNAVAILABLE, format!("remote-write: {why}\n"))
        }
        Err(why @ WriteError::Body(_)) => {
            input.counts.malformed += 1;
            WriteResponse::new("400 Bad Request", format!("remote-write: {why}\n"))
        }
    }
}

const UNAVAILABLE: &str = "503 Service Unavailable";
const NOT_SAFE: &str =
    "remote-write: neither a broker nor the agent's spool has taken the samples; retry later\n";
/// A broker commits every 50 ms.
const PENDING_POLL_NS: u64 = 10_000_000;
/// A sender uses one connection per shard, and Prometheus has up to 50 of those.
const CLIENTS_MAX: usize = 64;
const BODY_BYTES_MAX: usize = 4 << 20;
const READS_MAX: usize = 16;
/// A connection that is idle for this long is closed.
const IDLE_TIMEOUT_NS: u64 = 90_000_000_000;
