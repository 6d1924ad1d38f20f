//! The broker: takes in what agents send, stores it, and answers queries about it.
//!
//! [`Broker`] is the entry point. The crate is arranged by feature. A feature's folder has its routes (`routes/`),
//! its services (`services.rs` builds them), its threads (`run/`) and its settings (`keys.rs`).
//!
//! The modules below are listed from the top down. Each may import only those after it, which a test checks.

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

// Health, backups, rollouts, membership, drains, scaling.
mod operations;
// A second copy of the data, on another broker.
mod copies;

// Rollups, alerts, rules and settings in MySQL.
mod reports;

// What changed in a time range, among series and logs.
mod changes;

// Rules, routing, notifications.
mod alerting;

// Outputs, plug-ins, aggregation and federation.
mod forwarding;

// Enrolment, liveness, discovery, checks.
mod hosts;

// The targets of a prometheus.yml.
mod scraping;
// Stored and provisioned dashboards.
mod dashboards;

// Log ingest, queries and the tail.
mod logs;

// Ingest, the writer, queries, the live feed.
mod metrics;

// Accounts, sessions, single sign-on, the audit log.
mod access;

// What the features above are built from.
mod parts;

// The state directory, the registry, encryption, Redis.
mod storage;

// The control plane and the feature gate.
pub mod cluster;

// Requests to other brokers.
pub mod peers;

// Typed settings.
mod settings;

// What every route needs.
mod http;

// Clocks, threads, redb files.
mod system;

pub use alerting::files::{check_prometheus_config, read_routing, routing_request_body};
pub use alerting::loki_files::{TenantFolders, loki_rule_paths};
pub use broker::Broker;
pub use forwarding::keys::{check_aggregator_config, is_aggregator_config};
pub use http::requester::{Requester, RequesterRole};
pub use metrics::live_feed::{FeedUpdate, Subscription};
pub use operations::findings;
pub use run::named_files::check_named_files;
pub use settings::config::BrokerConfig;
pub use strobe_store::schema_bytes;
pub use system::error::BrokerError;
pub use system::state_errors::DirError;

pub use cluster::secret::create_cluster_secret;

pub use crate::access::audit;
pub use crate::hosts::{certificates, checks as host_checks};
pub use crate::metrics::write_error::WriteError;
pub use crate::metrics::{ingest, live_feed, remote_write, writer};
pub use crate::operations::{backup, scaling, vitals};
pub use crate::settings::durability;
pub use crate::storage::bucket::BucketStatus;
pub use crate::storage::bucket::keys::open_archive;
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
