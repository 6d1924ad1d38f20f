//! The TLS configurations of a link's server and clients.

use super::alpn::Alpn;
use super::config::{AcceptConfig, DialMode, LinkConfig};
use super::connection_ids::{BrokerConnectionIds, quinn_id_generator};
use super::event::LinkError;
use super::transport::{ConnectionEnd, transport_config};
use super::verify::{ClientVerifier, ServerVerifier, TrustRoot, root_store};
use crate::pki::{TlsIdentity, derive};
use quinn_proto::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use quinn_proto::{ClientConfig, EndpointConfig, ServerConfig, TransportConfig};
use ring::hmac;
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::server::WebPkiClientVerifier;
use rustls::time_provider::TimeProvider;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

/// The server name of every dial: any broker of the CA will do, so one session store serves all.
pub(super) const SERVER_NAME: &str = "broker.strobe";

/// Everything TLS that a link needs, made once.
pub(super) struct TlsContext {
    provider: Arc<CryptoProvider>,
    wall: Arc<WallClock>,
    identity: Option<TlsIdentity>,
    accept: Option<AcceptConfig>,
    /// The transport settings of accepted connections.
    accepted: Arc<TransportConfig>,
    /// The transport settings of dialled connections.
    dialled: Arc<TransportConfig>,
    /// One configuration per dial mode. They are reused because they hold the session tickets.
    clients: Vec<(DialMode, ClientConfig)>,
}

/// The wall time in seconds, as set by the owner. `Relaxed` suffices: it guards no other memory.
#[derive(Debug)]
struct WallClock(AtomicU64);

/// An identity in the types that rustls takes.
struct TlsCredentials {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

impl TlsContext {
    pub(super) fn new(config: &LinkConfig) -> Result<Self, LinkError> {
        // Reject a certificate without a Strobe subject now, rather than in every handshake.
        if let Some(identity) = &config.identity {
            identity.subject()?;
        }

        Ok(Self {
            provider: Arc::new(super::algorithms::provider()),
            wall: Arc::new(WallClock(AtomicU64::new(config.wall_s))),
            identity: config.identity.clone(),
            accept: config.accept,
            accepted: Arc::new(transport_config(config.side, ConnectionEnd::Accepted)),
            dialled: Arc::new(transport_config(config.side, ConnectionEnd::Dialled)),
            clients: Vec::new(),
        })
    }

    /// Returns an endpoint configuration whose keys survive a restart, so that peers accept the stateless
    /// resets of the next run.
    pub(super) fn endpoint(&self) -> EndpointConfig {
        // A broker's key changes when its certificate is renewed, so it brings a secret that does not.
        let secret = match (&self.accept, &self.identity) {
            (Some(accept), _) => accept.secret.as_slice(),
            (None, Some(identity)) => &identity.key_der,
            (None, None) => return EndpointConfig::default(),
        };

        let derive = |what: &str| derive(secret, what);
        let reset_key = hmac::Key::new(hmac::HMAC_SHA256, &derive("strobe stateless reset"));
        let mut config = EndpointConfig::new(Arc::new(reset_key));

        // Only connection ids that the endpoint recognizes get a reset, so their key must be stable too.
        let id_key = derive("strobe connection id");
        match self.accept {
            Some(_) => config.cid_generator(move || Box::new(BrokerConnectionIds::new(&id_key))),
            None => config.cid_generator(move || Box::new(quinn_id_generator(&id_key))),
        };

        // A whole fleet has to learn of a restart at once. A reset is smaller than the datagram that it answers.
        config.min_reset_interval(Duration::ZERO);
        config
    }

    /// Sets the identity for future connections. If it is unusable, the old one stays.
    pub(super) fn set_identity(&mut self, identity: TlsIdentity) -> Result<(), LinkError> {
        // Check that the key matches the certificate before anything is replaced.
        identity.subject()?;
        let TlsCredentials { chain, key } = credentials(&identity)?;
        rustls::sign::CertifiedKey::from_der(chain, key, &self.provider).map_err(tls_error)?;
        self.identity = Some(identity);

        // The cached configurations and their session tickets would still present the old certificate.
        self.clients.clear();
        Ok(())
    }

    pub(super) fn grace_s(&self) -> u64 {
        self.accept.map_or(0, |accept| accept.grace_s)
    }

    pub(super) fn wall_s(&self) -> u64 {
        self.wall.0.load(Ordering::Relaxed)
    }

    pub(super) fn set_wall_s(&self, wall_s: u64) {
        self.wall.0.store(wall_s, Ordering::Relaxed);
    }

    /// Builds the server configuration. It accepts clients with a certificate of the CA, and clients
    /// without any. The link restricts the latter to enrolling once the ALPN is known.
    pub(super) fn server(&self) -> Result<Arc<ServerConfig>, LinkError> {
        self.make_server(Alpn::of_broker())
    }

    pub(super) fn make_server(
        &self,
        protocols: Vec<Vec<u8>>,
    ) -> Result<Arc<ServerConfig>, LinkError> {
        let identity = self.identity.as_ref().ok_or(LinkError::NoIdentity("a broker"))?;
        let roots = Arc::new(root_store(&identity.ca_der).map_err(tls_error)?);
        let clients =
            WebPkiClientVerifier::builder_with_provider(roots, Arc::clone(&self.provider))
                .allow_unauthenticated()
                .build()
                .map_err(tls_error)?;
        let grace = Duration::from_secs(self.grace_s());
        let clients = Arc::new(ClientVerifier { inner: clients, grace });

        // TLS reads the owner's clock instead of the system's, so that tests can run on virtual time.
        let wall: Arc<dyn TimeProvider> = Arc::clone(&self.wall) as _;
        let TlsCredentials { chain, key } = credentials(identity)?;
        let mut server =
            rustls::ServerConfig::builder_with_details(Arc::clone(&self.provider), wall)
                .with_protocol_versions(&[&rustls::version::TLS13])
                .map_err(tls_error)?
                .with_client_cert_verifier(clients)
                .with_single_cert(chain, key)
                .map_err(tls_error)?;

        // rustls picks the first of these that the client offers, so the newest common version wins.
        server.alpn_protocols = protocols;
        server.ignore_client_order = true;

        // With stateless tickets, ten thousand agents each keep their own session and the broker keeps
        // none.
        server.ticketer = rustls::crypto::ring::Ticketer::new().map_err(tls_error)?;
        server.send_tls13_tickets = 1;

        let tls = Arc::new(server);
        let crypto = QuicServerConfig::try_from(Arc::clone(&tls)).map_err(tls_error)?;
        #[cfg(feature = "lean-sessions")]
        let crypto = super::server_session::SessionStarter { tls, initial: crypto };
        let mut server = ServerConfig::with_crypto(Arc::new(crypto));
        server.transport_config(Arc::clone(&self.accepted));
        server.time_source(Arc::clone(&self.wall) as _);
        server.incoming_buffer_size(INCOMING_BYTES).incoming_buffer_size_total(INCOMING_BYTES_ALL);
        Ok(Arc::new(server))
    }

    /// Returns the client configuration for `dial`, building it on first use.
    pub(super) fn client(&mut self, dial: &DialMode) -> Result<ClientConfig, LinkError> {
        if let Some((_, config)) = self.clients.iter().find(|(made, _)| made == dial) {
            return Ok(config.clone());
        }

        // An enrolling client has no certificate yet, and knows the CA only by its fingerprint.
        let (alpn, anchor, identity) = match *dial {
            DialMode::Enrol { fingerprint } => {
                (Alpn::Enrol, TrustRoot::Fingerprint(fingerprint), None)
            }
            DialMode::With(alpn) => {
                let identity =
                    self.identity.as_ref().ok_or(LinkError::NoIdentity("this connection"))?;
                (
                    alpn,
                    TrustRoot::Ca(root_store(&identity.ca_der).map_err(tls_error)?),
                    Some(identity),
                )
            }
        };
        let config = self.make_client(alpn.protocols(), anchor, identity)?;

        // A new token's configuration replaces the previous token's, which keeps the cache bounded.
        self.clients.retain(|(made, _)| {
            std::mem::discriminant(made) != std::mem::discriminant(dial)
                || matches!(made, DialMode::With(_))
        });
        self.clients.push((*dial, config.clone()));
        Ok(config)
    }

    fn make_client(
        &self,
        protocols: Vec<Vec<u8>>,
        anchor: TrustRoot,
        identity: Option<&TlsIdentity>,
    ) -> Result<ClientConfig, LinkError> {
        let algorithms = self.provider.signature_verification_algorithms;
        let wall: Arc<dyn TimeProvider> = Arc::clone(&self.wall) as _;

        // The standard verifier matches host names, but a broker's certificate names only its id and role.
        let builder = rustls::ClientConfig::builder_with_details(Arc::clone(&self.provider), wall)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(tls_error)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(ServerVerifier { anchor, algorithms }));

        let mut client = match identity {
            Some(identity) => {
                // A broker has the CA's certificate, and would keep another copy for each connection.
                let TlsCredentials { mut chain, key } = credentials(identity)?;
                chain.truncate(1);
                builder.with_client_auth_cert(chain, key).map_err(tls_error)?
            }
            None => builder.with_no_client_auth(),
        };

        client.alpn_protocols = protocols;
        client.resumption = Resumption::in_memory_sessions(SESSIONS);
        let crypto = QuicClientConfig::try_from(client).map_err(tls_error)?;
        let mut config = ClientConfig::new(Arc::new(crypto));
        config.transport_config(Arc::clone(&self.dialled));
        Ok(config)
    }
}

impl TimeProvider for WallClock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_secs(self.0.load(Ordering::Relaxed))))
    }
}

impl quinn_proto::TimeSource for WallClock {
    fn now(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(self.0.load(Ordering::Relaxed))
    }
}

/// Converts an identity for rustls.
fn credentials(identity: &TlsIdentity) -> Result<TlsCredentials, LinkError> {
    // The chain includes the CA's certificate, because an enrolling client knows only its SHA-256.
    let chain = vec![
        CertificateDer::from(identity.certificate_der.clone()),
        CertificateDer::from(identity.ca_der.clone()),
    ];
    let key = PrivateKeyDer::try_from(identity.key_der.clone()).map_err(tls_error)?;
    Ok(TlsCredentials { chain, key })
}

fn tls_error(error: impl std::fmt::Display) -> LinkError {
    LinkError::Tls(error.to_string())
}

/// Bytes buffered for one connection before it is accepted, and for all of them together.
const INCOMING_BYTES: u64 = 16 << 10;
const INCOMING_BYTES_ALL: u64 = 4 << 20;
/// Session tickets kept: a client speaks to a handful of brokers at most.
const SESSIONS: usize = 8;

#[cfg(test)]
impl TlsContext {
    /// Builds a client that has no certificate but asks for a protocol that needs one.
    #[cfg(test)]
    pub(super) fn rogue(&self, alpn: Alpn, fingerprint: [u8; 32]) -> ClientConfig {
        self.make_client(alpn.protocols(), TrustRoot::Fingerprint(fingerprint), None).unwrap()
    }

    /// From now on, offers only `version` when dialling as `alpn`, as an older program does.
    pub(super) fn offer_only(&mut self, alpn: Alpn, version: &[u8]) {
        let identity = self.identity.as_ref().unwrap();
        let anchor = TrustRoot::Ca(root_store(&identity.ca_der).unwrap());
        let config = self.make_client(vec![version.to_vec()], anchor, Some(identity)).unwrap();
        self.clients.push((DialMode::With(alpn), config));
    }
}
