//! The parameters and responses of the routes in `config.rs`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use strobe_broker_hosts::version_service::HostConfigStatus;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct VersionChoice {
    /// The version. Default: the active one.
    pub(super) number: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct VersionListQuery {
    /// Have a quorum confirm that the list is up to date.
    pub(super) agreed: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct VersionPair {
    /// The older version. Default: the one that was active before `b`.
    pub(super) a: Option<u64>,
    /// The newer version. Default: the active one.
    pub(super) b: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct PreviewOptions {
    /// Describe it as applied with `now`.
    pub(super) now: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct RolloutOptions {
    /// The reason for the change, which is recorded in the history.
    #[schemars(required)]
    pub(super) reason: Option<String>,
    /// Refuse unless this version is still the active one.
    pub(super) base: Option<u64>,
    /// Where to try it first: a host, `broker` or `broker:NUMBER`.
    pub(super) canary: Option<String>,
    /// Activate it without a canary, and let a shortened retention delete at once.
    pub(super) now: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct RollbackOptions {
    /// The version to return to. Default: the previous one.
    pub(super) number: Option<u64>,
    /// The reason for the change, which is recorded in the history.
    pub(super) reason: Option<String>,
}

/// A version of the fleet's configuration.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedVersion {
    pub number: u64,
    pub at_ms: i64,
    pub author: String,
    pub reason: String,
    #[schemars(extend("enum" = ["in force", "replaced", "on trial", "taken back"]))]
    pub stage: Cow<'static, str>,
    pub canary: String,
    /// What the canary reported.
    pub told: String,
    /// The numbers of lines that it added and removed.
    pub added: usize,
    pub removed: usize,
    pub diff: String,
}

/// Which version each broker and host runs.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RolloutStatus {
    pub in_force: u64,
    pub trial: Option<PublishedVersion>,
    pub last: Option<ListedVersion>,
    pub brokers: Vec<BrokerRollout>,
    pub hosts: Vec<HostRollout>,
}

/// A version of the fleet configuration that was just published.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct PublishedVersion {
    pub number: u64,
    /// Where it is being tried first.
    pub canary: Option<String>,
}

/// Which version of the fleet configuration a broker runs.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct BrokerRollout {
    pub id: u64,
    pub version: u64,
    /// The version that it refused; 0 if none.
    pub refused: u64,
    pub why: String,
    /// The settings that it has locked.
    pub locked: String,
}

/// Which version of the fleet configuration a host runs.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct HostRollout {
    pub id: String,
    pub instance: String,
    pub connected: bool,
    pub configuration: Option<HostConfigStatus>,
}

/// A setting and the value that is in force.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RunningSetting {
    pub key: Cow<'static, str>,
    pub value: String,
    /// Where the value was set.
    pub from: String,
}
