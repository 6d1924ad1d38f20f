//! Errors that keep a store from using Redis at all. Failures that are retried are in [`super::failure`].

use std::path::PathBuf;

/// Redis cannot be used at all.
#[derive(Debug, thiserror::Error)]
pub enum RedisError {
    /// The URL is not a valid Redis URL.
    #[error(
        "invalid Redis URL ({0}); expected redis://[USER:PASSWORD@]HOST:PORT/DB, \
         redis+sentinel://HOST:PORT,…/NAME or redis+cluster://HOST:PORT,… (rediss…: with TLS)"
    )]
    Url(String),
    /// A certificate or key could not be read.
    #[error("cannot read {path} for Redis TLS: {source}")]
    Certificate {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// Redis is unreachable or denies access.
    #[error("{why}; nothing was changed")]
    Unreachable {
        /// What is wrong, and what to do.
        why: String,
    },
    /// Other brokers write to it, and this restored copy would fence them off.
    #[error(
        "other brokers are writing to Redis at {address}, and this state directory was restored from a \
         backup: it would take over their shards. To test the backup, start with --store local; to \
         replace those brokers, stop them first"
    )]
    InUse {
        /// Redis' address.
        address: String,
    },
    /// A lost directory's log could not be recovered.
    #[error(
        "the state directory is empty, and its log cannot be recovered from Redis at {address}: {why}; to \
         start empty instead, set broker.durability = \"wal\""
    )]
    Restore {
        /// Redis' address.
        address: String,
        /// What failed.
        why: String,
    },
    /// A local file of Redis state, such as the store's id, could not be read or written.
    #[error("cannot save {path}: {source}")]
    Id {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        source: std::io::Error,
    },
}
