//! A broker's request to join, and the check that it has the features which the cluster uses. As the leader, it would
//! silently drop those that it lacks.

use std::collections::BTreeSet;
use strobe_cluster::{AgreedState, kinds};

/// What a broker says of itself when it asks to join.
#[derive(Debug)]
pub struct JoiningBroker {
    /// `host:port` where peers and agents will reach it.
    pub address: String,
    /// The id of its disk.
    pub disk: u64,
    /// The names of the features that it supports.
    pub features: BTreeSet<String>,
}

impl JoiningBroker {
    /// Returns whether it supports all that this broker does, so that the state need not be read.
    pub fn has_all_features(&self) -> bool {
        self.features.is_superset(&kinds::feature_names())
    }
}

/// Returns why a broker with these features cannot join.
pub fn obstacle_to_joining(state: &AgreedState, features: &BTreeSet<String>) -> Option<String> {
    if kinds::is_outdated(features) {
        return Some("the joining broker is older than version 0.1.3; upgrade it first".to_owned());
    }

    let mut used = kinds::features().filter(|feature| feature.is_in_use(state));
    let lacking = used.find(|feature| !features.contains(feature.name()))?;
    Some(format!(
        "the cluster uses {}, which the joining broker's version lacks; upgrade that broker first",
        lacking.name()
    ))
}
