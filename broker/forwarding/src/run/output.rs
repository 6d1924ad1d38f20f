//! One output's thread: reads the WAL, gathers a round of samples, delivers it, and saves its place.

use crate::cursor::{CursorFile, OutputCursor};
use crate::http_receiver::{HttpReceiver, RoundContext};
use crate::plugin_process::{PROCESSOR_LABEL, PluginProcess};
use crate::service::ForwardingService;
use crate::status::{DropReason, OutputStatus};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use strobe_aggregator::config::PluginConfig;
use strobe_aggregator::output_series::{OutputFormat, OutputRound, OutputSeries};
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::threads::{StopFlag, lock};
use strobe_config::labels::LabelSet;
use strobe_formats::native_histogram::PART_LABEL;
use strobe_journal::JournalPosition;
use strobe_scrape::config::{QueueConfig, ReceiverConfig};
use strobe_scrape::relabel::relabel;
use strobe_store::{FollowedChunk, FollowedSample, WalFollower};
use strobe_wire::schema::Labels;

pub(super) enum OutputTarget {
    Server(Arc<ReceiverConfig>, OutputFormat),
    Plugin(Arc<PluginConfig>),
}

enum OutputSink {
    Server(Box<HttpReceiver>),
    Plugin(PluginProcess),
}

pub(super) struct OutputLoop {
    pub(super) stopping: StopFlag,
    pub(super) external_labels: LabelSet,
    service: Arc<ForwardingService>,
    status: Arc<Mutex<OutputStatus>>,
    sink: OutputSink,
    queue: QueueConfig,
    follower: WalFollower,
    series: OutputSeries,
    cursor: CursorFile,
    /// The samples that have been read, counted as the cursor does.
    read_count: usize,
    round: OutputRound,
    round_began_at: Instant,
}

impl OutputTarget {
    /// Changes with its settings. Those of a plug-in are read only at the start.
    pub(super) fn digest(&self) -> u64 {
        match self {
            Self::Server(config, _) => config.digest,
            Self::Plugin(_) => 0,
        }
    }
}

impl OutputLoop {
    pub(super) fn new(
        service: Arc<ForwardingService>,
        target: OutputTarget,
        cursor: CursorFile,
        status: Arc<Mutex<OutputStatus>>,
    ) -> Self {
        let (queue, format, sink) = match target {
            OutputTarget::Server(config, format) => (
                config.queue,
                format,
                OutputSink::Server(Box::new(HttpReceiver::new(config, format))),
            ),
            OutputTarget::Plugin(config) => (
                QueueConfig { deadline_ms: 0, ..QueueConfig::DEFAULT },
                OutputFormat::LineProtocol,
                OutputSink::Plugin(PluginProcess::new(
                    config,
                    Arc::clone(&service),
                    Arc::clone(&status),
                )),
            ),
        };

        let mut shown = lock(&status);
        shown.position = JournalPosition { file: cursor.saved.file, offset: 0 };
        shown.complete_ms = cursor.saved.complete_ms;
        shown.deadline_ms = queue.deadline_ms;
        if cursor.was_damaged {
            shown.note_gap(1, "its saved position is damaged");
        }
        drop(shown);
        Self {
            stopping: StopFlag::default(),
            external_labels: service.external_labels(),
            follower: WalFollower::new(service.parts.store.clone(), cursor.saved.file),
            series: OutputSeries::new(format),
            service,
            status,
            sink,
            queue,
            cursor,
            read_count: 0,
            round: OutputRound::default(),
            round_began_at: monotonic(),
        }
    }

    pub(super) fn run(mut self) {
        // What is older than the output is read for its definitions alone.
        let start =
            JournalPosition { file: self.cursor.saved.file, offset: self.cursor.saved.offset };
        while self.read(start).is_some_and(|chunk| chunk.reached < Some(start)) {}

        let mut end = self.service.parts.store.wal_end();
        while let Some(chunk) = self.read(end) {
            self.gather(&chunk.samples);
            let count = self.round.timely.len() + self.round.late.len();
            let is_at_end = chunk.reached >= Some(end);
            let is_due = count >= self.queue.batch_samples_max
                || elapsed_ms(self.round_began_at) >= self.queue.deadline_ms.unsigned_abs();
            let is_resuming = self.read_count < self.cursor.saved.attempted;
            if chunk.ends_file
                || !is_resuming && (count == 0 || count >= ROUND_SAMPLES || is_at_end && is_due)
            {
                self.deliver();
                self.advance(&chunk);
            }

            if is_at_end {
                if let OutputSink::Plugin(plugin) = &mut self.sink {
                    plugin.supervise();
                }
                self.stopping.sleep(POLL_EVERY);
                end = self.service.parts.store.wal_end();
            }
        }
    }

    /// Returns `None` when the output is stopping.
    fn read(&mut self, end: JournalPosition) -> Option<FollowedChunk> {
        while !self.stopping.is_set() {
            match self.follower.read(end) {
                Ok(mut chunk) => {
                    for labels in std::mem::take(&mut chunk.new_series) {
                        self.series.push(self.sent_labels(labels));
                    }
                    if chunk.damaged_records > 0 {
                        lock(&self.status)
                            .note_gap(chunk.damaged_records, "a WAL record cannot be read");
                    }
                    return Some(chunk);
                }
                Err(why) => lock(&self.status).note_failure(why.to_string()),
            }
            self.stopping.sleep(READ_RETRY);
        }
        None
    }

    fn sent_labels(&self, own: Labels) -> Option<LabelSet> {
        let is_histogram = own.value(PART_LABEL).is_some();
        let with_external = |own: Labels| {
            LabelSet(self.external_labels.0.clone().into_iter().chain(own.0).collect())
        };
        match &self.sink {
            OutputSink::Server(server) if is_histogram && !server.config.sends_histograms => None,
            OutputSink::Server(server) => relabel(&server.config.relabeling, with_external(own)),
            OutputSink::Plugin(PluginProcess { config, .. }) => {
                if is_histogram
                    || config
                        .selectors
                        .as_ref()
                        .is_some_and(|it| !it.matches(|name| own.value(name)))
                {
                    None
                } else if config.is_processor {
                    own.value(PROCESSOR_LABEL).is_none().then(|| own.into())
                } else {
                    Some(with_external(own))
                }
            }
        }
    }

    /// Adds samples to the round. After a restart it skips those that were sent, and repeats the round that was under way.
    fn gather(&mut self, samples: &[FollowedSample]) {
        let OutputCursor { sent, attempted, .. } = self.cursor.saved;
        let [sent_end, attempted_end] = [sent, attempted.max(sent)]
            .map(|it| it.saturating_sub(self.read_count).min(samples.len()));
        self.series.select(&samples[..sent_end], &mut OutputRound::default());
        self.series.select(&samples[sent_end..attempted_end], &mut self.round);
        self.read_count += attempted_end;
        if self.read_count == attempted && attempted > sent {
            self.deliver();
        }
        self.series.select(&samples[attempted_end..], &mut self.round);
        self.read_count += samples.len() - attempted_end;
    }

    fn deliver(&mut self) {
        let round = std::mem::take(&mut self.round);
        lock(&self.status).dropped_samples[DropReason::NotFinite as usize] += round.not_finite;
        let is_repeat = self.cursor.saved.attempted > self.cursor.saved.sent;
        self.save(OutputCursor { attempted: self.read_count, ..self.cursor.saved });
        match &mut self.sink {
            _ if round.timely.is_empty() && round.late.is_empty() => {}
            OutputSink::Server(server) => {
                let user_agent = &lock(&self.service.writes.output_agent).clone();
                server.deliver(
                    &round,
                    RoundContext {
                        series: &self.series,
                        status: &self.status,
                        stopping: &self.stopping,
                        user_agent,
                        is_repeat,
                        is_late: false,
                    },
                );
            }
            OutputSink::Plugin(plugin) => {
                for batch in round.timely.chunks(self.queue.batch_samples_max) {
                    plugin.deliver(&self.series.encode(batch), &self.stopping);
                    lock(&self.status).sent_samples += batch.len() as u64;
                }
            }
        }
        self.save(OutputCursor { sent: self.read_count, ..self.cursor.saved });
        self.round_began_at = monotonic();
    }

    /// Publishes that the chunk is dealt with, after which the files before it may go.
    fn advance(&mut self, chunk: &FollowedChunk) {
        let Some(reached) = chunk.reached else { return };
        if chunk.ends_file {
            self.series.begin_file();
            self.read_count = 0;
            self.save(OutputCursor { file: reached.file, ..OutputCursor::default() });
        }
        if !self.stopping.is_set() {
            lock(&self.status).position = reached;
        }
    }

    fn save(&mut self, cursor: OutputCursor) {
        // A round that was cut short has not been delivered.
        if self.stopping.is_set() {
            return;
        }
        let complete_ms = lock(&self.status).complete_ms;
        if let Err(why) = self.cursor.save(OutputCursor { complete_ms, ..cursor }) {
            lock(&self.status).note_loss(&format!("cannot save its position: {why}"));
        }
    }
}

/// The last chunk of a round may add to it.
const ROUND_SAMPLES: usize = 128_000;
const POLL_EVERY: Duration = Duration::from_millis(100);
const READ_RETRY: Duration = Duration::from_secs(1);
