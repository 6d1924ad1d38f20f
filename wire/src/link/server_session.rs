//! The TLS side of an accepted connection, which is dropped once its handshake is over.
//!
//! QUIC encrypts packets itself, and afterwards needs from TLS only the secrets for key updates (RFC 9001, 6).
//! quinn-proto's own session keeps all of rustls' state for the life of the connection: 4.5 kB, a seventh of
//! what a host costs its broker (heap profile of 1,000 agents). All cryptography stays with those two crates.

use quinn_proto::crypto::rustls::{HandshakeData, QuicServerConfig};
use quinn_proto::crypto::{
    ExportKeyingMaterialError, HeaderKey, KeyPair, Keys, PacketKey, ServerConfig, Session,
    UnsupportedVersion,
};
use quinn_proto::transport_parameters::TransportParameters;
use quinn_proto::{ConnectionId, Side, TransportError, TransportErrorCode};
use rustls::AlertDescription;
use rustls::quic::{KeyChange, Secrets, ServerConnection, Version};
use rustls_pki_types::CertificateDer;
use std::any::Any;
use std::sync::Arc;

/// Starts a [`ServerSession`] for each client.
pub(super) struct SessionStarter {
    pub(super) tls: Arc<rustls::ServerConfig>,
    /// Made from `tls`. It protects the packets that come before any key is agreed.
    pub(super) initial: QuicServerConfig,
}

struct ServerSession {
    starter: Arc<SessionStarter>,
    /// `None` once the client's `Finished` is verified and the last message for it is handed over.
    handshake: Option<Box<ServerConnection>>,
    protocol: Option<Vec<u8>>,
    /// The client's chain. It is set when the handshake is over, so it has been verified.
    certificates: Option<Vec<CertificateDer<'static>>>,
    update_secrets: Option<Secrets>,
}

impl ServerConfig for SessionStarter {
    fn initial_keys(&self, version: u32, id: &ConnectionId) -> Result<Keys, UnsupportedVersion> {
        // quinn-proto asks for these first, so no session starts in a draft version.
        if version != QUIC_VERSION {
            return Err(UnsupportedVersion);
        }
        self.initial.initial_keys(version, id)
    }

    fn retry_tag(&self, version: u32, id: &ConnectionId, packet: &[u8]) -> [u8; 16] {
        self.initial.retry_tag(version, id, packet)
    }

    fn start_session(self: Arc<Self>, _: u32, ours: &TransportParameters) -> Box<dyn Session> {
        let mut parameters = Vec::new();
        ours.write(&mut parameters);
        let handshake = ServerConnection::new(Arc::clone(&self.tls), Version::V1, parameters)
            .expect("the configuration has TLS 1.3 with suites for QUIC, and no early data");

        Box::new(ServerSession {
            starter: self,
            handshake: Some(Box::new(handshake)),
            protocol: None,
            certificates: None,
            update_secrets: None,
        })
    }
}

impl Session for ServerSession {
    /// Returns whether these bytes have settled the protocol.
    fn read_handshake(&mut self, bytes: &[u8]) -> Result<bool, TransportError> {
        // A client has nothing to say in TLS after its `Finished` (RFC 9001, 4.4 and 6).
        let handshake = self.handshake.as_mut().ok_or_else(|| {
            tls_failure(AlertDescription::UnexpectedMessage, "TLS after the handshake".to_owned())
        })?;

        #[expect(
            deprecated,
            reason = "its successor wants the packet space, which quinn-proto does not pass on"
        )]
        let read = handshake.read_hs(bytes);
        if let Err(why) = read {
            let alert = handshake.alert().unwrap_or(AlertDescription::HandshakeFailure);
            return Err(tls_failure(alert, why.to_string()));
        }

        if self.protocol.is_some() {
            return Ok(false);
        }
        self.protocol = handshake.alpn_protocol().map(<[u8]>::to_vec);
        Ok(self.protocol.is_some())
    }

    /// quinn-proto calls this until it neither writes nor returns anything.
    fn write_handshake(&mut self, out: &mut Vec<u8>) -> Option<Keys> {
        let handshake = self.handshake.as_mut()?;
        let length_before = out.len();

        match handshake.write_hs(out) {
            Some(KeyChange::Handshake { keys }) => Some(for_quinn(keys)),
            Some(KeyChange::OneRtt { keys, next }) => {
                self.update_secrets = Some(next);
                Some(for_quinn(keys))
            }
            None => {
                if !handshake.is_handshaking() && out.len() == length_before {
                    self.certificates = handshake.peer_certificates().map(<[_]>::to_vec);
                    self.handshake = None;
                }
                None
            }
        }
    }

    fn is_handshaking(&self) -> bool {
        self.handshake.is_some()
    }

    fn transport_parameters(&self) -> Result<Option<TransportParameters>, TransportError> {
        let theirs = self.handshake.as_ref().and_then(|tls| tls.quic_transport_parameters());
        Ok(theirs
            .map(|mut bytes| TransportParameters::read(Side::Server, &mut bytes))
            .transpose()?)
    }

    fn handshake_data(&self) -> Option<Box<dyn Any>> {
        let protocol = Some(self.protocol.clone()?);
        Some(Box::new(HandshakeData { protocol, server_name: None }))
    }

    fn peer_identity(&self) -> Option<Box<dyn Any>> {
        Some(Box::new(self.certificates.clone()?))
    }

    fn initial_keys(&self, id: &ConnectionId, _: Side) -> Keys {
        self.starter.initial_keys(QUIC_VERSION, id).expect("this is the supported version")
    }

    fn next_1rtt_keys(&mut self) -> Option<KeyPair<Box<dyn PacketKey>>> {
        let next = self.update_secrets.as_mut()?.next_packet_keys();
        Some(KeyPair { local: Box::new(next.local), remote: Box::new(next.remote) })
    }

    // 0-RTT is off, only clients get a Retry, and Strobe exports no keys.

    fn early_crypto(&self) -> Option<(Box<dyn HeaderKey>, Box<dyn PacketKey>)> {
        None
    }

    fn early_data_accepted(&self) -> Option<bool> {
        None
    }

    fn is_valid_retry(&self, _: &ConnectionId, _: &[u8], _: &[u8]) -> bool {
        false
    }

    fn export_keying_material(
        &self,
        _: &mut [u8],
        _: &[u8],
        _: &[u8],
    ) -> Result<(), ExportKeyingMaterialError> {
        Err(ExportKeyingMaterialError)
    }
}

fn for_quinn(rustls::quic::Keys { local, remote }: rustls::quic::Keys) -> Keys {
    Keys {
        header: KeyPair { local: Box::new(local.header), remote: Box::new(remote.header) },
        packet: KeyPair { local: Box::new(local.packet), remote: Box::new(remote.packet) },
    }
}

/// QUIC carries a TLS alert as an error of the transport (RFC 9001, 4.8).
fn tls_failure(alert: AlertDescription, reason: String) -> TransportError {
    TransportError { code: TransportErrorCode::crypto(alert.into()), frame: None, reason }
}

/// RFC 9000, which every Strobe dials with.
const QUIC_VERSION: u32 = 1;
