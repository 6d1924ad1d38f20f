//! The way to the writer thread for everything but agents' frames, which the network loop submits itself.

use super::aggregation_windows::AggregationWindows;
use super::deleted_ranges::DeletedRanges;
use super::delta_totals::{DeltaTotals, read_deltas};
use super::earlier_totals::EarlierTotals;
use super::ha_pairs::HaPairs;
use super::line_counts::LineCounts;
use super::otlp_senders::OtlpSenders;
use super::point_claims::PointClaims;
use super::remote_write::{WriteTally, count_refused, time_bounds};
use super::scrape_buffer::ScrapeBuffer;
use super::series_intake::{AdmittedWrite, IntakeError, SeriesIntake};
use super::series_limits::{SeriesCounts, SeriesRefusal};
use super::series_owners::{OwnPart, PEER_DELTAS_PATH, PEER_WRITE_PATH, SeriesOwners};
use super::stored_samples::StoredSamples;
use super::unnamed_processes::UnnamedProcesses;
use super::write_outcome::WriteOutcome;
use super::writer::{HandoverCommand, WriteCommand};
use crate::write_error::WriteError;
use crate::write_origin::{SeriesSender, WriteOrigin};
use crate::writer::WriterInput;
use std::sync::{Arc, Mutex};
use strobe_aggregator::rule::AggregationRule;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::live::LiveSettings;
use strobe_broker_base::storage::copy_gate::CopyGate;
use strobe_broker_base::system::broker_health::BrokerHealth;
use strobe_broker_base::system::clock::{monotonic, sleep_until, wall_ms};
use strobe_broker_base::system::request_memory::REQUEST_MEMORY;
use strobe_broker_base::system::threads::{StopFlag, lock};
use strobe_formats::line_metrics::{DecodedLines, RecentPoints};
use strobe_formats::otlp_metrics::OtlpTranslation;

use std::path::PathBuf;

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;
use strobe_promql::LabelScope;
use strobe_store::{Durability, EndedSeries, HostSample, RemoteSeries, SampleBatch, StoreError};
use xxhash_rust::xxh3::xxh3_64;

/// Sends commands to the writer thread, and waits for their results.
#[derive(Debug)]
pub struct WriteService {
    pub commands: SyncSender<WriterInput>,
    pub(super) settings: LiveSettings,
    /// Calls of [`Self::store`] in progress. Relaxed: the counter guards nothing but itself.
    waiting: AtomicUsize,
    pub(super) intake: SeriesIntake,
    copy_gate: Arc<CopyGate>,
    pub(super) health: BrokerHealth,
    /// OpenTelemetry's points that were rejected. Relaxed: it is only a count.
    pub otlp_rejected: AtomicU64,
    pub otlp_senders: OtlpSenders,
    /// The section `otlp` of `prometheus.yml`.
    pub otlp_translation: Mutex<Arc<OtlpTranslation>>,
    pub(super) unnamed_processes: UnnamedProcesses,
    pub(super) point_claims: PointClaims,
    delta_totals: Mutex<DeltaTotals>,
    pub lines: LineCounts,
    pub(super) recent_points: RecentPoints,
    pub deleted: DeletedRanges,
    pub aggregation: AggregationWindows,
    /// The `User-Agent` of this cluster's outputs.
    pub output_agent: Mutex<String>,
    pub scraped: ScrapeBuffer,
    pub owners: SeriesOwners,
    /// `None` unless it is switched on.
    pub pairs: Option<HaPairs>,
}

impl WriteService {
    /// Creates the service, and reads from the store which series were active before the start.
    pub(crate) fn new(
        commands: SyncSender<WriterInput>,
        parts: &BrokerParts,
        aggregations: &[Arc<AggregationRule>],
    ) -> Self {
        Self {
            commands,
            settings: parts.settings.clone(),
            waiting: AtomicUsize::new(0),
            copy_gate: Arc::clone(&parts.copy_gate),
            health: parts.health.clone(),
            intake: SeriesIntake::new(&parts.config.settings, parts.store.clone()),
            owners: SeriesOwners::new(parts.peers.clone()),
            pairs: HaPairs::new(parts),
            scraped: ScrapeBuffer::default(),
            lines: LineCounts::default(),
            recent_points: RecentPoints::new(wall_ms()),
            deleted: DeletedRanges::default(),
            aggregation: AggregationWindows::new(aggregations),
            output_agent: Mutex::default(),
            otlp_rejected: AtomicU64::new(0),
            otlp_senders: OtlpSenders::default(),
            otlp_translation: Mutex::default(),
            unnamed_processes: UnnamedProcesses::default(),
            point_claims: PointClaims::new(parts.peers.clone()),
            delta_totals: Mutex::new(DeltaTotals::new()),
        }
    }

    /// Has the series of a remote-write message stored by their owners.
    pub(super) fn route_message(&self, message: &[u8], origin: &WriteOrigin) -> WriteOutcome {
        if let Err(why) = self.health.check_writable() {
            return WriteOutcome::failed(why);
        }

        self.owners
            .route(PEER_WRITE_PATH, message, origin, &|part| self.store_message(part, origin))
    }

    /// Stores decoded lines. The outcome is a refusal if any line or sample was left out.
    pub(super) fn route_lines(&self, lines: DecodedLines, origin: &WriteOrigin) -> WriteOutcome {
        let mistakes = self.lines.count(&lines).map(WriteOutcome::malformed);
        let stored = lines.messages.finish().into_iter().map(|it| self.route_message(&it, origin));
        WriteOutcome::join(mistakes.into_iter().chain(stored))
    }

    /// Like [`Self::route_lines`], for a sender that never retries. Returns what was left out.
    pub fn route_lines_with_retries(
        &self,
        lines: DecodedLines,
        origin: &WriteOrigin,
        stopping: &StopFlag,
    ) -> Option<String> {
        let mistakes = self.lines.count(&lines);
        let mut refusal = None;
        for message in lines.messages.finish() {
            let mut outcome = self.route_message(&message, origin);
            while matches!(outcome, WriteOutcome::Failed(_)) && !stopping.is_set() {
                sleep_until(monotonic() + RETRY_WAIT);
                outcome = self.route_message(&message, origin);
            }
            match outcome {
                WriteOutcome::Refused(refused) => refusal = Some(refused.text()),
                WriteOutcome::Failed(why) => refusal = Some(why),
                WriteOutcome::Stored | WriteOutcome::Superseded => {}
            }
        }
        mistakes.into_iter().chain(refusal).reduce(|first, second| format!("{first}; {second}"))
    }

    pub(super) fn route_deltas(&self, message: &[u8], origin: &WriteOrigin) -> WriteOutcome {
        if let Err(why) = self.health.check_writable() {
            return WriteOutcome::failed(why);
        }

        // A second total, among the samples of the owner's, would count as an increase by all of that.
        if self.owners.are_unknown() {
            return WriteOutcome::failed("this broker does not know its cluster yet; retry later");
        }

        self.owners
            .route(PEER_DELTAS_PATH, message, origin, &|part| self.store_deltas(part, origin))
    }

    /// Adds deltas to their totals on this broker, and stores those.
    pub(super) fn store_deltas(&self, message: &[u8], origin: &WriteOrigin) -> WriteOutcome {
        if let Err(why) = self.health.check_writable() {
            return WriteOutcome::failed(why);
        }

        // The ends have been checked, and a start may be older than the retention.
        let mut times = time_bounds(&self.intake.store, wall_ms());
        times.behind_max_ms = i64::MAX;
        let mut tally = WriteTally::new(times);
        let mut points = match read_deltas(message, &origin.scope, &mut tally) {
            Ok(points) => points,
            Err(why) => return WriteOutcome::malformed(why),
        };

        let map_changes = self.owners.map_changes.load(Ordering::Relaxed);
        let changed_ms = self.owners.changed_ms.load(Ordering::Relaxed);
        let mut earlier = EarlierTotals::new(map_changes, changed_ms, times.now_ms);

        // The table is not locked while other brokers are asked.
        let doubtful = lock(&self.delta_totals).doubtful(&points, &earlier);
        let store = &self.intake.store;
        let lookup =
            StoredSamples { store, peers: self.owners.peers(), scope: &LabelScope::default() };
        if let Err(why) = earlier.look_up(&doubtful, lookup) {
            return WriteOutcome::failed(why);
        }
        let mut table = lock(&self.delta_totals);
        table.drop_earlier(&mut points, &earlier);
        let warning = table.repeat_warning(&points, &earlier);
        let totals = table.add(&points, &earlier, &mut tally);
        drop(table);
        warning.inspect(|text| log::warn!("{text}"));

        // Several senders of one total are no conflict.
        let origin = WriteOrigin {
            sender: origin.sender.clone(),
            scope: origin.scope.clone(),
            address: None,
            tenant: None,
        };
        let stored = totals.iter().map(|message| self.store_message(message, &origin));
        WriteOutcome::join(stored.chain([count_refused(&self.intake.store, &tally)]))
    }

    /// Stores the series of a remote-write message on this broker, whoever owns them.
    pub(super) fn store_message(&self, message: &[u8], origin: &WriteOrigin) -> WriteOutcome {
        // Another broker's part comes here directly.
        if let Err(why) = self.health.check_writable() {
            return WriteOutcome::failed(why);
        }

        let mut memory = REQUEST_MEMORY.lease();
        let AdmittedWrite { mut batch, tally } =
            match self.intake.read(message, origin, &mut memory) {
                Ok(read) => read,
                Err(IntakeError::Body(why)) => return WriteOutcome::malformed(why),
                Err(IntakeError::Busy(why)) => return WriteOutcome::failed(why),
            };

        // A sender does not repeat a request after a 400, so a failure of the store must win over it.
        let message_hash = xxh3_64(message);
        let deleted = self.deleted.admit(&mut batch, message_hash);
        let outcome = WriteOutcome::join([count_refused(&self.intake.store, &tally), deleted]);
        let mut stored = self.store_batch(self.aggregation.divert(batch));
        if stored.is_ok() {
            self.deleted.note_stored(message_hash);
        }

        // Rules have nobody to acknowledge to, and must go on without a partner.
        if !matches!(origin.sender, SeriesSender::Rules) {
            stored = stored.and_then(|()| {
                self.copy_gate.wait(self.intake.store.wal_end()).map_err(WriteError::NotCopied)
            });
        }
        stored.map_or_else(WriteOutcome::failed, |()| outcome)
    }

    /// Stores what rules have recorded. Fails if any series is over their limit; the others are stored.
    pub fn store_recorded(&self, series: Vec<RemoteSeries>) -> Result<(), WriteError> {
        self.store_unrepeated(series, &WriteOrigin::rules(), OwnPart::Store)
    }

    /// Has series that nobody would send again stored by their owners, or else here.
    pub(super) fn store_unrepeated(
        &self,
        series: Vec<RemoteSeries>,
        origin: &WriteOrigin,
        own_part: OwnPart,
    ) -> Result<(), WriteError> {
        self.owners.route_unrepeated(series, origin, own_part, &|mut series| {
            let too_wide = self.intake.refuse_wide(&mut series);
            let mut batch = SampleBatch::with_capacity(series.len());
            let refusal = self.intake.admit(origin, series, &mut batch).or(too_wide);
            self.store_batch(batch)?;
            refusal.map_or(Ok(()), |SeriesRefusal { samples, explanation, .. }| {
                Err(WriteError::SeriesRefused { samples, explanation })
            })
        })
    }

    /// Returns the counts of the series limits.
    pub fn series_counts(&self) -> SeriesCounts {
        self.intake.counts()
    }

    /// Stores samples, beyond any limit on series. They are on disk when this returns `Ok`.
    pub fn store(&self, series: Vec<RemoteSeries>) -> Result<(), WriteError> {
        self.commit(|class, reply| WriteCommand::Samples(series, class, reply).into())
    }

    fn store_batch(&self, batch: SampleBatch) -> Result<(), WriteError> {
        let mut batch = self.intake.store.without_repeats(batch, wall_ms());
        let deadline = monotonic() + BACKFILL_WAIT;
        while batch.is_backfill() && self.intake.store.is_sealing_behind() {
            if monotonic() > deadline {
                return Err(WriteError::BackfillTooFast);
            }
            sleep_until(monotonic() + BACKFILL_POLL);
        }

        if batch.is_empty() {
            Ok(())
        } else {
            self.commit(|class, reply| {
                self.encode(&mut batch, class);
                WriterInput::Samples(batch, class, reply)
            })
        }
    }

    /// Encodes on the caller's thread, since there are many of those and one writer.
    pub(super) fn encode(&self, batch: &mut SampleBatch, class: Durability) {
        // Samples that are copied to Redis are logged with their names instead.
        if !class.is_copied() {
            self.intake.store.encode_batch(batch);
        }
    }

    fn commit(
        &self,
        input: impl FnOnce(Durability, SyncSender<Result<(), StoreError>>) -> WriterInput,
    ) -> Result<(), WriteError> {
        // Each caller would wait for its timeout, and rules and requests would soon have no thread left.
        if self.health.disk().writer.is_stalled() {
            return Err(WriteError::NotResponding);
        }

        // The rest of the writer's queue is kept for the network loop, which must never wait for room.
        if WRITES_MAX <= self.waiting.fetch_add(1, Ordering::Relaxed) {
            self.waiting.fetch_sub(1, Ordering::Relaxed);
            return Err(WriteError::TooManyWrites);
        }

        // These samples come from no agent, so no host's own durability class applies.
        let class = self.settings.classes().usual;
        let (reply, answer) = sync_channel(1);
        let outcome = match self.commands.try_send(input(class, reply)) {
            Ok(()) => match answer.recv_timeout(WRITE_TIMEOUT) {
                Ok(stored) => stored.map_err(WriteError::from),
                Err(_) => Err(WriteError::NotResponding),
            },
            Err(_) => Err(WriteError::FallingBehind),
        };

        self.waiting.fetch_sub(1, Ordering::Relaxed);
        outcome
    }

    /// Submits the broker's samples about hosts without waiting. Returns where the result will arrive.
    pub fn submit_host_samples(
        &self,
        samples: Vec<HostSample>,
    ) -> Receiver<Result<(), StoreError>> {
        let (reply, answer) = sync_channel(1);
        // A full queue drops `reply`, which the caller sees as a disconnected channel.
        drop(self.commands.try_send(WriteCommand::HostSamples(samples, reply).into()));
        answer
    }

    /// Submits stale markers without waiting. Returns where the result will arrive.
    pub fn submit_ends(&self, ended: Vec<EndedSeries>) -> Receiver<Result<(), StoreError>> {
        let (reply, answer) = sync_channel(1);
        // A full queue drops `reply`, which the caller sees as a disconnected channel.
        drop(self.commands.try_send(WriterInput::Ends(ended, reply)));
        answer
    }

    /// Submits samples about the brokers without waiting. Returns where the result will arrive.
    pub fn submit_findings(&self, series: Vec<RemoteSeries>) -> Receiver<Result<(), StoreError>> {
        // Such a write must not wait for Redis, which may be just what the samples report as away.
        let (reply, answer) = sync_channel(1);
        drop(self.commands.try_send(WriteCommand::Samples(series, Durability::Wal, reply).into()));
        answer
    }

    /// Has the writer hard-link the store's files into `folder`, for a backup.
    pub fn link_files(&self, folder: PathBuf) -> Result<(), WriteError> {
        let (reply, answer) = sync_channel(1);
        let sent = self.commands.try_send(WriteCommand::Link(folder, reply).into());
        sent.map_err(|_| WriteError::FallingBehind)?;
        answer.recv_timeout(LINK_TIMEOUT).map_err(|_| WriteError::NotResponding)?
    }

    /// Has the writer do one step of a handover between brokers, however long that takes.
    pub fn hand_over(&self, step: HandoverCommand) -> Result<(), WriteError> {
        let (reply, answer) = sync_channel(1);
        self.commands
            .send(WriteCommand::Handover(step, reply).into())
            .map_err(|_| WriteError::Stopped)?;
        answer.recv().map_err(|_| WriteError::Stopped)?
    }
}

/// Calls of [`WriteService::store`] that may wait at once. One more is refused.
pub const WRITES_MAX: usize = 64;
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
const LINK_TIMEOUT: Duration = Duration::from_secs(60);
const BACKFILL_WAIT: Duration = Duration::from_secs(3);
const BACKFILL_POLL: Duration = Duration::from_millis(20);
const RETRY_WAIT: Duration = Duration::from_millis(250);
