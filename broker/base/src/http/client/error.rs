//! Why a request to another program's HTTP server fails. No variant quotes a secret, a URL or a body.

use super::tls_config::with_advice;
use ureq::http::StatusCode;

/// Why an HTTP request has no usable response.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    #[error("{}", super::BAD_URL)]
    BadUrl,
    #[error("timed out")]
    TimedOut,
    #[error("{}", with_advice(.0))]
    Transport(std::io::Error),
    #[error("body size limit exceeded")]
    BodyTooLarge,
    #[error("the responses that are being read need too much memory")]
    NoMemory,
    #[error("server returned HTTP status {0}")]
    Status(StatusCode),
    #[error("invalid redirect: {0}")]
    InvalidRedirect(url::ParseError),
    #[error("stopped after {0} redirects")]
    TooManyRedirects(usize),
    #[error("the response is not JSON")]
    NotJson,
    /// A secret, a certificate or a token cannot be had.
    #[error("{0}")]
    Credentials(String),
}

impl RequestError {
    /// Returns whether the server's certificate was rejected.
    pub fn is_untrusted(&self) -> bool {
        matches!(self, Self::Transport(error) if super::is_untrusted(error))
    }
}

/// The library reports its own errors, such as a timeout, inside those of a body's reader.
impl From<std::io::Error> for RequestError {
    fn from(error: std::io::Error) -> Self {
        ureq::Error::from(error).into()
    }
}

impl From<ureq::Error> for RequestError {
    fn from(error: ureq::Error) -> Self {
        match error {
            ureq::Error::BadUri(_) => Self::BadUrl,
            ureq::Error::Timeout(_) => Self::TimedOut,
            other => Self::Transport(other.into_io()),
        }
    }
}
