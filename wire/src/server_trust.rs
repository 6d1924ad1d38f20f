//! Decides whether the certificate of another service, such as a mail server or Redis, is trusted.
//!
//! As in Go, a certificate that is itself among the trusted ones needs no chain. rustls alone refuses the one that
//! `openssl req -x509` makes, because it is marked as an authority. Name, validity and purpose are always checked.

/// The library whose types this module takes and returns.
pub use rustls;

use crate::shared_sort::SharedSort;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{
    WantsClientCert, verify_server_cert_signed_by_trust_anchor, verify_server_name,
};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, ConfigBuilder, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme,
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Checks the certificates of servers, for rustls or after a handshake.
#[derive(Debug)]
pub struct ServerTrust {
    /// `None` accepts every server.
    roots: Option<Vec<CertificateDer<'static>>>,
    /// `roots`, parsed at the first handshake that needs them.
    anchors: OnceLock<RootCertStore>,
    provider: Arc<CryptoProvider>,
}

impl ServerTrust {
    /// Returns a verifier that accepts `roots`, and what they have signed.
    #[must_use]
    pub fn trusting(roots: Vec<CertificateDer<'static>>) -> Self {
        Self { roots: Some(roots), ..Self::accepting_all() }
    }

    /// Returns the verifier for `insecure_skip_verify`.
    #[must_use]
    #[expect(deprecated, reason = "the other provider, aws-lc-rs, needs CMake to build")]
    pub fn accepting_all() -> Self {
        // Every handshake makes a key for the first group. By default that is P-384, which costs as much as all the rest.
        let mut provider = rustls::crypto::ring::default_provider();
        provider
            .kx_groups
            .shared_sort_by_key(|group| group.name() == rustls::NamedGroup::secp384r1);
        Self { roots: None, anchors: OnceLock::new(), provider: Arc::new(provider) }
    }

    /// Begins the configuration of a client for TLS 1.2 and 1.3 that uses this verifier.
    #[must_use]
    pub fn into_client_builder(self) -> ConfigBuilder<ClientConfig, WantsClientCert> {
        ClientConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_safe_default_protocol_versions()
            .expect("ring has cipher suites for both versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(self))
    }

    /// Checks the certificate of a server that has proved in its handshake that it has the key.
    ///
    /// # Errors
    /// The certificate is not trusted, not valid at `now`, or not for `name`.
    pub fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let Some(roots) = &self.roots else { return Ok(()) };
        let parsed = ParsedCertificate::try_from(certificate)?;

        if roots.iter().any(|root| root.as_ref() == certificate.as_ref()) {
            check_validity_and_purpose(certificate, now)?;
        } else {
            let store = self.anchors.get_or_init(|| {
                let mut store = RootCertStore::empty();
                store.add_parsable_certificates(roots.iter().cloned());
                store
            });
            let algorithms = self.provider.signature_verification_algorithms.all;
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                store,
                intermediates,
                now,
                algorithms,
            )?;
        }
        verify_server_name(&parsed, name)
    }
}

impl ServerCertVerifier for ServerTrust {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verify(certificate, intermediates, name, now).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // An unchecked certificate proves nothing, and may be too old for rustls to read.
        let algorithms = &self.provider.signature_verification_algorithms;
        match self.roots {
            Some(_) => verify_tls12_signature(message, certificate, signature, algorithms),
            None => Ok(HandshakeSignatureValid::assertion()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        match self.roots {
            Some(_) => verify_tls13_signature(message, certificate, signature, algorithms),
            None => Ok(HandshakeSignatureValid::assertion()),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

fn check_validity_and_purpose(
    certificate: &CertificateDer<'_>,
    now: UnixTime,
) -> Result<(), CertificateError> {
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate)
        .map_err(|_| CertificateError::BadEncoding)?;
    let now_s = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if now_s < parsed.validity().not_before.timestamp() {
        return Err(CertificateError::NotValidYet);
    }
    let end_s = parsed.validity().not_after.timestamp();
    if now_s > end_s {
        let end = Duration::from_secs(u64::try_from(end_s).unwrap_or(0));
        let not_after = UnixTime::since_unix_epoch(end);
        return Err(CertificateError::ExpiredContext { time: now, not_after });
    }

    // A certificate that lists no purposes is good for all.
    match parsed.extended_key_usage().map_err(|_| CertificateError::BadEncoding)? {
        Some(usage) if !usage.value.server_auth && !usage.value.any => {
            Err(CertificateError::InvalidPurpose)
        }
        _ => Ok(()),
    }
}
