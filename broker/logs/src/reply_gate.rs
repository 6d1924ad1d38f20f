//! Replies that wait until Redis, or another broker, has their lines.
//!
//! The writer holds a reply after its commit. The copier takes a ticket, brings the copy up to date, and releases the
//! replies from before that ticket. A reply that waits too long, or that is one too many, becomes a request to send
//! the batch again. Its lines stay stored, and the repetition is recognised.

use crate::ingest::queue::LogReply;
use std::collections::VecDeque;
use std::fmt;
use std::sync::Mutex;
use strobe_broker_base::storage::copy_gate::describe_wait;
use strobe_broker_base::system::threads::{WakeSignal, lock};

/// Holds back the acknowledgements of logs until Redis or another broker has them too.
#[derive(Debug, Default)]
pub struct LogReplyGate {
    state: Mutex<ReplyGateState>,
    /// Whether they wait for another broker.
    is_for_peer: bool,
    /// Wakes the copier.
    pub work: WakeSignal,
}

#[derive(Debug, Default)]
struct ReplyGateState {
    held: VecDeque<HeldLogReply>,
    last_ticket: u64,
    /// Why the last attempt to copy failed.
    trouble: Option<String>,
}

pub(crate) struct HeldLogReply {
    ticket: u64,
    held_ns: i64,
    pub(crate) reply: Box<dyn FnOnce(LogReply) + Send>,
}

/// Replies that wait no longer.
#[derive(Debug, Default)]
pub(crate) struct OverdueLogReplies {
    pub(crate) replies: Vec<HeldLogReply>,
    pub(crate) why: String,
    pub(crate) is_for_peer: bool,
}

impl LogReplyGate {
    pub(crate) fn for_peer() -> Self {
        Self { is_for_peer: true, ..Self::default() }
    }

    pub(crate) fn hold(&self, reply: Box<dyn FnOnce(LogReply) + Send>, now_ns: i64) {
        let mut state = lock(&self.state);
        state.last_ticket += 1;
        let ticket = state.last_ticket;
        state.held.push_back(HeldLogReply { ticket, held_ns: now_ns, reply });
        drop(state);
        self.work.raise();
    }

    /// Returns the ticket of the newest reply that waits.
    pub fn ticket(&self) -> Option<u64> {
        lock(&self.state).held.back().map(|held| held.ticket)
    }

    /// Acknowledges the replies up to a ticket.
    pub fn release(&self, ticket: Option<u64>) {
        let mut state = lock(&self.state);
        state.trouble = None;
        let count = state.held.partition_point(|held| Some(held.ticket) <= ticket);
        let released: Vec<_> = state.held.drain(..count).collect();
        drop(state);
        released.into_iter().for_each(|held| (held.reply)(LogReply::Stored));
    }

    /// Records what is wrong with the copy that replies wait for.
    pub fn set_trouble(&self, why: String) {
        lock(&self.state).trouble = Some(why);
    }

    pub(crate) fn take_overdue(&self, now_ns: i64) -> OverdueLogReplies {
        let mut state = lock(&self.state);

        // A push holds a thread while it waits, which pushes of the class `wal` need too.
        let wait_ns = if state.trouble.is_some() { WAIT_IN_TROUBLE_NS } else { WAIT_NS };
        let late = state.held.iter().take_while(|held| now_ns.abs_diff(held.held_ns) >= wait_ns);
        let count = late.count().max(state.held.len().saturating_sub(HELD_MAX));
        if count == 0 {
            return OverdueLogReplies::default();
        }

        let trouble = state.trouble.as_deref();
        let why = match self.is_for_peer {
            true => describe_wait(trouble),
            false => format!(
                "durability is wal+redis, and {}",
                trouble.unwrap_or("Redis is still catching up")
            ),
        };
        OverdueLogReplies {
            replies: state.held.drain(..count).collect(),
            why,
            is_for_peer: self.is_for_peer,
        }
    }

    pub(crate) fn take_all(&self) -> VecDeque<HeldLogReply> {
        std::mem::take(&mut lock(&self.state).held)
    }

    pub(crate) fn held_count(&self) -> usize {
        lock(&self.state).held.len()
    }
}

impl fmt::Debug for HeldLogReply {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("HeldLogReply").finish_non_exhaustive()
    }
}

/// Less than agents and routes wait for a reply.
const WAIT_NS: u64 = 10_000_000_000;
const WAIT_IN_TROUBLE_NS: u64 = 1_000_000_000;
const HELD_MAX: usize = 65_536;

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::channel;

    #[test]
    fn a_reply_that_came_after_the_ticket_keeps_waiting() {
        let gate = LogReplyGate::default();
        let (sender, replies) = channel();
        let hold = |name: &'static str| {
            let sender = sender.clone();
            gate.hold(Box::new(move |reply| sender.send((name, reply)).unwrap()), 0);
        };

        let none = gate.ticket();
        hold("first");
        let ticket = gate.ticket();
        hold("second");
        gate.release(none);
        assert_eq!(gate.held_count(), 2);
        gate.release(ticket);
        assert_eq!(replies.try_iter().collect::<Vec<_>>(), [("first", LogReply::Stored)]);
    }

    #[test]
    fn replies_are_bounded_in_number_and_in_time() {
        let gate = LogReplyGate::default();
        (0..HELD_MAX + 2).for_each(|_| gate.hold(Box::new(drop), 0));
        assert_eq!(gate.take_overdue(2_000_000_000).replies.len(), 2);

        gate.set_trouble("Redis is down".to_owned());
        let overdue = gate.take_overdue(2_000_000_000);
        assert_eq!(overdue.replies.len(), HELD_MAX);
        assert_eq!(overdue.why, "durability is wal+redis, and Redis is down");
    }
}
