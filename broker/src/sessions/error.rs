//! Why a message cannot be handled. The connection is then closed, and the other end is shown the text.

use strobe_broker_base::http::error::ServiceError;
use strobe_wire::link::{DistrustReason, StreamError};
use strobe_wire::message::MessageError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum SessionError {
    #[error(transparent)]
    Message(#[from] MessageError),
    #[error(transparent)]
    Stream(#[from] StreamError),
    #[error(transparent)]
    Distrust(#[from] DistrustReason),
    #[error(transparent)]
    Ingest(#[from] strobe_broker_metrics::ingest::SessionRefusal),
    /// Why a certificate is not renewed.
    #[error("{0}")]
    Renewal(String),
    #[error(transparent)]
    Service(#[from] ServiceError),
    /// The other end has broken the rules of its protocol, or its stream is gone.
    #[error("{0}")]
    Protocol(&'static str),
    #[error("no certificate")]
    NoCertificate,
    #[error("one stream was opened for two purposes")]
    StreamReused,
    #[error("this broker is not in a cluster")]
    NotClustered,
    #[error("too many enrolments are pending; try again later")]
    EnrolmentsPending,
    #[error("more than {0} log batches are unanswered")]
    BatchesUnanswered(usize),
    #[error("the host is not connected to this broker")]
    HostAway,
    #[error("this broker does not support the agent's request; upgrade it")]
    UnknownRequest,
    #[error(
        "sign-in requires a dashboard that the brokers trust: add {0} to \
             broker.trusted_dashboards and restart the brokers"
    )]
    UntrustedDashboard(std::net::IpAddr),
}

/// The tables of connections and streams give their reasons as fixed texts.
impl From<&'static str> for SessionError {
    fn from(reason: &'static str) -> Self {
        Self::Protocol(reason)
    }
}
