//! A scenario: one link after another breaks for minutes, and the cluster is judged at every step meanwhile.
//!
//! Each agent always reaches a broker of the majority. So no owner may come to report a host as down, and each host's rows
//! must reach the majority within [`STORED_US_MAX`].

use super::state::World;
use crate::network::{AGENTS, broker_address};
use strobe_cluster::kinds::shards;
use strobe_wire::shard::Shard;

/// What breaks. The brokers are named by their roles when it does.
#[derive(Clone, Copy, Debug)]
enum BrokenPart {
    LeaderAndFollower,
    Followers,
    LeaderAndAllBrokers,
    FollowerAndAllBrokers,
    /// The broker of the first host, and all agents.
    OwnerAndAgents,
}

/// The direction in which datagrams are lost, seen from the first of the two parties.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum LostDirection {
    Both,
    Outgoing,
    Incoming,
}

/// What the owner of a host's shard knows of it, by the rules of the broker's liveness tracker.
struct OwnerView {
    owner: u64,
    last_seen_ms: Option<i64>,
    /// When the owner would report the host as down.
    down_at: u64,
}

/// What the judge remembers of one host.
struct HostWatch {
    view: Option<OwnerView>,
    acknowledged: u64,
    /// When a broker of the majority last acknowledged a row.
    stored_at: u64,
}

impl World<'_> {
    /// Breaks every kind of link in every direction for `cut_ms`. Returns how often a host had to change its broker.
    pub(crate) fn run_broken_links(mut self, cut_ms: u64) -> usize {
        use BrokenPart::{
            FollowerAndAllBrokers, Followers, LeaderAndAllBrokers, LeaderAndFollower,
            OwnerAndAgents,
        };
        for machine in self.machines.values_mut() {
            (machine.config.bytes_max, machine.config.raw_retention_ms) = (u64::MAX, i64::MAX / 4);
        }
        self.has_exact_times = true;
        self.form_cluster();

        let mut moved_count = 0;
        for part in [
            LeaderAndFollower,
            Followers,
            LeaderAndAllBrokers,
            FollowerAndAllBrokers,
            OwnerAndAgents,
        ] {
            for direction in [LostDirection::Both, LostDirection::Outgoing, LostDirection::Incoming]
            {
                self.run_until_agreed();
                let before = self.brokers_of_agents();
                self.run_with_cut(part, direction, self.now + 1_000 * cut_ms);
                let after = self.brokers_of_agents();
                moved_count +=
                    before.iter().zip(&after).filter(|(before, after)| before != after).count();
            }
        }

        self.heal();
        self.settle();
        self.check_stores();
        moved_count
    }

    fn brokers_of_agents(&self) -> Vec<String> {
        self.hosts.iter().map(|host| host.agent.broker()).collect()
    }

    /// Runs until all agree, and have done so for long enough that nobody remembers the last fault.
    fn run_until_agreed(&mut self) {
        let deadline = self.now + RECOVERY_US_MAX;
        while let Some(why) = self.unagreed() {
            assert!(self.now < deadline, "without a fault {why}");
            self.run_until(self.now + 1_000_000);
        }
        self.run_until(self.now + CALM_US);
    }

    fn run_with_cut(&mut self, part: BrokenPart, direction: LostDirection, healed_at: u64) {
        let leader = self.leader().expect("all agree");
        let owners = Vec::from_iter((0..self.hosts.len()).map(|index| self.owner_of(index)));
        let follower =
            owners.iter().copied().find(|owner| *owner != leader).unwrap_or(leader % 3 + 1);
        let third = 6 - leader - follower;

        let (first, others) = match part {
            BrokenPart::LeaderAndFollower => (leader, vec![follower]),
            BrokenPart::Followers => (follower, vec![third]),
            BrokenPart::LeaderAndAllBrokers => (leader, vec![follower, third]),
            BrokenPart::FollowerAndAllBrokers => (follower, vec![leader, third]),
            BrokenPart::OwnerAndAgents => {
                (owners[0], (1..=self.plan.hosts).map(|number| AGENTS + number).collect())
            }
        };
        for other in others {
            if direction != LostDirection::Incoming {
                self.network.cut(first, other, healed_at, false);
            }
            if direction != LostDirection::Outgoing {
                self.network.cut(other, first, healed_at, false);
            }
        }

        let is_isolated =
            matches!(part, BrokenPart::LeaderAndAllBrokers | BrokenPart::FollowerAndAllBrokers);
        let isolated = is_isolated.then(|| broker_address(first).to_string());
        let new_watch = |_| HostWatch { view: None, acknowledged: 0, stored_at: self.now };
        let mut watches = Vec::from_iter(owners.iter().map(new_watch));
        while self.now + STEP_US < healed_at {
            self.run_until(self.now + STEP_US);
            for (index, watch) in watches.iter_mut().enumerate() {
                self.follow_host(index, watch, isolated.as_deref());
                let fault = format_args!(
                    "{part:?}, {direction:?}, {} s before its end",
                    (healed_at - self.now) / 1_000_000
                );
                let is_up = watch.view.as_ref().is_none_or(|view| self.now < view.down_at);
                assert!(is_up, "host {} is reported as down: {fault}", index + 1);
                assert!(
                    self.now < watch.stored_at + STORED_US_MAX,
                    "host {} is not stored: {fault}",
                    index + 1
                );
            }
        }
    }

    fn follow_host(&self, index: usize, watch: &mut HostWatch, isolated: Option<&str>) {
        let agent = &self.hosts[index].agent;
        let acknowledged = agent.newest_acknowledged();
        let is_new = std::mem::replace(&mut watch.acknowledged, acknowledged) < acknowledged;
        if is_new && isolated != Some(&agent.broker()) {
            watch.stored_at = self.now;
        }

        // An owner reports on its hosts only while it knows a leader.
        let owner = self.owner_of(index);
        let has_leader =
            self.nodes().any(|node| node.id() == owner && node.status().leader.is_some());
        let broker = self.machines[&owner].broker.as_ref().expect("the brokers run");
        let last_seen_ms = broker.registry.host(agent.host).map(|info| info.last_seen_ms);
        match &mut watch.view {
            _ if !has_leader => watch.view = None,
            Some(view) if view.owner == owner => {
                if std::mem::replace(&mut view.last_seen_ms, last_seen_ms) != last_seen_ms {
                    view.down_at = self.now + SILENCE_US;
                }
            }
            Some(_) => {
                watch.view = Some(OwnerView { owner, last_seen_ms, down_at: self.now + RETURN_US });
            }
            None => {
                // At the first step the owner has been hearing the host all along.
                let wait_us =
                    if watch.stored_at + STEP_US >= self.now { SILENCE_US } else { RETURN_US };
                watch.view = Some(OwnerView { owner, last_seen_ms, down_at: self.now + wait_us });
            }
        }
    }

    fn owner_of(&self, index: usize) -> u64 {
        let state = self.newest_state().expect("the brokers run");
        shards::owned(state, Shard::of(self.hosts[index].agent.host)).owner
    }
}

/// How long an owner waits for a host that it has heard, and for one that is new to it.
const SILENCE_US: u64 = 4_000_000;
const RETURN_US: u64 = 15_000_000;
const STORED_US_MAX: u64 = 10_000_000;
const STEP_US: u64 = 250_000;
const CALM_US: u64 = 5_000_000;
const RECOVERY_US_MAX: u64 = 120_000_000;
