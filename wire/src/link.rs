//! The QUIC link between the parts: many connections over one UDP port, as a state machine.
//!
//! ```text
//!   socket --> receive --> [ QuicLink: quinn-proto endpoint, its connections, their timers ]
//!   socket <-- transmit <--        |  poll() -> LinkEvent    ^  open, send, recv, close
//!                                  v                         |
//!                              the loop that owns it (broker, viz, agent: run.rs)
//! ```
//!
//! [`QuicLink`] does no I/O and reads no clock; [`LinkSocket`] moves its datagrams. Each turn of the
//! owner's loop calls, in this order:
//!
//! 1. [`LinkSocket::receive`],
//! 2. [`QuicLink::on_timeout`],
//! 3. [`QuicLink::poll`] until it returns `None`, acting on each event,
//! 4. [`LinkSocket::transmit`], and then waits until [`QuicLink::timeout`].
//!
//! **Who may connect.** TLS 1.3 only. A server's certificate must be signed by the fleet's CA and name a
//! broker. When enrolling, the CA must be the one whose SHA-256 is in the token. A client without a
//! certificate may only enrol. A client with one must have the role that matches its ALPN; otherwise the
//! connection is closed with the reason, and there is no [`LinkEvent::Connected`].
//!
//! A certificate is checked in every handshake, including resumed ones. The owner decides what an expired
//! one may still do ([`AcceptConfig::grace_s`]) and when to replace its own ([`QuicLink::set_identity`]).
//! Resumption is on. 0-RTT is off, because rows could be replayed.
//!
//! **Bounds.** Connections per endpoint, streams per connection, and the windows of both are bounded. At a
//! bound, a connection is refused, `open` returns `None`, or `send` takes 0 bytes. Flow control stops a
//! peer while `recv` is not called. Refused connections are counted ([`LinkCounters`]). Above
//! `HANDSHAKES_BEFORE_RETRY` concurrent handshakes, clients must prove their address first. Only a few
//! handshakes begin in each turn, and the others wait in a queue.

mod accept;
mod admit;
mod algorithms;
mod alpn;
mod config;
mod connection;
mod connection_ids;
mod endpoint;
mod event;
mod lending;
mod refusal;
#[cfg(feature = "lean-sessions")]
mod server_session;
mod slot;
mod socket;
mod stream;
mod tls;
mod transport;
mod verify;

pub use alpn::Alpn;
pub use config::{AcceptConfig, DialMode, LinkConfig, LinkSide};
pub use endpoint::QuicLink;
pub use event::{
    CloseReason, DistrustReason, IncomingDatagram, LinkCounters, LinkError, LinkEvent,
    OutgoingDatagrams, ReceiveProgress, StreamError, TrafficCounts,
};
pub use lending::LentConnection;
pub use quinn_proto::StreamId;
pub use slot::ConnId;
pub use socket::{LinkSocket, OffloadMode, ReceiveTime, SocketConfig, SocketProgress};
pub use stream::RECV_BYTES;
pub use transport::IDLE_TIMEOUT;

#[cfg(test)]
mod tests;
