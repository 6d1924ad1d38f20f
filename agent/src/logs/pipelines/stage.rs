//! Applies the pipelines to batches, on the thread that drives the log uplink.

use super::config::open_files;
use super::control::{PipelineControl, PipelineMailbox, PipelineUpdate};
use super::gate::SessionGate;
use super::series::PipelineSeries;
use crate::inputs::RowOutbox;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_log_pipeline::deploy::{PipelineChain, PipelineFileError};
use strobe_wire::link::ConnId;
use strobe_wire::logs::{BATCH_BYTES_MAX, LogBatch, LogRun};
use strobe_wire::settings::Settings;
use strobe_wire::text_file::WatchedText;

/// Call [`Self::advance`] in every turn of the log thread, and [`Self::process`] only while [`Self::is_open`].
#[derive(Debug)]
pub(crate) struct PipelineStage {
    chain: PipelineChain,
    mailbox: PipelineMailbox,
    /// `None` if the host locks the fleet's pipelines, and so has nothing to wait for.
    gate: Option<SessionGate<ConnId>>,
    files: Vec<WatchedText>,
    poll_files_at: Option<Instant>,
    series: PipelineSeries,
    series_interval: Duration,
    publish_at: Option<Instant>,
}

impl PipelineStage {
    /// Loads the host's own pipelines. Rows of derived series go to `outbox`.
    pub(crate) fn new(
        settings: &Settings,
        control: &PipelineControl,
        schemas: Arc<SchemaTableState>,
        outbox: RowOutbox,
    ) -> Result<Self, PipelineFileError> {
        let files = open_files(settings);
        let mut chain = PipelineChain::default();
        files.iter().try_for_each(|file| chain.load_file(file))?;

        Ok(Self {
            chain,
            mailbox: control.mailbox.clone(),
            gate: control.runs_fleet().then(SessionGate::new),
            files,
            poll_files_at: None,
            series: PipelineSeries::new(schemas, outbox),
            series_interval: SERIES_INTERVAL_MIN,
            publish_at: None,
        })
    }

    /// Notes the session that logs follow from now on.
    pub(crate) fn on_session(&mut self, now: Instant, session: ConnId) {
        self.gate.iter_mut().for_each(|gate| gate.on_session(now, session));
    }

    /// Applies what has changed, and publishes the series if they are due.
    pub(crate) fn advance(&mut self, now: Instant, at: TickTime) {
        self.apply(self.mailbox.take());
        self.gate.iter_mut().for_each(|gate| gate.on_timeout(now));

        if !self.files.is_empty() && self.poll_files_at.is_none_or(|due| due <= now) {
            self.poll_files_at = Some(now + FILE_POLL_INTERVAL);
            self.reload_files();
        }

        // Without pipelines there is no timer, so an idle agent has no wake-up for them.
        if self.publish_at.is_none_or(|due| due <= now) {
            let has_series = !self.chain.is_empty() || !self.files.is_empty();
            let has_new_counter =
                (has_series || self.series.is_live) && self.series.publish(&self.chain, at);
            let wait = if has_new_counter { SERIES_INTERVAL_MIN } else { self.series_interval };
            self.publish_at = has_series.then(|| now + wait);
        }
    }

    /// Returns when [`Self::advance`] is due at the latest.
    pub(crate) fn timeout(&self) -> Option<Instant> {
        let of_gate = self.gate.as_ref().and_then(SessionGate::timeout);
        [of_gate, self.poll_files_at, self.publish_at].into_iter().flatten().min()
    }

    /// Returns whether the fleet's pipelines run here.
    pub(crate) fn runs_fleet(&self) -> bool {
        self.gate.is_some()
    }

    /// Returns whether batches may leave the queue.
    pub(crate) fn is_open(&self) -> bool {
        self.has_waited() && self.chain.is_ready()
    }

    /// Returns whether batches are held for longer than a broker should need to send the pipelines.
    pub(crate) fn is_stalled(&self) -> bool {
        self.has_waited() && !self.chain.is_ready()
    }

    /// Returns whether batches pass unchanged.
    pub(crate) fn is_empty(&self) -> bool {
        self.chain.is_empty()
    }

    /// Returns whether a step redacts, or some pipelines are not known yet.
    pub(crate) fn may_redact(&self) -> bool {
        self.chain.may_redact()
    }

    /// Returns the batches that take the place of an encoded one: at least one, which may be empty.
    pub(crate) fn process(&mut self, encoded: &[u8], now_ns: i64) -> Vec<LogBatch> {
        // The broker would refuse such a batch anyway, and it must not leave the host unredacted.
        let Ok(batch) = LogBatch::decode(encoded) else {
            log::error!("dropping a malformed log batch; this is a bug");
            return vec![LogBatch::default()];
        };
        into_batches(self.chain.process(batch.runs, now_ns))
    }

    fn has_waited(&self) -> bool {
        self.gate.as_ref().is_none_or(SessionGate::has_waited)
    }

    fn apply(&mut self, update: PipelineUpdate) {
        let PipelineUpdate { fleet, confirmed, host_labels, sampling_interval } = update;
        if let Some(labels) = host_labels {
            self.chain.set_host_labels(labels);
        }
        if let Some(set) = fleet {
            self.chain.set_fleet(set);
        }
        if let (Some(gate), Some(session)) = (&mut self.gate, confirmed) {
            gate.on_confirmed(session);
        }
        if let Some(interval) = sampling_interval {
            self.series_interval = interval.max(SERIES_INTERVAL_MIN);
        }
    }

    fn reload_files(&mut self) {
        for file in &mut self.files {
            if file.poll() {
                self.chain.reload_file(file);
            }
        }
    }
}

/// Divides runs among batches. Parsed fields can make them several times as large as the batch that they came in.
fn into_batches(runs: Vec<LogRun>) -> Vec<LogBatch> {
    let mut batches = Vec::new();
    let mut batch = LogBatch::default();
    let mut bytes = 0;
    for run in runs {
        if bytes >= BATCH_FULL_BYTES {
            batches.push(std::mem::take(&mut batch));
            bytes = 0;
        }
        let labels = run.labels.iter().map(|label| label.name.len() + label.value.len() + 4);
        bytes += labels.sum::<usize>() + run.entries.as_bytes().len() + RUN_HEADER_BYTES;
        batch.runs.push(run);
    }
    batches.push(batch);
    batches
}

/// The run that crosses this size has at most 1 MiB of entries, so the batch stays below the limit.
const BATCH_FULL_BYTES: usize = BATCH_BYTES_MAX / 4;
const RUN_HEADER_BYTES: usize = 32;
const FILE_POLL_INTERVAL: Duration = Duration::from_secs(1);
const SERIES_INTERVAL_MIN: Duration = Duration::from_secs(1);
