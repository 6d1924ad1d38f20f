//! The way to the writer thread for everything but agents' frames, which the network loop submits itself.

use super::ha_pairs::HaPairs;
use super::remote_write::{RemoteWriteError, partial_refusal};
use super::scrape_buffer::ScrapeBuffer;
use super::series_intake::{AdmittedWrite, SeriesIntake, WriteOrigin};
use super::series_limits::SeriesSender;
use super::series_limits::{SeriesCounts, SeriesRefusal};
use super::series_owners::SeriesOwners;
use super::writer::{HandoverCommand, WriteCommand};
use crate::http::response::written;
use crate::metrics::writer::WriterInput;
use crate::parts::BrokerParts;
use crate::settings::live::LiveSettings;
use crate::storage::copy_gate::CopyGate;
use std::sync::Arc;
use strobe_wire::message::ApiResponse;

use std::path::PathBuf;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;
use strobe_store::{Durability, HostSample, RemoteSeries, SampleBatch, StoreError};

/// Sends commands to the writer thread, and waits for their results.
#[derive(Debug)]
pub(crate) struct WriteService {
    pub(crate) commands: SyncSender<WriterInput>,
    pub(super) settings: LiveSettings,
    /// Calls of [`Self::store`] in progress. Relaxed: the counter guards nothing but itself.
    waiting: AtomicUsize,
    pub(super) intake: SeriesIntake,
    copy_gate: Arc<CopyGate>,
    pub(crate) scraped: ScrapeBuffer,
    pub(crate) owners: SeriesOwners,
    /// `None` unless it is switched on.
    pub(crate) pairs: Option<HaPairs>,
}

impl WriteService {
    /// Creates the service, and reads from the store which series were active before the start.
    pub(crate) fn new(commands: SyncSender<WriterInput>, parts: &BrokerParts) -> Self {
        Self {
            commands,
            settings: parts.settings.clone(),
            waiting: AtomicUsize::new(0),
            copy_gate: Arc::clone(&parts.copy_gate),
            intake: SeriesIntake::new(&parts.config.settings, parts.store.clone()),
            owners: SeriesOwners::new(parts.peers.clone()),
            pairs: HaPairs::new(parts),
            scraped: ScrapeBuffer::default(),
        }
    }

    /// Stores the series of a remote-write message on this broker, whoever owns them.
    pub(super) fn store_message(&self, message: &[u8], origin: &WriteOrigin) -> ApiResponse {
        let AdmittedWrite { batch, tally } = match self.intake.read(message, origin) {
            Ok(read) => read,
            Err(why) => return RemoteWriteError::from(why).response(),
        };

        // A sender does not repeat a request after a 400, so a failure of the store must win over it.
        let refusal = partial_refusal(&self.intake.store, &tally);
        let mut stored = self.store_batch(batch);

        // Rules have nobody to acknowledge to, and must go on without a partner.
        if !matches!(origin.sender, SeriesSender::Rules) {
            stored = stored.and_then(|()| self.copy_gate.wait(self.intake.store.wal_end()));
        }
        refusal.filter(|_| stored.is_ok()).unwrap_or_else(|| written(stored))
    }

    /// Stores what rules have recorded. Fails if any series is over their limit; the others are stored.
    pub(crate) fn store_recorded(&self, series: Vec<RemoteSeries>) -> Result<(), String> {
        self.owners.route_recorded(series, &|series| {
            let mut batch = SampleBatch::with_capacity(series.len());
            let refusal = self.intake.admit(&WriteOrigin::rules(), series, &mut batch);
            self.store_batch(batch)?;
            refusal.map_or(Ok(()), |SeriesRefusal { samples, explanation, .. }| {
                Err(format!("rejected {samples} samples {explanation}"))
            })
        })
    }

    pub(crate) fn series_counts(&self) -> SeriesCounts {
        self.intake.counts()
    }

    /// Stores samples, beyond any limit on series. They are on disk when this returns `Ok`.
    pub(crate) fn store(&self, series: Vec<RemoteSeries>) -> Result<(), String> {
        self.commit(|class, reply| WriteCommand::Samples(series, class, reply).into())
    }

    fn store_batch(&self, batch: SampleBatch) -> Result<(), String> {
        if batch.is_empty() {
            Ok(())
        } else {
            self.commit(|class, reply| WriterInput::Samples(batch, class, reply))
        }
    }

    fn commit(
        &self,
        input: impl FnOnce(Durability, SyncSender<Result<(), StoreError>>) -> WriterInput,
    ) -> Result<(), String> {
        // The rest of the writer's queue is kept for the network loop, which must never wait for room.
        if WRITES_MAX <= self.waiting.fetch_add(1, Ordering::Relaxed) {
            self.waiting.fetch_sub(1, Ordering::Relaxed);
            return Err("too many writes are pending; retry later".to_owned());
        }

        // These samples come from no agent, so no host's own durability class applies.
        let class = self.settings.classes().usual;
        let (reply, answer) = sync_channel(1);
        let outcome = match self.commands.try_send(input(class, reply)) {
            Ok(()) => match answer.recv_timeout(WRITE_TIMEOUT) {
                Ok(stored) => stored.map_err(|why| why.to_string()),
                Err(_) => Err("the store is not responding; retry later".to_owned()),
            },
            Err(_) => Err("the store is falling behind; retry later".to_owned()),
        };

        self.waiting.fetch_sub(1, Ordering::Relaxed);
        outcome
    }

    /// Submits the broker's samples about hosts without waiting. Returns where the result will arrive.
    pub(crate) fn submit_host_samples(
        &self,
        samples: Vec<HostSample>,
    ) -> Receiver<Result<(), StoreError>> {
        let (reply, answer) = sync_channel(1);
        // A full queue drops `reply`, which the caller sees as a disconnected channel.
        drop(self.commands.try_send(WriteCommand::HostSamples(samples, reply).into()));
        answer
    }

    /// Submits samples about the brokers without waiting. Returns where the result will arrive.
    pub(crate) fn submit_findings(
        &self,
        series: Vec<RemoteSeries>,
    ) -> Receiver<Result<(), StoreError>> {
        // Such a write must not wait for Redis, which may be just what the samples report as away.
        let (reply, answer) = sync_channel(1);
        drop(self.commands.try_send(WriteCommand::Samples(series, Durability::Wal, reply).into()));
        answer
    }

    /// Has the writer hard-link the store's files into `folder`, for a backup.
    pub(crate) fn link_files(&self, folder: PathBuf) -> Result<(), String> {
        let (reply, answer) = sync_channel(1);
        let sent = self.commands.try_send(WriteCommand::Link(folder, reply).into());
        sent.map_err(|_| "the store is falling behind; retry later")?;
        answer.recv_timeout(LINK_TIMEOUT).map_err(|_| "the store is not responding; retry later")?
    }

    /// Has the writer do one step of a handover between brokers, however long that takes.
    pub(crate) fn hand_over(&self, step: HandoverCommand) -> Result<(), String> {
        let (reply, answer) = sync_channel(1);
        let ended = "the writer has stopped";
        self.commands.send(WriteCommand::Handover(step, reply).into()).map_err(|_| ended)?;
        answer.recv().map_err(|_| ended)?
    }
}

/// Calls of [`WriteService::store`] that may wait at once. One more is refused.
pub(crate) const WRITES_MAX: usize = 64;
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
const LINK_TIMEOUT: Duration = Duration::from_secs(60);
