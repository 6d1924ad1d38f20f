//! The machines, the network between them, the receiver, and the faults that befall them.

use super::broker::{DriverBug, SimulatedBroker, SimulatedSend};
use super::oracle::{GROUPS, MessageOracle};
use crate::coordinator::{AlertTime, InputFate};
use std::time::{Duration, Instant};
use strobe_broker_base::system::clock::monotonic;
use strobe_cluster::kinds::alerts;
use strobe_cluster::kinds::members::MemberChange;
use strobe_cluster::simulated_disk::RedbDisk;
use strobe_cluster::{AgreedState, NodeEvent, NodeIdentity, NodeOutput, RaftStore};
use strobe_rules::dispatch::AlertSilence;
use strobe_rules::matcher::MatcherSet;
use strobe_rules::notification::{DeliveryOutcome, DeliveryStatus};
use strobe_wire::random::SeededRandom;

pub(super) struct AlertWorld {
    /// Broker `n` runs on machine `n - 1`.
    machines: [SimulatedMachine; 3],
    packets: Vec<PeerPacket>,
    oracle: MessageOracle,
    origin: Instant,
    now_ms: i64,
    is_changing: bool,
    receiver_fails_until_ms: i64,
    lossy_until_ms: i64,
    random: SeededRandom,
    bug: Option<DriverBug>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum WorldFault {
    KillLeader,
    KillAll,
    CutOffLeader,
    /// The leader's commands are agreed, but it does not learn of that.
    DeafenLeader,
    FreezeLeader,
    HandOver,
    StepClock,
    LosePackets,
    FailReceiver,
}

#[derive(Debug)]
pub(super) struct WorldCounts {
    pub(super) changes: u64,
    pub(super) repeats: u64,
    pub(super) epochs: u64,
}

#[derive(Default)]
struct SimulatedMachine {
    disk: RedbDisk,
    broker: Option<SimulatedBroker>,
    clock_error_ms: i64,
    halted_until_ms: i64,
    deaf_until_ms: i64,
    mute_until_ms: i64,
}

struct PeerPacket {
    from: u64,
    to: u64,
    due_ms: i64,
    bytes: Vec<u8>,
}

impl WorldFault {
    pub(super) const ALL: [Self; 9] = [
        Self::KillLeader,
        Self::KillAll,
        Self::CutOffLeader,
        Self::DeafenLeader,
        Self::FreezeLeader,
        Self::HandOver,
        Self::StepClock,
        Self::LosePackets,
        Self::FailReceiver,
    ];
}

impl AlertWorld {
    /// Forms a cluster of three voters.
    pub(super) fn new(seed: u64, bug: Option<DriverBug>) -> Self {
        let mut world = Self {
            machines: Default::default(),
            packets: Vec::new(),
            oracle: MessageOracle::default(),
            origin: monotonic(),
            now_ms: 0,
            is_changing: false,
            receiver_fails_until_ms: 0,
            lossy_until_ms: 0,
            random: SeededRandom::from_state((seed + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15)),
            bug,
        };
        for (broker, machine) in (1..).zip(&world.machines) {
            let (database, identity) = (
                machine.disk.database().unwrap(),
                NodeIdentity { cluster: 7, broker, disk: broker },
            );
            match broker {
                1 => RaftStore::init(&database, identity, "b:1", &AgreedState::default()).unwrap(),
                _ => RaftStore::join(&database, identity).unwrap(),
            }
        }

        for disk in [2, 3] {
            world.pass(3_000).unwrap();
            let at = world.instant();
            world.active().unwrap().node.propose(at, MemberChange::add("b:1", disk)).unwrap();
        }
        world.pass(3_000).unwrap();
        assert_eq!(world.active().unwrap().node.status().voters, [1, 2, 3]);
        world
    }

    /// Draws `count` faults, which may overlap, and then lets everything heal.
    pub(super) fn run(
        mut self,
        faults: &[WorldFault],
        count: usize,
    ) -> Result<WorldCounts, String> {
        self.is_changing = true;
        for _ in 0..count {
            let pause_ms = 1_000 + self.random.below(5_000);
            self.pass(pause_ms)?;
            let fault = faults[self.random.index(faults.len())];
            self.inject(fault);
        }
        self.is_changing = false;
        self.pass(60_000)?;

        // Without changes, the rules report the same again and again, and that must cost no write.
        let applied = self.active()?.node.status().applied;
        self.pass(5_000)?;
        let oracle = std::mem::take(&mut self.oracle);
        let broker = self.active()?;
        oracle.check_at_end(broker.coordinator.dispatcher().unwrap())?;
        assert_eq!(broker.node.status().applied, applied, "a steady state is written");

        let epochs = alerts::fence(broker.node.state()).epoch;
        Ok(WorldCounts { changes: oracle.changes(), repeats: oracle.repeats, epochs })
    }

    fn inject(&mut self, fault: WorldFault) {
        let (at, until_ms) = (self.instant(), self.now_ms + 200 + self.random.below(7_000));
        let (any, step_ms) = (self.random.index(3), self.random.below(7_200_000) - 3_600_000);
        let index =
            self.active().map_or(any, |broker| usize::try_from(broker.node.id() - 1).unwrap());
        let leader = &mut self.machines[index];

        match fault {
            WorldFault::KillLeader => (leader.broker, leader.halted_until_ms) = (None, until_ms),
            WorldFault::KillAll => {
                self.machines.iter_mut().for_each(|machine| machine.broker = None);
            }
            WorldFault::CutOffLeader => {
                (leader.deaf_until_ms, leader.mute_until_ms) = (until_ms, until_ms);
            }
            WorldFault::DeafenLeader => leader.deaf_until_ms = until_ms,
            WorldFault::FreezeLeader => leader.halted_until_ms = until_ms,
            WorldFault::HandOver => {
                if let Some(SimulatedBroker { node, .. }) = &mut leader.broker {
                    node.transfer_leader(at, node.id() % 3 + 1).unwrap();
                }
            }
            WorldFault::StepClock => leader.clock_error_ms += step_ms,
            WorldFault::LosePackets => self.lossy_until_ms = until_ms,
            WorldFault::FailReceiver => self.receiver_fails_until_ms = until_ms,
        }
    }

    fn pass(&mut self, duration_ms: i64) -> Result<(), String> {
        for _ in 0..duration_ms / TICK_MS {
            self.now_ms += TICK_MS;
            if self.is_changing && self.random.index(12) == 0 {
                let group = self.random.index(GROUPS);
                self.oracle.change(group);
            }

            for index in 0..self.machines.len() {
                if self.machines[index].halted_until_ms <= self.now_ms {
                    self.run_machine(index)?;
                }
            }
            self.packets.retain(|packet| self.now_ms < packet.due_ms);
        }
        Ok(())
    }

    fn run_machine(&mut self, index: usize) -> Result<(), String> {
        let (at, seed) = (self.instant(), self.random.index(usize::MAX) as u64);
        let machine = &mut self.machines[index];
        let (hears, speaks) =
            (machine.deaf_until_ms <= self.now_ms, machine.mute_until_ms <= self.now_ms);
        let now = AlertTime {
            wall_ms: WALL_MS + self.now_ms + machine.clock_error_ms,
            monotonic_ms: self.now_ms,
        };
        let running = machine.broker.take();
        let mut broker =
            running.unwrap_or_else(|| SimulatedBroker::start(&machine.disk, seed, self.bug, at));

        let me = broker.node.id();
        for packet in self.packets.iter().filter(|p| hears && p.to == me && p.due_ms <= self.now_ms)
        {
            broker.node.step(at, packet.from, &packet.bytes).unwrap();
        }
        if broker.node.timeout() <= at {
            broker.node.on_timeout(at).unwrap();
        }
        self.give_inputs(&mut broker, now);
        broker.turn(at, now, seed);

        while let Some(output) = broker.node.poll(at).unwrap() {
            let is_lost = self.now_ms < self.lossy_until_ms && self.random.index(3) == 0;
            match output {
                NodeOutput::Send { to, bytes } if speaks && !is_lost => {
                    let due_ms = self.now_ms + 1 + self.random.below(TICK_MS + 5);
                    self.packets.push(PeerPacket { from: me, to, due_ms, bytes });
                }
                NodeOutput::Event(NodeEvent::Outcome(id, outcome)) => {
                    broker.on_outcome(id, outcome, now);
                }
                _ => {}
            }
        }

        self.deliver(&mut broker, now)?;
        self.machines[index].broker = Some(broker);
        Ok(())
    }

    fn give_inputs(&mut self, broker: &mut SimulatedBroker, now: AlertTime) {
        let SimulatedBroker { coordinator, silences, .. } = broker;
        if self.now_ms % 200 == 0
            && let Some(dispatcher) = coordinator.begin_input(now)
        {
            self.oracle.evaluate(dispatcher, now.wall_ms);
            if self.is_changing && self.random.index(8) == 0 {
                let silence = AlertSilence {
                    matchers: MatcherSet::parse("group=none").unwrap(),
                    starts_ms: now.wall_ms,
                    ends_ms: now.wall_ms + 86_400_000,
                    by: "test".to_owned(),
                    comment: "must not be lost".to_owned(),
                    ..AlertSilence::default()
                };
                let id = dispatcher.set_silence(silence, now.wall_ms).unwrap();
                silences.insert(id, coordinator.last_input().unwrap());
            }
        }

        silences.retain(|id, ticket| {
            let fate = coordinator.fate(*ticket);
            self.oracle.silences.extend((fate == InputFate::Agreed).then(|| id.clone()));
            fate == InputFate::Waiting
        });
    }

    /// Even a broker that is cut off from the others reaches the receiver.
    fn deliver(&mut self, broker: &mut SimulatedBroker, now: AlertTime) -> Result<(), String> {
        for order in broker.coordinator.take_sendable() {
            broker.sends.push(SimulatedSend {
                order,
                due_ms: self.now_ms + self.random.below(200),
                answer: None,
            });
        }

        for mut send in std::mem::take(&mut broker.sends) {
            if self.now_ms < send.due_ms {
                broker.sends.push(send);
            } else if let Some(status) = send.answer {
                let outcome =
                    DeliveryOutcome { status, answer: String::new(), retry_after_ms: None };
                broker.coordinator.on_delivery(&send.order, outcome, now);
            } else {
                let status = match self.now_ms < self.receiver_fails_until_ms {
                    true => {
                        [DeliveryStatus::Deferred, DeliveryStatus::Unanswered][self.random.index(2)]
                    }
                    false => DeliveryStatus::Delivered,
                };
                let is_unnoticed =
                    status == DeliveryStatus::Unanswered && self.random.index(2) == 0;
                if status == DeliveryStatus::Delivered || is_unnoticed {
                    self.oracle.on_arrival(&send.order.notification)?;
                }
                (send.answer, send.due_ms) = (Some(status), self.now_ms + self.random.below(300));
                broker.sends.push(send);
            }
        }
        Ok(())
    }

    /// Returns the broker with the newest epoch among those that take themselves for active.
    fn active(&mut self) -> Result<&mut SimulatedBroker, String> {
        let running = self.machines.iter_mut().filter_map(|machine| machine.broker.as_mut());
        let active = running.filter(|broker| broker.coordinator.tenure().is_some());
        let newest = active.max_by_key(|broker| broker.coordinator.view().fence.epoch);
        newest.ok_or_else(|| "no broker does the alerting".to_owned())
    }

    fn instant(&self) -> Instant {
        self.origin + Duration::from_millis(self.now_ms.unsigned_abs())
    }
}

const TICK_MS: i64 = 25;
const WALL_MS: i64 = 1_800_000_000_000;
