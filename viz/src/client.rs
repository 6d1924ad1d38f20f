//! One client's connection: its transport, its protocol state and its unsent bytes.
//!
//! The event loop calls [`ClientConnection::flush`] and [`ClientConnection::read`] and handles what was
//! read, until none of the three makes progress.

use mio::net::TcpStream;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use tungstenite::Utf8Bytes;

use crate::http_connection::{AfterResponse, ConnectionPeer, FrontLimits, HttpConnection};
use crate::streamed_body::{PIECE_BYTES, StreamedBody};
use crate::tls::TlsSetup;
use crate::transport::ClientTransport;
use crate::web_socket::{BrowserSocket, WebSocketState};
use crate::write_buffer::WriteBuffer;
use strobe_wire::message::{ClientCertificate, RequestOrigin};
use strobe_wire::pki;

/// An accepted connection, which speaks HTTP and may be upgraded to a WebSocket.
/// It has no `Debug`, since its buffers hold credentials.
pub(crate) struct ClientConnection {
    /// How many connections were accepted before this one.
    pub(crate) number: u64,
    /// What the listener's TLS was when the connection was accepted.
    tls: Option<Arc<TlsSetup>>,
    certificate: Option<VerifiedCertificate>,
    /// The listener asks for sign-in, and the last request, if any, had no valid credentials.
    pub(crate) is_stranger: bool,
    /// Its last request sent logs or samples.
    pub(crate) is_sender: bool,
    /// What the event loop's totals have of it.
    pub(crate) counted: HeldBytes,
    /// The broker is being asked about its credentials.
    pub(crate) is_being_checked: bool,
    /// Set for a WebSocket that depends on credentials.
    pub(crate) lease: Option<StreamLease>,
    pub(crate) transport: ClientTransport,
    pub(crate) http: HttpConnection,
    pub(crate) protocol: ClientProtocol,
    pub(crate) out: WriteBuffer,
    /// The rest of the response, which follows `out`.
    pub(crate) streamed: Option<Box<StreamedBody>>,
    /// Bytes read that the HTTP parser has not taken yet.
    pending: Vec<u8>,
    /// Texts of the WebSocket not handled yet.
    pub(crate) texts: Vec<Utf8Bytes>,
    /// When a worker's answer is overdue.
    pub(crate) response_due_ms: Option<u64>,
    /// When a write last made progress, or there was last nothing to write.
    last_write_ms: u64,
    /// When bytes last arrived from the client.
    pub(crate) last_read_ms: u64,
    pub(crate) pinged_ms: u64,
    close_state: CloseState,
    /// The client has closed its half.
    ended: bool,
}

/// The memory of one connection, or of all.
#[derive(Clone, Copy, Default)]
pub(crate) struct HeldBytes {
    /// Unsent responses, and bodies being read.
    pub(crate) buffered: usize,
    /// Heads, and what was read beyond them.
    pub(crate) unparsed: usize,
}

/// What the broker last granted to a stream.
#[derive(Default)]
pub(crate) struct StreamLease {
    /// The text of the label scope; empty for everything.
    pub(crate) only: String,
    pub(crate) asked_ms: u64,
    /// When the first question was asked that the broker has not answered with yes.
    pub(crate) unconfirmed_since_ms: Option<u64>,
}

struct VerifiedCertificate {
    /// `None` if it is not a person's.
    person: Option<ClientCertificate>,
    expires_s: u64,
}

/// The protocol that a connection speaks now.
#[derive(Debug)]
pub(crate) enum ClientProtocol {
    /// Requests and answers.
    Http,
    /// The live stream.
    WebSocket(Box<BrowserSocket>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CloseState {
    Open,
    /// Sending what is buffered, after which our half is closed.
    Finishing {
        until_ms: u64,
    },
    /// Waiting briefly for the client to close its half. Closing at once would make the kernel reset the
    /// connection, and the client would lose the response.
    Linger {
        until_ms: u64,
    },
    Over,
}

impl ClientConnection {
    pub(crate) fn new(
        stream: TcpStream,
        tls: Option<Arc<TlsSetup>>,
        peer: ConnectionPeer,
        number: u64,
        now_ms: u64,
        limits: &FrontLimits,
    ) -> Self {
        Self {
            number,
            transport: ClientTransport::new(
                stream,
                tls.as_ref().map(|tls| Arc::clone(&tls.config)),
            ),
            tls,
            certificate: None,
            is_stranger: peer.asks_sign_in(),
            is_being_checked: false,
            is_sender: false,
            counted: HeldBytes::default(),
            lease: None,
            http: HttpConnection::with_peer(now_ms, limits, peer),
            protocol: ClientProtocol::Http,
            out: WriteBuffer::default(),
            streamed: None,
            pending: Vec::new(),
            texts: Vec::new(),
            response_due_ms: None,
            last_write_ms: now_ms,
            last_read_ms: now_ms,
            pinged_ms: 0,
            close_state: CloseState::Open,
            ended: false,
        }
    }

    /// Who made the current request or, on a WebSocket, the handshake.
    pub(crate) fn origin(&self) -> RequestOrigin {
        self.http.origin().clone()
    }

    /// The address by which the client's share of connections and workers is counted.
    pub(crate) fn source(&self) -> IpAddr {
        match self.http.client() {
            // One machine commonly has a whole /64 to choose from.
            IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
            address @ IpAddr::V4(_) => address,
        }
    }

    /// Puts the client's certificate into its origin, if it has a person's that is valid at `wall_ms`.
    pub(crate) fn read_certificate(&mut self, wall_ms: i64) {
        let (Some(der), Some(tls)) = (self.transport.peer_certificate(), &self.tls) else { return };
        let verified = self.certificate.get_or_insert_with(|| VerifiedCertificate {
            person: ClientCertificate::parse(der)
                .filter(|person| person.stamp.is_some() || !tls.needs_stamp),
            expires_s: pki::expires_s(der).unwrap_or(0),
        });

        // TLS checks the date once, and for a resumed session not at all.
        let is_valid = u64::try_from(wall_ms / 1000).is_ok_and(|now_s| now_s <= verified.expires_s);
        self.http.set_certificate(verified.person.as_ref().filter(|_| is_valid));
    }

    /// Whether the client's certificate was verified against other authorities than those of `current`.
    pub(crate) fn has_stale_certificate(&self, current: &TlsSetup) -> bool {
        self.transport.peer_certificate().is_some()
            && self
                .tls
                .as_ref()
                .is_some_and(|own| own.client_roots_hash != current.client_roots_hash)
    }

    pub(crate) fn is_web_socket(&self) -> bool {
        matches!(self.protocol, ClientProtocol::WebSocket(_))
    }

    pub(crate) fn held_bytes(&self) -> HeldBytes {
        let streamed = self.streamed.as_deref().map_or(0, StreamedBody::ordinary_bytes);
        HeldBytes {
            buffered: self.unsent() + streamed + self.http.claimed(),
            unparsed: self.pending.len() + self.http.unparsed_bytes(),
        }
    }

    pub(crate) fn unsent(&self) -> usize {
        self.out.unsent()
    }

    /// Queues the next piece of a streamed body, if the last has mostly gone. Returns whether it did.
    pub(crate) fn stream_piece(&mut self, now_ms: u64, limits: &FrontLimits) -> bool {
        let Some(body) = self.streamed.as_mut().filter(|_| self.out.unsent() < PIECE_BYTES) else {
            return false;
        };
        if body.write_piece(&mut self.out) {
            self.streamed = None;
            self.end_response(now_ms, limits);
        }
        true
    }

    /// Goes on to the next request, if there may be one. Call it when all of a response is queued.
    pub(crate) fn end_response(&mut self, now_ms: u64, limits: &FrontLimits) {
        if self.http.answered(now_ms, limits) == AfterResponse::Close {
            self.finish(now_ms);
        }
    }

    /// Stops taking requests, and closes the connection once the buffered bytes are sent.
    pub(crate) fn finish(&mut self, now_ms: u64) {
        if self.close_state == CloseState::Open {
            self.close_state = CloseState::Finishing { until_ms: now_ms + LINGER_MS };
        }
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.close_state == CloseState::Over
    }

    /// Whether the client has closed its half. Like other servers, we then cancel the work done for it.
    pub(crate) fn has_ended(&self) -> bool {
        self.ended
    }

    /// Whether the client has stopped reading, or has not closed in time after we did.
    pub(crate) fn is_stalled(&self, now_ms: u64) -> bool {
        let stuck = 0 < self.unsent() && self.last_write_ms + STALL_MS <= now_ms;
        stuck || matches!(self.close_state, CloseState::Linger { until_ms } if until_ms <= now_ms)
    }

    /// Writes as much as the socket takes. Returns whether anything was written.
    pub(crate) fn flush(&mut self, now_ms: u64) -> io::Result<bool> {
        let moved = self.out.flush(|bytes| self.transport.write(bytes))?;

        // The stall timer runs only while bytes wait and none is taken.
        if moved || self.unsent() == 0 {
            self.last_write_ms = now_ms;
        }

        // TLS may still hold records when our buffer is empty. They must be out before our half is closed.
        if self.unsent() == 0 {
            if let CloseState::Finishing { until_ms } = self.close_state
                && self.transport.is_flushed()?
            {
                self.transport.shutdown();
                let until_ms = until_ms.max(now_ms + LINGER_MS);
                self.close_state =
                    if self.ended { CloseState::Over } else { CloseState::Linger { until_ms } };
            } else {
                self.transport.is_flushed()?;
            }
        }
        Ok(moved)
    }

    /// Reads at most one buffer and passes it to the protocol. Returns whether there was any progress.
    pub(crate) fn read(
        &mut self,
        now_ms: u64,
        limits: &FrontLimits,
        buffer: &mut [u8],
    ) -> io::Result<bool> {
        let mut progressed = false;

        // What the parser had no room for last time goes before any new bytes.
        if !self.pending.is_empty() && !self.is_web_socket() {
            let taken = self.http.push(&self.pending, limits);
            self.pending.drain(..taken);
            self.pending.shrink_to_fit();
            progressed |= 0 < taken;
        }

        while self.wants_read(limits) {
            // A body stays in the kernel until its head is admitted, or each waiting sender would hold a buffer.
            let room =
                if self.http.is_idle() { buffer.len().min(FIRST_READ_BYTES) } else { buffer.len() };
            let length = match self.transport.read(&mut buffer[..room]) {
                Ok(0) => {
                    self.on_end_of_stream();
                    return Ok(true);
                }
                Ok(length) => length,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(progressed),
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };

            self.last_read_ms = now_ms;
            let bytes = &buffer[..length];
            if self.close_state != CloseState::Open {
                // Thrown away until the client closes, a buffer a call, so that it cannot hold the loop.
                return Ok(true);
            }

            match &mut self.protocol {
                ClientProtocol::Http => {
                    // What the parser does not take is kept, and nothing more is read until it has.
                    let taken = self.http.push(bytes, limits);
                    self.pending.extend_from_slice(&bytes[taken..]);
                }
                ClientProtocol::WebSocket(socket) => {
                    let state = socket.push(bytes, &mut self.texts);

                    // Parsing may have produced a pong or a close frame.
                    socket.take(self.out.tail());
                    if state == WebSocketState::Closing {
                        self.finish(now_ms);
                    }
                }
            }

            // One buffer a call: the caller must handle what was parsed before more is read.
            return Ok(true);
        }
        Ok(progressed)
    }

    fn wants_read(&self, limits: &FrontLimits) -> bool {
        if self.ended {
            return false;
        }
        match (&self.close_state, &self.protocol) {
            (CloseState::Over, _) => false,

            // Reading goes on while closing, to see the client's end of stream.
            (CloseState::Finishing { .. } | CloseState::Linger { .. }, _) => true,
            (CloseState::Open, ClientProtocol::Http) => {
                self.pending.is_empty() && self.http.wants_read(limits)
            }
            // A client that asks without reading the answers is not read from.
            (CloseState::Open, ClientProtocol::WebSocket(_)) => {
                self.unsent() < PAUSE_BYTES && self.texts.is_empty()
            }
        }
    }

    /// Handles the client's end of stream. A response that is under way is still delivered.
    fn on_end_of_stream(&mut self) {
        self.ended = true;
        self.http.end();

        let is_http = matches!(self.protocol, ClientProtocol::Http);
        let is_answering = self.response_due_ms.is_some() || self.streamed.is_some();
        let owes_response = is_http && (is_answering || 0 < self.unsent());

        // If a worker still has the request, the connection stays open for its response. If the response is
        // only waiting to be sent, the connection closes after it.
        self.close_state = match self.close_state {
            CloseState::Linger { .. } | CloseState::Over => CloseState::Over,
            CloseState::Open if !owes_response => CloseState::Over,
            CloseState::Open if !is_answering => {
                CloseState::Finishing { until_ms: self.last_write_ms + LINGER_MS }
            }
            other => other,
        };
    }
}

const STALL_MS: u64 = 30_000;
const LINGER_MS: u64 = 2_000;
const FIRST_READ_BYTES: usize = 4 << 10;
/// Unsent bytes over which a WebSocket's client is not read from.
const PAUSE_BYTES: usize = 1 << 20;
