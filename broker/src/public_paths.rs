//! The crate's public modules. Their paths are released, and stay the same when code moves between features.

pub use crate::access::audit;
pub use crate::hosts::{certificates, checks as host_checks};
pub use crate::metrics::write_error::WriteError;
pub use crate::metrics::{ingest, live_feed, remote_write, writer};
pub use crate::operations::{backup, scaling, vitals};
pub use crate::settings::durability;
pub use crate::storage::bucket::{BucketStatus, keys::open_archive};
pub use crate::storage::{host_events, registry, remote_config, tokens, trust};

/// The broker's settings: one table of keys, and the typed values they become.
pub mod config {
    pub use crate::run::config::KEYS;
    pub use crate::settings::config::*;
}

/// The operator's socket: a Unix socket in the state directory, for the user who owns it.
pub mod control {
    pub use crate::api::control::*;
}

/// What a dashboard asks of its broker for itself: a certificate for HTTPS, and the first administrator's token.
pub mod dashboard {
    pub use crate::api::dashboard::*;
    pub use crate::hosts::devices;
    pub use crate::http::packed_answer::{PACKED_PARAM, PACKED_TYPE, PackedAnswer};
}

/// Reads dashboard files as a broker does, for `strobe dashboards`.
pub mod dashboard_files {
    pub use crate::dashboards::file::{DashboardFile, DashboardFileError};
    pub use crate::dashboards::json_text::{indent, member};
    pub use crate::dashboards::paths::{DashboardPath, find_files};
}

/// Restores from an archive as a broker does, for `strobe restore`.
pub mod archive_restore {
    pub use crate::operations::restore::download::{DownloadedSnapshot, SnapshotDownload};
    pub use crate::operations::restore::folders::{ArchiveFolders, BrokerPlace};
}

/// The broker's own part of the fleet's configuration: what may change while it runs.
pub mod live_settings {
    pub use crate::operations::settings_applier::*;
    pub use crate::settings::live::*;
}

pub(crate) mod in_cluster {
    pub use crate::operations::findings;
}
