//! Why a copy cannot be made, kept or read.

use std::path::PathBuf;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::peers::PeerError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum HoldingError {
    #[error(transparent)]
    Service(#[from] ServiceError),
    #[error(transparent)]
    Peer(#[from] PeerError),
    #[error(transparent)]
    Files(#[from] strobe_copies::CopyError),
    #[error(transparent)]
    Samples(#[from] strobe_store::StoreError),
    #[error(transparent)]
    Logs(#[from] strobe_log_store::LogStoreError),
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("the cluster has no such copy here")]
    UnknownCopy,
    #[error("no room for copies: increase broker.copies_size_max or the disk size")]
    NoRoom,
    #[error("cannot remove {}: {source}", dir.display())]
    Removal { dir: PathBuf, source: std::io::Error },
    #[error("it is encrypted, and this broker has no key file")]
    NoKeys,
    #[error("the request is too short")]
    ShortRequest,
    #[error(transparent)]
    NotOpened(std::sync::Arc<Self>),
    #[error("it is still being opened")]
    Opening,
    #[error("its recovery is about to finish")]
    Recovering,
    #[error("it has only logs, because the samples are in Redis")]
    OnlyLogs,
    #[error("some of its files are missing")]
    FilesMissing,
    #[error("{} cannot be read", .0.display())]
    Unreadable(PathBuf),
}
