//! The application protocols of a link, and the negotiation of their versions by ALPN.
//!
//! A client offers every version that it speaks, and the broker picks the newest that both know. A broker also
//! completes the handshake for versions that it no longer speaks, because only then can it tell the client why.

use crate::pki::CertificateRole;

/// The application protocol of a connection, whatever its version.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Alpn {
    /// An agent's frames and logs.
    Agent,
    /// A dashboard's requests and its live feed.
    Viz,
    /// Another broker's control plane and requests.
    Peer,
    /// An enrolment or a join. The client has no certificate yet; its token is the proof.
    Enrol,
}

impl Alpn {
    /// Returns the identifiers of all versions that this side speaks, the preferred one first.
    pub(super) fn protocols(self) -> Vec<Vec<u8>> {
        self.versions().iter().map(|version| version.to_vec()).collect()
    }

    /// Returns the identifiers with which a broker completes a handshake, the preferred ones first.
    pub(super) fn of_broker() -> Vec<Vec<u8>> {
        let spoken = ALL.into_iter().flat_map(Self::protocols);
        spoken.chain(RETIRED.map(<[u8]>::to_vec)).collect()
    }

    fn versions(self) -> &'static [&'static [u8]] {
        match self {
            Self::Agent => &[b"strobe-agent/5"],
            Self::Viz => &[VIZ_WITH_DETAILS, b"strobe-viz/2"],
            Self::Peer => &[b"strobe-peer/1"],
            Self::Enrol => &[ENROL_WITH_FEATURES, b"strobe-enrol/1"],
        }
    }

    /// Returns the protocol that a negotiated identifier is a version of, or `None` for a retired one.
    pub(super) fn of(protocol: &[u8]) -> Option<Self> {
        ALL.into_iter().find(|alpn| alpn.versions().contains(&protocol))
    }

    /// Returns the role that a client needs for this protocol, if it needs a certificate at all.
    pub(super) fn role(self) -> Option<CertificateRole> {
        match self {
            Self::Agent => Some(CertificateRole::Agent),
            Self::Viz => Some(CertificateRole::Viz),
            Self::Peer => Some(CertificateRole::Broker),
            Self::Enrol => None,
        }
    }
}

pub(super) fn negotiated_protocol(quic: &quinn_proto::Connection) -> Option<Vec<u8>> {
    let data = quic.crypto_session().handshake_data()?;
    data.downcast::<quinn_proto::crypto::rustls::HandshakeData>().ok()?.protocol
}

const ALL: [Alpn; 4] = [Alpn::Agent, Alpn::Viz, Alpn::Peer, Alpn::Enrol];
/// The version that has `Join`, `AskTerms` and `Terms`.
pub(super) const ENROL_WITH_FEATURES: &[u8] = b"strobe-enrol/2";
/// The version that has `OriginDetails`.
pub(super) const VIZ_WITH_DETAILS: &[u8] = b"strobe-viz/3";
const RETIRED: [&[u8]; 5] =
    [b"strobe-agent/4", b"strobe-agent/3", b"strobe-agent/2", b"strobe-agent/1", b"strobe-viz/1"];
