//! Collects the samples of many scrapes for one commit. Nobody waits for an acknowledgement of them.
//!
//! When the buffer is full, or a commit fails, samples are dropped and counted. The counters are `Relaxed`.

use super::remote_write::time_bounds;
use super::series_limits::SeriesHash;
use super::series_owners::OwnPart;
use super::write_service::WriteService;
use crate::write_origin::{SeriesSender, WriteOrigin};
use crate::writer::WriterInput;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError, sync_channel};
use std::time::Duration;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::StorageRoom;
use strobe_store::{Durability, RemoteSeries, SampleBatch, StoreError};
use strobe_wire::schema::Labels;

/// Scraped samples that wait for the next commit.
#[derive(Debug, Default)]
pub struct ScrapeBuffer {
    pending: Mutex<SampleBatch>,
    /// The reply to a commit that Redis has not confirmed. Until it comes, no other commit waits for Redis.
    unconfirmed: Mutex<Option<Receiver<Result<(), StoreError>>>>,
    /// Why the last commit failed.
    pub failure: Mutex<Option<String>>,
    pub dropped_samples: AtomicU64,
    pub skipped_scrapes: AtomicU64,
}

/// One sample of a scrape.
pub struct ScrapedValue {
    pub key: SeriesHash,
    pub at_ms: i64,
    pub value: f64,
}

impl WriteService {
    /// Adds one scrape, all to the same commit. `labels_at` is called with the index of each value whose series is not
    /// in the table. Returns a sentence for each kind of sample that was dropped.
    pub fn buffer_scraped(
        &self,
        values: &[ScrapedValue],
        labels_at: &dyn Fn(usize) -> Option<Labels>,
    ) -> Vec<String> {
        let origin = WriteOrigin { sender: SeriesSender::Scrapes, ..WriteOrigin::rules() };
        let disk = self.health.disk();
        let is_failing = disk.room() == StorageRoom::Full || !disk.is_storing();
        if is_failing && self.owners.shared_map().is_some() {
            return Vec::from_iter(self.pass_on_scraped(values, labels_at, &origin));
        }

        let times = time_bounds(&self.intake.store, wall_ms());
        let mut batch = SampleBatch::with_capacity(values.len());
        let mut untimely = 0;
        let mut refused = 0;
        let mut explanation = String::new();

        for (start, chunk) in (0..).step_by(LOOKUPS_AT_ONCE).zip(values.chunks(LOOKUPS_AT_ONCE)) {
            let mut unknown = Vec::new();
            let mut limiter = lock(&self.intake.limiter);
            let writer = limiter.writer(&origin, monotonic());
            limiter.prefetch(chunk.iter().map(|it| it.key));
            for (index, it) in (start..).zip(chunk) {
                match limiter.find(it.key, &writer) {
                    _ if times.fault(it.at_ms).is_some() => untimely += 1,
                    Some(handle) => batch.push(handle, [(it.at_ms, it.value)]),
                    None => unknown.push((index, it)),
                }
            }
            drop(limiter);

            let new = unknown.into_iter().filter_map(|(index, it)| {
                Some(RemoteSeries {
                    labels: labels_at(index)?,
                    samples: vec![(it.at_ms, it.value)],
                })
            });
            if let Some(refusal) = self.intake.admit(&origin, new.collect(), &mut batch) {
                refused += refusal.samples;
                explanation = refusal.explanation;
            }
        }

        let mut batch = self.aggregation.divert(batch);
        let mut pending = lock(&self.scraped.pending);
        if pending.len() < PENDING_SAMPLES_MAX {
            pending.append(&mut batch);
        }
        let drops = [
            (untimely, "that are too old or too far in the future"),
            (refused, &explanation),
            (batch.len() as u64, "because the store is falling behind"),
        ];
        self.scraped
            .dropped_samples
            .fetch_add(drops.iter().map(|it| it.0).sum(), Ordering::Relaxed);
        drops
            .iter()
            .filter(|it| it.0 > 0)
            .map(|(count, why)| format!("dropped samples {why}: {count}"))
            .collect()
    }

    /// Has other brokers store a scrape, since only this one may be able to reach its target. Returns why they did not.
    fn pass_on_scraped(
        &self,
        values: &[ScrapedValue],
        labels_at: &dyn Fn(usize) -> Option<Labels>,
        origin: &WriteOrigin,
    ) -> Option<String> {
        // A series that has ended has no labels here, so it gets no stale marker.
        let series = values.iter().enumerate().filter_map(|(index, value)| {
            let samples = vec![(value.at_ms, value.value)];
            Some(RemoteSeries { labels: labels_at(index)?, samples })
        });
        let failure = self.store_unrepeated(series.collect(), origin, OwnPart::PassOn).err();
        if failure.is_some() {
            self.scraped.dropped_samples.fetch_add(values.len() as u64, Ordering::Relaxed);
        }
        *lock(&self.scraped.failure) = failure.as_ref().map(ToString::to_string);
        failure.map(|why| format!("dropped samples that no other broker has taken: {why}"))
    }

    /// Makes a target's `up` and `scrape_*` series active even if others have used up the series limits, or no alert could
    /// fire for it. They count for the rules until their first sample.
    pub fn reserve_series(&self, labels: impl Iterator<Item = Labels>) {
        let mut series =
            labels.map(|labels| RemoteSeries { labels, samples: Vec::new() }).collect();
        lock(&self.intake.limiter).admit(&SeriesSender::Rules, &mut series, monotonic());
    }

    /// Commits what has been buffered, and waits for the disk.
    pub fn flush_scraped(&self) {
        let mut unconfirmed = lock(&self.scraped.unconfirmed);
        let mut batch = std::mem::take(&mut *lock(&self.scraped.pending));
        let count = batch.len() as u64;
        if count == 0 {
            return;
        }

        unconfirmed.take_if(|answer| !matches!(answer.try_recv(), Err(TryRecvError::Empty)));
        let class =
            if unconfirmed.is_some() { Durability::Wal } else { self.settings.classes().usual };
        self.encode(&mut batch, class);
        let (reply, answer) = sync_channel(1);

        // A full queue drops `reply`.
        drop(self.commands.try_send(WriterInput::Samples(batch, class, reply)));
        let failure =
            match answer.recv_timeout(if class.is_copied() { REDIS_WAIT } else { DISK_WAIT }) {
                Ok(stored) => stored.err().map(|why| why.to_string()),
                Err(RecvTimeoutError::Timeout) if class.is_copied() => {
                    *unconfirmed = Some(answer);
                    None
                }
                Err(_) => Some("the store is not responding".to_owned()),
            };
        self.scraped
            .dropped_samples
            .fetch_add(if failure.is_some() { count } else { 0 }, Ordering::Relaxed);
        *lock(&self.scraped.failure) = failure;
    }
}

const LOOKUPS_AT_ONCE: usize = 256;
/// 32 MB. One scrape may add to it.
const PENDING_SAMPLES_MAX: usize = 1_000_000;
const REDIS_WAIT: Duration = Duration::from_secs(1);
const DISK_WAIT: Duration = Duration::from_secs(30);
