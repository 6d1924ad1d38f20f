//! Which replica of each Prometheus HA pair is accepted. Only a switch is replicated, not that a replica is alive.

use crate::records::ClusterFeature;
use crate::records::{AgreedKind, EncodedCommand, decode_command, key, load, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The accepted replica of one pair. As a command, it replaces the record of the term before.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct ElectedReplica {
    /// The account, a newline, and the value of the cluster label.
    #[prost(bytes = "vec", tag = "1")]
    pub pair: Vec<u8>,
    /// The value of the replica's label.
    #[prost(bytes = "vec", tag = "2")]
    pub replica: Vec<u8>,
    /// Counts the pair's elections.
    #[prost(uint64, tag = "3")]
    pub term: u64,
    /// Its samples up to this time are dropped, as its predecessor has sent those.
    #[prost(int64, optional, tag = "4")]
    pub after_ms: Option<i64>,
    /// When it was elected.
    #[prost(int64, tag = "5")]
    pub elected_ms: i64,
}

impl ElectedReplica {
    /// Returns the command that elects it, unless another has won this term.
    #[must_use]
    pub fn command(&self) -> EncodedCommand {
        EncodedCommand::encode(KIND, self)
    }

    /// Returns a pair's record.
    #[must_use]
    pub fn of(state: &AgreedState, pair: &[u8]) -> Option<Self> {
        load(state, &key(KIND, pair))
    }

    fn account(&self) -> &[u8] {
        self.pair.split(|byte| *byte == b'\n').next().unwrap_or_default()
    }
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let new: ElectedReplica = decode_command(body)?;
    let term = ElectedReplica::of(state, &new.pair).map_or(0, |known| known.term);
    if new.term <= term {
        return Ok(term);
    }

    // Nothing says when a pair has ended. One that is evicted while it runs is elected again.
    if term == 0 && state.scan(&[KIND]).count() >= PAIRS_MAX {
        let all: Vec<ElectedReplica> = crate::records::load_all(state, KIND);
        let mut counts: BTreeMap<&[u8], usize> = BTreeMap::new();
        for it in &all {
            *counts.entry(it.account()).or_default() += 1;
        }

        // The account with the most pairs pays, so that it cannot displace those of others.
        if let Some(oldest) =
            all.iter().min_by_key(|it| (Reverse(counts[it.account()]), it.elected_ms))
        {
            state.remove(&key(KIND, &oldest.pair));
        }
    }
    save(state, key(KIND, &new.pair), &new);
    Ok(new.term)
}

const FEATURE: ClusterFeature =
    ClusterFeature { name: "ha-pairs", is_in_use: |state| state.scan(&[KIND]).next().is_some() };
pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: Some(FEATURE), apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::REPLICAS;
/// How many pairs are remembered.
pub const PAIRS_MAX: usize = 4096;

#[cfg(test)]
mod tests {
    use super::*;

    fn elect(state: &mut AgreedState, pair: i64, replica: &str, term: u64) -> Vec<u8> {
        let new = ElectedReplica {
            pair: format!("account-{}\n{pair}", pair.min(1)).into(),
            replica: replica.into(),
            term,
            after_ms: None,
            elected_ms: pair,
        };
        state.run(&new.command()).unwrap();
        ElectedReplica::of(state, &new.pair).unwrap().replica
    }

    #[test]
    fn the_first_proposal_of_a_term_wins() {
        let mut state = AgreedState::default();
        let winners = [("a", 1), ("b", 1), ("b", 2), ("a", 1)]
            .map(|(it, term)| elect(&mut state, 0, it, term));
        assert_eq!(winners.concat(), b"aabb");
    }

    #[test]
    fn the_oldest_pair_of_the_largest_account_makes_room() {
        let mut state = AgreedState::default();
        (0..).take(PAIRS_MAX + 1).for_each(|pair| _ = elect(&mut state, pair, "a", 1));
        assert_eq!(state.scan(&[KIND]).count(), PAIRS_MAX);
        assert!(ElectedReplica::of(&state, b"account-0\n0").is_some());
        assert_eq!(ElectedReplica::of(&state, b"account-1\n1"), None);
    }
}
