//! The invariants of the control plane, checked after every turn of every broker.

use super::agent::SimAgent;
use crate::live_settings::SimSettings;
use std::collections::{BTreeMap, BTreeSet};
use strobe_broker::cluster::{Canary, ShardMap};
use strobe_cluster::kinds::versions::VersionStage;
use strobe_cluster::kinds::{hosts, placement, shards, versions};
use strobe_cluster::{AgreedState, ClusterNode, NodeRole};
use strobe_wire::fleet_config::FleetConfig;
use strobe_wire::ids::HostId;
use strobe_wire::shard::Shard;

/// Everything that any broker has believed so far, against which each new belief is checked.
#[derive(Debug, Default)]
pub(crate) struct AgreementChecker {
    /// The leader of each term.
    leaders: BTreeMap<u64, u64>,
    /// The term of each committed log index.
    committed: BTreeMap<u64, u64>,
    /// The hash of the state at each applied index.
    hashes: BTreeMap<u64, u128>,
    /// The owner of each (shard, epoch).
    owners: BTreeMap<(u32, u64), u64>,
    /// Each broker's role, term, committed index and applied index at its last check.
    seen: BTreeMap<u64, (NodeRole, u64, u64, u64)>,
    placement_hash: [u128; 2],
    /// The hosts whose registration was acknowledged to an operator.
    pub(crate) hosts: Vec<u128>,
    /// The versions that were acknowledged to an operator, by number.
    pub(crate) versions: BTreeMap<u64, String>,
    versions_hash: u128,
    /// Every version that was seen, by number.
    seen_versions: BTreeMap<u64, SeenVersion>,
    ended_trials: BTreeSet<u64>,
    /// How many trials passed, and how many were rolled back.
    pub(crate) trials: [u64; 2],
}

#[derive(Debug)]
struct SeenVersion {
    text: String,
    canary: String,
    /// Whether it has ever been in force.
    in_force: bool,
}

impl AgreementChecker {
    /// Checks that a broker agrees with what all others have ever believed. Returns the term if it has just
    /// become the leader.
    pub(crate) fn check_node(&mut self, node: &ClusterNode) -> Option<u64> {
        let (id, status) = (node.id(), node.status());
        let now = (status.role, status.term, status.committed, status.applied);
        let before = self.seen.insert(id, now);
        if before == Some(now) {
            return None;
        }

        // A committed entry never changes. Only the last ones are compared: a rewritten log shows there.
        let from = status.committed.saturating_sub(30).max(1);
        for index in from..=status.committed {
            let Some(term) = node.term_at(index) else { continue };
            let agreed = *self.committed.entry(index).or_insert(term);
            assert_eq!(term, agreed, "broker {id} has another entry {index} than was agreed");
        }

        // Brokers that have applied the same entries must have the same state.
        if 0 < status.applied {
            let hash = node.state().hash();
            let agreed = *self.hashes.entry(status.applied).or_insert(hash);
            assert_eq!(hash, agreed, "broker {id} has another state at {}", status.applied);

            // Versions and shards are walked only when their hashes have changed.
            let configured = versions::mark(node.state());
            if std::mem::replace(&mut self.versions_hash, configured) != configured {
                self.check_versions(node.state());
            }
            let placed = placement(node.state());
            if std::mem::replace(&mut self.placement_hash, placed) != placed {
                self.check_owners(node.state());
            }
        }

        if status.role != NodeRole::Leader {
            return None;
        }
        let leader = *self.leaders.entry(status.term).or_insert(id);
        assert_eq!(leader, id, "two leaders of term {}", status.term);
        before.is_none_or(|(role, ..)| role != NodeRole::Leader).then_some(status.term)
    }

    /// Checks that the map for a broker's network loop has only owners that were agreed on.
    pub(crate) fn check_map(&self, map: &ShardMap, hosts: &[HostId]) {
        for &host in hosts {
            // Epoch 0 marks a broker that has left and redirects all its agents.
            let Some(owner) = map.owner(host).filter(|owner| owner.epoch != 0) else { continue };
            let agreed = self.owners.get(&(Shard::of(host).0.into(), owner.epoch));
            let me = map.me;
            assert_eq!(agreed, Some(&owner.broker), "broker {me} goes by owners nobody agreed on");
        }
    }

    /// Whether a shard ever had that epoch.
    pub(crate) fn is_epoch(&self, shard: u32, epoch: u64) -> bool {
        self.owners.contains_key(&(shard, epoch))
    }

    fn check_versions(&mut self, state: &AgreedState) {
        for version in versions::history(state) {
            let (number, stage) = (version.number, version.stage());
            let new = SeenVersion {
                text: version.text.clone(),
                canary: version.canary.clone(),
                in_force: false,
            };
            let known = self.seen_versions.entry(number).or_insert(new);
            assert_eq!(known.text, version.text, "version {number} has two texts");
            known.in_force |= stage == VersionStage::InForce;

            // A lagging broker may still see it on trial, so only a rollback is a contradiction.
            let both = known.in_force && stage == VersionStage::TakenBack;

            assert!(!both, "version {number} was in force, and is taken back");

            // Every broker sees the outcome of a trial, but it is counted once.
            if !version.told.is_empty() && self.ended_trials.insert(number) {
                self.trials[usize::from(stage == VersionStage::TakenBack)] += 1;
            }
        }
    }

    /// Checks that a host runs all of a version, and only one that is in force or on trial with it.
    pub(crate) fn check_agent(&self, agent: &SimAgent) {
        let (host, running) = (agent.host, agent.running());
        let Some(SeenVersion { text, canary, in_force }) = self.seen_versions.get(&running.version)
        else {
            let own = running.version == 0 && running.values.is_empty();
            return assert!(own, "host {} runs {running:?}, which nobody agreed on", host.0);
        };

        let tries = *canary == Canary::Host(host).to_string();
        let number = running.version;
        assert!(*in_force || tries, "host {} runs version {number}, on trial elsewhere", host.0);
        let wanted = FleetConfig::read(text).expect("it was read before").of_host(agent.hello());
        assert_eq!(running.values, wanted, "host {} runs half of version {number}", host.0);
    }

    /// Checks that a broker runs all of a version, and only one that is in force or on trial with it.
    pub(crate) fn check_broker(&self, id: u64, tuning: &SimSettings) {
        let running = tuning.running();
        let Some(SeenVersion { text, canary, in_force }) = self.seen_versions.get(&running.version)
        else {
            return assert_eq!(running.version, 0, "broker {id} runs what nobody agreed on");
        };

        let tries = *canary == Canary::Broker(id).to_string();
        let number = running.version;
        assert!(*in_force || tries, "broker {id} runs version {number}, on trial elsewhere");
        tuning.check(id, text);
    }

    fn check_owners(&mut self, state: &AgreedState) {
        for shard in Shard::all() {
            let owned = shards::owned(state, shard);
            let known = *self.owners.entry((owned.shard, owned.epoch)).or_insert(owned.owner);
            let epoch = owned.epoch;
            assert_eq!(known, owned.owner, "shard {} has two owners in epoch {epoch}", shard.0);
        }
    }

    /// Checks that the final state has everything that was acknowledged to operators.
    pub(crate) fn check_final_state(&self, state: &AgreedState) {
        for &host in &self.hosts {
            let there = hosts::host(state, HostId(host)).is_some();
            assert!(there, "host {host} was registered, and is not there");
        }

        for version in versions::history(state) {
            if let Some(text) = self.versions.get(&version.number) {
                assert_eq!(version.text, *text, "version {} is another", version.number);
            }
        }

        let last = versions::last(state).map_or(0, |version| version.number);
        let acknowledged = self.versions.last_key_value().map_or(0, |(&number, _)| number);
        assert!(acknowledged <= last, "version {acknowledged} is gone");
    }
}
