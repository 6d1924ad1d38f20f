//! Why a broker cannot start or do something.

use super::state_errors::RegistryError;
use crate::system::state_errors::DirError;
use std::io;
use std::net::SocketAddr;
use strobe_store::StoreError;
use strobe_store::redis::RedisError;
use strobe_wire::link::LinkError;
use strobe_wire::pki::PkiError;

/// Why a broker cannot start or do something.
#[derive(Debug, thiserror::Error)]
pub enum BrokerError {
    /// The state directory cannot be opened, locked or read.
    #[error(transparent)]
    Dir(#[from] DirError),
    /// The UDP port cannot be bound.
    #[error("cannot listen on UDP {address}: {source}; choose another --broker-listen")]
    Listen {
        /// The address that was asked for.
        address: SocketAddr,
        /// What the system answered.
        source: io::Error,
    },
    /// A key, certificate or token cannot be made or read.
    #[error(transparent)]
    Pki(#[from] PkiError),
    /// The QUIC endpoint cannot be set up.
    #[error(transparent)]
    Link(#[from] LinkError),
    /// The registry of hosts has failed, or refuses a token.
    #[error(transparent)]
    Registry(#[from] RegistryError),
    /// The store of samples cannot be opened.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The configured Redis cannot be used.
    #[error("broker.store: {0}")]
    Redis(#[from] RedisError),
    /// The Raft store cannot be opened.
    #[error(transparent)]
    Cluster(strobe_cluster::StoreError),
    /// The agreed state of a broker in no cluster cannot be read, or a file that is to go into it.
    #[error("{0}")]
    Agreed(String),
    /// The Raft node cannot be started.
    #[error("cannot start the control plane: {0}")]
    ControlPlane(strobe_cluster::NodeError),
    /// The system refused something else.
    #[error("cannot {doing}: {source}")]
    Io {
        /// What was being done.
        doing: &'static str,
        /// What the system answered.
        source: io::Error,
    },
}

impl BrokerError {
    /// Returns a function for `map_err` that says what was being done.
    pub fn io(doing: &'static str) -> impl Fn(io::Error) -> Self {
        move |source| Self::Io { doing, source }
    }
}
