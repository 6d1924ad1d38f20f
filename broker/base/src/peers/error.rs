//! Why a request to one other broker has no answer.

/// Why another broker has not answered.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    #[error("cannot query broker {0}: too many requests are pending")]
    Busy(u64),
    #[error("broker {0} is not responding")]
    Silent(u64),
    #[error("broker {0} is not connected")]
    NotConnected(u64),
    /// That broker's own message.
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}
