//! The broker: takes in what agents send, stores it, and answers queries about it.
//!
//! [`Broker`] is the entry point. The crate is arranged by feature. A feature's folder has its routes (`routes/`),
//! its services (`services.rs` builds them), its threads (`run/`) and its settings (`keys.rs`).
//!
//! The modules below are listed from the top down. Each may import only those after it, which a test checks.

mod public_paths;

#[cfg(any(fuzzing, feature = "fuzz"))]
pub mod fuzz;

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

pub use alerting::files::check_prometheus_config;
pub use alerting::files::{read_routing, routing_request_body};
pub use alerting::loki_files::{TenantFolders, loki_rule_paths};
pub use broker::Broker;
pub use forwarding::keys::{check_aggregator_config, is_aggregator_config};
pub use http::requester::{Requester, RequesterRole};
pub use metrics::live_feed::{FeedUpdate, Subscription};
pub use public_paths::*;
pub use run::named_files::check_named_files;
pub use settings::config::BrokerConfig;
pub use strobe_store::schema_bytes;
pub use system::error::BrokerError;
pub use system::state_errors::DirError;

pub use cluster::secret::create_cluster_secret;
