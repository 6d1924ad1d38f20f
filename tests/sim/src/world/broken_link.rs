//! A scenario: the link between the leader and one follower breaks for minutes, while the agents reach all brokers.

use super::state::World;
use crate::network::broker_address;
use strobe_cluster::kinds::shards;
use strobe_wire::shard::Shard;

impl World<'_> {
    /// Breaks the link to each follower in turn, and checks at every step that each host's frames go to the broker
    /// that reports on it. Returns how many hosts had to move.
    pub(crate) fn run_broken_links(mut self, cut_ms: u64) -> usize {
        for machine in self.machines.values_mut() {
            (machine.config.bytes_max, machine.config.raw_retention_ms) = (u64::MAX, i64::MAX / 4);
        }
        self.has_exact_times = true;
        self.form_cluster();

        let mut moved_count = 0;
        for step in 1..=2 {
            self.run_until_agreed();
            let leader = self.leader().expect("all agree");
            let follower = (leader - 1 + step) % 3 + 1;
            let address = broker_address(follower).to_string();
            moved_count += self.hosts.iter().filter(|host| host.agent.broker() == address).count();

            // The first cut is in both directions, the second in one.
            let healed_at = self.now + 1_000 * cut_ms;
            self.network.cut(leader, follower, healed_at, false);
            if step == 1 {
                self.network.cut(follower, leader, healed_at, false);
            }

            self.run_until(self.now + MOVE_US_MAX);
            while self.now + STEP_US < healed_at {
                self.check_step_with_owners();
            }
        }

        self.heal();
        self.settle();
        self.check_stores();
        moved_count
    }

    fn run_until_agreed(&mut self) {
        let deadline = self.now + RECOVERY_US_MAX;
        while let Some(why) = self.unagreed() {
            assert!(self.now < deadline, "without a fault {why}");
            self.run_until(self.now + STEP_US);
        }
    }

    /// Runs for one step, in which every host must be with its owner and get an acknowledgement.
    fn check_step_with_owners(&mut self) {
        let before = Vec::from_iter(self.hosts.iter().map(|host| host.agent.newest_acknowledged()));
        self.run_until(self.now + STEP_US);

        let state = self.newest_state().expect("the brokers run");
        for (host, acknowledged) in self.hosts.iter().zip(before) {
            let (id, at) = (host.agent.host, host.agent.broker());
            let owner = shards::owned(state, Shard::of(id)).owner;
            assert_eq!(at, broker_address(owner).to_string(), "host {} is not at its owner", id.0);
            assert!(acknowledged < host.agent.newest_acknowledged(), "host {} is not heard", id.0);
        }
    }
}

/// Less than a new owner waits for a host before it reports it as down.
const MOVE_US_MAX: u64 = 7_000_000;
const STEP_US: u64 = 1_000_000;
const RECOVERY_US_MAX: u64 = 120_000_000;
