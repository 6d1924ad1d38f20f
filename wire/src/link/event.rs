//! The inputs and outputs of a link: events, errors, counters and datagrams.

use super::alpn::Alpn;
use super::slot::ConnId;
use super::transport::IDLE_TIMEOUT;
use crate::pki::{CertificateSubject, PkiError};
use bytes::BytesMut;
use quinn_proto::{ConnectionError, StreamId, TransportErrorCode, VarInt};
use std::net::{IpAddr, SocketAddr};

/// Something that happened on a link, as returned by [`super::QuicLink::poll`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LinkEvent {
    /// A handshake is complete and the peer has been admitted.
    Connected {
        /// The connection.
        conn: ConnId,
        /// The peer's address.
        remote: SocketAddr,
        /// The negotiated protocol.
        alpn: Alpn,
        /// The subject of the peer's certificate; `None` only for an enrolling client.
        subject: Option<CertificateSubject>,
        /// The last second in which the peer's certificate is valid; `None` for an enrolling client.
        expires_s: Option<u64>,
    },
    /// The peer opened a bidirectional stream. `Readable` follows if there is something to read.
    Opened {
        /// The connection.
        conn: ConnId,
        /// The stream.
        stream: StreamId,
    },
    /// There is something to read, or the stream has ended.
    Readable {
        /// The connection.
        conn: ConnId,
        /// The stream.
        stream: StreamId,
    },
    /// A blocked `send` can continue, or the peer has stopped the stream, which `send` then reports.
    Writable {
        /// The connection.
        conn: ConnId,
        /// The stream.
        stream: StreamId,
    },
    /// The peer allows more streams, so an `open` that returned `None` can be retried.
    Room {
        /// The connection.
        conn: ConnId,
    },
    /// The peer or the network ended the connection. Not raised by [`super::QuicLink::close`].
    /// A client sees it also for a connection that was never `Connected`.
    Closed {
        /// The connection, which is unknown from now on.
        conn: ConnId,
        /// The reason.
        why: CloseReason,
    },
}

/// Why a connection is over.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum CloseReason {
    /// Nothing was heard for [`IDLE_TIMEOUT`].
    #[error("no reply for {} s (UDP); check the address and firewall", IDLE_TIMEOUT.as_secs())]
    Silence,
    /// The peer's application closed it, with this reason.
    #[error("closed by the peer: {0}")]
    Peer(String),
    /// The peer has forgotten it (it restarted).
    #[error("the peer restarted")]
    Reset,
    /// The peer's machine is there, but nothing listens at its port any more.
    #[error("nothing is listening on that port")]
    PortClosed,
    /// The broker speaks no version of the protocol that this side does.
    #[error("the broker is too old for this program: upgrade it to 0.1.3 or newer")]
    BrokerTooOld,
    /// A certificate was rejected.
    #[error(transparent)]
    Distrust(#[from] DistrustReason),
    /// The handshake or the protocol failed, on this side or the peer's.
    #[error("{0}")]
    Failed(String),
}

/// Which certificate was rejected and why. The messages say what to do about it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DistrustReason {
    /// The broker rejects this side's certificate: it has expired, and so has the grace period.
    #[error(
        "the broker rejected this certificate because it has expired: enrol again with a token from \
         `strobe token create` (--token), or correct the clocks"
    )]
    Expired,
    /// The broker rejects this side's certificate: another authority signed it, or it was altered.
    #[error(
        "the broker rejected this certificate because its CA did not sign it: check that the broker \
         belongs to this fleet, or enrol again with a token from `strobe token create` (--token)"
    )]
    Foreign,
    /// The broker's certificate has expired, by this machine's clock.
    #[error(
        "the broker's certificate has expired: correct this machine's clock, or correct the broker's \
         clock and restart it"
    )]
    BrokerExpired,
    /// The broker's certificate is not signed by this side's authority, or the token's.
    #[error(
        "the broker's certificate is not signed by this fleet's CA: check the address, or enrol with a \
         token from `strobe token create` on that broker (--token)"
    )]
    BrokerForeign,
    /// The other side has a certificate that is not a broker's.
    #[error("the peer is not a broker: its certificate is for a different role or purpose")]
    NotBroker,
}

/// How far [`super::QuicLink::recv`] got.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReceiveProgress {
    /// Everything available was read. Wait for `Readable`.
    Blocked,
    /// There is more: call again when there is time.
    More,
    /// The peer finished the stream: nothing will follow.
    Finished,
}

/// Why a stream cannot go on.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum StreamError {
    /// The connection is over.
    #[error("the connection is closed")]
    Gone,
    /// The stream was finished, reset or stopped, by either side.
    #[error("the stream is closed")]
    Closed,
}

/// Why a link could not be created, or a connection not started.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    /// TLS rejects the identity's key or certificates.
    #[error("invalid identity: {0}")]
    Tls(String),
    /// A certificate could not be read.
    #[error(transparent)]
    Pki(#[from] PkiError),
    /// There is no identity, which everything except enrolling needs.
    #[error("{0} needs an identity: enrol first")]
    NoIdentity(&'static str),
    /// Too many connections.
    #[error("the limit of {0} open connections is reached")]
    Full(usize),
    /// quinn-proto refused to begin.
    #[error("cannot connect to {remote}: {why}")]
    Connect {
        /// The address that was dialled.
        remote: SocketAddr,
        /// quinn-proto's message.
        why: String,
    },
}

/// Counts of refused and failed connections since the link was created.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LinkCounters {
    /// Connections refused because there were `connections_max`.
    pub refused_full: u64,
    /// Handshakes answered with a demand to prove the address first.
    pub retried: u64,
    /// Incoming handshakes that failed (foreign CA, expired, no common ALPN, garbage).
    pub handshakes_failed: u64,
    /// Connections closed because the certificate's role did not match the ALPN.
    pub refused_role: u64,
}

/// Counts of the traffic on one connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct TrafficCounts {
    /// Datagrams sent.
    pub sent: u64,
    /// Datagrams received.
    pub received: u64,
    /// Packets given up for lost and sent again.
    pub lost: u64,
}

/// A datagram that came in.
#[derive(Debug)]
pub struct IncomingDatagram {
    /// The sender's address.
    pub from: SocketAddr,
    /// To which of this machine's addresses, if known.
    pub to: Option<IpAddr>,
    /// Congestion mark: the two bits of the IP header.
    pub ecn: u8,
    /// Its bytes.
    pub bytes: BytesMut,
}

/// Datagrams to send. Their bytes are in the buffer given to [`super::QuicLink::transmit`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OutgoingDatagrams {
    /// The destination address.
    pub to: SocketAddr,
    /// From which of this machine's addresses, if it matters.
    pub from: Option<IpAddr>,
    /// Congestion mark: the two bits of the IP header.
    pub ecn: u8,
    /// Bytes in all.
    pub bytes: usize,
    /// Bytes of each datagram but the last; `None` is a single datagram.
    pub segment_bytes: Option<usize>,
}

impl CloseReason {
    pub(super) fn of(error: &ConnectionError) -> Self {
        match error {
            ConnectionError::TimedOut => Self::Silence,
            ConnectionError::Reset => Self::Reset,
            // A `TransportError` was raised on this side, a `ConnectionClosed` by the peer's transport.
            ConnectionError::TransportError(error)
                if let Some(why) = local_distrust(error.code) =>
            {
                Self::Distrust(why)
            }
            ConnectionError::ConnectionClosed(close)
                if let Some(why) = remote_distrust(close.error_code) =>
            {
                Self::Distrust(why)
            }
            ConnectionError::ConnectionClosed(close)
                if alert(close.error_code) == Some(NO_APPLICATION_PROTOCOL) =>
            {
                Self::BrokerTooOld
            }
            // Expiry that is found after the handshake, as in a resumed session, has no TLS alert.
            ConnectionError::ApplicationClosed(close)
                if close.error_code == VarInt::from_u32(CODE_EXPIRED) =>
            {
                Self::Distrust(DistrustReason::Expired)
            }
            ConnectionError::ApplicationClosed(close) => {
                // The peer chose these bytes, and they will end up in a log.
                Self::Peer(sanitize_reason(&String::from_utf8_lossy(&close.reason)))
            }
            other @ (ConnectionError::VersionMismatch
            | ConnectionError::TransportError(_)
            | ConnectionError::ConnectionClosed(_)
            | ConnectionError::LocallyClosed
            | ConnectionError::CidsExhausted) => Self::Failed(sanitize_reason(&other.to_string())),
        }
    }
}

/// Interprets the TLS alert with which this side rejected the broker's certificate (RFC 8446, 6.2).
fn local_distrust(code: TransportErrorCode) -> Option<DistrustReason> {
    match alert(code)? {
        CERTIFICATE_EXPIRED => Some(DistrustReason::BrokerExpired),
        UNKNOWN_CA => Some(DistrustReason::BrokerForeign),
        BAD_CERTIFICATE | UNSUPPORTED_CERTIFICATE => Some(DistrustReason::NotBroker),
        _ => None,
    }
}

/// Interprets the TLS alert with which the broker rejected this side's certificate.
fn remote_distrust(code: TransportErrorCode) -> Option<DistrustReason> {
    match alert(code)? {
        CERTIFICATE_EXPIRED => Some(DistrustReason::Expired),
        UNKNOWN_CA | BAD_CERTIFICATE | UNSUPPORTED_CERTIFICATE | DECRYPT_ERROR => {
            Some(DistrustReason::Foreign)
        }
        _ => None,
    }
}

/// Extracts the TLS alert, which QUIC carries as 0x100 plus its number (RFC 9001, 4.8).
fn alert(code: TransportErrorCode) -> Option<u8> {
    u64::from(code).checked_sub(0x100).and_then(|alert| u8::try_from(alert).ok())
}

/// Makes a text safe for a log or a close frame: bounded, and without control characters.
pub(super) fn sanitize_reason(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(WHY_CHARS_MAX).collect()
}

// The application error codes with which connections are closed and streams reset.
pub(super) const CODE_CLOSED: u32 = 0;
pub(super) const CODE_REFUSED: u32 = 1;
pub(super) const CODE_RESET: u32 = 2;
pub(super) const CODE_EXPIRED: u32 = 3;

const BAD_CERTIFICATE: u8 = 42;
const UNSUPPORTED_CERTIFICATE: u8 = 43;
const CERTIFICATE_EXPIRED: u8 = 45;
const UNKNOWN_CA: u8 = 48;
const DECRYPT_ERROR: u8 = 51;
const NO_APPLICATION_PROTOCOL: u8 = 120;
const WHY_CHARS_MAX: usize = 240;
