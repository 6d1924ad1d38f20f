//! The application protocols of a link, and the negotiation of their versions by ALPN.
//!
//! A client offers every version that it speaks, and the broker picks the newest that both know.

use crate::message::{
    ALPN_AGENT, ALPN_AGENT_FIRST, ALPN_AGENT_FOURTH, ALPN_AGENT_SECOND, ALPN_AGENT_THIRD,
    ALPN_ENROL, ALPN_PEER, ALPN_VIZ, ALPN_VIZ_FIRST, FrameWriter, is_previous,
};
use crate::pki::CertificateRole;

/// The application protocol of a connection, whatever its version.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Alpn {
    /// [`crate::message::ALPN_AGENT`].
    Agent,
    /// [`crate::message::ALPN_VIZ`].
    Viz,
    /// [`crate::message::ALPN_PEER`].
    Peer,
    /// [`crate::message::ALPN_ENROL`].
    Enrol,
}

impl Alpn {
    /// Returns the ALPN identifier of the newest version.
    #[must_use]
    pub fn protocol(self) -> &'static [u8] {
        match self {
            Self::Agent => ALPN_AGENT,
            Self::Viz => ALPN_VIZ,
            Self::Peer => ALPN_PEER,
            Self::Enrol => ALPN_ENROL,
        }
    }

    /// Returns the identifiers of all versions that this side speaks, the preferred one first.
    pub(super) fn protocols(self) -> Vec<Vec<u8>> {
        self.versions().iter().map(|version| version.to_vec()).collect()
    }

    fn versions(self) -> &'static [&'static [u8]] {
        match self {
            Self::Agent if is_previous() => &[ALPN_AGENT_FIRST],
            Self::Agent => &[
                ALPN_AGENT,
                ALPN_AGENT_FOURTH,
                ALPN_AGENT_THIRD,
                ALPN_AGENT_SECOND,
                ALPN_AGENT_FIRST,
            ],
            Self::Viz if is_previous() => &[ALPN_VIZ_FIRST],
            Self::Viz => &[ALPN_VIZ, ALPN_VIZ_FIRST],
            Self::Peer => &[ALPN_PEER],
            Self::Enrol => &[ALPN_ENROL],
        }
    }

    /// Returns the protocol that a negotiated identifier is a version of.
    pub(super) fn of(protocol: &[u8]) -> Option<Self> {
        [Self::Agent, Self::Viz, Self::Peer, Self::Enrol]
            .into_iter()
            .find(|alpn| alpn.versions().contains(&protocol))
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

/// Whether both ends know of the fleet's configuration and of questions.
pub(super) fn knows_fleet_config(quic: &quinn_proto::Connection) -> bool {
    negotiated_protocol(quic).is_some_and(|protocol| protocol != ALPN_AGENT_FIRST)
}

/// Whether both ends know of the host's clocks.
pub(super) fn knows_clocks(quic: &quinn_proto::Connection) -> bool {
    negotiated_protocol(quic).is_some_and(|protocol| {
        [ALPN_AGENT, ALPN_AGENT_FOURTH, ALPN_AGENT_THIRD].contains(&&*protocol)
    })
}

/// Returns a writer that uses the shortest forms which both ends know.
pub(super) fn frame_writer(quic: &quinn_proto::Connection) -> FrameWriter {
    match negotiated_protocol(quic).as_deref() {
        Some(ALPN_AGENT) => FrameWriter::with_packed_schemas(),
        Some(ALPN_AGENT_FOURTH) => FrameWriter::with_deltas(),
        _ => FrameWriter::default(),
    }
}

/// Whether both ends know of the origin of requests.
pub(super) fn knows_origin(quic: &quinn_proto::Connection) -> bool {
    negotiated_protocol(quic).is_some_and(|protocol| protocol == ALPN_VIZ)
}

pub(super) fn negotiated_protocol(quic: &quinn_proto::Connection) -> Option<Vec<u8>> {
    let data = quic.crypto_session().handshake_data()?;
    data.downcast::<quinn_proto::crypto::rustls::HandshakeData>().ok()?.protocol
}
