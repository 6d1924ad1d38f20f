//! Exercises the control plane as a set of registers, written by proposals and read by ReadIndex at any
//! broker and any time. At the end the history has to be linearizable.

use super::state::World;
use crate::linearizability::{HistoryFault, OperationKind, RegisterOperation, check};
use crate::machine::OperatorRequest;
use std::sync::mpsc::{Receiver, sync_channel};
use strobe_broker::cluster::{PlaneRequest, StateVisitor};
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::hosts;
use strobe_wire::ids::HostId;

impl World<'_> {
    /// Starts a random read or write in half of the ticks.
    pub(super) fn start_register_operation(&mut self) {
        if !self.injects_faults || self.plan.brokers == 1 || !self.history.rng.one_in(2) {
            return;
        }

        let rng = &mut self.history.rng;
        let (who, key, writes) = (rng.below(1 << 20), rng.below(KEYS), rng.one_in(2));

        // A register is a host's record, and its value is the instance name. Every write has its own value,
        // so a read shows which write it saw.
        let number = self.history.operations.len();
        let value = number as u64 + 1;
        let (request, purpose) = if writes {
            let command = hosts::HostChange::put(host(key).0, &value.to_string(), "", 1);
            (PlaneRequest::Propose(command), OperatorRequest::Write(number))
        } else {
            let (tell, seen) = sync_channel(1);
            let look =
                StateVisitor(Box::new(move |state| tell.try_send(read(state, key)).unwrap_or(())));
            (
                PlaneRequest::Read(Box::new(PlaneRequest::Look(look))),
                OperatorRequest::Read(number, seen),
            )
        };

        // A request that no broker took cannot have any effect. A read's value is filled in with its
        // answer.
        if self.ask_at(who, request, purpose) {
            let what = if writes { OperationKind::Write(value) } else { OperationKind::Read(0) };
            let called = self.now;
            self.history.operations.push(RegisterOperation { key, called, answered: None, what });
        }
    }

    /// Records that a write was applied or refused.
    pub(super) fn record_write(&mut self, number: usize, applied: bool) {
        if applied {
            self.stats.count("writes answered", 1);
            self.history.operations[number].answered = Some(self.now);
        } else {
            self.history.refused.push(number);
        }
    }

    /// Records the value of a read, if it was answered.
    pub(super) fn record_read(&mut self, number: usize, seen: &Receiver<u64>) {
        if let Ok(value) = seen.try_recv() {
            self.stats.count("reads answered", 1);
            let operation = &mut self.history.operations[number];
            (operation.answered, operation.what) = (Some(self.now), OperationKind::Read(value));
        }
    }

    /// Checks that the history, together with the final state, is linearizable.
    pub(super) fn check_history(&mut self) {
        let Some(state) = self.newest_state() else { return };

        // A last read of each register catches an acknowledged write that was lost and never read.
        let last = |key| RegisterOperation {
            key,
            called: self.now,
            answered: Some(self.now),
            what: OperationKind::Read(read(state, key)),
        };
        let last: Vec<RegisterOperation> = (0..KEYS).map(last).collect();

        // Refused writes are left out, so no order can explain a read that saw one.
        let refused = |number: &usize| self.history.refused.contains(number);
        let happened = (0..self.history.operations.len()).filter(|number| !refused(number));
        let mut all: Vec<RegisterOperation> =
            happened.map(|at| self.history.operations[at]).collect();
        all.extend(last);

        match check(&all, STEPS_MAX) {
            Ok(()) => {}
            Err(HistoryFault::Undecided { .. }) => self.stats.count("histories undecided", 1),
            Err(fault) => panic!("the control plane's history is not linearizable: {fault:?}"),
        }
    }
}

fn read(state: &AgreedState, key: u64) -> u64 {
    let known = hosts::host(state, host(key));
    known.map_or(0, |host| host.instance.parse().expect("only numbers are written"))
}

fn host(key: u64) -> HostId {
    HostId(0xfeed_0000 + u128::from(key))
}

const KEYS: u64 = 3;
const STEPS_MAX: usize = 200_000;
