//! Why a probe has failed. The text becomes a label, so it has no time, and nothing from the response's body.

use rustls::{AlertDescription, CertificateError};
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
    #[error("certificate is neither the pinned one nor trusted")]
    NotPinned,
    #[error("certificate cannot be verified: {0}")]
    Unverifiable(&'static str),
    #[error("TLS failed: {0}")]
    Tls(&'static str),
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
            ureq::Error::Protocol(ureq_proto::Error::HttpParseTooManyHeaders) => Self::LargeHeaders,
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
        use AlertDescription as Alert;
        Self::Tls(match error {
            rustls::Error::InvalidMessage(_) => return Self::NotTls,
            rustls::Error::InvalidCertificate(refusal) => return Self::from_certificate(refusal),
            rustls::Error::PeerIncompatible(_) => INCOMPATIBLE,
            rustls::Error::AlertReceived(alert) => match alert {
                Alert::HandshakeFailure | Alert::InsufficientSecurity | Alert::ProtocolVersion => {
                    INCOMPATIBLE
                }
                Alert::CertificateRequired
                | Alert::BadCertificate
                | Alert::UnknownCA
                | Alert::CertificateExpired
                | Alert::CertificateRevoked
                | Alert::CertificateUnknown
                | Alert::UnsupportedCertificate
                | Alert::AccessDenied => {
                    "the server wants a valid client certificate; it goes in broker.check_credentials"
                }
                Alert::UnrecognisedName => "the server does not know this name",
                Alert::InternalError => {
                    "the server reports an internal error; it may have no certificate for this name"
                }
                _ => {
                    return Self::Other(format!(
                        "TLS failed: the server sent alert {}",
                        u8::from(*alert)
                    ));
                }
            },
            _ => "the server breaks the protocol, or uses a part of it that Strobe lacks",
        })
    }

    fn from_certificate(refusal: &CertificateError) -> Self {
        use CertificateError as Refusal;
        Self::Unverifiable(match refusal {
            Refusal::ExpiredContext { not_after, .. } => return Self::Expired(not_after.as_secs()),
            Refusal::NotValidYet => return Self::NotValidYet,
            Refusal::NotValidForName => return Self::WrongName,
            Refusal::Other(why) if let Some(why) = why.0.downcast_ref() => {
                return Self::from_chain(why);
            }
            Refusal::InvalidPurpose => NOT_FOR_SERVERS,
            Refusal::BadEncoding => MALFORMED,
            _ => {
                "the server's signature is wrong, or by a kind of key that Strobe does not take, such as RSA under 2048 bits"
            }
        })
    }

    fn from_chain(refusal: &webpki::Error) -> Self {
        use webpki::Error as Refusal;
        Self::Unverifiable(match refusal {
            // A self-signed certificate from `openssl req` has one of the last two faults, which alone do not matter.
            Refusal::UnknownIssuer
            | Refusal::InvalidSignatureForPublicKey
            | Refusal::CaUsedAsEndEntity
            | Refusal::UnsupportedCertVersion => return Self::Untrusted,
            Refusal::CertNotValidForName(_) => return Self::WrongName,
            Refusal::RequiredEkuNotFoundContext(_) => NOT_FOR_SERVERS,
            Refusal::EndEntityUsedAsCa | Refusal::PathLenConstraintViolated => {
                "one of its issuers may not issue it"
            }
            Refusal::NameConstraintViolation => {
                "its CA is limited to other names, or in a way that Strobe cannot check"
            }
            Refusal::UnsupportedCriticalExtension => {
                "it has a critical extension that Strobe does not know, or no trusted chain"
            }
            Refusal::UnsupportedSignatureAlgorithmContext(_)
            | Refusal::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
                "its chain uses an algorithm that Strobe does not take, such as SHA-1, Ed448, or RSA-PSS with a long salt"
            }
            _ => MALFORMED,
        })
    }
}

const INCOMPATIBLE: &str = "the server accepts nothing that Strobe offers: TLS 1.2 and 1.3 with ECDHE and AES-GCM or ChaCha20, but no \
     RSA key exchange, CBC ciphers or Ed448, and P-521 only in TLS 1.3. It may also want a client certificate";
const NOT_FOR_SERVERS: &str = "it is not meant for servers";
const MALFORMED: &str = "it or its chain is malformed";
