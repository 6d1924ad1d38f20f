//! The parameters and responses of the routes in `config.rs`.

use crate::hosts::version_service::HostConfigStatus;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
#[derive(Serialize, JsonSchema)]
pub(crate) struct ListedVersion {
    pub(super) number: u64,
    pub(super) at_ms: i64,
    pub(super) author: String,
    pub(super) reason: String,
    #[schemars(extend("enum" = ["in force", "replaced", "on trial", "taken back"]))]
    pub(super) stage: &'static str,
    pub(super) canary: String,
    /// What the canary reported.
    pub(super) told: String,
    /// The numbers of lines that it added and removed.
    pub(super) added: usize,
    pub(super) removed: usize,
    pub(super) diff: String,
}

/// Which version each broker and host runs.
#[derive(Serialize, JsonSchema)]
pub(crate) struct RolloutStatus {
    pub(super) in_force: u64,
    pub(super) trial: Option<PublishedVersion>,
    pub(super) last: Option<ListedVersion>,
    pub(super) brokers: Vec<BrokerRollout>,
    pub(super) hosts: Vec<HostRollout>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct PublishedVersion {
    pub(super) number: u64,
    /// Where it is being tried first.
    pub(super) canary: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct BrokerRollout {
    pub(super) id: u64,
    pub(super) version: u64,
    /// The version that it refused; 0 if none.
    pub(super) refused: u64,
    pub(super) why: String,
    /// The settings that it has locked.
    pub(super) locked: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct HostRollout {
    pub(super) id: String,
    pub(super) instance: String,
    pub(super) connected: bool,
    pub(super) configuration: Option<HostConfigStatus>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct RunningSetting {
    pub(super) key: &'static str,
    pub(super) value: String,
    /// Where the value was set.
    pub(super) from: String,
}
