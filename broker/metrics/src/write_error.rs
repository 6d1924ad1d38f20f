//! Why samples were not stored, or the writer has not done what it was asked.

use strobe_store::StoreError;

/// Why samples were not stored.
#[derive(Debug, thiserror::Error)]
pub enum WriteError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Registry(#[from] strobe_broker_base::storage::registry::RegistryError),
    #[error("the store is not responding; retry later")]
    NotResponding,
    #[error("too many writes are pending; retry later")]
    TooManyWrites,
    #[error("the store is falling behind; retry later")]
    FallingBehind,
    #[error("history is arriving faster than it is compressed; retry later")]
    BackfillTooFast,
    #[error("the store is rejecting writes")]
    Rejecting,
    /// Why the partner's copy lacks them.
    #[error("{0}")]
    NotCopied(String),
    #[error("the writer has stopped")]
    Stopped,
    #[error("rejected {samples} samples {explanation}")]
    SeriesRefused { samples: u64, explanation: String },
    #[error("broker {0} is not responding; retry later")]
    OwnerSilent(u64),
    #[error("this broker is still connecting to its cluster; retry later")]
    ClusterUnknown,
    /// That broker's own message.
    #[error("{0}")]
    OwnerRefused(String),
}
