//! Appends jobs to the log store, commits them as a group, and only then replies. It reads no clock.

use super::admit;
use super::client_sources::ClientSourceQuota;
use super::counts::LogIngestEvent;
use super::demotion::{LabelDemotion, demote};
use super::queue::{LogIngest, LogJob, LogPayload, LogReply};
use crate::logs::pipelines::LogPipelines;
use crate::logs::redis::LogRedisService;
use crate::logs::redis::gated_writer::GatedLogWriter;
use crate::logs::settings::LogSettings;
use std::fmt;
use std::sync::Arc;
use strobe_formats::log_push::PushedStream;
use strobe_log_pipeline::deploy::PROCESSED_BATCH_MARK;
use strobe_log_store::{LogStoreError, LogWriter};
use strobe_wire::ids::HostId;
use strobe_wire::logs::{BATCH_BYTES_MAX, EntryBuffer, LogBatch, LogLabel, LogRun};

/// The only writer of the log store.
pub(crate) struct LogWriteLoop {
    writer: GatedLogWriter,
    ingest: LogIngest,
    settings: Arc<LogSettings>,
    /// For the batches of agents that do not run the fleet's pipelines themselves.
    pub(crate) pipelines: Option<Arc<LogPipelines>>,
    demotion: LabelDemotion,
    client_sources: ClientSourceQuota,
    decompressor: zstd::zstd_safe::DCtx<'static>,
    decompressed: Vec<u8>,
    /// The size of what was appended since the last commit.
    group_bytes: usize,
    /// The last failure that was logged, so that one that lasts is logged once.
    logged: Option<String>,
}

impl LogWriteLoop {
    pub(crate) fn new(writer: LogWriter, ingest: LogIngest, settings: LogSettings) -> Self {
        Self {
            writer: GatedLogWriter::new(writer),
            ingest,
            demotion: LabelDemotion::new(settings.label_values_max),
            client_sources: ClientSourceQuota::default(),
            settings: Arc::new(settings),
            pipelines: None,
            decompressor: zstd::zstd_safe::DCtx::create(),
            decompressed: Vec::new(),
            group_bytes: 0,
            logged: None,
        }
    }

    /// Changes the timestamps that are accepted, and the limit on a label's values.
    pub(crate) fn set_settings(&mut self, settings: Arc<LogSettings>) {
        self.demotion.values_max = settings.label_values_max;
        self.settings = settings;
    }

    /// Has the replies to lines of the class `wal+redis` wait until Redis has them.
    pub(crate) fn wait_for_redis(&mut self, redis: Arc<LogRedisService>) {
        self.writer.attach(redis);
    }

    /// Returns whether sealing lags, in which case jobs should stay in the queue for now.
    pub(crate) fn is_backlogged(&self) -> bool {
        self.writer.is_backlogged()
    }

    /// Commits the jobs that wait, up to the size of a group, and replies to them. Returns that size.
    pub(crate) fn write_group(&mut self, now_ns: i64) -> usize {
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
            wants_seal |= matches!(payload, LogPayload::Seal);
            outcomes.push((self.append(payload, now_ns), self.writer.finish_job(), reply));
        }

        let mut committed = self.writer.commit();
        if wants_seal {
            committed = committed.and_then(|()| self.writer.seal_now());
        }
        let committed = committed.map_err(|why| LogReply::Retry(why.to_string()));

        for (appended, durability, reply) in outcomes {
            let outcome =
                appended.and_then(|()| committed.clone()).err().unwrap_or(LogReply::Stored);
            self.report(&outcome);
            match outcome {
                LogReply::Stored if durability.is_copied() => self.writer.hold(reply, now_ns),
                _ => reply(outcome),
            }
        }

        for (segment, done, reply) in adoptions {
            reply(self.writer.adopt(segment, done).map_or_else(failure, |()| LogReply::Stored));
        }
        self.group_bytes
    }

    /// Answers the jobs that have waited too long for Redis, advances the store's time, and lets it seal.
    pub(crate) fn on_tick(&mut self, now_ns: i64) {
        let overdue = self.writer.take_overdue(now_ns);
        for held in overdue.replies {
            let outcome = LogReply::Retry(overdue.why.clone());
            self.report(&outcome);
            (held.reply)(outcome);
        }

        if let Err(why) = self.writer.on_tick(now_ns) {
            self.log_once(&why.to_string());
        }
    }

    fn append(&mut self, payload: LogPayload, now_ns: i64) -> Result<(), LogReply> {
        match payload {
            LogPayload::AgentBatch { compressed, host, labels } => {
                let mut batch = self.decode(&compressed)?;
                if let Some(pipelines) = &self.pipelines
                    && !compressed.starts_with(&PROCESSED_BATCH_MARK)
                {
                    batch.runs = pipelines.process_for_host(batch.runs, host, &labels, now_ns)?;
                }
                self.append_from_agent(batch, host, &labels, now_ns)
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
            LogPayload::Pushed(streams) => {
                streams.into_iter().try_for_each(|stream| self.append_pushed(stream, now_ns))
            }
            LogPayload::Client(runs) => {
                runs.into_iter().try_for_each(|run| self.append_from_client(run, now_ns))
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
            strobe_wire::logs::LogFormatError::Version(_) => LogReply::Retry(why.to_string()),
            _ => LogReply::Refused(why.to_string()),
        })
    }

    fn append_from_agent(
        &mut self,
        batch: LogBatch,
        host: HostId,
        host_labels: &[LogLabel],
        now_ns: i64,
    ) -> Result<(), LogReply> {
        let accepted_ns = self.settings.accepted_ns(now_ns, self.writer.expiry_limit());
        let mut outcome = Ok(());
        for mut run in batch.runs {
            admit::attribute_to_host(&mut run, host, host_labels);
            let restamped = admit::restamp(&mut run.entries, &accepted_ns, now_ns) as u64;
            if restamped > 0 && self.ingest.counts().add(LogIngestEvent::Restamped, restamped) == 0
            {
                log::warn!(
                    "some log lines are older than broker.logs.retention, or in the future; they are stored \
                     with their arrival time and marked strobe_restamped"
                );
            }

            // A run that is over a limit does not keep the others from being stored.
            let appended = self.writer.append(&run).map(drop).map_err(failure);
            outcome = outcome.and(appended);
        }
        outcome
    }

    /// The run keeps its positions like an agent's, and its labels are limited like those of a push.
    fn append_from_client(&mut self, mut run: LogRun, now_ns: i64) -> Result<(), LogReply> {
        self.client_sources.admit(run.source, now_ns)?;

        let restamped = admit::restamp(
            &mut run.entries,
            &self.settings.accepted_ns(now_ns, self.writer.expiry_limit()),
            now_ns,
        );
        self.ingest.counts().add(LogIngestEvent::Restamped, restamped as u64);

        let mut stream = PushedStream { labels: run.labels, entries: run.entries };
        if self.demotion.apply(&mut stream, now_ns) {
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
        stream.entries = admit::with_levels(&stream.labels, &stream.entries);
        let mut was_demoted = self.demotion.apply(&mut stream, now_ns);

        // Labels with few values each can still combine into too many streams.
        let mut appended = self.append_in_runs(&stream);
        if matches!(appended, Err(LogStoreError::TooManyStreams(_)))
            && demote(&mut stream, |_| true)
        {
            was_demoted = true;
            appended = self.append_in_runs(&stream);
        }

        if was_demoted {
            self.ingest.counts().add(LogIngestEvent::Demoted, stream.entries.len() as u64);
        }
        appended.map_err(failure)
    }

    fn append_in_runs(&mut self, stream: &PushedStream) -> Result<(), LogStoreError> {
        self.group_bytes += stream.entries.as_bytes().len();
        if stream.entries.as_bytes().len() <= RUN_BYTES {
            return self.writer.append_pushed(&stream.labels, &stream.entries).map(drop);
        }

        let mut entries = stream.entries.iter().peekable();
        while entries.peek().is_some() {
            let mut run = EntryBuffer::default();
            while let Some(entry) = entries.next_if(|_| run.as_bytes().len() < RUN_BYTES) {
                run.push(&entry);
            }
            self.writer.append_pushed(&stream.labels, &run)?;
        }
        Ok(())
    }

    fn report(&mut self, outcome: &LogReply) {
        let (event, why) = match outcome {
            LogReply::Stored => return,
            LogReply::Retry(why) => (LogIngestEvent::Deferred, why),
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

const GROUP_BYTES_MAX: usize = 2 << 20;
const GROUP_JOBS_MAX: usize = 4096;
/// A large push is stored in runs of about this size, each of which fits a WAL record.
const RUN_BYTES: usize = 1 << 20;
