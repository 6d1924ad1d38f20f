//! The simulated operators: they form the cluster, add and drain brokers, and propose changes.

use super::state::{DISKS, HOSTS, World};
use crate::keys::BROKERS_MAX;
use crate::machine::OperatorRequest;
use crate::network::broker_address;
use crate::plan::PlannedFault;
use strobe_broker::cluster::{Canary, PlaneRequest, PlaneResponse};
use strobe_cluster::kinds::members::{self, MemberStage};
use strobe_cluster::kinds::versions::ConfigVersion;
use strobe_cluster::kinds::{EncodedCommand, hosts, rollouts, shards, versions};
use strobe_cluster::{AgreedState, NodeRole, ProposalOutcome};
use strobe_wire::shard::Shard;

impl World<'_> {
    /// Starts the first broker and lets the plan's other brokers join, without faults.
    pub(super) fn form_cluster(&mut self) {
        self.network.loss_percent = 0;
        let clustered = 1 < self.plan.brokers;
        if clustered {
            self.create_raft_store(1);
        }
        self.start_broker(1);

        // A proposal may come to nothing, as before the first election, so it is repeated every second.
        for id in 2..=self.plan.brokers {
            let until = self.now + 20_000_000;
            while !self.machines[&id].joined {
                assert!(self.now < until, "broker {id} cannot join in peace");
                self.propose_join();
                self.run_until(self.now + 1_000_000);
            }
        }
        if clustered {
            self.run_until(self.now + 2_000_000);
        }
    }

    /// Proposes that the next unused machine joins the cluster.
    pub(super) fn propose_join(&mut self) {
        let next = (2..=u64::from(BROKERS_MAX)).find(|id| !self.machines[id].joined);
        let Some(next) = next else { return };
        // Ids are assigned in order, so the next machine's number is the next broker's id.
        let command = members::MemberChange::add(&broker_address(next).to_string(), DISKS + next);
        self.propose(None, OperatorRequest::Join(next), command);
    }

    /// Repeats the request of a broker that was admitted but never got the response.
    pub(super) fn retry_join(&mut self) {
        let Some(state) = self.newest_state() else { return };
        let known = members::members(state);
        if known.iter().any(|m| m.stage() == MemberStage::Learner && !self.machines[&m.id].joined) {
            self.propose_join();
        }
    }

    /// Drains a broker, provided that three voters remain.
    pub(super) fn drain(&mut self, fault: &PlannedFault) {
        let Some(state) = self.newest_state() else { return };
        let voters =
            members::members(state).into_iter().filter(|m| m.stage() == MemberStage::Voter);
        let voters: Vec<u64> = voters.map(|member| member.id).collect();
        if 3 < voters.len() {
            let id = voters[usize::try_from(fault.who).expect("small") % voters.len()];
            self.trace.log(self.now, || format!("broker {id} is drained"));
            self.propose(None, OperatorRequest::Other, members::MemberChange::drain(id));
            self.stats.count("drains", 1);
        }
    }

    pub(super) fn configure(&mut self, fault: &PlannedFault) {
        let from =
            self.newest_state().and_then(versions::in_force).map_or(0, |version| version.number);
        let number = fault.number;

        // Of the versions for agents, one names an unknown collector and cannot run, and one changes the
        // labels, which makes the host reconnect.
        let of_brokers = self.keeps_everything() && fault.who.is_multiple_of(3);
        let text = match fault.much % 4 {
            _ if of_brokers => {
                let (head, samples) = (1 + number % 50, 1_000 + number);
                format!("# {number}\n[broker]\nhead_max = \"{head}MiB\"\nquery_samples = {samples}")
            }
            0 => format!("# {number}\n[agent]\ncollectors.enable = [\"nothing{number}\"]"),
            1 => format!("# {number}\n[agent]\nscores = false\ninterval = \"250ms\""),
            _ => format!("[agent]\nlabels = \"v=n{number}\"\nscores = true"),
        };

        let host = HOSTS[usize::try_from(fault.whom % self.plan.hosts).expect("few")];
        let bad = fault.much.is_multiple_of(4);
        let brokers: Vec<u64> = self.nodes().map(strobe_cluster::ClusterNode::id).collect();
        let broker = usize::try_from(fault.whom).expect("small").checked_rem(brokers.len());
        let broker = broker.map(|at| brokers[at]).filter(|_| of_brokers);
        if let Some(machine) = broker.and_then(|id| self.machines.get_mut(&id)).filter(|_| bad) {
            // The broker can apply the version, but its disk is full during the trial.
            machine.disk.fill(true);
            machine.full_until = self.now + 9_000_000;
        }

        let canary = broker.map_or(Canary::Host(host), Canary::Broker);
        // A bad version always goes on trial: an operator's checks would not let it be put in force
        // directly.
        let command = if bad || !fault.much.is_multiple_of(3) {
            self.trace.log(self.now, || format!("{canary} shall try {text:?}"));
            rollouts::RolloutChange::begin(ConfigVersion {
                number: from,
                text: text.clone(),
                canary: canary.to_string(),
                ..ConfigVersion::default()
            })
        } else {
            self.trace.log(self.now, || format!("{text:?} shall be in force"));
            versions::VersionChange::put(from, "somebody", "why not", &text, 1)
        };
        self.propose(Some(fault.who), OperatorRequest::Version(from, text), command);
    }

    pub(super) fn register(&mut self, fault: &PlannedFault) {
        let host = 1_000 + fault.number as u128;
        let command = hosts::HostChange::put(host, "a host", "tags", 1);
        self.propose(Some(fault.who), OperatorRequest::Register(host), command);
    }

    /// Proposes to move one host's shard to another voter.
    pub(super) fn move_shard(&mut self, fault: &PlannedFault) {
        let Some(state) = self.newest_state() else { return };
        let host = HOSTS[usize::try_from(fault.whom % self.plan.hosts).expect("few")];
        let owned = shards::owned(state, Shard::of(host));
        let others = members::members(state).into_iter();
        let others: Vec<u64> = others
            .filter(|member| member.stage() == MemberStage::Voter && member.id != owned.owner)
            .map(|member| member.id)
            .collect();
        if others.is_empty() {
            return;
        }

        // The proposal names the epoch that the operator saw, which may be stale when it is applied.
        let to = others[usize::try_from(fault.much).expect("small") % others.len()];
        let shard = Shard::of(host).0;
        let command = shards::ShardChange::reassign([shards::ShardMove {
            shard: shard.into(),
            epoch: owned.epoch,
            to,
        }]);
        self.trace.log(self.now, || format!("host {}'s shard shall move to broker {to}", host.0));
        self.propose(Some(fault.who), OperatorRequest::Other, command);
        self.stats.count("moves", 1);
    }

    pub(super) fn transfer(&mut self, fault: &PlannedFault) {
        let to = 1 + fault.whom % self.plan.brokers;
        let Some(id) = self.any_broker(fault.who) else { return };
        if let Some(control) = self.control(id) {
            drop(control.ask(PlaneRequest::Transfer(to)));
            self.stats.count("transfers", 1);
        }
    }

    /// Proposes a command at the broker that `who` selects, or else at the leader.
    fn propose(&mut self, who: Option<u64>, purpose: OperatorRequest, command: EncodedCommand) {
        let id = match who {
            Some(who) => self.any_broker(who),
            None => self.leader().or_else(|| self.any_broker(0)),
        };
        if let Some(id) = id {
            self.ask_broker(id, PlaneRequest::Propose(command), purpose);
        }
    }

    /// Sends a request to the running broker that `who` selects. Returns whether it was queued.
    pub(super) fn ask_at(
        &mut self,
        who: u64,
        request: PlaneRequest,
        purpose: OperatorRequest,
    ) -> bool {
        self.any_broker(who).is_some_and(|id| self.ask_broker(id, request, purpose))
    }

    pub(super) fn ask_broker(
        &mut self,
        id: u64,
        request: PlaneRequest,
        purpose: OperatorRequest,
    ) -> bool {
        let answer = self.control(id).and_then(|control| control.ask(request));
        let (Some(answer), Some(machine)) = (answer, self.machines.get_mut(&id)) else {
            return false;
        };
        machine.pending_requests.push_back((answer, purpose));
        machine.wake_at = machine.wake_at.min(self.now);
        true
    }

    /// Handles the responses that a broker has for operators.
    pub(super) fn handle_responses(&mut self, id: u64) {
        let Some(machine) = self.machines.get_mut(&id) else { return };
        let (mut done, mut seen_now) = (Vec::new(), Vec::new());
        for (answer, purpose) in std::mem::take(&mut machine.pending_requests) {
            match answer.try_recv() {
                Ok(answer) => done.push((answer, purpose)),
                Err(std::sync::mpsc::TryRecvError::Empty) => {
                    machine.pending_requests.push_back((answer, purpose));
                }
                Err(std::sync::mpsc::TryRecvError::Disconnected) => {
                    // A read delivers its value on its own channel, and this one is simply dropped.
                    if let OperatorRequest::Read(number, seen) = purpose {
                        seen_now.push((number, seen));
                    }
                }
            }
        }

        for (number, seen) in seen_now {
            self.record_read(number, &seen);
        }
        for (answer, purpose) in done {
            // A write with an unknown outcome stays unanswered in the history: it may or may not be
            // applied.
            if let (OperatorRequest::Write(number), PlaneResponse::Outcome(outcome)) =
                (&purpose, &answer)
                && *outcome != ProposalOutcome::Unknown
            {
                self.record_write(*number, matches!(outcome, ProposalOutcome::Applied(_)));
            }

            let PlaneResponse::Outcome(ProposalOutcome::Applied(value)) = answer else {
                self.stats.count("wishes refused or unknown", 1);
                continue;
            };
            self.stats.count("wishes granted", 1);
            match purpose {
                // A join may have been requested several times. Only the first response starts the broker.
                OperatorRequest::Join(number) if !self.machines[&number].joined => {
                    assert_eq!(value, number, "ids are given out in turn");
                    self.create_raft_store(number);
                    self.stats.count("joins", 1);
                    self.start_broker(number);
                }
                OperatorRequest::Version(from, text) => {
                    assert!(from < value, "a version of another number");
                    let other = self.agreement.versions.insert(value, text);
                    assert_eq!(other, None, "version {value} was acknowledged twice");
                }
                OperatorRequest::Register(host) => self.agreement.hosts.push(host),
                OperatorRequest::Join(_)
                | OperatorRequest::Write(_)
                | OperatorRequest::Read(..)
                | OperatorRequest::Other => {}
            }
        }
    }

    /// The leader of the latest term.
    pub(super) fn leader(&self) -> Option<u64> {
        // A deposed leader that is partitioned may still believe that it leads.
        let leads = self.nodes().filter(|node| node.status().role == NodeRole::Leader);
        leads.max_by_key(|node| node.status().term).map(strobe_cluster::ClusterNode::id)
    }

    /// The state of the leader, or else of the broker that is furthest ahead.
    pub(super) fn newest_state(&self) -> Option<&AgreedState> {
        let rank = |node: &&strobe_cluster::ClusterNode| {
            let status = node.status();
            (status.role == NodeRole::Leader, status.term, status.applied)
        };
        self.nodes().max_by_key(rank).map(strobe_cluster::ClusterNode::state)
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = &strobe_cluster::ClusterNode> {
        let brokers = self.machines.values().filter_map(|machine| machine.broker.as_ref());
        let controls = brokers.filter_map(|broker| broker.control.as_ref());
        controls
            .filter_map(|control| control.plane.as_ref())
            .map(strobe_broker::cluster::ControlPlane::node)
    }

    /// Selects a running broker by `who`, modulo their number.
    pub(super) fn any_broker(&self, who: u64) -> Option<u64> {
        let up = self.machines.iter().filter(|(_, machine)| machine.broker.is_some());
        let ids: Vec<u64> = up.map(|(&id, _)| id).collect();
        let index = usize::try_from(who).expect("small").checked_rem(ids.len())?;
        Some(ids[index])
    }

    fn control(&self, id: u64) -> Option<&crate::broker::SimControlPlane> {
        self.machines.get(&id)?.broker.as_ref()?.control.as_ref()
    }
}
