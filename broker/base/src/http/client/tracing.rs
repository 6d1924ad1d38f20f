//! What a check fixes about its connection, and what it learns from it.

use rustls::client::danger::ServerCertVerifier;
use rustls::{ClientConnection, ProtocolVersion};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strobe_wire::pki::expires_s;

/// Makes an [`HttpRoute`](super::HttpRoute) report on its connection.
#[derive(Debug)]
pub struct TracedConnection {
    /// The server's addresses, which the caller has resolved. They are not used with a proxy.
    pub addresses: Vec<SocketAddr>,
    /// Closes the connection once it is open, so that the request fails without being sent.
    pub sends_nothing: bool,
    /// Takes the place of the one in the route's settings.
    pub verifier: Arc<dyn ServerCertVerifier>,
    pub trace: Arc<Mutex<ConnectionTrace>>,
}

/// The steps of opening a connection that have succeeded.
#[derive(Clone, Copy, Default, Debug)]
pub struct ConnectionTrace {
    pub connect_time: Option<Duration>,
    pub tls: Option<TlsFacts>,
}

/// A completed handshake.
#[derive(Clone, Copy, Debug)]
pub struct TlsFacts {
    pub handshake_time: Duration,
    /// As Go names it.
    pub version: &'static str,
    /// The earliest expiry among the certificates that the server sent.
    pub expires_s: Option<u64>,
}

impl TlsFacts {
    pub(super) fn of(connection: &ClientConnection, handshake_time: Duration) -> Self {
        let chain = connection.peer_certificates().unwrap_or_default();
        let is_newest = connection.protocol_version() == Some(ProtocolVersion::TLSv1_3);
        Self {
            handshake_time,
            version: if is_newest { "TLS 1.3" } else { "TLS 1.2" },
            expires_s: chain.iter().filter_map(|certificate| expires_s(certificate).ok()).min(),
        }
    }
}
