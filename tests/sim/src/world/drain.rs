//! A drained broker hands over what it has stored and leaves. Then its machine is removed, with its disks.

use super::run::count_life;
use super::state::{DISKS, World};
use crate::broker::SimBroker;
use crate::failpoint::PlantedBug;
use crate::ledger::visible_samples;
use crate::machine::OperatorRequest;
use crate::mirror::RedisWriters;
use crate::turn::TurnContext;
use strobe_broker::cluster::PlaneRequest;
use strobe_broker::writer::HandoverCommand;
use strobe_cluster::kinds::members::{self, MemberStage};
use strobe_cluster::kinds::shards;
use strobe_store::{Store, StoreError};

impl World<'_> {
    /// Takes each draining broker one step further.
    pub(super) fn advance_drains(&mut self) {
        let Some(state) = self.newest_state() else { return };
        let known = members::members(state);
        let owns = |id| 0 < shards::owned_by(state, id);
        let drained: Vec<u64> = known
            .iter()
            .filter(|member| member.stage() == MemberStage::Draining && !owns(member.id))
            .map(|member| member.id)
            .collect();
        let voters = known.iter().filter(|member| member.stage() == MemberStage::Voter);
        let voters: Vec<u64> = voters.map(|member| member.id).collect();

        // An operator removes the machine once one of the remaining brokers no longer lists it.
        let is_unlisted = |id| {
            self.nodes().filter(|node| voters.contains(&node.id())).any(|node| {
                let known = members::members(node.state());
                let has_left =
                    known.iter().any(|of| of.id == id && of.stage() == MemberStage::Left);
                has_left && !node.status().voters.contains(&id)
            })
        };
        let gone = known.iter().filter(|member| member.stage() == MemberStage::Left);
        let gone: Vec<u64> = gone.map(|member| member.id).filter(|id| is_unlisted(*id)).collect();

        for id in drained {
            if self.has_handed_over(id, &voters) {
                self.ask_broker(
                    id,
                    PlaneRequest::Propose(members::MemberChange::leave(id)),
                    OperatorRequest::Other,
                );
            }
        }
        for id in gone {
            self.remove_machine(id);
        }
    }

    /// Advances a broker's handover. Returns whether others now have all its samples.
    fn has_handed_over(&mut self, id: u64, voters: &[u64]) -> bool {
        let Some(broker) = self.running_broker(id) else { return false };
        if self.planted_bug == Some(PlantedBug::LeaveEarly) {
            return true;
        }

        // While agents are still connected, rows could arrive after the handover.
        let net = broker.net.counts();
        let owns_nothing = net.cluster.is_some_and(|cluster| cluster.shards == 0);
        if !owns_nothing || 0 < net.sessions || !self.hand_over(id, HandoverCommand::Complete) {
            return false;
        }

        // Without Redis the segments go to another broker. In runs with tight retention that is skipped,
        // and the machine is kept for the final check instead.
        if self.redis_setup.is_none() {
            return !self.keeps_everything() || self.give_segments(id, voters);
        }

        // With Redis it is enough that the mirror has copied the newest segment.
        let Some(broker) = self.running_broker(id) else { return false };
        let counts = broker.redis_writers.as_ref().map(RedisWriters::counts).unwrap_or_default();
        broker.store.segment_summary().newest <= counts.complete_through
    }

    /// Copies every segment to one of the remaining brokers. Returns whether that one has adopted them.
    fn give_segments(&mut self, id: u64, voters: &[u64]) -> bool {
        // This is repeated until the broker has left, and keeps to the receiver that has adopted before.
        let chosen = self.machines[&id].adopted_by.or_else(|| {
            let mut up =
                voters.iter().copied().filter(|other| self.running_broker(*other).is_some());
            up.next()
        });
        let Some(to) = chosen else { return false };
        let (Some(from), Some(other)) = (self.running_broker(id), self.running_broker(to)) else {
            return false;
        };
        if let Err(why) = copy_segments(&from.store, &other.store, id) {
            self.trace.log(self.now, || format!("broker {to} does not get all of {id}: {why}"));
            return false;
        }

        let (samples, whole_from) = (visible_samples(&from.store), from.store.whole_from());
        self.machines.get_mut(&to).expect("it is there").offered.extend(samples.iter().cloned());
        if !self.hand_over(to, HandoverCommand::Adopt(id, whole_from)) {
            return false;
        }
        self.machines.get_mut(&id).expect("it is there").adopted_by = Some(to);
        self.machines.get_mut(&to).expect("it is there").adopted.extend(samples);
        true
    }

    /// Has a broker's writer do one step of a handover. Returns whether it did.
    fn hand_over(&mut self, id: u64, part: HandoverCommand) -> bool {
        let Some(machine) = self.machines.get_mut(&id) else { return false };
        let (now, now_ms) =
            (machine.clock.at(self.now), machine.clock.wall_ms(self.now, self.base_ns));
        let Some(broker) = &mut machine.broker else { return false };
        let disk = &machine.disk;
        broker.hand_over(
            part,
            &mut TurnContext { now, now_ms, disk, work_ms: 30, rng: &mut self.work_rng },
        )
    }

    /// The broker `id`, if it is running and not frozen.
    fn running_broker(&self, id: u64) -> Option<&SimBroker> {
        let machine = self.machines.get(&id).filter(|machine| machine.stopped_until <= self.now)?;
        machine.broker.as_ref().filter(|_| !machine.disk.is_dead())
    }

    /// Removes the machine of a broker that has left, which must lose no data.
    fn remove_machine(&mut self, id: u64) {
        let is_lost =
            1 < self.plan.brokers && (self.redis_setup.is_some() || self.keeps_everything());
        let Some(machine) = self.machines.get_mut(&id).filter(|_| is_lost) else { return };

        // The broker cannot know of a loss after its last look, any more than of one after it has gone.
        let is_behind = |it: &mut SimBroker| {
            it.redis_writers.as_ref().is_some_and(RedisWriters::is_behind_a_loss)
        };
        let Some(broker) = machine.broker.take_if(|broker| !is_behind(broker)) else { return };
        if let Some(setup) = &self.redis_setup {
            setup.redis.mark_only_copy();
        }

        self.trace.log(self.now, || format!("broker {id} has left, and its machine is gone"));
        count_life(&broker, &mut self.stats);
        self.stats.count("machines gone after a drain", 1);
        self.ledger.record_removed_machine(&machine.config.dir, &machine.disk.removed_logs());
        drop(broker);
        std::fs::remove_dir_all(&machine.config.dir).expect("a folder of the simulation");

        // A machine without lives is skipped by the final checks, and this one never wakes again.
        (machine.lives, machine.restart_at) = (0, None);
        (machine.back_at, machine.wake_at) = (u64::MAX, u64::MAX);
    }
}

fn copy_segments(from: &Store, to: &Store, id: u64) -> Result<(), StoreError> {
    // An earlier attempt may have been interrupted. What it copied is not sent again.
    let mut held = to.adopted_segments();
    held.extend(to.waiting_segments(id));
    for listing in from.segment_listings(DISKS + id) {
        if held.contains(&listing.id) {
            continue;
        }

        let Some(sent) = from.sent_segment(listing.id, DISKS + id)? else { continue };
        let mut incoming = to.incoming_segment(id, listing.id)?;
        incoming.append(&sent.read(0, usize::MAX)?)?;
        incoming.finish(sent.checksum)?;
    }
    Ok(())
}
