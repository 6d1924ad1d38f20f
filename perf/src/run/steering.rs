//! What a scenario can do to single hosts of a running fleet.

use super::{FleetDriver, FleetMember, HostIdentity, RunError, now};
use crate::load::{LoadStats, SimulatedAgent};
use std::time::Instant;

impl FleetDriver {
    pub(crate) fn agents(&self) -> impl Iterator<Item = &SimulatedAgent> {
        self.members.iter().map(|member| &member.agent)
    }

    pub(crate) fn stats(&mut self) -> &mut LoadStats {
        &mut self.stats
    }

    /// Lets `act` change one agent, which then takes a step in the next turn.
    pub(crate) fn with_agent(
        &mut self,
        index: usize,
        act: impl FnOnce(&mut SimulatedAgent, &mut LoadStats),
    ) {
        act(&mut self.members[index].agent, &mut self.stats);
        self.schedule(index, Some(now()));
    }

    /// Closes a host's connection. It goes on making rows, and dials again at `until`.
    pub(crate) fn hang_up(&mut self, index: usize, until: Instant) {
        let FleetMember { agent, link, .. } = &mut self.members[index];
        link.close_all(now(), "the network is gone");
        agent.disconnect(until);
        self.schedule(index, Some(now()));
    }

    /// Puts another host, or another boot of the same, in a member's place. The old one sends no close.
    pub(crate) fn replace(&mut self, index: usize, host: HostIdentity) -> Result<(), RunError> {
        self.schedule(index, None);
        self.members[index] = self.new_member(index, host)?;
        self.with_agent(index, |agent, _| agent.dial(now()));
        Ok(())
    }

    /// Sets the date by which the hosts judge certificates.
    pub(crate) fn set_wall_s(&self, wall_s: u64) {
        self.members.iter().for_each(|member| member.link.set_wall_s(wall_s));
    }

    pub(crate) fn turn_until(&mut self, until: Instant) -> Result<(), RunError> {
        self.turn(until)?;
        while now() < until {
            self.turn(until)?;
        }
        Ok(())
    }
}
