//! Admission after the handshake: the role in a client's certificate must match the connection's ALPN.

use super::alpn::{Alpn, negotiated_protocol};
use super::event::{CODE_EXPIRED, CODE_REFUSED, DistrustReason};
use crate::pki::{CertificateSubject, expires_s};
use rustls_pki_types::CertificateDer;

/// What is known of a peer that was admitted.
pub(super) struct AdmittedPeer {
    pub(super) alpn: Alpn,
    pub(super) subject: Option<CertificateSubject>,
    pub(super) expires_s: Option<u64>,
}

/// The close code and reason that a refused peer is sent.
pub(super) struct AdmissionRefusal {
    pub(super) code: u32,
    pub(super) why: String,
}

/// Decides whether the peer of a completed handshake is admitted, by its certificate's role and expiry.
pub(super) fn admit(
    quic: &quinn_proto::Connection,
    wall_s: u64,
    grace_s: u64,
) -> Result<AdmittedPeer, AdmissionRefusal> {
    let session = quic.crypto_session();
    let alpn =
        negotiated_protocol(quic).and_then(|protocol| Alpn::of(&protocol)).ok_or_else(|| {
            refused("this program is too old for this broker: upgrade it to 0.1.3 or newer")
        })?;

    // The peer's own certificate is the first of its chain. An enrolling client has none.
    let certificates = session
        .peer_identity()
        .and_then(|identity| identity.downcast::<Vec<CertificateDer<'static>>>().ok());
    let (subject, expires_s) = match certificates.as_ref().and_then(|chain| chain.first()) {
        Some(certificate) => {
            let subject = CertificateSubject::of_certificate(certificate).map_err(refused)?;
            let expires_s = expires_s(certificate).map_err(refused)?;
            (Some(subject), Some(expires_s))
        }
        None => (None, None),
    };
    let admitted = AdmittedPeer { alpn, subject, expires_s };

    // TLS has checked the broker, in this handshake or in the one that a resumed session stems from.
    if quic.side().is_client() {
        return Ok(admitted);
    }

    // A resumed session brings its certificate along unchecked, so expiry is checked here again. The grace
    // period is for renewal by agents and viz; brokers sign their own certificates.
    let grace_s = if alpn == Alpn::Peer { 0 } else { grace_s };
    if expires_s.is_some_and(|end| end.saturating_add(grace_s) < wall_s) {
        return Err(AdmissionRefusal {
            code: CODE_EXPIRED,
            why: DistrustReason::Expired.to_string(),
        });
    }

    // TLS lets in clients without a certificate. This check alone restricts them to enrolling.
    match (alpn.role(), subject.map(|subject| subject.role)) {
        (None, _) => Ok(admitted),
        (Some(wanted), Some(role)) if wanted == role => Ok(admitted),
        (Some(wanted), Some(role)) => Err(refused(format!(
            "a certificate for the role {} cannot act as {}",
            role.word(),
            wanted.word()
        ))),
        (Some(wanted), None) => {
            Err(refused(format!("the role {} requires a certificate: enrol first", wanted.word())))
        }
    }
}

fn refused(why: impl std::fmt::Display) -> AdmissionRefusal {
    AdmissionRefusal { code: CODE_REFUSED, why: why.to_string() }
}
