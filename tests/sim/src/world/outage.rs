//! A scenario: the broker is unreachable for long, and the agents spool everything to their disks.

use super::state::World;
use crate::network::AGENTS;

/// How the agents caught up after an outage of their broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OutageRecovery {
    /// The longest that a live row waited for its acknowledgement while the spools were being sent.
    pub live_delay_ms_max: u64,
    /// How long it took to send the spools.
    pub replay_ms: u64,
}

impl World<'_> {
    /// Gives the agents rings of two ticks, and a network whose round trip is often longer than that.
    pub(crate) fn with_small_rings(mut self) -> Self {
        self.hosts.iter_mut().for_each(|host| host.agent.set_ring_slots(4));
        self.network.delay_ms = 400;
        self
    }

    /// Cuts the agents off for `cut_ms`, measures their recovery, and checks that nothing was lost.
    pub(crate) fn run_outage(mut self, cut_ms: u64) -> OutageRecovery {
        // Every row has to be found at the end, so retention must remove none.
        for machine in self.machines.values_mut() {
            (machine.config.bytes_max, machine.config.raw_retention_ms) = (u64::MAX, i64::MAX / 4);
        }
        for host in &mut self.hosts {
            host.agent.set_spool(self.root.join(format!("spool-{}", host.agent.host.0)));
        }
        self.has_exact_times = true;
        self.form_cluster();
        self.run_until(self.now + 10_000_000);

        let back = self.now + 1_000 * cut_ms;
        for number in 1..=self.plan.hosts {
            self.network.cut(1, AGENTS + number, back, false);
            self.network.cut(AGENTS + number, 1, back, false);
        }
        self.run_until(back);
        while !self.hosts.iter().all(|host| host.agent.is_streaming()) {
            self.run_until(self.now + 10_000);
        }

        // The backlog in the ring is sent one round trip after the welcome. It does not count as live.
        let back = self.now;
        self.run_until(back + 1_000_000);

        // Follow one live frame per host. When it is acknowledged, follow the newest one.
        let (mut late, mut since) = (0, vec![(0, self.now); self.hosts.len()]);
        while !self.hosts.iter().all(|host| host.agent.is_drained()) {
            self.run_until(self.now + 10_000);
            for (host, since) in self.hosts.iter().zip(&mut since) {
                if since.0 <= host.agent.newest_acknowledged() {
                    *since = (host.agent.seq(), self.now);
                }
                late = late.max(self.now - since.1);
            }
            assert!(self.now < back + 600_000_000, "the spool is not sent");
        }
        let took = self.now - back;

        self.heal();
        self.settle();
        assert_eq!(self.ledger.lost(), 0, "nothing was given up");
        self.check_stores();
        OutageRecovery { live_delay_ms_max: late / 1_000, replay_ms: took / 1_000 }
    }
}
