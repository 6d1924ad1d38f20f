//! Appends jobs to the log store, commits them as a group, and only then replies. It reads no clock.

use super::admit;
use super::client_sources::ClientSourceQuota;
use super::counts::LogIngestEvent;
use super::demotion::{AccountScopes, DemotedLabels, LabelDemotion, LabelDependents};
use super::own_secrets::mask_stream;
use super::queue::{LogIngest, LogJob, LogPayload, LogReply};
use crate::pipelines::LogPipelines;
use crate::redis::LogRedisService;
use crate::redis::gated_writer::GatedLogWriter;
use crate::reply_gate::LogReplyGate;
use crate::settings::LogSettings;
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;
use strobe_broker_base::storage::copy_gate::CopyGate;
use strobe_broker_base::system::broker_health::BrokerHealth;
use strobe_formats::log_push::PushedStream;
use strobe_log_pipeline::deploy::PROCESSED_BATCH_MARK;
use strobe_log_store::{LogStoreError, LogWriter};
use strobe_wire::logs::{BATCH_BYTES_MAX, EntryBuffer, LogBatch, LogFormatError, LogLabel, LogRun};

/// The only writer of the log store.
pub struct LogWriteLoop {
    writer: GatedLogWriter,
    ingest: LogIngest,
    /// For the batches of agents that do not run the fleet's pipelines themselves.
    pub(crate) pipelines: Option<Arc<LogPipelines>>,
    pub(crate) labeler: Option<RunLabeler>,
    /// Is told when a commit fails, so that a cluster can move the shards.
    pub(crate) health: BrokerHealth,
    pub(crate) scopes: AccountScopes,
    demotion: LabelDemotion,
    has_passed_stream_limit: bool,
    client_sources: ClientSourceQuota,
    decompressor: zstd::zstd_safe::DCtx<'static>,
    decompressed: Vec<u8>,
    /// The size of what was appended since the last commit.
    group_bytes: usize,
    /// The last failure that was logged, so that one that lasts is logged once.
    logged: Option<String>,
    /// From when to when replies have kept waiting in vain for the copy on another broker.
    late_copies_ns: Option<RangeInclusive<i64>>,
    /// Whether the job that was appended last must wait for the labeler.
    awaits_labels: bool,
}

/// Adds labels from a feature above this one to an agent's run.
#[expect(clippy::type_complexity, reason = "this is its name")]
pub struct RunLabeler(pub Box<dyn FnMut(&mut LogRun) -> Result<(), LabelsAwaited> + Send + Sync>);

/// A [`RunLabeler`] is not ready, just after a start. That is no failure to store, so it raises no finding.
pub struct LabelsAwaited;

impl LogWriteLoop {
    /// Creates the loop that writes what `ingest` has queued.
    pub fn new(writer: LogWriter, ingest: LogIngest, settings: &LogSettings) -> Self {
        Self {
            writer: GatedLogWriter::new(writer),
            ingest,
            demotion: LabelDemotion::new(settings.label_values_max),
            has_passed_stream_limit: false,
            client_sources: ClientSourceQuota::default(),

            pipelines: None,
            scopes: AccountScopes::default(),
            labeler: None,
            health: BrokerHealth::default(),
            decompressor: zstd::zstd_safe::DCtx::create(),
            decompressed: Vec::new(),
            group_bytes: 0,
            logged: None,
            late_copies_ns: None,
            awaits_labels: false,
        }
    }

    /// Changes the limit on a label's values.
    pub fn set_settings(&mut self, settings: &LogSettings) {
        self.demotion.values_max = settings.label_values_max;
    }

    /// Has the replies to lines of the class `wal+redis` wait until Redis has them.
    pub fn wait_for_redis(&mut self, redis: Arc<LogRedisService>) {
        self.writer.attach(redis);
    }

    /// Has all replies wait in `replies` while the durability is `wal+peer`.
    pub fn wait_for_peer(&mut self, gate: Arc<CopyGate>, replies: Arc<LogReplyGate>) {
        self.writer.peer = Some((gate, replies));
    }

    /// Returns whether sealing lags, in which case jobs should stay in the queue for now.
    pub fn is_backlogged(&self) -> bool {
        self.writer.is_backlogged()
    }

    /// Commits the jobs that wait, up to the size of a group, and replies to them. Returns that size.
    pub fn write_group(&mut self, now_ns: i64) -> usize {
        self.group_bytes = 0;
        self.writer.begin_group();
        let mut wants_seal = false;
        let mut outcomes = Vec::new();
        let mut adoptions = Vec::new();
        while self.group_bytes < GROUP_BYTES_MAX
            && outcomes.len() < GROUP_JOBS_MAX
            && let Some(LogJob { payload, reply }) = self.ingest.take()
        {
            if let LogPayload::Segment { segment, done } = payload {
                adoptions.push((segment, done, reply));
                continue;
            }
            let is_seal = matches!(payload, LogPayload::Seal);
            wants_seal |= is_seal;
            outcomes.push((
                self.append(payload, now_ns),
                std::mem::take(&mut self.awaits_labels),
                Some(self.writer.finish_job()).filter(|_| !is_seal),
                reply,
            ));
        }

        let mut committed = self.writer.commit();
        if committed.is_err() {
            self.health.disk().note_refused_logs();
        }
        if wants_seal {
            committed = committed.and_then(|()| self.writer.seal_now());
        }
        let committed = committed.map_err(|why| LogReply::Retry(why.to_string()));

        for (appended, awaits_labels, durability, reply) in outcomes {
            let outcome =
                appended.and_then(|()| committed.clone()).err().unwrap_or(LogReply::Stored);
            if !awaits_labels {
                self.report(&outcome);
            }
            match (&outcome, durability) {
                (LogReply::Stored, Some(class)) => self.writer.acknowledge(reply, class, now_ns),
                _ => reply(outcome),
            }
        }

        for (segment, done, reply) in adoptions {
            reply(self.writer.adopt(segment, done).map_or_else(failure, |()| LogReply::Stored));
        }
        self.group_bytes
    }

    /// Answers the jobs that have waited too long for a copy, advances the store's time, and lets it seal.
    pub fn on_tick(&mut self, now_ns: i64) {
        for overdue in self.writer.take_overdue(now_ns) {
            // A broker that joins, or changes its partner, lacks a copy for a moment. Its lines are stored all the same.
            let is_routine = overdue.is_for_peer && self.note_late_copy(now_ns) < COPY_GRACE_NS;
            for held in overdue.replies {
                let why = overdue.why.clone();
                let outcome = if overdue.is_for_peer {
                    LogReply::Uncopied(why)
                } else {
                    LogReply::Retry(why)
                };
                if !is_routine {
                    self.report(&outcome);
                }
                (held.reply)(outcome);
            }
        }

        if let Err(why) = self.writer.on_tick(now_ns) {
            self.log_once(&why.to_string());
        }
    }

    /// Returns for how long copies have been late.
    fn note_late_copy(&mut self, now_ns: i64) -> i64 {
        let ongoing = self.late_copies_ns.take().filter(|span| now_ns < span.end() + COPY_GRACE_NS);
        let since_ns = ongoing.map_or(now_ns, |span| *span.start());
        self.late_copies_ns = Some(since_ns..=now_ns);
        now_ns - since_ns
    }

    fn append(&mut self, payload: LogPayload, now_ns: i64) -> Result<(), LogReply> {
        match payload {
            LogPayload::AgentBatch { compressed, host, labels, clock_ahead_ns } => {
                let mut batch = self.decode(&compressed)?;
                for run in &mut batch.runs {
                    mask_stream(&mut run.labels, &mut run.entries);
                }
                if let Some(pipelines) = &self.pipelines
                    && !compressed.starts_with(&PROCESSED_BATCH_MARK)
                {
                    batch.runs = pipelines.process_for_host(batch.runs, host, &labels, now_ns)?;
                }
                if let Some(RunLabeler(label)) = &mut self.labeler
                    && batch.runs.iter_mut().try_for_each(label).is_err()
                {
                    self.awaits_labels = true;
                    return Err(LogReply::Retry("the broker is listing the pods".to_owned()));
                }
                batch.runs.iter_mut().for_each(|run| admit::attribute_to_host(run, host, &labels));
                // A run that is over a limit does not keep the others from being stored.
                let outcomes = batch
                    .runs
                    .into_iter()
                    .map(|run| self.append_from_agent(run, &labels, clock_ahead_ns, now_ns));
                outcomes.reduce(Result::and).unwrap_or(Ok(()))
            }
            LogPayload::Handover(compressed) => {
                let batch = self.decode(&compressed)?;
                self.ingest.copied().insert(&batch.runs, now_ns);
                batch
                    .runs
                    .iter()
                    .try_for_each(|run| self.writer.append_inherited(run, now_ns).map(drop))
                    .map_err(failure)
            }
            LogPayload::Pushed { streams, known_keys } => {
                if let Some(sender) = known_keys {
                    let keys = streams.iter().flat_map(|stream| &stream.keys).copied();
                    // A request that has timed out no longer listens.
                    let _ =
                        sender.try_send(keys.filter(|&key| self.writer.has_pushed(key)).collect());
                }
                self.writer.begin_push();
                let appended =
                    streams.into_iter().try_for_each(|stream| self.append_pushed(stream, now_ns));
                appended.inspect_err(|_| self.writer.abandon_push())
            }
            LogPayload::Client(runs) => {
                runs.into_iter().try_for_each(|run| self.append_from_client(run, now_ns))
            }
            LogPayload::ListPushKeys(sender) => {
                // A caller that has timed out no longer listens.
                let _ = sender.try_send(self.writer.push_keys());
                Ok(())
            }
            LogPayload::InheritedPushKeys(keys) => {
                self.writer.inherit_push_keys(&keys).map_err(failure)
            }
            // These follow the commit.
            LogPayload::Seal | LogPayload::Segment { .. } => Ok(()),
        }
    }

    fn decode(&mut self, compressed: &[u8]) -> Result<LogBatch, LogReply> {
        // zstd fails rather than write past the capacity, so a compression bomb costs no more than a batch.
        self.decompressed.clear();
        self.decompressed.reserve_exact(BATCH_BYTES_MAX);
        self.decompressor.decompress(&mut self.decompressed, compressed).map_err(|code| {
            let why = zstd::zstd_safe::get_error_name(code);
            LogReply::Refused(format!("cannot decompress the log batch: {why}"))
        })?;
        self.group_bytes += self.decompressed.len();

        LogBatch::decode(&self.decompressed).map_err(|why| match why {
            // The agent keeps its lines until this broker has been upgraded.
            LogFormatError::Version(_) => LogReply::Retry(why.to_string()),
            LogFormatError::Malformed => LogReply::Refused(why.to_string()),
        })
    }

    fn append_from_agent(
        &mut self,
        run: LogRun,
        host_labels: &[LogLabel],
        clock_ahead_ns: i64,
        now_ns: i64,
    ) -> Result<(), LogReply> {
        let mut accepted_ns = self.accepted_ns(&run.labels, now_ns);
        // The retention in force may turn out to be longer.
        if self.writer.expiry_limit().is_suspended() {
            accepted_ns = admit::YEAR_2000_NS..=*accepted_ns.end();
        }

        // The new lines of a host whose clock is far behind are no backlog.
        let sent = run.entries.len();
        let parts = admit::without_old_backlog(
            run,
            accepted_ns.start().saturating_add(clock_ahead_ns.min(0)),
        );
        let too_old = sent - parts.iter().map(|part| part.entries.len()).sum::<usize>();
        let mut restamped = 0;
        for mut part in parts {
            restamped += admit::restamp(&mut part.entries, &accepted_ns, now_ns);
            self.append_of_host(part, host_labels, now_ns).map_err(failure)?;
        }

        let is_first =
            |event, count: usize| count > 0 && self.ingest.counts().add(event, count as u64) == 0;
        if is_first(LogIngestEvent::TooOld, too_old) {
            log::warn!(
                "skipping log lines that are older than the retention; strobe_broker_log_entries_too_old_total counts \
                 them. To keep such lines, raise broker.logs.retention (or retention_rules) before they are read"
            );
        }
        if is_first(LogIngestEvent::Restamped, restamped) {
            log::warn!(
                "some log lines come from a wrong clock; they are stored with their arrival time and marked strobe_restamped"
            );
        }
        Ok(())
    }

    /// A host's batches are acknowledged in order, so refusing one new stream would hold up all its others.
    fn append_of_host(
        &mut self,
        run: LogRun,
        host_labels: &[LogLabel],
        now_ns: i64,
    ) -> Result<(), LogStoreError> {
        match self.writer.append(&run) {
            Err(LogStoreError::TooManyStreams(_)) => {}
            appended => return appended.map(drop),
        }

        let mut stream =
            PushedStream { labels: run.labels, entries: run.entries, keys: Vec::new() };
        if self.demote(&mut stream, DemotedLabels::Crowded, host_labels, now_ns) {
            self.ingest.counts().add(LogIngestEvent::Demoted, stream.entries.len() as u64);
        }
        if !std::mem::replace(&mut self.has_passed_stream_limit, true) {
            log::warn!(
                "broker.logs.streams_max is reached; broker.logs.label_values_max now applies to agents too"
            );
        }
        self.writer
            .append_beyond_limit(&LogRun { labels: stream.labels, entries: stream.entries, ..run })
            .map(drop)
    }

    /// Returns whether any label was demoted.
    fn demote(
        &mut self,
        stream: &mut PushedStream,
        which: DemotedLabels,
        host_labels: &[LogLabel],
        now_ns: i64,
    ) -> bool {
        let dependents =
            LabelDependents { writer: &self.writer, scopes: &self.scopes, host_labels };
        self.demotion.apply(stream, which, &dependents, now_ns)
    }

    fn accepted_ns(&self, labels: &[LogLabel], now_ns: i64) -> RangeInclusive<i64> {
        admit::accepted_ns(now_ns, self.writer.retention_ns(labels), self.writer.expiry_limit())
    }

    /// The run keeps its positions like an agent's, and its labels are limited like those of a push.
    fn append_from_client(&mut self, mut run: LogRun, now_ns: i64) -> Result<(), LogReply> {
        self.client_sources.admit(run.source, now_ns)?;
        mask_stream(&mut run.labels, &mut run.entries);

        let restamped =
            admit::restamp(&mut run.entries, &self.accepted_ns(&run.labels, now_ns), now_ns);
        self.ingest.counts().add(LogIngestEvent::Restamped, restamped as u64);

        let mut stream =
            PushedStream { labels: run.labels, entries: run.entries, keys: Vec::new() };
        if self.demote(&mut stream, DemotedLabels::Crowded, &[], now_ns) {
            self.ingest.counts().add(LogIngestEvent::Demoted, stream.entries.len() as u64);
        }

        // Demoted labels are copied into each entry, so the run may no longer fit a WAL record.
        let mut part = LogRun { labels: stream.labels, entries: EntryBuffer::default(), ..run };
        let mut entries = stream.entries.iter().peekable();
        while entries.peek().is_some() {
            part.start = part.end();
            part.entries = EntryBuffer::default();
            while let Some(entry) = entries.next_if(|_| part.entries.as_bytes().len() < RUN_BYTES) {
                part.entries.push(&entry);
            }
            self.group_bytes += part.entries.as_bytes().len();
            self.writer.append(&part).map_err(failure)?;
        }
        Ok(())
    }

    fn append_pushed(&mut self, mut stream: PushedStream, now_ns: i64) -> Result<(), LogReply> {
        if stream.entries.is_empty() {
            return Ok(());
        }

        let mut was_demoted = self.demote(&mut stream, DemotedLabels::Crowded, &[], now_ns);

        // Labels with few values each can still combine into too many streams.
        self.group_bytes += stream.entries.as_bytes().len();
        let mut appended = self.writer.append_pushed(&stream.labels, &stream.entries, &stream.keys);
        if matches!(appended, Err(LogStoreError::TooManyStreams(_)))
            && self.demote(&mut stream, DemotedLabels::All, &[], now_ns)
        {
            was_demoted = true;
            appended = self.writer.append_pushed(&stream.labels, &stream.entries, &stream.keys);
        }

        if was_demoted {
            self.ingest.counts().add(LogIngestEvent::Demoted, stream.entries.len() as u64);
        }
        appended.map(drop).map_err(failure)
    }

    fn report(&mut self, outcome: &LogReply) {
        let (event, why) = match outcome {
            LogReply::Stored => return,
            LogReply::Retry(why) | LogReply::Uncopied(why) => (LogIngestEvent::Deferred, why),
            LogReply::Refused(why) => (LogIngestEvent::Malformed, why),
        };
        self.ingest.counts().add(event, 1);
        self.log_once(why);
    }

    fn log_once(&mut self, why: &str) {
        if self.logged.as_deref() != Some(why) {
            log::warn!("cannot store logs: {why}");
            self.logged = Some(why.to_owned());
        }
    }
}

impl fmt::Debug for LogWriteLoop {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("LogWriteLoop").finish_non_exhaustive()
    }
}

/// Only what can never be stored is refused, because a refusal makes the sender drop its entries.
#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn failure(error: LogStoreError) -> LogReply {
    match error {
        LogStoreError::InvalidRun(_) => LogReply::Refused(error.to_string()),
        _ => LogReply::Retry(error.to_string()),
    }
}

const COPY_GRACE_NS: i64 = 60_000_000_000;
const GROUP_BYTES_MAX: usize = 2 << 20;
const GROUP_JOBS_MAX: usize = 4096;
/// A large run of a client is stored in runs of about this size, each of which fits a WAL record.
const RUN_BYTES: usize = 1 << 20;
