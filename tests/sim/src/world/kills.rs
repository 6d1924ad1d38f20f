//! A scenario: brokers of an otherwise healthy cluster are killed or frozen one after the other, to measure
//! how long agents go without an acknowledgement.

use super::state::World;
use crate::random::random_stream;

impl World<'_> {
    /// Kills or freezes a broker `count` times, each for some seconds. Returns for each time the longest
    /// that an agent went without an acknowledgement, in milliseconds.
    pub(crate) fn run_kills(mut self, count: u64) -> Vec<u64> {
        for machine in self.machines.values_mut() {
            (machine.config.bytes_max, machine.config.raw_retention_ms) = (u64::MAX, i64::MAX / 4);
        }
        self.has_exact_times = true;
        let mut rng = random_stream(self.plan.seed, 4);
        self.form_cluster();

        let mut worst = Vec::new();
        for _ in 0..count {
            // A random pause lets the fault fall at any point of the brokers' timers.
            self.longest_gap_until(self.now + 1_000 * rng.below(2_000));
            let id = self.any_broker(rng.below(1 << 20)).expect("all are up");
            let back = self.now + 1_000 * (50 + rng.below(DOWN_MS_MAX));
            let is_killed = rng.one_in(2);
            if is_killed {
                self.crash(id, "is killed");
            }
            self.trace.log(self.now, || {
                format!("broker {id} is back in {} ms", (back - self.now) / 1_000)
            });

            // This replaces the downtime that `crash` has drawn.
            match self.machines.get_mut(&id) {
                Some(machine) if is_killed => (machine.back_at, machine.wake_at) = (back, back),
                Some(machine) => machine.stopped_until = back,
                None => {}
            }

            // The gaps while shards move back count too, and the next fault must meet a healthy cluster.
            let mut longest = self.longest_gap_until(back.max(self.now + MEASURE_US_MIN));
            while let Some(why) = self.unagreed() {
                longest = longest.max(self.longest_gap_until(self.now + 1_000_000));
                assert!(self.now < back + RECOVERY_US_MAX, "long after a kill {why}");
            }
            let text = format!("agents' longest gap was {} ms", longest / 1_000);
            self.trace.log(self.now, || text);
            worst.push(longest / 1_000);
        }

        self.heal();
        self.settle();
        self.check_stores();
        worst
    }

    /// Runs until `until`. Returns the longest time in which a host got no new acknowledgement.
    fn longest_gap_until(&mut self, until: u64) -> u64 {
        let (mut longest, mut since) = (0, vec![(0, self.now); self.hosts.len()]);
        while self.now < until {
            self.run_until((self.now + STEP_US).min(until));
            for (host, since) in self.hosts.iter().zip(&mut since) {
                let newest = host.agent.newest_acknowledged();
                if newest != since.0 {
                    *since = (newest, self.now);
                }
                longest = longest.max(self.now - since.1);
            }
        }
        longest
    }
}

const DOWN_MS_MAX: u64 = 12_000;
/// Gaps are measured for at least this long after a kill, by when the agents have moved.
const MEASURE_US_MIN: u64 = 5_000_000;
const STEP_US: u64 = 10_000;
/// A broker is up, votes and has its share of the shards long before this.
const RECOVERY_US_MAX: u64 = 120_000_000;
