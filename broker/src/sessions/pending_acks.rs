//! Acknowledgements that wait for a second copy: in Redis for hosts of the class `wal+redis`, or on another broker for
//! all hosts with `wal+peer`.
//!
//! ```text
//!  Stored at P --wal----------------------------------> acknowledged
//!       └-----wal+redis--> first: waits for P --Copied--> acknowledged, and `next` becomes `first`
//!                          next: the newest one after it
//! ```
//!
//! At most two wait for each boot of a session, for at most [`WAITING_MAX`] boots. Beyond that, agents of
//! this class are not read and keep their frames, while others go on. When a session ends, its
//! acknowledgements are dropped: the agent sends the frames again, and they are recognised as duplicates.

use super::agents::AgentSessions;
use super::connections::ConnectionTable;
use super::stream::StreamAddress;
use super::write_pipeline::BootProgress;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use strobe_broker_base::settings::durability::{Durability, DurabilityClasses};
use strobe_broker_metrics::ingest::SessionId;
use strobe_journal::JournalPosition;
use strobe_wire::ids::BootId;

#[derive(Debug, Default)]
pub(super) struct PendingAcks {
    classes: Arc<DurabilityClasses>,
    /// No agent is read until the classes are known, because what `Welcome` may report depends on them.
    awaits_classes: bool,
    /// Redis has all that it needs of the log before this position.
    copied_through: JournalPosition,
    /// With `wal+peer`: another broker has the log before this position.
    peer_through: Option<JournalPosition>,
    /// How far the log was on disk when this process started.
    synced_through: JournalPosition,
    waiting: BTreeMap<(SessionId, BootId), BootAcks>,
    /// The keys of `waiting`, ordered by the position that their first acknowledgement waits for.
    by_position: BTreeSet<(JournalPosition, (SessionId, BootId))>,
}

/// The acknowledgements that are held for one boot of a session.
#[derive(Debug)]
struct BootAcks {
    first: HeldAck,
    next: Option<HeldAck>,
}

#[derive(Debug)]
struct HeldAck {
    /// Redis must have the log up to here.
    position: JournalPosition,
    progress: BootProgress,
}

impl PendingAcks {
    /// Notes the log's end at start, and blocks all agents until [`Self::set_classes`] is called.
    pub(super) fn begin_at(&mut self, synced_through: JournalPosition) {
        self.synced_through = synced_through;
        self.awaits_classes = true;
    }

    /// Returns whether the classes are new. If so, call [`Self::reclassify`] for every session.
    pub(super) fn set_classes(&mut self, classes: Arc<DurabilityClasses>) -> bool {
        let are_new = std::mem::take(&mut self.awaits_classes) || self.classes != classes;
        if are_new {
            self.classes = classes;
        }
        are_new
    }

    /// Gives a session its current class. Returns its held acknowledgements if it no longer needs Redis.
    pub(super) fn reclassify(
        &mut self,
        agents: &AgentSessions,
        connections: &mut ConnectionTable,
        session: SessionId,
    ) -> Option<Vec<BootProgress>> {
        let class = self.classes.of(&agents.host_info(session)?.hello);
        let stream = connections.stream_mut(agents.address(session)?).ok()?;

        // Its new frames are no longer copied, so Redis might never reach what the held ones wait for.
        let has_changed = std::mem::replace(&mut stream.class, class) != class;
        (has_changed && !class.is_copied() && self.peer_through.is_none())
            .then(|| self.take(session))
    }

    pub(super) fn classes(&self) -> &DurabilityClasses {
        &self.classes
    }

    /// Returns how much of what is on disk `Welcome` may report to a host of this class.
    pub(super) fn reportable_seq(&self, class: Durability, stored_seq: u64) -> u64 {
        // `Welcome` counts as an acknowledgement, and Redis may lack what the last process left in the log.
        if self.must_wait(class, self.synced_through) { 0 } else { stored_seq }
    }

    /// Returns whether frames of this class that lie before `position` still wait for a second copy.
    pub(super) fn must_wait(&self, class: Durability, position: JournalPosition) -> bool {
        match self.peer_through {
            Some(through) => through < position,
            None => class.is_copied() && self.copied_through < position,
        }
    }

    /// Returns whether any host's acknowledgements may have to wait.
    pub(super) fn is_in_use(&self) -> bool {
        self.peer_through.is_some() || self.classes.any_is_copied()
    }

    /// Notes how much another broker has, or `None` unless the durability is `wal+peer`. Returns what may be acknowledged.
    pub(super) fn follow_peer(&mut self, through: Option<JournalPosition>) -> Vec<BootProgress> {
        if std::mem::replace(&mut self.peer_through, through) == through {
            return Vec::new();
        }
        self.release_through(through.unwrap_or(JournalPosition { file: u64::MAX, offset: 0 }))
    }

    /// Holds an acknowledgement until the second copy has the log up to `position`.
    pub(super) fn hold(&mut self, position: JournalPosition, progress: BootProgress) {
        let key = (progress.session, progress.boot);
        let ack = HeldAck { position, progress };

        // The first is never replaced, or a host that sends all the time would wait for ever.
        if let Some(waiting) = self.waiting.get_mut(&key) {
            waiting.next = Some(ack);
        } else {
            self.waiting.insert(key, BootAcks { first: ack, next: None });
            self.by_position.insert((position, key));
        }
    }

    /// Notes that Redis has the log up to `through`. Returns what may be acknowledged now.
    pub(super) fn release(&mut self, through: JournalPosition) -> Vec<BootProgress> {
        self.copied_through = self.copied_through.max(through);
        self.release_through(through)
    }

    fn release_through(&mut self, through: JournalPosition) -> Vec<BootProgress> {
        let mut released = Vec::new();
        while let Some(&(position, key)) = self.by_position.first()
            && position <= through
        {
            self.by_position.pop_first();
            let Some(BootAcks { first, next }) = self.waiting.remove(&key) else { continue };
            match next {
                // Acknowledgements are cumulative: the later one covers the first.
                Some(next) if next.position <= through => released.push(next.progress),
                Some(next) => {
                    released.push(first.progress);
                    self.hold(next.position, next.progress);
                }
                None => released.push(first.progress),
            }
        }
        released
    }

    /// Removes what is held for a session, however far Redis is. Returns the newest of each boot.
    pub(super) fn take(&mut self, session: SessionId) -> Vec<BootProgress> {
        // A replay may have sent several boots.
        let all_boots = (session, BootId(u128::MIN))..=(session, BootId(u128::MAX));
        let keys: Vec<_> = self.waiting.range(all_boots).map(|(key, _)| *key).collect();

        let mut taken = Vec::with_capacity(keys.len());
        for key in keys {
            let Some(BootAcks { first, next }) = self.waiting.remove(&key) else { continue };
            self.by_position.remove(&(first.position, key));
            taken.push(next.unwrap_or(first).progress);
        }
        taken
    }

    /// Returns whether an agent's stream must not be read for now.
    pub(super) fn blocks(&self, connections: &ConnectionTable, address: StreamAddress) -> bool {
        let needs_redis =
            || connections.stream(address).is_ok_and(|stream| stream.class.is_copied());
        self.awaits_classes
            || WAITING_MAX <= self.waiting.len() && (self.peer_through.is_some() || needs_redis())
    }

    pub(crate) fn sessions(&self) -> impl Iterator<Item = SessionId> {
        self.waiting.keys().map(|(session, _)| *session)
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }
}

/// Boots of sessions that may wait at once.
const WAITING_MAX: usize = 65_536;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::ids::HostId;

    fn at(offset: u64) -> JournalPosition {
        JournalPosition { file: 1, offset }
    }

    fn reached(session: u64, through: u64) -> BootProgress {
        let session = SessionId(session);
        BootProgress { host: HostId(7), boot: BootId(1), session, through, acknowledged: through }
    }

    /// A host that sends all the time would wait for ever, if only its newest row were waited for.
    #[test]
    fn what_waits_is_acknowledged_as_far_as_redis_is() {
        let mut acks = PendingAcks::default();
        for step in 1..=5 {
            acks.hold(at(10 * step), reached(1, step));
        }
        acks.hold(at(20), reached(2, 1));
        let free = |acks: &mut PendingAcks, offset| {
            let free = acks.release(at(offset));
            free.iter().map(|of| (of.session.0, of.through)).collect::<Vec<_>>()
        };
        assert_eq!(free(&mut acks, 9), []);
        assert_eq!(free(&mut acks, 25), [(1, 1), (2, 1)]);
        assert_eq!((acks.len(), free(&mut acks, 49)), (1, vec![]));
        assert_eq!(free(&mut acks, 50), [(1, 5)]);
        acks.hold(at(60), reached(3, 1));
        acks.hold(at(70), reached(3, 2));
        let left: Vec<_> = acks.take(SessionId(3)).iter().map(|of| of.through).collect();
        assert_eq!((left, acks.len(), acks.by_position.len()), (vec![2], 0, 0));
        let (wal, redis) = (Durability::Wal, Durability::WalRedis);
        assert!(acks.must_wait(redis, at(51)) && !acks.must_wait(redis, at(50)));
        assert!(!acks.must_wait(wal, at(51)));
    }
}
