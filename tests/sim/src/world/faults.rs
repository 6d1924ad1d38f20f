//! Injects the planned faults, and ends them.

use super::state::World;
use crate::agent::SavedAgentState;
use crate::network::AGENTS;
use crate::plan::{FaultKind, PlannedFault};
use strobe_agent::sampler::TickTime;

impl World<'_> {
    /// Injects one fault.
    pub(super) fn inject(&mut self, fault: &PlannedFault) {
        let until = self.now + 1_000 * fault.for_ms;

        match fault.what {
            FaultKind::PartAgent => return self.partition_agent(fault, until),
            FaultKind::RestartAgent => return self.restart_agent(fault),
            FaultKind::AgentClock => return self.agent_clock(fault, until),
            FaultKind::BadNetwork => return self.bad_network(fault),
            FaultKind::GoodNetwork => {
                self.trace.log(self.now, || "the network is well again".to_owned());
                return self.network.heal();
            }
            _ => {}
        }
        if self.inject_into_redis(fault) {
            return;
        }

        // All other faults need a running broker, and are skipped if there is none.
        let Some(id) = self.any_broker(fault.who) else { return };
        let clustered = 1 < self.plan.brokers;
        match fault.what {
            FaultKind::Kill => {
                self.stats.count("brokers killed", 1);
                self.crash(id, "is killed");
            }
            FaultKind::Part => self.partition_broker(id, fault, until),
            FaultKind::Clog => self.clog(id, fault, until),
            FaultKind::Move if clustered => self.move_shard(fault),
            FaultKind::Join if clustered => self.propose_join(),
            FaultKind::Drain if clustered => self.drain(fault),
            FaultKind::Transfer if clustered => self.transfer(fault),
            FaultKind::Configure if clustered => self.configure(fault),
            FaultKind::Register if clustered => self.register(fault),
            _ => self.inject_into_machine(id, fault, until),
        }
    }

    /// Injects a fault into a machine's process, disks or clock.
    fn inject_into_machine(&mut self, id: u64, fault: &PlannedFault, until: u64) {
        let Some(machine) = self.machines.get_mut(&id) else { return };
        let (count, what) = match fault.what {
            FaultKind::DieAtStore => {
                // The death itself is counted when it happens, which it may not if the disk is healed
                // first.
                machine.disk.die_in(fault.much % 40);
                ("deaths planned", "will die at a call to its store's disk")
            }
            FaultKind::DieAtControl if machine.joined => {
                machine.control_disk.die_in(fault.much % 60);
                ("deaths planned", "will die at a call to its control plane's disk")
            }
            FaultKind::Stop => {
                machine.stopped_until = until;
                ("machines stopped", "stands still")
            }
            FaultKind::FullDisk => {
                machine.disk.fill(fault.much.is_multiple_of(2));
                machine.control_disk.set_full(true);
                machine.full_until = until;
                ("full disks", "has a full disk")
            }
            FaultKind::LowDisk => {
                machine.disk.set_low(true);
                machine.low_until = until;
                ("low disks", "has little room")
            }
            FaultKind::SlowDisk => {
                machine.slow_until = until;
                ("slow disks", "has a slow disk")
            }
            FaultKind::FailSync => {
                machine.disk.fail_next_sync();
                ("failed syncs", "fails a sync of its store")
            }
            FaultKind::FailDirectory => {
                machine.disk.fail_next_dir_sync();
                ("failed directories", "fails a sync of a directory")
            }
            FaultKind::FailControl if machine.joined => {
                machine.control_disk.fail_next_sync();
                ("failed control syncs", "fails a sync of its control plane")
            }
            FaultKind::BrokerClock => {
                let seconds = i64::try_from(fault.much % 41).expect("small") - 20;
                machine.clock.skew_ns = seconds * 1_000_000_000;
                machine.skewed_until = until;
                ("clock steps", "has its clock set wrong")
            }
            _ => return,
        };

        self.stats.count(count, 1);
        self.trace.log(self.now, || format!("broker {id} {what}"));
    }

    /// Partitions a broker from one other machine or from all, agents included.
    fn partition_broker(&mut self, id: u64, fault: &PlannedFault, until: u64) {
        self.stats.count("partitions", 1);
        let others: Vec<u64> = self
            .machines
            .iter()
            .filter(|(other, machine)| **other != id && machine.lives != 0)
            .map(|(&other, _)| other)
            .chain((1..=self.plan.hosts).map(|host| AGENTS + host))
            .collect();
        let one = others[usize::try_from(fault.whom).expect("small") % others.len()];

        // One number holds three independent choices: the directions, whether it flaps, and from whom.
        let (ways, flapping, all) = (
            fault.much % 3,
            (fault.much / 3).is_multiple_of(4),
            (fault.much / 12).is_multiple_of(2),
        );

        let ways_said = ["both ways", "so that it is not heard", "so that it does not hear"];
        let ways_said = ways_said[usize::try_from(ways).expect("small")];
        let flaps = if flapping { ", flapping," } else { "" };
        let from = if all { "all".to_owned() } else { one.to_string() };
        self.trace.log(self.now, || {
            format!("broker {id} is parted from {from}{flaps} {ways_said} for {} ms", fault.for_ms)
        });

        for other in others.into_iter().filter(|&other| all || other == one) {
            if ways != 2 {
                self.network.cut(id, other, until, flapping);
            }
            if ways != 1 {
                self.network.cut(other, id, until, flapping);
            }
        }
    }

    fn partition_agent(&mut self, fault: &PlannedFault, until: u64) {
        self.stats.count("partitions", 1);
        let host = AGENTS + 1 + fault.who % self.plan.hosts;
        let text = format!("the agent of host {} is cut off", host - AGENTS);
        self.trace.log(self.now, || text);

        let machines: Vec<u64> = self.machines.keys().copied().collect();
        for id in machines {
            // In the first case the agent's frames still arrive, and only the acknowledgements are lost.
            match fault.much % 4 {
                1 => self.network.cut(id, host, until, false),
                2 => self.network.cut(host, id, until, false),
                _ => {
                    self.network.cut(id, host, until, false);
                    self.network.cut(host, id, until, false);
                }
            }
        }
    }

    fn clog(&mut self, id: u64, fault: &PlannedFault, until: u64) {
        self.stats.count("clogged links", 1);

        // The other end is chosen among the brokers followed by the hosts.
        let other = 1 + fault.whom % (self.plan.brokers + self.plan.hosts);
        let other =
            if self.plan.brokers < other { AGENTS + other - self.plan.brokers } else { other };
        let each_us = 1_000 * (1 + fault.much % 200);
        self.trace.log(self.now, || format!("the links of {id} and {other} clog"));
        self.network.clog(id, other, until, each_us);
        self.network.clog(other, id, until, each_us);
    }

    fn bad_network(&mut self, fault: &PlannedFault) {
        self.stats.count("bad networks", 1);
        let network = &mut self.network;
        network.loss_percent = fault.much % 30;
        network.delay_ms = 5 + fault.whom % 200;
        network.damage_percent = if fault.who.is_multiple_of(3) { fault.who % 10 } else { 0 };
        let (loss, delay) = (network.loss_percent, network.delay_ms);
        self.trace.log(self.now, || format!("{loss} % are lost, others take {delay} ms"));
    }

    fn restart_agent(&mut self, fault: &PlannedFault) {
        self.stats.count("agents restarted", 1);
        let number = 1 + fault.who % self.plan.hosts;
        let index = usize::try_from(number - 1).expect("few hosts");
        let host = &mut self.hosts[index];
        let life = u64::try_from(host.agent.boot.0).expect("few lives") + 1;

        // The ring and a spool in memory die with the process. Only this much is on the agent's disk.
        let kept = SavedAgentState {
            brokers: host.agent.brokers.clone(),
            config: host.agent.saved_config.clone(),
        };
        let now = host.clock.at(self.now);

        self.trace.log(self.now, || format!("the agent of host {number} starts again"));
        let agent = self.start_agent(number, life, kept, now);
        let host = &mut self.hosts[index];
        (host.agent, host.wake_at) = (agent, self.now);
        self.start_log_agent(index);
    }

    /// Sets an agent's wall clock an hour ahead, or far back.
    fn agent_clock(&mut self, fault: &PlannedFault, until: u64) {
        self.stats.count("clock steps", 1);
        let index = usize::try_from(fault.who % self.plan.hosts).expect("few hosts");
        // Further back than the run is long, so that no timestamp occurs twice.
        let back = 3_600 + i64::try_from(self.plan.suffering_ms / 1_000).expect("a bounded run");
        let seconds = if fault.much.is_multiple_of(2) { 3_600 } else { -back };

        let host = &mut self.hosts[index];
        host.clock.skew_ns = seconds * 1_000_000_000;
        host.skewed_until = until;
        let number = index + 1;
        self.trace.log(self.now, || format!("host {number}'s clock is {seconds} s wrong"));
    }

    /// Ends the faults whose time is up, and restarts brokers whose control plane has ended.
    pub(super) fn end_expired_faults(&mut self) {
        let now = self.now;
        for host in self.hosts.iter_mut().filter(|host| host.skewed_until <= now) {
            host.clock.skew_ns = 0;
        }

        let mut to_restart = Vec::new();
        for (&id, machine) in &mut self.machines {
            if machine.full_until <= now {
                machine.disk.make_room();
                machine.control_disk.set_full(false);
            }
            if machine.low_until <= now {
                machine.disk.set_low(false);
            }
            if machine.skewed_until <= now {
                machine.clock.skew_ns = 0;
            }
            if machine.restart_at.is_some_and(|at| at <= now) {
                machine.restart_at = None;
                to_restart.push(id);
            }
        }
        for id in to_restart {
            self.crash(id, "is started again, for its control plane had ended");
        }
    }

    /// Ends all faults for good.
    pub(super) fn heal(&mut self) {
        self.trace.log(self.now, || "all is healed".to_owned());
        self.injects_faults = false;
        self.network.heal();
        if let Some(setup) = &self.redis_setup {
            setup.redis.heal();
        }

        let now = self.now;
        for host in &mut self.hosts {
            (host.skewed_until, host.clock.skew_ns) = (0, 0);
            let tick = TickTime {
                wall_ns: host.clock.wall_ns(now, self.base_ns),
                boottime_ns: host.clock.boottime_ns(now),
            };
            host.agent.report_losses(tick, &mut self.ledger);
        }

        for machine in self.machines.values_mut() {
            machine.disk.heal();
            machine.control_disk.heal();
            (machine.full_until, machine.low_until, machine.slow_until) = (0, 0, 0);
            (machine.skewed_until, machine.clock.skew_ns) = (0, 0);
            machine.stopped_until = machine.stopped_until.min(now);
            machine.restart_at = machine.restart_at.map(|at| at.min(now + 1_000_000));

            // Crashed brokers come back soon. Machines that never joined or were removed stay off.
            if machine.broker.is_none() && machine.back_at != u64::MAX {
                machine.back_at = machine.back_at.min(now + 100_000);
            }
            machine.wake_at = machine.wake_at.min(machine.back_at.max(now));
        }
    }
}
