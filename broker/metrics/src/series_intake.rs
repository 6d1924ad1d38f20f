//! Turns a remote-write message into samples with handles, on the thread that has received it.
//!
//! ```text
//! series ─ hash of its label bytes ─▶ in the table, and in the sender's scope ──────────▶ batch
//!                                     else: decode ─▶ validate ─▶ scope ─▶ limits ─▶ table ─┘
//! ```
//!
//! The upper path allocates nothing for a series, and refuses nothing: whatever is unusual takes the lower one.

use super::remote_write::{
    DecodedSeries, RefusalReason, WriteTally, expanded_bytes_max, time_bounds,
};
use super::series_limits::{
    SeriesCounts, SeriesHash, SeriesLimit, SeriesLimiter, SeriesLimits, SeriesRefusal,
};
use super::write_origin::WriteOrigin;
use std::ops::Range;
use std::sync::Mutex;
use std::time::{Duration, Instant};
use strobe_broker_base::http::tenant::TENANT_LABEL;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::request_memory::{MemoryBusy, RequestMemory};
use strobe_broker_base::system::threads::lock;
use strobe_formats::remote_write::builder::MessageBuilder;
use strobe_formats::remote_write::{
    MalformedProtobuf, RawSeries, WriteBodyError, WrittenLabel, WrittenSample, WrittenSeries,
    histograms, visit_raw_series,
};
use strobe_promql::LabelScope;
use strobe_store::{RemoteSeries, SampleBatch, Store};
use strobe_wire::limits::SERIES_LABELS_MAX;
use strobe_wire::schema::{Labels, STALE};
use strobe_wire::settings::Settings;

/// The series table behind its lock.
#[derive(Debug)]
pub(super) struct SeriesIntake {
    pub(super) store: Store,
    pub(super) limiter: Mutex<SeriesLimiter>,
    refusal_logged_at: Mutex<Option<Instant>>,
}

/// What is to be stored of a message, and what became of the rest.
pub(super) struct AdmittedWrite {
    pub(super) batch: SampleBatch,
    pub(super) tally: WriteTally,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum IntakeError {
    #[error(transparent)]
    Body(#[from] WriteBodyError),
    #[error(transparent)]
    Busy(#[from] MemoryBusy),
}

/// One message while it is read.
struct MessageReader<'a> {
    limiter: &'a Mutex<SeriesLimiter>,
    origin: &'a WriteOrigin,
    /// They are looked up together, under one lock.
    waiting: Vec<HashedSeries<'a>>,
    waiting_samples: Vec<WrittenSample>,
    batch: SampleBatch,
    unknown: DecodedSeries,
    /// The series of native histograms' parts, which are read after the message.
    expanded: MessageBuilder,
    /// The hashes of labels as they were sent and as they are sorted, where those differ.
    aliases: Vec<[SeriesHash; 2]>,
    tally: WriteTally,
    memory: &'a mut RequestMemory<'static>,
    charged_bytes: usize,
    /// Once it is set, the rest of the message is skipped.
    is_refused: bool,
}

struct HashedSeries<'m> {
    raw: RawSeries<'m>,
    hash: Option<SeriesHash>,
    samples: Range<usize>,
}

impl SeriesIntake {
    pub(super) fn new(settings: &Settings, store: Store) -> Self {
        let memory_bytes = hugepage_config::available::memory_bytes();
        let limits =
            SeriesLimits::of(settings, memory_bytes).expect("`config::parse` has checked them");

        // A store that was written without limits may have more series than the limiter has memory for.
        let allowed = limits.value(SeriesLimit::Active).saturating_mul(2);
        let mut limiter = SeriesLimiter::new(limits, monotonic());
        limiter.inherit(&store, allowed.max(memory_bytes / MEMORY_PER_INHERITED_SERIES), wall_ms());
        Self { store, limiter: Mutex::new(limiter), refusal_logged_at: Mutex::default() }
    }

    /// A malformed message adds no series. Histograms and new series are charged to `memory`, as they can take any
    /// multiple of their size.
    pub(super) fn read(
        &self,
        message: &[u8],
        origin: &WriteOrigin,
        memory: &mut RequestMemory<'static>,
    ) -> Result<AdmittedWrite, IntakeError> {
        let mut reader = MessageReader {
            limiter: &self.limiter,
            origin,
            waiting: Vec::with_capacity(LOOKUPS_AT_ONCE),
            waiting_samples: Vec::with_capacity(LOOKUPS_AT_ONCE),
            batch: SampleBatch::with_capacity(LOOKUPS_AT_ONCE),
            unknown: DecodedSeries::new(),
            aliases: Vec::new(),
            expanded: MessageBuilder::new(expanded_bytes_max()),
            tally: WriteTally::new(time_bounds(&self.store, wall_ms())),
            memory,
            charged_bytes: 0,
            is_refused: false,
        };
        visit_raw_series(message, |series| reader.add(series))?;
        let expanded = reader.expanded.take_all();
        for message in &expanded {
            visit_raw_series(message, |series| reader.add(series))?;
        }
        reader.look_up().map_err(WriteBodyError::from)?;
        if reader.is_refused {
            return Err(MemoryBusy.into());
        }

        let MessageReader { mut batch, mut unknown, aliases, mut tally, .. } = reader;
        refuse_outside(&origin.scope, &mut unknown.series, &mut tally);
        if let Some(SeriesRefusal { samples, first, explanation }) =
            self.refuse_wide(&mut unknown.series)
        {
            tally.revoke(RefusalReason::TooManyLabels, samples, || describe(&first));
            tally.explain(RefusalReason::TooManyLabels, explanation);
        }
        if let Some(SeriesRefusal { samples, first, explanation }) =
            self.admit(origin, unknown.series, &mut batch)
        {
            tally.revoke(RefusalReason::TooManySeries, samples, || describe(&first));
            tally.explain(RefusalReason::TooManySeries, explanation);
        }
        lock(&self.limiter).add_aliases(&aliases);
        Ok(AdmittedWrite { batch, tally })
    }

    /// Adds to `batch` all series but the new ones that exceed a limit.
    pub(super) fn admit(
        &self,
        origin: &WriteOrigin,
        mut series: Vec<RemoteSeries>,
        batch: &mut SampleBatch,
    ) -> Option<SeriesRefusal> {
        let now = monotonic();
        let mut limiter = lock(&self.limiter);
        self.end_twins(&mut limiter, &series, batch);
        let refusal = limiter.admit(&origin.sender, &mut series, now);
        for one in &series {
            batch.push(limiter.handle(&self.store, &one.labels), one.samples.iter().copied());
        }
        drop(limiter);

        // The alert leads to the log, since the sender's own may be out of the operator's reach.
        let refusal = refusal?;
        let mut logged_at = lock(&self.refusal_logged_at);
        if logged_at.is_none_or(|at| at + REFUSAL_LOG_EVERY <= now) {
            *logged_at = Some(now);
            log::warn!(
                "{}: rejected {} samples {}",
                origin.sender.name(),
                refusal.samples,
                refusal.explanation
            );
        }
        Some(refusal)
    }

    /// Ends each series without a tenant whose twin with one begins. Version 0.1.3 ignored the tenant of its
    /// sender, and sums would count both for 5 minutes.
    fn end_twins(
        &self,
        limiter: &mut SeriesLimiter,
        series: &[RemoteSeries],
        batch: &mut SampleBatch,
    ) {
        for RemoteSeries { labels, samples } in series {
            if labels.value(TENANT_LABEL).is_none() || limiter.is_active(labels) {
                continue;
            }
            let twin =
                Labels(labels.0.iter().filter(|(name, _)| name != TENANT_LABEL).cloned().collect());
            if let Some(&(first_ms, _)) = samples.first()
                && limiter.is_only_inherited(&twin)
            {
                let end = (first_ms, f64::from_bits(STALE));
                batch.push(limiter.handle(&self.store, &twin), std::iter::once(end));
            }
        }
    }

    /// Takes out the series that have more labels than a series may have.
    pub(super) fn refuse_wide(&self, series: &mut Vec<RemoteSeries>) -> Option<SeriesRefusal> {
        let mut refusal: Option<SeriesRefusal> = None;
        series.retain(|one| {
            if one.labels.0.len() <= SERIES_LABELS_MAX {
                return true;
            }
            let first = || SeriesRefusal {
                samples: 0,
                first: one.labels.clone(),
                explanation: format!("with more than {SERIES_LABELS_MAX} labels"),
            };
            refusal.get_or_insert_with(first).samples += one.samples.len() as u64;
            false
        });
        refusal
    }

    pub(super) fn counts(&self) -> SeriesCounts {
        lock(&self.limiter).counts(monotonic())
    }
}

impl<'a> MessageReader<'a> {
    fn add(&mut self, raw: RawSeries<'a>) -> Result<(), MalformedProtobuf> {
        if self.is_refused {
            return Ok(());
        }
        let start = self.waiting_samples.len();
        let labels = raw.split(self.tally.times(), &mut self.waiting_samples);
        if labels.is_none() && raw.has_histograms() {
            histograms::expand(raw, &mut self.expanded, &mut self.tally)?;
            self.charge();
            return Ok(());
        }
        let samples = start..self.waiting_samples.len();
        let hash = labels.filter(|_| !samples.is_empty()).map(SeriesHash::of_bytes);
        self.waiting.push(HashedSeries { raw, hash, samples });
        if self.waiting.len() < LOOKUPS_AT_ONCE { Ok(()) } else { self.look_up() }
    }

    fn look_up(&mut self) -> Result<(), MalformedProtobuf> {
        let mut limiter = lock(self.limiter);
        let writer = limiter.writer(self.origin, monotonic());
        limiter.prefetch(self.waiting.iter().filter_map(|series| series.hash));
        self.waiting.retain(|series| {
            let Some(handle) = series.hash.and_then(|hash| limiter.find(hash, &writer)) else {
                return true;
            };
            let samples = &self.waiting_samples[series.samples.clone()];
            self.batch.push(handle, samples.iter().map(|sample| (sample.at_ms, sample.value)));
            self.tally.accept(samples.len() as u64);
            false
        });
        drop(limiter);

        self.waiting_samples.clear();
        for HashedSeries { raw, hash, .. } in self.waiting.drain(..) {
            if let Some((labels, sent)) = self.unknown.add(raw, &mut self.tally)?.zip(hash) {
                self.aliases.extend(
                    Some([sent, SeriesHash::of(labels)]).filter(|[sent, sorted]| sent != sorted),
                );
            }
        }
        self.charge();
        Ok(())
    }

    fn charge(&mut self) {
        // What is expanded is copied once more on its way to the store.
        let expanded_bytes = expanded_bytes_max() - self.expanded.room_bytes();
        let used_bytes = 2 * expanded_bytes + self.unknown.used_bytes;
        if used_bytes > self.charged_bytes + CHARGE_STEP_BYTES && !self.is_refused {
            self.is_refused = self.memory.grow(used_bytes - self.charged_bytes).is_err();
            self.charged_bytes = used_bytes;
        }
    }
}

/// Takes out the series that are not in `scope`, and counts their samples.
fn refuse_outside(scope: &LabelScope, series: &mut Vec<RemoteSeries>, tally: &mut WriteTally) {
    // Adding the missing labels instead would merge series that the sender holds apart.
    let is_outside = |one: &mut RemoteSeries| !scope.allows_writing(|name| one.labels.value(name));
    for RemoteSeries { labels, samples } in series.extract_if(.., is_outside) {
        tally.revoke(RefusalReason::OutOfScope, samples.len() as u64, || {
            if scope.allows(|name| labels.value(name)) {
                format!("{}, which only brokers and unlimited writers may write", describe(&labels))
            } else {
                format!("{}, which does not match {scope}", describe(&labels))
            }
        });
    }
}

fn describe(labels: &Labels) -> String {
    let labels = labels.0.iter().map(|(name, value)| WrittenLabel { name, value });
    WrittenSeries { labels: labels.collect(), samples: Vec::new() }.describe()
}

const LOOKUPS_AT_ONCE: usize = 256;
const CHARGE_STEP_BYTES: usize = 1 << 20;
const REFUSAL_LOG_EVERY: Duration = Duration::from_secs(60);
/// The table takes up to 76 bytes a series, so this keeps it within 4 % of the memory.
const MEMORY_PER_INHERITED_SERIES: u64 = 2048;
