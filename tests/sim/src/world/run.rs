//! The simulation's loop: it advances the time, delivers datagrams, and gives agents and brokers their turns.

use super::setup::link;
use super::state::{HOSTS, World};
use crate::broker::{BrokerParts, SimBroker};
use crate::failpoint::PlantedBug;
use crate::network::{AGENTS, InFlightDatagram, SimNetwork, broker_address, machine};
use crate::run_stats::RunStats;
use crate::turn::TurnContext;
use bytes::BytesMut;
use std::net::SocketAddr;
use std::time::Instant;
use strobe_agent::sampler::TickTime;
use strobe_broker::cluster::PlaneEvent;
use strobe_cluster::{NodeConfig, NodeError, StoreError};
use strobe_wire::link::{IncomingDatagram, LinkSide, QuicLink};

impl World<'_> {
    /// Forms the cluster, injects the plan's faults, heals them, lets everything settle and checks the
    /// result.
    pub(crate) fn run(mut self) -> RunStats {
        // The cluster is formed on a network without loss. The drawn loss applies afterwards.
        let (loss, plan) = (self.network.loss_percent, self.plan.clone());
        self.form_cluster();
        self.network.loss_percent = loss;

        let begun = self.now;
        let asleep_at = begun + 1_000 * plan.suffering_ms * 2 / 3;
        let mut slept = false;
        for fault in &plan.troubles {
            let at = begun + 1_000 * fault.at_ms;

            // Two thirds of the way through, the clocks jump, so that sealing and retention meet faults
            // too.
            if asleep_at <= at && !slept {
                self.run_until(asleep_at);
                self.jump_clocks();
                slept = true;
            }
            self.run_until(at);
            self.inject(fault);
        }

        self.run_until(begun + 1_000 * plan.suffering_ms);
        self.heal();
        self.settle();
        self.check_history();
        self.check_redis();
        self.check_stores();
        self.check_log_stores();

        self.stats.count("frames", self.ledger.sent.len() as u64);
        self.stats.count("rows lost by full rings", self.ledger.lost());
        self.stats.count("rows acknowledged", self.ledger.acknowledged.values().sum());
        self.stats.count("datagrams", self.network.datagrams);
        self.stats.count("datagrams lost", self.network.lost);
        self.stats.digest = self.network.digest;
        self.stats.simulated_ms = self.now / 1_000;
        std::mem::take(&mut self.stats)
    }

    /// Moves all wall clocks eleven minutes ahead. What is due at the end of a day is done at the next
    /// seal.
    pub(super) fn jump_clocks(&mut self) {
        self.trace.log(self.now, || "everyone sleeps for eleven minutes".to_owned());
        self.base_ns += CLOCK_JUMP_NS;
    }

    /// Runs the world up to the time `until`.
    pub(super) fn run_until(&mut self, until: u64) {
        loop {
            // Time jumps straight to the next event: a wake-up, an arriving datagram or a tick.
            let machines = self.machines.values().map(|machine| machine.wake_at);
            let hosts = self.hosts.iter().map(|host| host.wake_at);
            let wakes = machines.chain(hosts).chain(self.network.timeout());
            let next = wakes.fold(self.tick_next, u64::min);
            if until <= next {
                self.now = self.now.max(until);
                return;
            }
            self.now = self.now.max(next);

            self.deliver();
            if self.tick_next <= self.now {
                self.tick_next = self.now + TICK_US;
                self.end_expired_faults();
                self.advance_drains();
                self.sample();
                self.write_logs();
                self.start_register_operation();
            }
            self.run_due();
        }
    }

    fn run_due(&mut self) {
        for index in 0..self.hosts.len() {
            if self.hosts[index].wake_at <= self.now {
                self.turn_agent(index);
            }
        }

        let due = self.machines.iter().filter(|(_, machine)| machine.wake_at <= self.now);
        let due: Vec<u64> = due.map(|(id, _)| *id).collect();
        for id in due {
            self.turn_broker(id);
        }
    }

    /// Runs a turn of an agent and checks it.
    fn turn_agent(&mut self, index: usize) {
        let host = &mut self.hosts[index];
        let now = host.clock.at(self.now);
        let agent = &mut host.agent;
        let before = self.trace.is_on().then(|| agent.broker());
        let running = agent.running().clone();
        agent.drive(now);

        if agent.running() != &running {
            self.agreement.check_agent(agent);
            self.stats.count("versions run", 1);
            let (host, runs) = (agent.host.0, agent.running().version);
            self.trace.log(self.now, || format!("host {host} runs version {runs}"));
        }

        // Whatever an agent has ever seen acknowledged must be stored, so the ledger's mark never goes
        // down.
        let known = self.ledger.acknowledged.entry((agent.host, agent.boot)).or_default();
        let held = *known;
        *known = agent.acknowledged().max(held);
        if let Some(setup) = self.redis_setup.as_ref().filter(|setup| setup.log) {
            let new = held + 1..=*known;
            self.ledger.check_in_redis(agent.host, agent.boot, new, &setup.redis);
        }

        send_all(&mut agent.link, agent.address, now, self.now, &mut self.network);
        self.turn_log_agent(index);

        // A turn takes some time, so that a timeout that is always due cannot stop the world's clock.
        let host = &mut self.hosts[index];
        let of_logs = host.logs.as_ref().and_then(|logs| logs.agent.timeout());
        let due = host.agent.timeout().into_iter().chain(of_logs).min();
        let due = due.map_or(u64::MAX, |at| host.clock.world_us(at));
        host.wake_at = due.max(self.now + AGENT_TURN_US);
        if let Some(before) = before
            && before != host.agent.broker()
        {
            let (host, broker) = (host.agent.host.0, host.agent.broker());
            self.trace.log(self.now, || format!("host {host} dials {broker}"));
        }
    }

    /// Runs a turn of a broker and checks it, or starts the broker if that is due.
    fn turn_broker(&mut self, id: u64) {
        let Some(machine) = self.machines.get_mut(&id) else { return };
        if self.now < machine.stopped_until {
            machine.wake_at = machine.stopped_until;
            return;
        }
        if machine.broker.is_none() {
            if machine.back_at <= self.now {
                self.start_broker(id);
            } else {
                machine.wake_at = machine.back_at;
            }
            return;
        }

        let (now, now_ms) =
            (machine.clock.at(self.now), machine.clock.wall_ms(self.now, self.base_ns));
        let Some(broker) = &mut machine.broker else { return };
        let work_ms = if self.now < machine.slow_until { 2_000 } else { 30 };
        let disk = &machine.disk;
        if let Some(setup) = &self.redis_setup {
            setup.redis.set_time(self.now, now_ms);
        }
        broker.turn(&mut TurnContext { now, now_ms, disk, work_ms, rng: &mut self.work_rng });
        machine.turned_at = self.now;

        if machine.disk.is_dead() || machine.control_disk.is_dead() {
            self.stats.count("deaths at the disk", 1);

            // The network thread may have sent acknowledgements just before the power failed. They must
            // hold.
            if self.rng.one_in(2) {
                broker.deliver_last_events(now);
                broker.net.advance(now, now_ms, &mut |_| {});
                let link = &mut broker.net.link;
                send_all(link, broker_address(id), now, self.now, &mut self.network);
            }
            return self.crash(id, "died at a call to its disk");
        }

        send_all(&mut broker.net.link, broker_address(id), now, self.now, &mut self.network);
        let due = machine.clock.world_us(broker.timeout(now));
        machine.wake_at = due.max(self.now + BROKER_TURN_US);
        self.check_control_plane(id);
        self.check_redis_writes(id);
        self.handle_responses(id);
    }

    /// Checks a broker's control plane against what all others have ever believed.
    fn check_control_plane(&mut self, id: u64) {
        let Some(machine) = self.machines.get_mut(&id) else { return };
        let Some(control) = machine.broker.as_mut().and_then(|broker| broker.control.as_mut())
        else {
            return;
        };

        if let Some(plane) = &control.plane
            && let Some(term) = self.agreement.check_node(plane.node())
        {
            self.stats.count("leaders", 1);
            self.trace.log(self.now, || format!("broker {id} leads in term {term}"));
        }

        if control.settings.poll_new_version().is_some() {
            self.agreement.check_broker(id, &control.settings);
            self.stats.count("versions run by brokers", 1);
        }

        for event in &control.events {
            if let PlaneEvent::Map(map) = event {
                self.agreement.check_map(map, &HOSTS);
            }
        }

        // Only a failing disk may end a control plane. The broker runs on without it until it is restarted.
        if let Some(why) = control.failure.take() {
            let disk =
                matches!(&why, NodeError::Over | NodeError::Store(StoreError::Database { .. }));
            assert!(disk, "the control plane of broker {id} ended: {why}");
            self.stats.count("control planes ended", 1);
            self.trace.log(self.now, || format!("the control plane of broker {id} ended: {why}"));
            machine.restart_at = Some(self.now + 1_000 * (500 + self.rng.below(8_000)));
        }
    }

    fn deliver(&mut self) {
        while let Some(in_flight) = self.network.pop_due(self.now) {
            let to = machine(in_flight.to);
            let (now, link) = if AGENTS <= to {
                let host = &mut self.hosts[usize::try_from(to - AGENTS - 1).expect("few hosts")];
                let link = match &mut host.logs {
                    _ if host.agent.address == in_flight.to => &mut host.agent.link,
                    Some(logs) if logs.agent.address == in_flight.to => &mut logs.agent.link,
                    // The datagram is for an earlier life of the agent.
                    _ => continue,
                };
                host.wake_at = self.now;
                (host.clock.at(self.now), link)
            } else {
                let Some(machine) = self.machines.get_mut(&to) else { continue };
                if self.now < machine.stopped_until {
                    // It waits in the frozen process's socket buffer, which is full half of the time.
                    let until = machine.stopped_until;
                    if !self.rng.one_in(2) {
                        self.network.hold_until(until, in_flight);
                    }
                    continue;
                }
                let now = machine.clock.at(self.now);
                let Some(broker) = &mut machine.broker else { continue };

                // A datagram wakes the broker, but no sooner than its loop would turn again.
                let turn_at = self.now.max(machine.turned_at + BROKER_TURN_US);
                machine.wake_at = machine.wake_at.min(turn_at);
                (now, &mut broker.net.link)
            };

            let InFlightDatagram { from, ecn, bytes, .. } = in_flight;
            let bytes = BytesMut::from(bytes.as_slice());
            link.handle(now, IncomingDatagram { from, to: None, ecn, bytes });
        }
    }

    /// Has each host sample its rows.
    fn sample(&mut self) {
        for host in &mut self.hosts {
            let boottime_ns = host.clock.boottime_ns(self.now);
            let wall_ns = host.clock.wall_ns(self.now, self.base_ns);
            let mut tick = TickTime { wall_ns, boottime_ns };
            host.wake_at = self.now;

            // After healing, agents only report their losses, so that everything sent can be acknowledged.
            // One with a version on trial goes on sampling, since the trial counts its ticks.
            if !self.injects_faults && !host.agent.is_on_trial() {
                host.agent.report_losses(tick, &mut self.ledger);
                continue;
            }

            let stray = !self.has_exact_times
                && self.injects_faults
                && self.rng.one_in(100)
                && host.clock.skew_ns == 0;
            if stray {
                self.stats.count("stray rows", 1);
                tick.wall_ns += [3_600, -8 * 86_400][self.rng.index(2)] * 1_000_000_000;
            }
            // A clock an hour ahead is out of bounds. One as far behind only makes rows late, and they are
            // accepted.
            host.agent.sample(tick, stray || 0 < host.clock.skew_ns, &mut self.ledger);
        }
    }

    /// Starts a broker, as an operator or systemd would.
    pub(super) fn start_broker(&mut self, id: u64) {
        // A short raft log and small chunks make lagging brokers catch up by snapshots of several parts.
        let (seed, chunk) = (self.rng.below(1 << 40), 300 + self.rng.index(5_000));
        let log_keep = 5 + self.rng.below(40);
        let log_dir = self.log_dir(id);
        let Some(machine) = self.machines.get_mut(&id) else { return };
        machine.lives += 1;
        machine.pending_requests.clear();

        let in_cluster = 1 < self.plan.brokers;
        let name = if in_cluster { id } else { 0 };
        let identity = &self.keys.brokers[usize::try_from(name).expect("few")];
        let planted = match self.planted_bug {
            Some(PlantedBug::Control(plant)) => Some(plant),
            _ => None,
        };
        let plane = NodeConfig {
            log_keep,
            chunk_bytes: chunk,
            moves_per_second: 64,
            plant: planted,
            ..NodeConfig::usual(seed)
        };
        let parts = BrokerParts {
            link: link(identity, LinkSide::Broker, u128::from(id), u128::from(machine.lives)),
            keys: self.keys,
            config: &machine.config,
            control_disk: machine.joined.then_some(&machine.control_disk),
            plane,
            redis_setup: self.redis_setup.clone(),
            planted_bug: self.planted_bug,
            log_dir,
            planted_log_bug: self.planted_log_bug,
        };

        let (now, now_ms) =
            (machine.clock.at(self.now), machine.clock.wall_ms(self.now, self.base_ns));
        if let Some(setup) = &self.redis_setup {
            setup.redis.set_time(self.now, now_ms);
        }
        match SimBroker::new(parts, now, now_ms) {
            Ok(broker) => {
                machine.broker = Some(broker);
                (machine.wake_at, machine.restart_at) = (self.now, None);
                let life = machine.lives;
                self.trace.log(self.now, || format!("broker {id} starts, life {life}"));
                self.check_control_plane(id);
            }
            // It died while starting, or its disk is full. It will be started again.
            Err(why) => self.crash(id, &format!("does not start: {why}")),
        }
    }

    /// Cuts a machine's power. Its broker starts again some time later.
    pub(super) fn crash(&mut self, id: u64, how: &str) {
        self.trace.log(self.now, || format!("broker {id} {how}"));
        let Some(machine) = self.machines.get_mut(&id) else { return };

        // The control plane's disk crashes before the broker is dropped, so that redb cannot tidy up. The
        // store's disk crashes afterwards, because no file may be open then.
        machine.control_disk.crash(|count| self.rng.one_in(count));
        if let Some(broker) = machine.broker.take() {
            count_life(&broker, &mut self.stats);
        }
        machine.disk.crash();
        (machine.full_until, machine.low_until, machine.stopped_until) = (0, 0, 0);

        let down_ms = if self.injects_faults { 50 + self.rng.below(5_000) } else { 100 };
        machine.back_at = self.now + 1_000 * down_ms;
        machine.wake_at = machine.back_at;
    }
}

/// Adds the counters of a broker whose life ends to the run's stats.
pub(super) fn count_life(broker: &SimBroker, stats: &mut RunStats) {
    let (net, store) = (broker.net.counts(), broker.store.counts());
    stats.count("duplicates refused", net.ingest.duplicate);
    stats.count("blocks sealed", store.blocks_sealed);
    stats.count("segments expired", store.segments_expired);
    stats.count("segments capped", store.segments_capped);
    stats.count("agents redirected", net.cluster.map_or(0, |cluster| cluster.redirects));
    if let Some(logs) = &broker.logs {
        stats.count("log duplicates dropped", logs.store.stats().duplicates);
    }
    assert_eq!(net.ingest.lost.get("skipped"), None, "an agent left a hole");
}

/// Sends all that a link has to send. `now` is on its machine's clock, `world_us` on the world's.
pub(super) fn send_all(
    link: &mut QuicLink,
    from: SocketAddr,
    now: Instant,
    world_us: u64,
    network: &mut SimNetwork,
) {
    let mut out = Vec::new();
    while let Some(transmit) = link.transmit(now, 4, &mut out) {
        // A batch is split as the kernel's segmentation offload would, so each datagram has its own fate.
        let size = transmit.segment_bytes.unwrap_or(transmit.bytes);
        for bytes in out[..transmit.bytes].chunks(size) {
            let (to, ecn, bytes) = (transmit.to, transmit.ecn, bytes.to_vec());
            network.send(world_us, &InFlightDatagram { from, to, ecn, bytes });
        }
        out.clear();
    }
}

const TICK_US: u64 = 250_000;
/// At most 500 turns a second, like the real network loop.
const BROKER_TURN_US: u64 = 2_000;
const AGENT_TURN_US: u64 = 1_000;
const CLOCK_JUMP_NS: i64 = 660_000_000_000;
