//! Writes the dispatcher's steps to the agreed state, and holds back their notifications until that is done.
//!
//! One batch is under way at a time, and one of its commands. Steps that come meanwhile are merged by key into
//! the next batch. A command whose outcome is unknown is proposed again: batches are numbered, so none is
//! applied twice.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use strobe_cluster::kinds::alerts::{self, AlertingFence};
use strobe_cluster::kinds::{EncodedCommand, RecordView, RecordWrite};
use strobe_cluster::{AgreedState, CommandRefusal, ProposalOutcome};
use strobe_rules::dispatch::{AlertDispatcher, DispatchStep, RecordChange, StoredRecord};
use strobe_rules::notification::Notification;
use strobe_rules::routing::RoutingConfig;

/// A copy of the dispatcher's records, as they are agreed.
pub struct RecordSnapshot {
    pub(super) fence: AlertingFence,
    last_batch: u64,
    pub(super) records: Vec<RecordWrite>,
}

/// The writes of one epoch.
pub(super) struct RecordWriter {
    pub(super) fence: AlertingFence,
    last_batch: u64,
    /// What is being written, and its commands that are not applied yet.
    current: MergedSteps,
    commands: VecDeque<EncodedCommand>,
    next: MergedSteps,
    /// The inputs up to this number are in the agreed state.
    pub(super) agreed_input: u64,
}

/// What the outcome of a command means.
pub(super) enum WriteProgress {
    /// It is applied, and these may be sent.
    Applied(Vec<Notification>),
    /// It will be tried again.
    Failed,
    /// The epoch is still current, but the records have no room.
    Full,
    /// The epoch is over.
    Fenced,
}

#[derive(Default)]
struct MergedSteps {
    writes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    notifications: Vec<Notification>,
    last_input: u64,
}

impl RecordSnapshot {
    /// Copies the alerts' records out of the replicated state.
    pub fn of(state: &AgreedState) -> Self {
        let copy =
            |RecordView { key, value }| RecordWrite { key: key.into(), value: Some(value.into()) };
        let records = alerts::records(state).into_iter().map(copy).collect();
        Self { fence: alerts::fence(state), last_batch: alerts::last_batch(state), records }
    }

    /// Builds the dispatcher that the records describe.
    pub fn restore(&self, config: Arc<RoutingConfig>, seed: u64, now_ms: i64) -> AlertDispatcher {
        let records = self.records.iter().filter_map(|RecordWrite { key, value }| {
            let (table, key) = key.split_first()?;
            let key = std::str::from_utf8(key).ok()?;
            Some(StoredRecord { table: *table, key, value: value.as_deref()? })
        });
        AlertDispatcher::restore(config, seed, records, now_ms)
    }
}

impl RecordWriter {
    pub(super) fn new(snapshot: &RecordSnapshot) -> Self {
        Self {
            fence: snapshot.fence,
            last_batch: snapshot.last_batch,
            current: MergedSteps::default(),
            commands: VecDeque::new(),
            next: MergedSteps::default(),
            agreed_input: 0,
        }
    }

    /// Queues a step, which holds the effects of all inputs up to number `last_input`.
    pub(super) fn push(&mut self, step: DispatchStep, last_input: u64) {
        for RecordChange { table, key, value } in step.changes {
            self.next.writes.insert([&[table], key.as_bytes()].concat(), value);
        }
        self.next.notifications.extend(step.notifications);
        self.next.last_input = last_input;

        // Most inputs repeat what is known, and cost no write.
        if self.is_idle() {
            self.agreed_input = last_input;
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.commands.is_empty() && self.current.is_empty() && self.next.is_empty()
    }

    /// Returns the command to propose. [`Self::on_outcome`] must follow.
    pub(super) fn next_command(&mut self) -> Option<EncodedCommand> {
        if self.commands.is_empty() && !self.is_idle() {
            // After a refusal, `current` still holds its steps, and the newer ones go on top.
            self.current.writes.append(&mut self.next.writes);
            self.current.notifications.append(&mut self.next.notifications);
            self.current.last_input = self.next.last_input;

            // The writes are copied, since they are needed again if the batch is refused.
            let writes = self.current.writes.clone().into_iter();
            let writes = writes.map(|(key, value)| RecordWrite { key, value }).collect();
            self.commands = self.fence.write(self.last_batch, writes).into();
        }
        self.commands.front().cloned()
    }

    pub(super) fn on_outcome(&mut self, outcome: ProposalOutcome) -> WriteProgress {
        match outcome {
            ProposalOutcome::Applied(_) => drop(self.commands.pop_front()),
            // Nobody else writes in this epoch, so an attempt whose outcome was unknown has succeeded.
            ProposalOutcome::Refused(CommandRefusal::Version) => self.commands.clear(),
            ProposalOutcome::Unknown | ProposalOutcome::Refused(CommandRefusal::Stale) => {
                return WriteProgress::Failed;
            }
            ProposalOutcome::Refused(CommandRefusal::TooMuch) => {
                // The batch is built anew, since later steps may delete records and so make it fit.
                self.commands.clear();
                return WriteProgress::Full;
            }
            // Whatever else is wrong, starting again from the agreed state is safe.
            ProposalOutcome::Refused(_) => return WriteProgress::Fenced,
        }
        // A notification's attempt may be in any command of the batch, so all wait for the last.
        if !self.commands.is_empty() {
            return WriteProgress::Applied(Vec::new());
        }

        let written = std::mem::take(&mut self.current);
        (self.last_batch, self.agreed_input) = (self.last_batch + 1, written.last_input);
        WriteProgress::Applied(written.notifications)
    }

    /// Hands out the notifications whose attempts are not recorded yet.
    pub(super) fn take_unrecorded(&mut self) -> Vec<Notification> {
        self.current.notifications.drain(..).chain(self.next.notifications.drain(..)).collect()
    }
}

impl MergedSteps {
    fn is_empty(&self) -> bool {
        self.writes.is_empty() && self.notifications.is_empty()
    }
}
