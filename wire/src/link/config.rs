//! How a link is configured, and how it dials.

use super::alpn::Alpn;
use crate::pki::TlsIdentity;
use std::fmt;

/// The configuration of a link.
#[derive(Clone, Debug)]
pub struct LinkConfig {
    /// This side's key and certificate. Without them it can only enrol.
    pub identity: Option<TlsIdentity>,
    /// Whether it accepts connections.
    pub side: LinkSide,
    /// The maximum number of connections, accepted and dialled together.
    pub connections_max: usize,
    /// Whether datagrams are never fragmented, which enables path MTU discovery
    /// ([`super::LinkSocket::keeps_datagrams_whole`]).
    pub whole_datagrams: bool,
    /// Wall-clock seconds for checking certificates. Update it with [`super::QuicLink::set_wall_s`].
    pub wall_s: u64,
    /// A seed for connection ids, for tests. `None` uses the system's randomness.
    pub seed: Option<[u8; 32]>,
    /// A broker's settings. With `None` there is no grace period, and secrets derive from the identity's
    /// key.
    pub accept: Option<AcceptConfig>,
}

/// The settings that only an accepting side needs.
#[derive(Clone, Copy)]
pub struct AcceptConfig {
    /// The secret behind stateless resets and connection ids. Keep it across restarts, so that peers learn
    /// at once that their connections are gone.
    pub secret: [u8; 32],
    /// How long after expiry a client's certificate is still admitted, so that it can be renewed. The owner
    /// must check `expires_s` of [`super::LinkEvent::Connected`].
    pub grace_s: u64,
}

// The secret stays out of logs.
impl fmt::Debug for AcceptConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AcceptConfig").field("grace_s", &self.grace_s).finish_non_exhaustive()
    }
}

/// The program that a link belongs to, which decides its flow-control windows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LinkSide {
    /// Connects, sends frames, receives little: small windows.
    Agent,
    /// Connects, receives API bodies and frames: large windows.
    Viz,
    /// Accepts all and connects to peers.
    Broker,
}

/// How to connect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DialMode {
    /// As an agent, viz or peer, with the identity's certificate, to a broker of its CA.
    With(Alpn),
    /// To enrol, with no certificate, at a broker of the CA with this SHA-256.
    Enrol {
        /// The CA fingerprint from the token.
        fingerprint: [u8; 32],
    },
}
