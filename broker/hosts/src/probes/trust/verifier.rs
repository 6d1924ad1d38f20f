//! The verifier of one connection, which keeps what it has found.

use super::algorithms::{ALGORITHMS, is_signed};
use super::authorities::TrustedAuthorities;
use super::lifetime::{CertificateLife, parse, unix_time};
use super::unusual::OfferedChain;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::verify_tls13_signature_with_raw_key;
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use sha2::{Digest, Sha256};
use std::sync::{Arc, Mutex};
use strobe_broker_base::system::threads::lock;

#[derive(Debug)]
pub(crate) struct SiteVerifier {
    /// `None` accepts every server.
    authorities: Option<Arc<TrustedAuthorities>>,
    /// The SHA-256 of a certificate that needs neither a chain nor the site's name.
    pin: Option<String>,
    findings: Mutex<ChainFindings>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ChainFindings {
    /// The certificate that needs renewal first.
    pub(crate) most_urgent: Option<CertificateLife>,
    /// When the last of the verified chains ends.
    pub(crate) chain_end_s: Option<i64>,
    /// The SHA-256 of a refused certificate that a pin would let pass.
    pub(crate) refused: Option<String>,
}

impl SiteVerifier {
    pub(crate) fn new(authorities: Option<Arc<TrustedAuthorities>>, pin: Option<String>) -> Self {
        Self { authorities, pin, findings: Mutex::default() }
    }

    pub(crate) fn findings(&self) -> ChainFindings {
        lock(&self.findings).clone()
    }

    fn verify(
        &self,
        offered: &OfferedChain<'_>,
        now: UnixTime,
    ) -> Result<ChainFindings, CertificateError> {
        let own = parse(offered.leaf).map(|leaf| CertificateLife::of(&leaf));
        let Some(authorities) = &self.authorities else {
            return Ok(ChainFindings { most_urgent: own.ok(), ..ChainFindings::default() });
        };
        let own = own?.check(now)?;
        let fingerprint = || format!("{:x}", Sha256::digest(offered.leaf));
        let mut issuers = match self.pin.as_ref().is_some_and(|pin| *pin == fingerprint()) {
            true => Vec::new(),
            false => authorities
                .verify(offered, now)
                .inspect_err(|_| lock(&self.findings).refused = Some(fingerprint()))?,
        };

        // When an issuer ends first, another chain may take over.
        let end_s = |issuers: &[CertificateLife]| {
            issuers.iter().map(|life| life.end_s).fold(own.end_s, i64::min)
        };
        for _ in 0..CHAINS_MAX {
            let later = (end_s(&issuers) < own.end_s)
                .then(|| authorities.verify(offered, unix_time(end_s(&issuers) + 1)));
            let Some(Ok(later)) = later else { break };
            issuers = later;
        }
        Ok(ChainFindings {
            chain_end_s: Some(end_s(&issuers)),
            most_urgent: issuers.into_iter().chain([own]).min_by_key(|life| life.warns_s()),
            refused: None,
        })
    }
}

impl ServerCertVerifier for SiteVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let findings = self.verify(&OfferedChain { leaf, intermediates, name }, now)?;
        *lock(&self.findings) = findings;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // rustls' own function cannot take the key from an unusual certificate. An unchecked one proves nothing.
        let schemes = ALGORITHMS.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let algorithms = schemes.flat_map(|(_, algorithms)| *algorithms);
        match self.authorities.is_none()
            || is_signed(
                parse(certificate)?.public_key().raw,
                message,
                signed.signature(),
                algorithms,
            ) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.authorities.is_none() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls13_signature_with_raw_key(
            message,
            &parse(certificate)?.public_key().raw.into(),
            signed,
            &ALGORITHMS,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ALGORITHMS.supported_schemes()
    }
}

const CHAINS_MAX: usize = 4;
