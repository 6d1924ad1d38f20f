//! The writer's schedule: when it commits, and what follows a commit.

use super::admin_tasks::AdminTasks;
use super::checkpoints::CheckpointSaver;
use super::deferred::DeferredWrites;
use super::group_commit::GroupCommit;
use super::messages::{HandoverCommand, WriteCommand, WriteEvent, WriterInput};
use crate::redis_ack_gate::RedisAckGate;
use std::ops::Range;
use std::time::{Duration, Instant};
use strobe_broker_base::settings::durability::Durability;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_store::redis::ConfirmedPosition;
use strobe_store::{StoreError, StoreWriter};

/// The writer's state machine, owned by one thread.
///
/// Pass it commands with [`Self::take`], call [`Self::on_timeout`], and wait for more commands until
/// [`Self::timeout`]. Repeat until it [is done](Self::is_done).
#[derive(Debug)]
pub struct WriteLoop {
    store: StoreWriter,
    registry: HostRegistry,
    deferred: DeferredWrites,
    group: GroupCommit,
    checkpoints: CheckpointSaver,
    admin_tasks: AdminTasks,
    redis_gate: RedisAckGate,
    /// How long appends are gathered after a commit, so that they share the next fdatasync.
    commit_every: Duration,
    committed_at: Instant,
    maintenance_at: Instant,
    redis_poll_at: Instant,
    /// This broker is handing its data over. No query would find samples that it still accepted.
    is_leaving: bool,
    is_stopping: bool,
}

impl WriteLoop {
    /// Creates a writer that saves the records of at most `hosts_at_once` hosts between two commits.
    #[must_use]
    pub fn new(
        writer: StoreWriter,
        registry: HostRegistry,
        commit_every: Duration,
        hosts_at_once: usize,
        now: Instant,
    ) -> Self {
        let mut deferred = DeferredWrites::default();
        deferred.wait = deferral_for(commit_every);
        let commit_every = commit_every.min(SENDERS_WAIT_MAX);

        Self {
            deferred,
            redis_gate: RedisAckGate::new(ConfirmedPosition::default(), writer.synced()),
            store: writer,
            registry,
            group: GroupCommit::default(),
            checkpoints: CheckpointSaver::new(hosts_at_once, commit_every, now),
            admin_tasks: AdminTasks::default(),
            commit_every,
            committed_at: now,
            maintenance_at: now + MAINTENANCE_EVERY,
            redis_poll_at: now,
            is_leaving: false,
            is_stopping: false,
        }
    }

    /// Connects the writer to the thread that copies the log to Redis and reports its progress in `confirmed`.
    #[must_use]
    pub fn behind(mut self, confirmed: ConfirmedPosition, now: Instant) -> Self {
        self.redis_gate = RedisAckGate::new(confirmed, self.store.synced());
        self.redis_poll_at = now;
        self
    }

    /// Appends a command's data to the log, or queues its task. [`Self::on_timeout`] completes it.
    pub fn take(&mut self, command: WriteCommand) {
        if let Some(command) = self.deferred.defer(command) {
            self.take_deferred();
            self.append(command);
        }
    }

    fn take_deferred(&mut self) {
        self.deferred.take().into_iter().for_each(|command| self.append(command));
    }

    fn append(&mut self, command: WriteCommand) {
        match command {
            WriteCommand::Batch(batch) => self.group.append_batch(&mut self.store, batch),
            WriteCommand::Samples(_, _, reply) if self.is_leaving => {
                drop(reply.try_send(Err(StoreError::Visitor(LEAVING.to_owned()))));
            }
            WriteCommand::Samples(series, class, reply) => {
                let appended = self.store.samples_of(&series, class);
                self.group.reply_when_durable(appended, class, reply);
            }
            WriteCommand::HostSamples(samples, reply) => {
                let appended = self.store.host_samples(&samples);
                self.group.reply_when_durable(appended, Durability::Wal, reply);
            }
            WriteCommand::Windows(checkpoint) => {
                // No later frame can get into the WAL files that are closed by now, so it covers those whole.
                self.checkpoints.push(checkpoint, self.store.wal_closed());
            }
            WriteCommand::Link(to, reply) => self.admin_tasks.push_backup(to, reply),
            WriteCommand::Handover(handover, reply) => {
                self.is_leaving |= handover == HandoverCommand::Complete;
                self.admin_tasks.push_handover(handover, reply);
            }
            WriteCommand::Stop => self.is_stopping = true,
        }
    }

    pub(crate) fn take_input(&mut self, input: WriterInput) {
        match input {
            WriterInput::Command(command) => self.take(command),
            WriterInput::Samples(batch, class, reply) => {
                self.take_deferred();
                let appended = match self.is_leaving {
                    true => Err(StoreError::Visitor(LEAVING.to_owned())),
                    false => self.store.append_batch(batch, class),
                };
                self.group.reply_when_durable(appended, class, reply);
            }
            WriterInput::Ends(ended, reply) => {
                self.take_deferred();
                let appended = match self.is_leaving {
                    true => Err(StoreError::Visitor(LEAVING.to_owned())),
                    false => self.store.end_series(&ended),
                };
                self.group.reply_when_durable(appended, Durability::Wal, reply);
            }
        }
    }

    /// Returns when [`Self::on_timeout`] has to be called at the latest. This may be in the past.
    #[must_use]
    pub fn timeout(&self) -> Instant {
        // The interval counts from the last commit, so the first write after a quiet time does not wait.
        let commit_at = if self.is_stopping || !self.admin_tasks.is_empty() {
            Some(self.committed_at)
        } else if self.has_uncommitted() {
            Some(self.committed_at + self.commit_every)
        } else {
            self.group.is_failing().then(|| self.committed_at + PROBE_EVERY)
        };

        // Redis's progress does not arrive as a command, so it has to be polled.
        let redis_poll_at = self.redis_gate.is_waiting().then_some(self.redis_poll_at);
        let timeouts = [
            commit_at,
            self.deferred.timeout(self.committed_at),
            self.checkpoints.timeout(),
            redis_poll_at,
        ];
        timeouts.into_iter().flatten().fold(self.maintenance_at, Instant::min)
    }

    /// Returns until when further commands may stay in their queue, once one has been taken.
    pub(crate) fn gather_until(&self, now: Instant) -> Instant {
        self.timeout().min(now + self.commit_every)
    }

    /// Returns when the last commit began, and when the next one may.
    pub(crate) fn commit_period(&self) -> Range<Instant> {
        self.committed_at..self.committed_at + self.commit_every
    }

    pub(crate) fn has_admin_tasks(&self) -> bool {
        !self.admin_tasks.is_empty()
    }

    /// Returns whether the writer has been told to stop, and has written everything.
    pub(crate) fn is_done(&self) -> bool {
        self.is_stopping && !self.group.has_batches() && self.checkpoints.is_empty()
    }

    /// Does what is due: one fdatasync for everything appended, the reports, a slice of a checkpoint, and a
    /// small step of the store's maintenance.
    pub fn on_timeout(&mut self, now: Instant, now_ms: i64, report: &mut dyn FnMut(WriteEvent)) {
        if self.deferred.timeout(self.committed_at).is_some_and(|at| at <= now) {
            self.take_deferred();
        }
        self.group.append_recovered(&mut self.store, &self.redis_gate);

        if self.is_commit_due(now) {
            self.group.commit(&mut self.store, &mut self.redis_gate, now_ms, report);
            self.committed_at = now;

            // Checkpoints without a failed frame are saved even after a failed commit. They let the log be
            // deleted, and on a disk that is full of log there is no other way to make room.
            self.checkpoints.after_commit(&self.registry, self.group.failures(), report);
        }

        // Waiting tasks have forced the commit above, so they see everything that was taken before them.
        self.admin_tasks.run(&mut self.store, &self.registry, self.group.is_failing(), now_ms);

        self.redis_gate.release(report);
        self.redis_poll_at = now + self.commit_every.min(REDIS_POLL_EVERY);

        // At a stop there are no more commits to hold up, so all slices are saved at once.
        while self.checkpoints.timeout().is_some_and(|at| at <= now || self.is_stopping) {
            self.checkpoints.save_slice(&mut self.store, &self.registry, now, report);
        }

        if self.maintenance_at <= now {
            if let Err(error) = self.store.tick(now_ms) {
                log::error!("sealing is postponed: {error}");
            }
            let is_idle = self.store.is_maintenance_idle();
            self.maintenance_at =
                now + if is_idle { MAINTENANCE_EVERY } else { MAINTENANCE_BUSY_EVERY };
        }
    }

    fn is_commit_due(&self, now: Instant) -> bool {
        if self.group.has_recovered() || !self.admin_tasks.is_empty() {
            return true;
        }

        let has_waited = |interval| self.committed_at + interval <= now || self.is_stopping;
        if self.has_uncommitted() {
            // Maintenance may close the log's file, which commits what is appended. A batch that was not
            // reported by then could be refused although it is stored, and would be stored a second time.
            has_waited(self.commit_every) || self.maintenance_at <= now
        } else {
            // Agents are not read while the store refuses, so it takes an empty commit to see it recover.
            self.group.is_failing() && has_waited(PROBE_EVERY)
        }
    }

    fn has_uncommitted(&self) -> bool {
        // A failed append may have left a part behind, which only the commit discards.
        self.group.has_failed_append()
            || self.group.has_batches()
            || self.group.has_replies()
            || self.checkpoints.awaits_commit()
    }
}

/// Returns how long agents' frames are held back. Other senders cannot wait that long.
pub fn deferral_for(commit_every: Duration) -> Duration {
    if commit_every > SENDERS_WAIT_MAX { commit_every } else { Duration::ZERO }
}

const SENDERS_WAIT_MAX: Duration = Duration::from_millis(50);
/// How often a store that refuses writes is tried again.
const PROBE_EVERY: Duration = Duration::from_secs(1);
const MAINTENANCE_EVERY: Duration = Duration::from_millis(250);
/// While maintenance has a backlog, a step begins this often.
const MAINTENANCE_BUSY_EVERY: Duration = Duration::from_millis(50);
/// How often Redis's progress is checked while anything waits for it. Its reply takes about as long.
const REDIS_POLL_EVERY: Duration = Duration::from_millis(5);
const LEAVING: &str = "this broker is leaving its cluster: send to another broker";
