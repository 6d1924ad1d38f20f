//! The store's writer, which also notes the jobs whose replies must wait for Redis or another broker.
//!
//! For each group: [`GatedLogWriter::begin_group`]; for each job, appends and then
//! [`GatedLogWriter::finish_job`]; the commit; [`GatedLogWriter::acknowledge`] for each reply.

use super::classes::StreamClasses;
use super::service::LogRedisService;
use crate::ingest::queue::LogReply;
use crate::reply_gate::{LogReplyGate, OverdueLogReplies};
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use strobe_broker_base::storage::copy_gate::CopyGate;
use strobe_log_store::{AppendedRun, LogStoreError, LogWriter, PortableSegment};
use strobe_store::Durability;
use strobe_store::ExpiryLimit;
use strobe_wire::logs::{EntryBuffer, LogLabel, LogRun};

#[derive(Debug)]
pub(crate) struct GatedLogWriter {
    writer: LogWriter,
    /// `None` in the simulation.
    redis: Option<Arc<LogRedisService>>,
    classes: StreamClasses,
    /// Whether all replies wait for another broker, and where. `None` in the simulation.
    pub(crate) peer: Option<(Arc<CopyGate>, Arc<LogReplyGate>)>,
    /// Whether the current job has lines of the class `wal+redis`.
    needs_copy: bool,
}

impl GatedLogWriter {
    pub(crate) fn new(writer: LogWriter) -> Self {
        Self {
            writer,
            redis: None,
            peer: None,
            classes: StreamClasses::default(),
            needs_copy: false,
        }
    }

    pub(crate) fn attach(&mut self, redis: Arc<LogRedisService>) {
        self.redis = Some(redis);
    }

    pub(crate) fn begin_group(&mut self) {
        self.classes = self.redis.as_ref().map(|redis| redis.classes()).unwrap_or_default();
    }

    /// Appends a run. One that the store has already waits too, since Redis may still lack it.
    pub(crate) fn append(&mut self, run: &LogRun) -> Result<AppendedRun, LogStoreError> {
        if self.classes.is_copied(&run.labels) {
            self.needs_copy = true;
            self.redis.iter().for_each(|redis| redis.check_repetition(run));
        }
        self.writer.append(run)
    }

    /// Appends a run that [`Self::append`] has just refused for the limit on streams, and that may have lost labels since.
    pub(crate) fn append_beyond_limit(
        &mut self,
        run: &LogRun,
    ) -> Result<AppendedRun, LogStoreError> {
        self.needs_copy |= self.classes.is_copied(&run.labels);
        self.writer.append_history(run)
    }

    pub(crate) fn append_pushed(
        &mut self,
        labels: &[LogLabel],
        entries: &EntryBuffer,
        keys: &[u64],
    ) -> Result<AppendedRun, LogStoreError> {
        self.needs_copy |= self.classes.is_copied(labels);
        self.writer.append_pushed(labels, entries, keys)
    }

    pub(crate) fn is_copied(&self, labels: &[LogLabel]) -> bool {
        self.classes.is_copied(labels)
    }

    /// Returns whether two streams have the same retention and durability.
    pub(crate) fn treats_alike(&self, labels: &[LogLabel], other: &[LogLabel]) -> bool {
        self.is_copied(labels) == self.is_copied(other) && self.writer.treats_alike(labels, other)
    }

    pub(crate) fn has_pushed(&self, key: u64) -> bool {
        self.writer.has_pushed(key)
    }

    pub(crate) fn push_keys(&self) -> Vec<u64> {
        self.writer.push_keys()
    }

    pub(crate) fn inherit_push_keys(&mut self, keys: &[u64]) -> Result<(), LogStoreError> {
        self.writer.inherit_push_keys(keys)
    }

    pub(crate) fn begin_push(&mut self) {
        self.writer.begin_push();
    }

    pub(crate) fn abandon_push(&mut self) {
        self.writer.abandon_push();
    }

    pub(crate) fn retention_ns(&self, labels: &[LogLabel]) -> i64 {
        self.writer.retention_ns(labels)
    }

    /// Appends a run that another broker stored first, and has already given to Redis.
    pub(crate) fn append_inherited(
        &mut self,
        run: &LogRun,
        now_ns: i64,
    ) -> Result<AppendedRun, LogStoreError> {
        let appended = self.writer.append_history(run)?;
        if let Some(redis) = self.redis.as_ref().filter(|_| appended.entries > 0) {
            redis.add_inherited(run, now_ns);
        }
        Ok(appended)
    }

    /// Returns the strongest class of what was appended since the last call.
    pub(crate) fn finish_job(&mut self) -> Durability {
        if std::mem::take(&mut self.needs_copy) { Durability::WalRedis } else { Durability::Wal }
    }

    pub(crate) fn commit(&mut self) -> Result<(), LogStoreError> {
        self.writer.commit()
    }

    /// Has a committed job acknowledged once its lines are wherever else they have to be.
    pub(crate) fn acknowledge(
        &self,
        reply: Box<dyn FnOnce(LogReply) + Send>,
        class: Durability,
        now_ns: i64,
    ) {
        match (&self.redis, &self.peer) {
            (Some(redis), _) if class.is_copied() => redis.gate.hold(reply, now_ns),
            (_, Some((gate, replies))) if gate.is_required() => replies.hold(reply, now_ns),
            _ => reply(LogReply::Stored),
        }
    }

    pub(crate) fn take_overdue(&self, now_ns: i64) -> Vec<OverdueLogReplies> {
        self.gates()
            .map(|gate| gate.take_overdue(now_ns))
            .filter(|it| !it.replies.is_empty())
            .collect()
    }

    fn gates(&self) -> impl Iterator<Item = &LogReplyGate> {
        self.redis.iter().map(|redis| &redis.gate).chain(self.peer.iter().map(|peer| &*peer.1))
    }

    pub(crate) fn on_tick(&mut self, now_ns: i64) -> Result<(), LogStoreError> {
        self.redis.iter().for_each(|redis| redis.forget_inherited(now_ns));
        self.writer.on_tick(now_ns)
    }

    pub(crate) fn adopt(
        &mut self,
        segment: PortableSegment,
        done: SyncSender<()>,
    ) -> Result<(), LogStoreError> {
        self.writer.adopt(segment, done)
    }

    pub(crate) fn seal_now(&mut self) -> Result<(), LogStoreError> {
        self.writer.seal_now()
    }

    pub(crate) fn expiry_limit(&self) -> &ExpiryLimit {
        self.writer.expiry_limit()
    }

    pub(crate) fn is_backlogged(&self) -> bool {
        self.writer.is_backlogged()
    }
}

impl Drop for GatedLogWriter {
    fn drop(&mut self) {
        for held in self.gates().flat_map(LogReplyGate::take_all) {
            (held.reply)(LogReply::Retry("the broker is stopping; retry later".to_owned()));
        }
    }
}
