//! `/metrics` for Prometheus: a small HTTP/1.1 server on one mio loop.
//!
//! Each scrape is a fresh sample of its own sampler, as node_exporter's is. Bounds: `PEERS_MAX`
//! connections (a further one is closed at once), `HEAD_BYTES_MAX` of request head, and
//! `PEER_NS` for a whole request and answer; a connection serves one request and is closed.

use crate::clock::{boottime_ns, monotonic_ns, wall_ns};
use crate::exposition::{CONTENT_TYPE, NameEscaping, gather};
use crate::family_notes::HAS_QUOTED_NAMES;
#[cfg(feature = "inputs")]
use crate::inputs::InputsConfig;
#[cfg(feature = "inputs")]
use crate::inputs::latest::LatestSeries;
#[cfg(feature = "inputs")]
use crate::run::{AgentError, StopHandle, read_inputs};
use crate::sampler::{Sampler, TickTime};
use mio::net::{TcpListener, TcpStream};
use mio::{Events, Interest, Poll, Token};
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::time::Duration;

/// A bound listener and its connections.
#[derive(Debug)]
pub struct Exporter {
    poll: Poll,
    listener: TcpListener,
    peers: Vec<Option<ExporterConnection>>,
    sampler: Sampler,
    /// The inputs' series, which are served here when there is no broker.
    #[cfg(feature = "inputs")]
    inputs: Option<LatestSeries>,
}

/// One connection, with the request received so far and the response still to be sent.
#[derive(Debug)]
struct ExporterConnection {
    stream: TcpStream,
    since_ns: u64,
    head: Vec<u8>,
    answer: Vec<u8>,
    sent: usize,
}

/// What a request asks for, judged by the head received so far.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ExporterRequest {
    Partial,
    Metrics,
    Index,
    Healthy,
    NotFound,
    Method,
    Malformed,
    TooLarge,
}

impl Exporter {
    /// Listens on `address`.
    ///
    /// # Errors
    /// The address cannot be bound. The error names it.
    pub fn bind(address: SocketAddr, sampler: Sampler) -> io::Result<Self> {
        let named = |error: io::Error| {
            io::Error::new(error.kind(), format!("cannot listen on {address}: {error}"))
        };
        let poll = Poll::new()?;
        let mut listener = TcpListener::bind(address).map_err(named)?;
        poll.registry().register(&mut listener, LISTENER, Interest::READABLE)?;

        Ok(Self {
            poll,
            listener,
            peers: (0..PEERS_MAX).map(|_| None).collect(),
            sampler,
            #[cfg(feature = "inputs")]
            inputs: None,
        })
    }

    /// Starts the inputs and serves their series too, until a signal stops both.
    ///
    /// # Errors
    /// Polling fails, or the inputs cannot be started.
    #[cfg(feature = "inputs")]
    pub fn run_with_inputs(
        mut self,
        inputs: &InputsConfig,
        stop: &StopHandle,
    ) -> Result<(), AgentError> {
        let reading = read_inputs(inputs, stop)?;
        self.inputs = Some(LatestSeries::new(reading.outbox()));
        let io = |what| move |source| AgentError::Io { what, source };
        stop.watch(self.poll.registry(), STOP).map_err(io("watch for signals"))?;

        let ended = self.run().map_err(io("serve /metrics"));

        // Wait for the inputs even after an error, so that none of their commands outlives the agent.
        stop.stop();
        reading.wait();
        ended
    }

    /// Returns the address it listens on.
    ///
    /// # Errors
    /// The kernel does not report the address.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Serves until polling fails or a watched signal arrives.
    ///
    /// # Errors
    /// Polling fails.
    pub fn run(mut self) -> io::Result<()> {
        let mut events = Events::with_capacity(PEERS_MAX + 1);
        loop {
            // With no connection to time out and no outbox to empty, there is no reason to wake up.
            let busy = self.peers.iter().any(Option::is_some) || self.poll_inputs();
            match self.poll.poll(&mut events, busy.then_some(SWEEP)) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                other => other?,
            }

            self.close_expired(monotonic_ns());
            for event in &events {
                match event.token() {
                    STOP => return Ok(()),
                    LISTENER => self.accept(),
                    Token(index) => self.serve(index),
                }
            }
        }
    }

    /// Empties the inputs' outbox. Returns whether any inputs are running.
    fn poll_inputs(&mut self) -> bool {
        #[cfg(feature = "inputs")]
        if let Some(inputs) = &mut self.inputs {
            inputs.update(boottime_ns());
            return true;
        }
        false
    }

    fn metrics(&mut self, escaping: NameEscaping) -> String {
        let now = TickTime { wall_ns: wall_ns(), boottime_ns: boottime_ns() };
        #[cfg_attr(not(feature = "inputs"), expect(unused_mut, reason = "nothing is added"))]
        let mut exposition = gather(&mut self.sampler, now, READ_WAIT);
        #[cfg(feature = "inputs")]
        if let Some(inputs) = &mut self.inputs {
            inputs.update(now.boottime_ns);
            inputs.expose(&mut exposition);
        }
        exposition.text_with(escaping)
    }

    fn close_expired(&mut self, now_ns: u64) {
        for peer in &mut self.peers {
            if peer
                .as_ref()
                .is_some_and(|peer| CONNECTION_TIMEOUT_NS < now_ns.saturating_sub(peer.since_ns))
            {
                *peer = None;
            }
        }
    }

    fn accept(&mut self) {
        // Any error ends the loop: `WouldBlock` means done, and a lack of descriptors must not make it
        // spin.
        while let Ok((mut stream, _)) = self.listener.accept() {
            // Without a free slot the stream is dropped, which closes it.
            let Some(index) = self.peers.iter().position(Option::is_none) else { continue };

            let interest = Interest::READABLE | Interest::WRITABLE;
            if self.poll.registry().register(&mut stream, Token(index), interest).is_err() {
                continue;
            }
            if let Some(peer) = self.peers.get_mut(index) {
                *peer = Some(ExporterConnection::new(stream, monotonic_ns()));
            }
            self.serve(index);
        }
    }

    fn serve(&mut self, index: usize) {
        let Some(Some(peer)) = self.peers.get_mut(index) else { return };
        let done = match peer.step() {
            Ok(ExporterRequest::Partial) => false,
            Ok(request) => {
                let escaping = name_escaping(&peer.head);

                // Sampling borrows all of `self`, so the connection is looked up again afterwards.
                let metrics = (request == ExporterRequest::Metrics).then(|| self.metrics(escaping));
                let Some(Some(peer)) = self.peers.get_mut(index) else { return };
                peer.answer = answer(request, metrics);
                peer.flush().unwrap_or(true)
            }
            Err(error) => error.kind() != io::ErrorKind::WouldBlock,
        };
        if done && let Some(peer) = self.peers.get_mut(index) {
            *peer = None;
        }
    }
}

impl ExporterConnection {
    fn new(stream: TcpStream, since_ns: u64) -> Self {
        Self { stream, since_ns, head: Vec::new(), answer: Vec::new(), sent: 0 }
    }

    /// Continues reading or writing. Any error but `WouldBlock` means that the connection is to be closed.
    fn step(&mut self) -> io::Result<ExporterRequest> {
        if !self.answer.is_empty() {
            // A connection serves one request, so a complete response ends it.
            return match self.flush()? {
                true => Err(io::ErrorKind::ConnectionAborted.into()),
                false => Ok(ExporterRequest::Partial),
            };
        }

        // Events are edge-triggered, so read until the head is complete or the socket is empty.
        let mut chunk = [0; 2048];
        loop {
            let length = self.stream.read(&mut chunk)?;
            if length == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            self.head.extend_from_slice(chunk.get(..length).unwrap_or(&[]));
            let request = parse(&self.head);
            if request != ExporterRequest::Partial {
                return Ok(request);
            }
        }
    }

    /// Sends as much as the socket takes. Returns whether the response is complete.
    fn flush(&mut self) -> io::Result<bool> {
        while let Some(rest) = self.answer.get(self.sent..).filter(|rest| !rest.is_empty()) {
            #[expect(
                clippy::disallowed_methods,
                reason = "the socket is non-blocking: short writes are the rule, and `sent` counts them"
            )]
            match self.stream.write(rest) {
                Ok(length) => self.sent += length,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }
}

fn parse(head: &[u8]) -> ExporterRequest {
    if HEAD_BYTES_MAX < head.len() {
        return ExporterRequest::TooLarge;
    }

    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut request = httparse::Request::new(&mut headers);
    match request.parse(head) {
        Ok(httparse::Status::Complete(_)) => {}
        Ok(httparse::Status::Partial) => return ExporterRequest::Partial,
        Err(httparse::Error::TooManyHeaders) => return ExporterRequest::TooLarge,
        Err(_) => return ExporterRequest::Malformed,
    }

    let path = request.path.and_then(|target| target.split('?').next()).unwrap_or_default();
    match (request.method, path) {
        _ if !path.starts_with('/') => ExporterRequest::Malformed,
        (Some("GET"), "/metrics") => ExporterRequest::Metrics,
        (Some("GET"), "/") => ExporterRequest::Index,
        (Some("GET"), "/-/healthy") => ExporterRequest::Healthy,
        (Some("GET"), _) => ExporterRequest::NotFound,
        _ => ExporterRequest::Method,
    }
}

/// Returns how the client reads names. Prometheus 3 offers quotes in its `Accept` header.
fn name_escaping(head: &[u8]) -> NameEscaping {
    match HAS_QUOTED_NAMES && memchr::memmem::find(head, b"escaping=allow-utf-8").is_some() {
        true => NameEscaping::Quotes,
        false => NameEscaping::Underscores,
    }
}

fn answer(request: ExporterRequest, metrics: Option<String>) -> Vec<u8> {
    let plain = "text/plain; charset=utf-8";
    let (status, kind, body) = match request {
        ExporterRequest::Metrics => ("200 OK", CONTENT_TYPE, metrics.unwrap_or_default()),
        ExporterRequest::Index => {
            let page = "<!doctype html><title>Strobe agent</title><a href=\"/metrics\">Metrics</a>";
            ("200 OK", "text/html; charset=utf-8", page.to_owned())
        }
        ExporterRequest::Healthy => ("200 OK", plain, "healthy\n".to_owned()),
        ExporterRequest::NotFound => {
            ("404 Not Found", plain, "not found; try /metrics\n".to_owned())
        }
        ExporterRequest::Method => {
            ("405 Method Not Allowed", plain, "only GET is supported\n".to_owned())
        }
        ExporterRequest::TooLarge => (
            "431 Request Header Fields Too Large",
            plain,
            "the request headers exceed 8 KiB\n".to_owned(),
        ),
        ExporterRequest::Malformed | ExporterRequest::Partial => {
            ("400 Bad Request", plain, "not an HTTP/1 request\n".to_owned())
        }
    };

    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {}\r\nConnection: close\r\n\
         X-Content-Type-Options: nosniff\r\n\r\n",
        body.len()
    );
    [head.into_bytes(), body.into_bytes()].concat()
}

const LISTENER: Token = Token(usize::MAX - 1);
const STOP: Token = Token(usize::MAX - 2);
const PEERS_MAX: usize = 32;
const HEAD_BYTES_MAX: usize = 8 << 10;
const HEADERS_MAX: usize = 128;
const CONNECTION_TIMEOUT_NS: u64 = 5_000_000_000;
const SWEEP: Duration = Duration::from_secs(1);
/// How long a scrape waits for the collectors that may hang, and then again for file systems.
const READ_WAIT: Duration = Duration::from_secs(4);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests() {
        let long = vec![b'x'; HEAD_BYTES_MAX + 1];
        for (head, wanted) in [
            (&b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"[..], ExporterRequest::Metrics),
            (b"GET /metrics?a=b HTTP/1.0\r\n\r\n", ExporterRequest::Metrics),
            (b"GET /metrics HTTP/1.1\r\nHost: x\r\n", ExporterRequest::Partial),
            (b"POST /metrics HTTP/1.1\r\n\r\n", ExporterRequest::Method),
            (b"GET /x HTTP/1.1\r\n\r\n", ExporterRequest::NotFound),
            (b"\x16\x03\x01\x00\r\n\r\n", ExporterRequest::Malformed),
            (b"GET http://x/ HTTP/1.1\r\n\r\n", ExporterRequest::Malformed),
            (&long, ExporterRequest::TooLarge),
        ] {
            assert_eq!(parse(head), wanted, "{}", head.escape_ascii());
        }
    }
}
