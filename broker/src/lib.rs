//! The broker: takes in what agents send, stores it, and answers queries about it.
//!
//! [`Broker`] is the entry point. This crate joins the features, each of which is a crate in a folder beside `src/`. A
//! feature has its routes (`routes/`), its services (`services.rs` builds them), its threads (`run/`) and its settings
//! (`keys.rs`).

#[cfg(any(fuzzing, feature = "fuzz"))]
pub mod fuzz;

// The types of its answers, for the commands.
pub mod answers;

// The public handle.
mod broker;

// Starts and stops everything.
mod run;

// Joins the features on the network loop.
pub mod sessions;

// Joins their services and routes.
pub mod api;

pub use broker::Broker;
pub use run::named_files::check_named_files;
pub use strobe_broker_alerting::files::{
    check_prometheus_config, read_routing, routing_request_body,
};
pub use strobe_broker_alerting::loki_files::{TenantFolders, loki_rule_paths};
pub use strobe_broker_base::http::requester::{Requester, RequesterRole};
pub use strobe_broker_base::settings::config::BrokerConfig;
pub use strobe_broker_base::system::error::BrokerError;
pub use strobe_broker_base::system::state_errors::DirError;
pub use strobe_broker_base::{cluster, peers};
pub use strobe_broker_forwarding::keys::{check_aggregator_config, is_aggregator_config};
pub use strobe_broker_metrics::live_feed::{FeedUpdate, Subscription};
pub use strobe_broker_operations::findings;
pub use strobe_store::schema_bytes;

pub use strobe_broker_base::cluster::secret::create_cluster_secret;

pub use strobe_broker_access::audit;
pub use strobe_broker_base::settings::durability;
pub use strobe_broker_base::storage::bucket::BucketStatus;
pub use strobe_broker_base::storage::bucket::keys::open_archive;
pub use strobe_broker_base::storage::{host_events, registry, remote_config, tokens, trust};
pub use strobe_broker_hosts::{certificates, checks as host_checks};
pub use strobe_broker_metrics::write_error::WriteError;
pub use strobe_broker_metrics::{ingest, live_feed, remote_write, writer};
pub use strobe_broker_operations::{backup, scaling, vitals};

/// The broker's settings: one table of keys, and the typed values they become.
pub mod config {
    pub use crate::run::config::{KEYS, parse};
    pub use strobe_broker_base::settings::config::*;
}

/// The operator's socket: a Unix socket in the state directory, for the user who owns it.
pub mod control {
    pub use crate::api::control::*;
}

/// What a dashboard asks of its broker for itself: a certificate for HTTPS, and the first administrator's token.
pub mod dashboard {
    pub use crate::api::dashboard::*;
    pub use strobe_broker_base::http::packed_answer::{PACKED_PARAM, PACKED_TYPE, PackedAnswer};
    pub use strobe_broker_hosts::devices;
}

/// Reads dashboard files as a broker does, for `strobe dashboards`.
pub mod dashboard_files {
    pub use strobe_broker_dashboards::file::{DashboardFile, DashboardFileError};
    pub use strobe_broker_dashboards::json_text::{indent, member};
    pub use strobe_broker_dashboards::paths::{DashboardPath, find_files};
}

/// Restores from an archive as a broker does, for `strobe restore`.
pub mod archive_restore {
    pub use strobe_broker_operations::restore::download::{DownloadedSnapshot, SnapshotDownload};
    pub use strobe_broker_operations::restore::folders::{ArchiveFolders, BrokerPlace};
}

/// The broker's own part of the fleet's configuration: what may change while it runs.
pub mod live_settings {
    pub use strobe_broker_base::settings::live::*;
    pub use strobe_broker_operations::settings_applier::*;
}
