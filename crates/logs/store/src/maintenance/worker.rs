//! Decides what the maintenance does next.
//!
//! Each step applies retention first, because that frees space. Between jobs it also applies the size limit, which
//! may start one that takes some entries out of a segment. Then it seals a head if one waits,
//! and otherwise advances the current job or starts one.

use super::catalog::SegmentCatalog;
use super::eviction::{EvictedStreams, Eviction, EvictionRound, EvictionStep};
use super::job::CompactionJob;
use super::plan::{JobPlan, JobPlanner, is_plain};
use super::retention::{ExpirySchedule, excess_bytes};
use super::seal::seal;
use crate::chunk::TimeBounds;
use crate::config::{INDEX_LOADS_MAX, MINUTE_NS, cutoff_ns};
use crate::error::LogStoreError;
use crate::manifest::DataLoss;
use crate::segment::reader::Segment;
use crate::state::{SharedState, StoreView, lock};
use crate::transfer::portable::PendingAdoption;
use crate::write::push_keys::PushKeyFiles;
use foldhash::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use strobe_store::NamedBytes;

/// The store's background work. Call [`Self::work`] until it returns `false`, and then once a second.
#[derive(Debug)]
pub struct LogMaintenance {
    shared: Arc<SharedState>,
    catalog: SegmentCatalog,
    expiry: ExpirySchedule,
    eviction: Option<EvictionRound>,
    /// Whether the record of evictions has changed since it was saved.
    has_unsaved_evictions: bool,
    push_keys: PushKeyFiles,
    job: Option<CompactionJob>,
    /// When each segment that could not be read last failed. It rests for a while, so that the others go on.
    failures: HashMap<u64, i64>,
}

/// Whether compaction waits until there is enough to compact.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CompactionMode {
    WhenDue,
    Now,
}

impl LogMaintenance {
    pub(crate) fn new(
        shared: Arc<SharedState>,
        catalog: SegmentCatalog,
        push_keys: PushKeyFiles,
    ) -> Self {
        let expiry = ExpirySchedule::new(Arc::clone(&shared.view().config), &shared.dir);
        Self {
            shared,
            catalog,
            expiry,
            eviction: None,
            has_unsaved_evictions: false,
            push_keys,
            job: None,
            failures: HashMap::default(),
        }
    }

    /// Does one bounded step. Returns whether more may be due.
    ///
    /// # Errors
    /// The disk is full, or an I/O operation failed. Nothing is lost, and a later call tries again.
    pub fn work(&mut self, now_ns: i64) -> Result<bool, LogStoreError> {
        self.shared.counters.now_ns.store(now_ns, Relaxed);
        self.step(CompactionMode::WhenDue)
    }

    /// Seals the frozen heads, processes deletions, and compacts all that is sealed by then.
    ///
    /// # Errors
    /// As [`Self::work`].
    pub fn compact_all(&mut self, now_ns: i64) -> Result<(), LogStoreError> {
        self.compact_all_until(now_ns, &|| false)
    }

    /// Like [`Self::compact_all`], but asks `is_cancelled` after each step.
    ///
    /// # Errors
    /// As [`Self::work`], or it was cancelled.
    pub fn compact_all_until(
        &mut self,
        now_ns: i64,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<(), LogStoreError> {
        let check = || if is_cancelled() { Err(LogStoreError::Cancelled) } else { Ok(()) };
        self.shared.counters.now_ns.store(now_ns, Relaxed);
        self.failures.clear();

        let frozen = self.shared.view().frozen.last().map(|last| last.checkpoint.wal_through);
        while frozen.is_some_and(|frozen| self.shared.view().checkpoint.wal_through < frozen) {
            self.step(CompactionMode::WhenDue)?;
            check()?;
        }

        // Heads that are frozen from now on are sealed too, but do not prolong the call.
        let sealed_through = self.shared.view().checkpoint.wal_through;
        let last_plain = self.catalog.next_number();
        let is_waiting = |segment: &Segment| {
            is_plain(segment)
                && segment.summary.number < last_plain
                && !segment.file.is_index_damaged()
        };
        while self.step(CompactionMode::Now)? {
            check()?;
            let view = self.shared.view();
            if view.checkpoint.wal_through > sealed_through && !view.segments.iter().any(is_waiting)
            {
                return Ok(());
            }
        }

        if self.shared.view().segments.iter().any(is_waiting) {
            return Err(LogStoreError::Full { path: self.shared.dir.root.clone() });
        }
        Ok(())
    }

    fn step(&mut self, mode: CompactionMode) -> Result<bool, LogStoreError> {
        let now_ns = self.shared.now_ns();
        self.failures.retain(|_, failed_ns| now_ns.abs_diff(*failed_ns) < FAILURE_PAUSE_NS);

        let mut has_more_indexes = self.apply_retention();
        self.flush()?;
        if self.job.is_none() {
            has_more_indexes |= self.apply_size_limit()?;
            self.flush()?;
        }

        // On a full disk this works once the segments are gone. Until then queries are told from memory.
        if self.has_unsaved_evictions {
            let evicted = lock(&self.shared.evicted).clone();
            self.has_unsaved_evictions = evicted.save(&self.shared.dir).is_err();
        }
        self.push_keys
            .remove_old(&self.shared.dir, self.shared.expiry.clamp_ns(self.shared.now_ns()))?;

        // If compaction or eviction cannot keep up, sealing waits for it, and in turn the senders wait.
        let view = self.shared.view();
        let is_behind = (self.job.is_some() || self.eviction.is_some())
            && (view.segments.iter().filter(|each| is_plain(each)).count() >= PLAIN_SEGMENTS_MAX
                || self.excess_bytes() > view.config.bytes_max() / 8);
        let has_worked = if !view.frozen.is_empty() && !is_behind {
            self.seal_oldest(&view)?;
            true
        } else if self.job.is_some() {
            drop(view);
            self.advance_job()?;
            true
        } else if has_more_indexes && self.eviction.is_some() {
            // The size limit would have to wait for a job that began now.
            true
        } else {
            self.start_job(&view, mode)?
        };

        self.flush()?;
        Ok(has_worked || has_more_indexes)
    }

    fn flush(&mut self) -> Result<(), LogStoreError> {
        self.catalog.flush(self.job.as_ref().map(|job| job.epoch))
    }

    /// Returns whether more indexes wait to be read for the retention rules.
    fn apply_retention(&mut self) -> bool {
        let counters = &self.shared.counters;
        let view = self.shared.view();
        let now_ns = self.shared.expiry_ns(&view);
        let has_more = self.expiry.refresh(&view, &self.shared.indexes, now_ns);

        let is_expired = |segment: &&Segment| now_ns > self.expiry.expiry(segment).remove_ns;
        let expired: Vec<_> = view.segments.iter().filter(is_expired).cloned().collect();
        counters.expired.fetch_add(count_entries(&expired), Relaxed);
        self.catalog.drop_segments(expired);

        let cutoff_ns = cutoff_ns(now_ns, view.config.longest_retention_ns());
        let is_current = |loss: &DataLoss| loss.times.max_ns >= cutoff_ns;
        if !view.losses.iter().all(is_current) {
            self.catalog.update(|view| Arc::make_mut(&mut view.losses).retain(is_current));
        }

        let view = self.shared.view();
        let is_listed = |input: &Segment| {
            view.segments.iter().any(|segment| segment.summary.number == input.summary.number)
        };
        if let Some(job) = self.job.take_if(|job| !job.inputs.iter().all(is_listed)) {
            self.catalog.discard(job.number);
        }
        has_more
    }

    /// Removes segments until the store fits, or starts a job that removes part of one. Returns whether more has to be
    /// read first.
    fn apply_size_limit(&mut self) -> Result<bool, LogStoreError> {
        let shared = Arc::clone(&self.shared);
        loop {
            let view = shared.view();
            let excess_bytes = self.excess_bytes();
            self.eviction.take_if(|round| !round.is_current(&view, excess_bytes));
            if self.eviction.is_none() && excess_bytes == 0 {
                return Ok(false);
            }
            let round = self.eviction.get_or_insert_with(|| EvictionRound::new(&view));
            if round.read_profiles(&shared, &view) {
                return Ok(true);
            }

            let mut usage = lock(&shared.usage);
            let progress =
                usage.refresh(&view, &shared.indexes, |each| is_readable(each, &self.failures));
            self.failures
                .extend(progress.failed.into_iter().map(|number| (number, shared.now_ns())));
            if !progress.is_complete {
                return Ok(true);
            }

            let free_bytes = shared.dir.free_bytes()?;
            let can_rewrite = |segment: &Segment| can_rewrite(segment, free_bytes, &self.failures);
            match round.next(&view, &usage, excess_bytes, can_rewrite) {
                EvictionStep::ReadProfiles => return Ok(true),
                EvictionStep::Done => self.eviction = None,
                EvictionStep::NothingLeft => {
                    self.eviction = None;
                    return Ok(false);
                }
                EvictionStep::Evict(eviction) => {
                    let services = usage.by_service(&view);
                    drop(usage);
                    self.evict(&view, eviction, &services)?;
                    if self.job.is_some() {
                        return Ok(false);
                    }
                }
            }
        }
    }

    /// Drops a segment, or starts the job that rewrites it. `usage` has the bytes of each service.
    fn evict(
        &mut self,
        view: &StoreView,
        eviction: Eviction,
        usage: &[NamedBytes],
    ) -> Result<(), LogStoreError> {
        if eviction.is_whole() {
            self.note_eviction(view, &eviction.segment, None, usage);
            self.shared.counters.evicted.fetch_add(eviction.segment.summary.entries, Relaxed);
            self.catalog.drop_segments(vec![eviction.segment]);
            return Ok(());
        }

        let Some(streams) = eviction.streams(&self.shared, view) else {
            self.failures.insert(eviction.segment.summary.number, self.shared.now_ns());
            return Ok(());
        };
        self.note_eviction(view, &eviction.segment, Some(&streams), usage);
        let plan = JobPlan { evicted: Some(streams), ..JobPlan::rewrite(&eviction.segment) };
        self.begin_job(view, plan)
    }

    /// Records the lines that are about to go. Without `streams`, those are all of the segment.
    fn note_eviction(
        &mut self,
        view: &StoreView,
        segment: &Segment,
        streams: Option<&EvictedStreams>,
        usage: &[NamedBytes],
    ) {
        let config = &view.config;
        let mut evicted = lock(&self.shared.evicted).clone();
        evicted.begin(self.shared.now_ns(), config.bytes_max(), usage);

        let mut retentions_ns = HashMap::default();
        let visited = self.shared.indexes.load(segment).ok().and_then(|index| {
            index.visit_chunks(|chunk| {
                let stream = &chunk.origin.stream;
                let cutoff_ns = streams.map_or(i64::MAX, |streams| streams.cutoff_ns(stream));
                if chunk.times.min_ns < cutoff_ns {
                    let max_ns = chunk.times.max_ns.min(cutoff_ns - 1);
                    let retention_ns = retentions_ns.entry(stream.id);
                    let retention_ns = *retention_ns.or_insert_with(|| config.retention_ns(stream));
                    evicted.add_stream(stream, TimeBounds { max_ns, ..chunk.times }, retention_ns);
                }
            })
        });
        if visited.is_none() {
            evicted.add_unknown(segment.summary.times, config.longest_retention_ns());
        }
        *lock(&self.shared.evicted) = evicted;
        self.has_unsaved_evictions = true;
    }

    fn excess_bytes(&self) -> u64 {
        excess_bytes(&self.shared.view(), self.shared.counters.wal_bytes.load(Relaxed))
    }

    fn seal_oldest(&mut self, view: &StoreView) -> Result<(), LogStoreError> {
        let Some(frozen) = view.frozen.first() else { return Ok(()) };
        if let Some(adoption) = &frozen.adoption {
            return self.adopt(view, adoption);
        }

        let number = self.catalog.next_number();
        let sealed = seal(&self.shared, view, &frozen.head, number).and_then(|segment| {
            self.push_keys.save(&self.shared.dir, &frozen.head, frozen.checkpoint.wal_through)?;
            Ok(segment)
        });
        let segment = self.keep_or_discard(number, sealed)?;

        if frozen.head.epoch() == Some(view.deletions.last_number) {
            let expired = frozen.head.entries - count_entries(segment.as_slice());
            self.shared.counters.expired.fetch_add(expired, Relaxed);
        }
        self.catalog.update(|view| {
            view.checkpoint = Arc::clone(&view.frozen.remove(0).checkpoint);
            Arc::make_mut(&mut view.segments).extend(segment);
        });
        Ok(())
    }

    fn adopt(&mut self, view: &StoreView, adoption: &PendingAdoption) -> Result<(), LogStoreError> {
        let PendingAdoption { segment: portable, received, done } = adoption;
        let number = self.catalog.next_number();
        let written = portable.write(&self.shared, view, received, number);
        let segment = self.keep_or_discard(number, written)?;

        let entries = count_entries(segment.as_slice());
        self.catalog.update(|view| {
            view.checkpoint = Arc::clone(&view.frozen.remove(0).checkpoint);
            Arc::make_mut(&mut view.segments).extend(segment);
            let losses = Arc::make_mut(&mut view.losses);
            portable.losses.iter().for_each(|loss| loss.clone().add_to(losses));
        });
        self.shared.counters.adopted.fetch_add(entries, Relaxed);
        self.flush()?;

        // A sender that has stopped waiting sends the segment again.
        let _ = done.try_send(());
        Ok(())
    }

    /// Returns whether there was anything to do.
    fn start_job(&mut self, view: &StoreView, mode: CompactionMode) -> Result<bool, LogStoreError> {
        if view.segments.is_empty() {
            return Ok(false);
        }
        let shared = Arc::clone(&self.shared);
        let now_ns = shared.now_ns();

        let affected = self.pass_deletions(view);
        if !Arc::ptr_eq(&view.segments, &shared.view().segments) {
            return Ok(true);
        }

        // The size limit removes up to a segment at once, so none may be a large part of the limit.
        let free_bytes = shared.dir.free_bytes()?;
        let bytes_max = (view.config.bytes_max() / 8).min(free_bytes / 2);
        let usable =
            view.segments.iter().filter(|segment| can_rewrite(segment, free_bytes, &self.failures));
        let planner = JobPlanner::new(usable.collect(), &shared.sizes, bytes_max);
        let needs_rewrite = |segment: &&Segment| {
            affected.contains(&segment.summary.number)
                || shared.dir.cipher.has_keys() && !segment.summary.is_encrypted
                || shared.expiry_ns(view) > self.expiry.expiry(segment).rewrite_ns
        };

        let merge = match mode {
            CompactionMode::WhenDue => planner.compact_plain(now_ns),
            CompactionMode::Now => planner.compact_everything(),
        };
        let plan = merge
            .or_else(|| planner.segments().find(needs_rewrite).map(JobPlan::rewrite))
            .or_else(|| planner.merge_small())
            .or_else(|| planner.join_large())
            .or_else(|| planner.compact_early(now_ns, view.head.memory_bytes));
        let Some(plan) = plan else { return Ok(false) };
        self.begin_job(view, plan).map(|()| true)
    }

    fn begin_job(&mut self, view: &StoreView, plan: JobPlan) -> Result<(), LogStoreError> {
        let inputs = plan.inputs.clone();
        let is_eviction = plan.evicted.is_some();
        let number = self.catalog.next_number();
        match CompactionJob::start(&self.shared, view, plan, number) {
            Ok(job) => self.job = Some(job),
            Err(error) => {
                self.catalog.discard(number);
                self.note_failure(&inputs, &error, is_eviction);
                if !inputs.iter().any(|input| input.file.is_index_damaged()) {
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    /// Raises the epoch of segments that the pending deletions do not touch. Returns some that they do.
    fn pass_deletions(&mut self, view: &StoreView) -> Vec<u64> {
        let epoch = view.deletions.last_number;
        let mut affected = Vec::new();
        let mut untouched = Vec::new();
        let mut loads = 0;
        for (place, segment) in view.segments.iter().enumerate() {
            let summary = &segment.summary;
            let pending = view.deletions.after(summary.epoch);
            if summary.epoch >= epoch {
                continue;
            }
            if !pending.iter().any(|each| summary.times.overlaps(&each.request.time_ns)) {
                untouched.push(place);
            } else if loads < INDEX_LOADS_MAX && is_readable(segment, &self.failures) {
                let Ok(index) = self.shared.indexes.load(segment) else { continue };
                loads += 1;
                let mut is_affected = false;
                let visited = index.visit_chunks(|chunk| {
                    is_affected |= pending.iter().any(|each| each.may_affect(chunk));
                });
                if is_affected || visited.is_none() {
                    affected.push(summary.number);
                } else {
                    untouched.push(place);
                }
            }
        }

        if !untouched.is_empty() {
            self.catalog.update(|view| {
                let segments = Arc::make_mut(&mut view.segments);
                untouched.iter().for_each(|&place| segments[place].summary.epoch = epoch);
            });
        }
        affected
    }

    fn advance_job(&mut self) -> Result<(), LogStoreError> {
        let Some(mut job) = self.job.take() else { return Ok(()) };
        let stepped = job.step(self.shared.sizes.compact_block_bytes as u64);
        if matches!(stepped, Ok(true)) {
            self.job = Some(job);
            return Ok(());
        }

        let inputs = std::mem::take(&mut job.inputs);
        let has_deletions = inputs.iter().any(|input| input.summary.epoch < job.epoch);
        let CompactionJob { number, is_eviction, purge, .. } = job;
        let output = self.keep_or_discard(number, stepped.and_then(|_| job.finish()));
        let output = output.inspect_err(|error| self.note_failure(&inputs, error, is_eviction))?;

        let counters = &self.shared.counters;
        counters.compactions.fetch_add(1, Relaxed);
        let removed = count_entries(&inputs).saturating_sub(count_entries(output.as_slice()));
        if is_eviction {
            counters.evicted.fetch_add(removed, Relaxed);
        } else if !has_deletions {
            counters.expired.fetch_add(removed, Relaxed);
        }
        self.catalog.replace(&inputs, output);
        if let Some((rules_hash, now_ns)) = purge {
            self.expiry.purges.note(number, rules_hash, now_ns, &self.shared.view());
            self.expiry.purges.save(&self.shared.dir);
        }
        Ok(())
    }

    /// Removes the new file with this number unless it has become a segment.
    fn keep_or_discard(
        &mut self,
        number: u64,
        written: Result<Option<Segment>, LogStoreError>,
    ) -> Result<Option<Segment>, LogStoreError> {
        if !matches!(written, Ok(Some(_))) {
            self.catalog.discard(number);
        }
        written
    }

    /// Whatever an eviction has failed on, another segment must make room next.
    fn note_failure(&mut self, inputs: &[Segment], error: &LogStoreError, is_eviction: bool) {
        let has_failed = |input: &&Segment| {
            is_eviction
                || matches!(error, LogStoreError::Io { path, .. } if input.file.path == *path)
        };
        let failed = inputs.iter().filter(has_failed);
        self.failures.extend(failed.map(|input| (input.summary.number, self.shared.now_ns())));
    }
}

fn can_rewrite(segment: &Segment, free_bytes: u64, failures: &HashMap<u64, i64>) -> bool {
    segment.summary.file_bytes < free_bytes && is_readable(segment, failures)
}

fn is_readable(segment: &Segment, failures: &HashMap<u64, i64>) -> bool {
    !segment.file.is_index_damaged() && !failures.contains_key(&segment.summary.number)
}

fn count_entries(segments: &[Segment]) -> u64 {
    segments.iter().map(|segment| segment.summary.entries).sum()
}

const PLAIN_SEGMENTS_MAX: usize = 128;
const FAILURE_PAUSE_NS: u64 = 10 * MINUTE_NS.unsigned_abs();
