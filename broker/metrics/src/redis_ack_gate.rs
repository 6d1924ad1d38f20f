//! The writer's view of how much of the log Redis has, for the durability class `wal+redis`.
//!
//! Replies to remote-write wait here, in order, until Redis has confirmed their position in the log. Agents'
//! acknowledgements wait in the network loop, which the gate tells how far Redis is.
//!
//! The queue is bounded by the remote-write requests in flight. At a stop, held replies are dropped, and
//! their senders retry.

use super::writer::WriteEvent;
use std::collections::VecDeque;
use std::sync::mpsc::SyncSender;
use strobe_journal::JournalPosition;
use strobe_store::StoreError;
use strobe_store::redis::{ConfirmedPosition, RecoveredRecords};

#[derive(Debug)]
pub(crate) struct RedisAckGate {
    /// Shared with the thread that copies the log to Redis.
    confirmed: ConfirmedPosition,
    held: VecDeque<(JournalPosition, SyncSender<Result<(), StoreError>>)>,
    /// The last position reported to the network loop.
    reported: JournalPosition,
    /// The position that the network loop waits for.
    awaited: JournalPosition,
}

impl RedisAckGate {
    /// `synced_through` is the log's end at start. What lies before it has to reach Redis too.
    pub(crate) fn new(confirmed: ConfirmedPosition, synced_through: JournalPosition) -> Self {
        Self {
            confirmed,
            held: VecDeque::new(),
            reported: JournalPosition::default(),
            awaited: synced_through,
        }
    }

    /// Notes that agents' acknowledgements wait for Redis to reach `position`.
    pub(crate) fn await_position(&mut self, position: JournalPosition) {
        self.awaited = position;
        self.confirmed.wake();
    }

    /// Holds a positive reply until Redis has reached `position`.
    pub(crate) fn hold_reply(
        &mut self,
        position: JournalPosition,
        reply: SyncSender<Result<(), StoreError>>,
    ) {
        self.held.push_back((position, reply));
        self.confirmed.wake();
    }

    /// Returns whether the rows of any host have to be copied to Redis.
    pub(crate) fn is_wanted(&self) -> bool {
        self.confirmed.is_wanted()
    }

    /// Returns whether [`Self::release`] has to be called again soon.
    pub(crate) fn is_waiting(&self) -> bool {
        let acks_wait = self.reported < self.awaited && self.is_wanted();
        acks_wait || !self.held.is_empty()
    }

    /// Sends the replies that Redis has caught up with, and reports its progress.
    pub(crate) fn release(&mut self, report: &mut dyn FnMut(WriteEvent)) {
        let through = self.confirmed.through();
        while self.held.front().is_some_and(|(at, _)| *at <= through) {
            if let Some((_, reply)) = self.held.pop_front() {
                // The sender may have given up waiting.
                drop(reply.try_send(Ok(())));
            }
        }

        // The network loop is not bothered with progress that nothing there waits for.
        if self.reported < through && self.reported < self.awaited {
            self.reported = through;
            report(WriteEvent::Copied { through });
        }
    }

    /// Returns records of a lost broker's log that are to be appended. [`Self::confirm_recovered`] must follow.
    pub(crate) fn take_recovered(&self) -> Option<RecoveredRecords> {
        self.confirmed.offered()
    }

    /// Reports the position up to which the recovered records are in the local log; `None` if they failed.
    pub(crate) fn confirm_recovered(&self, position: Option<JournalPosition>) {
        self.confirmed.report_imported(position);
    }
}
