//! Keeps a broker out of a cluster that uses features which it lacks. As the leader, it would silently drop them.
//!
//! The request to join has no field for a version, and older members must still read it. So a broker marks the random
//! id of its disk, which it makes for that request. One in 4,096 ids of version 0.1.2 has the current mark by chance,
//! and `FeatureGate` still stops the commands that such a broker could not apply.

use strobe_cluster::AgreedState;
use strobe_cluster::kinds::{documents, host_notes, job_runs, mixed_series};

/// What the id of a disk tells of its broker.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum JoiningVersion {
    /// Version 0.1.1 or earlier.
    Unmarked,
    V012,
    Current,
}

pub(super) fn marked_disk_id(random: u64) -> u64 {
    CURRENT_MARK << CURRENT_RANDOM_BITS | random >> (u64::BITS - CURRENT_RANDOM_BITS)
}

/// Returns whether the broker that has just made this id is of version 0.1.2 or earlier.
pub(crate) fn is_older_broker(disk: u64) -> bool {
    version_of(disk) < JoiningVersion::Current
}

/// Returns why the broker that has just made this id cannot join.
pub(crate) fn obstacle_to_joining(state: &AgreedState, disk: u64) -> Option<String> {
    let first_versions = [
        (job_runs::FEATURE, JoiningVersion::V012),
        (documents::ALERT_FORMS, JoiningVersion::V012),
        (documents::RULE_EPISODES, JoiningVersion::Current),
        (host_notes::FEATURE, JoiningVersion::Current),
        (mixed_series::FEATURE, JoiningVersion::Current),
    ];
    let (feature, _) = first_versions
        .into_iter()
        .find(|(feature, first)| version_of(disk) < *first && feature.is_in_use(state))?;
    Some(format!(
        "the cluster uses {}, which the joining broker's version lacks; upgrade that broker first",
        feature.name()
    ))
}

fn version_of(disk: u64) -> JoiningVersion {
    if disk >> CURRENT_RANDOM_BITS == CURRENT_MARK {
        JoiningVersion::Current
    } else if disk >> RANDOM_BITS == MARK {
        JoiningVersion::V012
    } else {
        JoiningVersion::Unmarked
    }
}

const MARK: u64 = 0x53_7402;
const RANDOM_BITS: u32 = 40;
/// It begins with [`MARK`], which members of version 0.1.2 look for.
const CURRENT_MARK: u64 = MARK << (RANDOM_BITS - CURRENT_RANDOM_BITS) | 0x513;
const CURRENT_RANDOM_BITS: u32 = 28;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_version_is_told_apart_and_version_0_1_2_accepts_the_current_mark() {
        let current = marked_disk_id(u64::MAX);
        assert_eq!(version_of(current), JoiningVersion::Current);
        assert_eq!(current >> RANDOM_BITS, MARK);
        assert_eq!(version_of(MARK << RANDOM_BITS | 7), JoiningVersion::V012);
        assert_eq!(version_of(7), JoiningVersion::Unmarked);
    }
}
