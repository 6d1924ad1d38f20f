//! Why a probe has failed. The text becomes a label, so it has no time, and nothing from the response's body.

use crate::http::client::certificate_advice;
use rustls::CertificateError;
use std::io::{self, ErrorKind};
use strobe_wire::utc;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ProbeError {
    #[error("cannot resolve {0}")]
    Unresolved(String),
    #[error("timed out {0}")]
    TimedOut(&'static str),
    #[error("connection refused")]
    Refused,
    #[error("connection closed by the server")]
    Closed,
    #[error("certificate expired on {} UTC", utc::moment(.0.cast_signed().saturating_mul(1000)))]
    Expired(u64),
    #[error("certificate is not valid yet")]
    NotValidYet,
    #[error("certificate is for another name")]
    WrongName,
    #[error(
        "certificate is not trusted, or its chain is incomplete; a private CA goes in broker.check_credentials"
    )]
    Untrusted,
    #[error("the server does not speak TLS on this port")]
    NotTls,
    #[error("TLS failed: {0}{advice}", advice = certificate_advice(.0, "broker.check_credentials"))]
    Tls(String),
    #[error("the response is not valid HTTP")]
    NotHttp,
    #[error("the response's headers are too large")]
    LargeHeaders,
    #[error("status {0}")]
    Status(u16),
    #[error("the body lacks the expected text")]
    TextMissing,
    #[error("the body is larger than {} MiB", .0 >> 20)]
    LargeBody(u64),
    #[error("more than {0} redirects")]
    Redirects(u8),
    #[error("a redirect leads to no valid http:// or https:// address")]
    BadRedirect,
    #[error("{failure}, after a redirect to {origin}")]
    AfterRedirect { origin: String, failure: Box<Self> },
    #[error("the machine's name is not a host name; give it an address")]
    NoAddress,
    #[error("cannot use broker.check_credentials: {0}")]
    Credentials(String),
    #[error("the broker may not ping: add its group to the sysctl net.ipv4.ping_group_range")]
    PingDenied,
    #[error("{0}")]
    Other(String),
}

impl ProbeError {
    /// `doing` completes "timed out".
    pub(super) fn from_client(error: ureq::Error, doing: &'static str) -> Self {
        match error {
            ureq::Error::Timeout(_) => Self::TimedOut(doing),
            ureq::Error::Io(error) => Self::from_io(&error, doing),
            ureq::Error::LargeResponseHeader(..) => Self::LargeHeaders,
            ureq::Error::Protocol(why) if why.to_string().contains("too many headers") => {
                Self::LargeHeaders
            }
            // These errors may quote the response.
            _ => Self::NotHttp,
        }
    }

    pub(super) fn from_io(error: &io::Error, doing: &'static str) -> Self {
        if let Some(tls) = error.get_ref().and_then(|inner| inner.downcast_ref()) {
            return Self::from_tls(tls);
        }
        match error.kind() {
            ErrorKind::TimedOut | ErrorKind::WouldBlock => Self::TimedOut(doing),
            ErrorKind::ConnectionRefused => Self::Refused,
            ErrorKind::ConnectionReset | ErrorKind::UnexpectedEof | ErrorKind::BrokenPipe => {
                Self::Closed
            }
            kind @ (ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable) => {
                Self::Other(kind.to_string())
            }
            _ => Self::Other(error.to_string()),
        }
    }

    fn from_tls(error: &rustls::Error) -> Self {
        use CertificateError as Refusal;
        match error {
            rustls::Error::InvalidMessage(_) => Self::NotTls,
            rustls::Error::InvalidCertificate(refusal) => match refusal {
                Refusal::ExpiredContext { not_after, .. } => Self::Expired(not_after.as_secs()),
                Refusal::NotValidYet | Refusal::NotValidYetContext { .. } => Self::NotValidYet,
                Refusal::NotValidForName | Refusal::NotValidForNameContext { .. } => {
                    Self::WrongName
                }
                Refusal::UnknownIssuer | Refusal::BadSignature => Self::Untrusted,
                // This is how a self-signed certificate from `openssl req` is refused.
                Refusal::Other(why) if why.to_string().contains("CaUsedAsEndEntity") => {
                    Self::Untrusted
                }
                _ => Self::Tls(error.to_string()),
            },
            _ => Self::Tls(error.to_string()),
        }
    }
}
