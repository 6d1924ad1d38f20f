//! Finds the pairs of running brokers that cannot reach each other.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The state of the connections that one broker dials. One that has just opened or closed is in neither list.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PeerLinks {
    pub reached: Vec<u64>,
    pub unreached: Vec<u64>,
    /// The members at whose address a broker of another fleet answers.
    pub foreign: Vec<u64>,
}

/// Returns each pair once, with the lower id first. `links` has the brokers that have answered.
pub fn broken_links(links: &BTreeMap<u64, &PeerLinks>) -> BTreeSet<(u64, u64)> {
    // A broker that nobody reaches may simply be down. One with empty lists may have started only just now.
    let is_running = |id: &&u64| {
        links.values().any(|other| other.reached.contains(id))
            || links.get(id).is_some_and(|own| **own != PeerLinks::default())
    };
    let pairs = links.iter().flat_map(|(&from, own)| {
        own.unreached.iter().filter(is_running).map(move |&to| (from.min(to), from.max(to)))
    });
    pairs.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broken(answers: &[(u64, &[u64], &[u64])]) -> Vec<(u64, u64)> {
        let links = Vec::from_iter(answers.iter().map(|(id, reached, unreached)| {
            (
                *id,
                PeerLinks {
                    reached: reached.to_vec(),
                    unreached: unreached.to_vec(),
                    foreign: Vec::new(),
                },
            )
        }));
        Vec::from_iter(broken_links(&links.iter().map(|(id, links)| (*id, links)).collect()))
    }

    #[test]
    fn a_broken_link_is_seen_from_both_ends_and_from_the_third_broker() {
        let (one, three): ((_, &[_], &[_]), (_, &[_], &[_])) = ((1, &[2], &[3]), (3, &[2], &[1]));
        let two: (_, &[_], &[_]) = (2, &[1, 3], &[]);
        for answers in [&[one, two][..], &[two, three], &[one, two, three]] {
            assert_eq!(broken(answers), [(1, 3)]);
        }
    }

    #[test]
    fn a_broker_that_is_down_or_just_back_is_no_broken_link() {
        assert_eq!(broken(&[(1, &[2], &[3]), (2, &[1], &[3])]), []);
        assert_eq!(broken(&[(1, &[2], &[3]), (2, &[1], &[]), (3, &[], &[])]), []);
    }
}
