//! The time in which a certificate is valid.

use rustls::CertificateError;
use rustls_pki_types::UnixTime;
use std::time::Duration;
use x509_parser::certificate::X509Certificate;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct CertificateLife {
    pub(crate) start_s: i64,
    pub(crate) end_s: i64,
}

impl CertificateLife {
    pub(super) fn of(certificate: &X509Certificate<'_>) -> Self {
        let validity = certificate.validity();
        Self { start_s: validity.not_before.timestamp(), end_s: validity.not_after.timestamp() }
    }

    /// Returns when `ServiceCertificateEnding` begins, which has the same formula.
    pub(crate) fn warns_s(self) -> i64 {
        self.end_s - WARNING_S_MAX.min((self.end_s - self.start_s) / WARNING_SHARE)
    }

    pub(super) fn check(self, time: UnixTime) -> Result<Self, CertificateError> {
        match time.as_secs().cast_signed() {
            now_s if now_s < self.start_s => Err(CertificateError::NotValidYet),
            now_s if now_s > self.end_s => {
                Err(CertificateError::ExpiredContext { time, not_after: unix_time(self.end_s) })
            }
            _ => Ok(self),
        }
    }
}

pub(super) fn parse(der: &[u8]) -> Result<X509Certificate<'_>, CertificateError> {
    match x509_parser::parse_x509_certificate(der) {
        Ok(([], certificate)) => Ok(certificate),
        _ => Err(CertificateError::BadEncoding),
    }
}

pub(super) fn unix_time(seconds: i64) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_secs(seconds.max(0).cast_unsigned()))
}

const WARNING_S_MAX: i64 = 7 * 86_400;
/// Automatic renewal begins with a half to a fifth of the lifetime left.
const WARNING_SHARE: i64 = 6;
