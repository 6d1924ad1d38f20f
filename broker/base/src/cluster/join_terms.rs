//! What a broker may ask of a cluster before it joins: what would happen to its data there.

use serde::{Deserialize, Serialize};
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::copies::{CopyStage, CopyTable};
use strobe_cluster::kinds::deletions::DeletionRecord;
use strobe_cluster::kinds::versions;
use strobe_wire::fleet_config::FleetConfig;
use strobe_wire::message::ControlMessage;

/// A member's answer, from its own replicated state. The field names are a format.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct JoinTerms {
    /// The cluster's id, in hexadecimal.
    pub cluster: String,
    pub has_leader: bool,
    pub deletions: Vec<DeletionTerm>,
    /// The fleet's settings that limit history, by name.
    pub limits: Vec<(String, String)>,
    /// The members that have a complete copy.
    pub copied: Vec<u64>,
    /// The former members whose restore the cluster waits for.
    pub awaited: Vec<u64>,
}

/// A deletion of series that is in force.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DeletionTerm {
    pub selectors: Vec<String>,
    pub start_ms: i64,
    pub end_ms: i64,
}

/// A broker that has no terms, because it waits for a cluster too.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum WaitingSeed {
    Empty,
    /// It has the data of broker `id` of a former cluster.
    Restored {
        cluster: String,
        id: u64,
    },
}

impl JoinTerms {
    /// The caller fills in `cluster` and `has_leader`.
    pub fn of(state: &AgreedState) -> Self {
        let text = versions::in_force(state).unwrap_or_default().text;
        let mut limits =
            FleetConfig::read(&text).map(|config| config.of_brokers()).unwrap_or_default();

        // Other settings may have passwords, and the asker has not spent its token.
        limits.retain(|(name, _)| name.contains("retention") || name.ends_with("size_max"));

        let table = CopyTable::of(state);
        let is_complete = |origin: &u64| {
            let best = table.broker(*origin).and_then(|copies| copies.best_copy(|_| true));
            best.is_some_and(|copy| copy.stage() >= CopyStage::Following)
        };
        let term = |DeletionRecord { selectors, start_ms, end_ms, .. }| DeletionTerm {
            selectors,
            start_ms,
            end_ms,
        };
        Self {
            deletions: DeletionRecord::all(state).into_iter().map(term).collect(),
            limits,
            copied: table.brokers.iter().map(|copies| copies.origin).filter(is_complete).collect(),
            awaited: table
                .losses
                .iter()
                .filter(|loss| loss.is_awaited)
                .map(|loss| loss.origin)
                .collect(),
            ..Self::default()
        }
    }

    /// Encodes the terms for a broker that wants to join.
    pub fn to_message(&self) -> ControlMessage {
        ControlMessage::Terms { json: serde_json::to_string(self).expect("it has no map") }
    }
}
