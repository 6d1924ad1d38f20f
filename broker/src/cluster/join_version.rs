//! Keeps a broker out of a cluster that uses features which it lacks. As the leader, it would silently drop them.
//!
//! The request to join has no field for a version, and older members must still read it. So a broker marks the random
//! id of its disk, which it makes for that request. One in 16 million older ids has the mark by chance, and
//! `FeatureGate` still stops the commands that such a broker could not apply.

use strobe_cluster::AgreedState;
use strobe_cluster::kinds::{documents, job_runs};

pub(super) fn marked_disk_id(random: u64) -> u64 {
    MARK << RANDOM_BITS | random >> (u64::BITS - RANDOM_BITS)
}

/// Returns whether the broker that has just made this id is of version 0.1.1 or earlier.
pub(crate) fn is_older_broker(disk: u64) -> bool {
    disk >> RANDOM_BITS != MARK
}

/// Returns why such a broker cannot join.
pub(crate) fn obstacle_to_older_broker(state: &AgreedState) -> Option<String> {
    let feature = [job_runs::FEATURE, documents::ALERT_FORMS, documents::RULE_EPISODES]
        .into_iter()
        .find(|feature| feature.is_in_use(state))?;
    Some(format!(
        "the cluster uses {}, which the joining broker's version lacks; upgrade that broker first",
        feature.name()
    ))
}

const MARK: u64 = 0x53_7402;
const RANDOM_BITS: u32 = 40;
