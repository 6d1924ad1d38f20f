//! Removes segments by age, applies the [size cap](super::size_cap), and frees the memory that old data occupies.

use super::expired_cuts;
use super::horizon::RetentionHorizon;
use super::level::{HOURS, MINUTES, RollupLevel, step_end};
use super::restore;
use super::spare::{RetentionLimits, are_minutes_wasteful};
use crate::directory::SEGMENTS_DIR;
use crate::error::io_error;
use crate::segment::Segment;
use crate::state::{StoreState, measure_head};
use crate::write::head::SourceState;
use crate::write::name_memory;
use crate::{StoreError, TimeRange};
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_journal::disk;

/// One check of the store's limits, with what it has to know of the writer.
#[derive(Debug)]
pub(super) struct RetentionPass {
    pub(super) now_ms: i64,
    /// The oldest sample of a running rollup, whose result will need its sections even if its inputs are removed.
    pub(super) rollup_oldest_ms: Option<i64>,
    pub(super) wal_bytes: u64,
    /// The part of those that is in no segment yet.
    pub(super) unsealed_bytes: u64,
    pub(super) are_rollups_failing: bool,
    /// The number of the oldest WAL file.
    pub(super) wal_oldest: u64,
    /// Whether unused sections are marked as idle, and unused groups leave the cache.
    pub(super) is_idle_check_due: bool,
}

/// One round of removals.
pub(super) struct RetentionSweep<'a> {
    pub(super) pass: &'a RetentionPass,
    pub(super) shared: &'a StoreState,
    pub(super) limits: RetentionLimits,
    /// The time from which ages are counted.
    pub(super) now_ms: i64,
    /// Whether the store may stay over its cap while rollups are made.
    pub(super) may_wait: bool,
    /// Whether raw files that have no minutes can still get them.
    can_restore: bool,
    /// What counts against the size cap.
    pub(super) bytes: u64,
    /// How many files were removed, or are to be trimmed.
    pub(super) removed: usize,
}

impl RetentionPass {
    /// Removes segments by age and by size, and forgets sections without samples. Returns whether any segment was
    /// removed.
    pub(super) fn apply(&self, shared: &StoreState) -> Result<bool, StoreError> {
        // An earlier removal may have had no room to save the horizon.
        match self.save_removal(shared, shared.horizon(), None) {
            Err(why) if !why.is_full() => return Err(why),
            _ => {}
        }

        super::replaced::remove_if_unused(shared)?;
        let has_removed = !shared.expiry.is_suspended() && self.remove_segments(shared)?;
        if has_removed {
            // A rollup may have waited only for input that is gone now.
            self.remove_segments(shared)?;
            forget_expired_sections(
                shared,
                shared.expiry.clamp_ms(self.now_ms),
                self.rollup_oldest_ms,
            );
        }
        super::cut_report::refresh(shared, self.now_ms);
        unload(&shared.segments(), LOADED_MAX, LOADED_BYTES_MAX);
        if self.is_idle_check_due {
            release_idle_memory(shared, self.now_ms);
        }
        measure_head(shared);
        name_memory::release_if_short(shared, self.now_ms);
        Ok(has_removed)
    }

    /// Returns whether any segment was removed.
    fn remove_segments(&self, shared: &StoreState) -> Result<bool, StoreError> {
        let limits = RetentionLimits::of(shared);
        let mut bytes: u64 = shared.segments().iter().map(|segment| segment.bytes).sum();

        // With a Redis, which has the history, a removal loses nothing that a rollup would save.
        let may_wait = !self.are_rollups_failing
            && shared.redis_history.get().is_none()
            && super::rewrite::has_room_to_copy(shared, 0)?;

        // What a burst has added beyond the WAL's share is being sealed, and will take far less room then.
        let wal_bytes = match may_wait {
            true => self.unsealed_bytes.min(limits.config.bytes_max / WAL_SHARE),
            false => self.wal_bytes,
        };

        // A WAL that cannot be released counts for at most half the cap, so it cannot displace all history.
        bytes = bytes.saturating_add(wal_bytes.min(limits.config.bytes_max / 2));
        bytes = bytes.saturating_add(shared.schemas.file_bytes());

        let now_ms = shared.expiry.clamp_ms(self.now_ms);
        let can_restore = restore::next_windows(shared, self.now_ms).is_some();
        let mut sweep = RetentionSweep {
            pass: self,
            shared,
            limits,
            now_ms,
            may_wait,
            can_restore,
            bytes,
            removed: 0,
        };
        if !can_restore {
            shared.spare.awaits_minutes.store(false, Ordering::Relaxed);
        }

        sweep.remove_spare()?;
        sweep.remove_by_age()?;
        sweep.remove_wasteful_minutes()?;
        sweep.apply_size_cap()?;
        Ok(sweep.removed > 0)
    }

    /// Removes a segment, and saves what has to outlast it.
    fn remove(
        &self,
        shared: &StoreState,
        segment: &Segment,
        may_stay_open: bool,
    ) -> Result<(), StoreError> {
        // That is saved first. On a completely full disk it only works after the removal.
        let horizon = horizon_without(shared, segment);
        let noted = self.save_removal(shared, horizon, segment.cut);
        let is_late = noted.as_ref().is_err_and(StoreError::is_full);
        if !is_late {
            noted?;
        }

        // It leaves the list before the disk. Running queries have it in their snapshots, and can still read the
        // unlinked file if it is open. If not, they warn.
        shared.remove_segment(&segment.path);
        if may_stay_open && !shared.snapshots.is_empty() {
            drop(segment.loaded());
        }
        crate::segment::marks::unmark(&shared.config().dir, &segment.path);
        disk::remove(&segment.path).map_err(io_error("remove", &segment.path))?;

        if is_late { self.save_removal(shared, horizon, segment.cut) } else { Ok(()) }
    }

    fn save_removal(
        &self,
        shared: &StoreState,
        horizon: RetentionHorizon,
        cut: Option<expired_cuts::SealCut>,
    ) -> Result<(), StoreError> {
        shared.raise_horizon(horizon)?;
        expired_cuts::update(&shared.config().dir.join(SEGMENTS_DIR), cut, self.wal_oldest)
    }
}

impl RetentionSweep<'_> {
    /// Removes the oldest spare files until there is room.
    fn remove_spare(&mut self) -> Result<(), StoreError> {
        let shared = self.shared;
        let copy_shortfall = shared.spare.copy_shortfall_bytes.swap(0, Ordering::Relaxed);
        let segments = shared.segments();
        let is_rolled_up = rolled_up_test(shared, &segments);
        let is_spare = |segment: &&Arc<Segment>| {
            self.limits.is_spare(segment, self.now_ms) && is_rolled_up(segment)
        };
        let mut spare = Vec::from_iter(segments.iter().filter(is_spare));

        // A removal raises the horizon to the file's end. A file of late samples begins early, but must not go early.
        spare.sort_by_key(|segment| segment.last_ms);
        let Some(newest) = spare.last() else { return Ok(()) };

        // Nothing is gained by replacing raw files with minutes that were dropped for being no smaller.
        let replace_minutes =
            self.limits.may_lack_minutes(shared) && newest.last_ms < shared.horizon().minutes_ms;
        let mut excess = match replace_minutes {
            true => 0,
            false => self.limits.excess_bytes(self.bytes).max(copy_shortfall),
        };

        for segment in spare {
            // No query reads a file that ends before the horizon.
            let is_unread = segment.last_ms < shared.horizon().raw_ms;
            let is_wanted = excess > 0 && !self.awaits_minutes(segment);
            if !(is_unread || is_wanted) {
                break;
            }
            self.remove(segment, true)?;
            excess = excess.saturating_sub(segment.bytes);
        }
        Ok(())
    }

    fn remove_by_age(&mut self) -> Result<(), StoreError> {
        let segments = self.shared.segments();
        let is_rolled_up = rolled_up_test(self.shared, &segments);

        for segment in segments.iter() {
            let kept_ms = self.limits.kept_ms(segment.step_ms);
            let is_expired = segment.last_ms < self.now_ms.saturating_sub(kept_ms);

            // Age removes only what is rolled up. An expired rollup waits while another job may have to build on it.
            let is_due = is_expired
                && is_rolled_up(segment)
                && !is_needed_for_rollups(segment, &self.shared.segments())
                && !self.awaits_minutes(segment);
            if is_due {
                self.remove(segment, true)?;
            }
        }
        Ok(())
    }

    /// Removes the minutes that are in hours, if the raw samples that they summarise are hardly larger.
    fn remove_wasteful_minutes(&mut self) -> Result<(), StoreError> {
        let shared = self.shared;
        if !self.limits.may_lack_minutes(shared)
            || shared.spare.awaits_minutes.load(Ordering::Relaxed)
        {
            return Ok(());
        }

        let segments = shared.segments();
        let is_rolled_up = rolled_up_test(shared, &segments);
        let minutes = segments.iter().filter(|segment| segment.step_ms == MINUTES.step_ms);
        let minutes = Vec::from_iter(minutes.filter(|segment| is_rolled_up(segment)));
        if minutes.is_empty() || !are_minutes_wasteful(&minutes, &segments, shared.horizon()) {
            return Ok(());
        }
        for segment in minutes {
            if !is_needed_for_rollups(segment, &shared.segments()) {
                self.remove(segment, true)?;
            }
        }
        Ok(())
    }

    /// Returns whether a raw file has to stay until minutes are made again, and asks for those if so. Even a file
    /// that has its own has to: its removal would raise the horizon over the earlier ones.
    fn awaits_minutes(&self, segment: &Segment) -> bool {
        let awaits =
            self.can_restore && segment.step_ms == 0 && self.is_within_minute_retention(segment);
        self.shared.spare.awaits_minutes.fetch_or(awaits, Ordering::Relaxed);
        awaits
    }

    /// Returns whether queries read a raw file, and would read its minutes once it has gone.
    fn is_within_minute_retention(&self, segment: &Segment) -> bool {
        let minutes_from_ms = self.now_ms.saturating_sub(self.limits.config.minute_retention_ms);
        segment.last_ms >= minutes_from_ms.max(self.shared.horizon().raw_ms)
    }

    pub(super) fn is_over_cap(&self) -> bool {
        self.bytes > self.limits.config.bytes_max
    }

    /// A file that `is_expired` was not promised for any longer. Any other goes for the size cap.
    pub(super) fn remove(&mut self, segment: &Segment, is_expired: bool) -> Result<(), StoreError> {
        let lacks_minutes = segment.step_ms == 0
            && segment.last_ms < self.shared.horizon().minutes_ms
            && self.is_within_minute_retention(segment);
        self.pass.remove(self.shared, segment, self.removed < KEPT_OPEN_MAX)?;
        if lacks_minutes {
            let file = segment.path.display();
            log::warn!("there is no room for the minutes of {file}, so only its hours are kept");

            // The room that this has made may do for the minutes of the others.
            self.can_restore = restore::next_windows(self.shared, self.pass.now_ms).is_some();
        }
        self.bytes = self.bytes.saturating_sub(segment.bytes);
        self.removed += 1;
        self.shared.update_counts(|counts| match is_expired {
            true => counts.segments_expired += 1,
            false => counts.segments_capped += 1,
        });
        Ok(())
    }
}

/// Returns a test of whether the next level has all samples of a segment.
fn rolled_up_test<'a>(
    shared: &'a StoreState,
    segments: &[Arc<Segment>],
) -> impl Fn(&Segment) -> bool + use<'a> {
    let through = |level: RollupLevel| {
        let rollups = segments.iter().filter(|segment| segment.step_ms == level.step_ms);
        rollups.map(|segment| segment.through).max().unwrap_or(0)
    };
    let (in_minutes, in_hours) = (through(MINUTES), through(HOURS));

    // A segment of late rows is newer than the rollup of their time, and waits for the next. Adopted segments came
    // with their rollups.
    move |segment| {
        let (next, through) =
            if segment.step_ms == 0 { (MINUTES, in_minutes) } else { (HOURS, in_hours) };
        segment.step_ms == HOURS.step_ms
            || segment.origin != 0
            || segment.last_ms <= shared.rolled_ms(next) && !segment.is_newer_than(through)
    }
}

/// Returns whether removing one of this store's rollups could make a later job count samples again.
fn is_needed_for_rollups(rollup: &Segment, segments: &[Arc<Segment>]) -> bool {
    is_last_record(rollup, segments) || is_base_of_late_rows(rollup, i64::MAX, segments)
}

/// Returns whether late rows build on a file's minutes before some time. Without those, the hours would count their
/// samples a second time.
pub(super) fn is_base_of_late_rows(
    segment: &Segment,
    before_ms: i64,
    segments: &[Arc<Segment>],
) -> bool {
    let span = TimeRange::new(segment.first_ms, segment.last_ms.min(before_ms.saturating_sub(1)));
    segment.step_ms == MINUTES.step_ms
        && segment.origin == 0
        && !span.is_empty()
        && !segment.is_newer_than(HOURS.through(segments))
        && awaits_late_rows(span, segments)
}

/// Returns whether a file is its level's newest, and so the only record of which input has been rolled up.
pub(super) fn is_last_record(rollup: &Segment, segments: &[Arc<Segment>]) -> bool {
    let level = if rollup.step_ms == MINUTES.step_ms { MINUTES } else { HOURS };
    let is_its_input = |segment: &Arc<Segment>| {
        segment.origin == 0
            && segment.step_ms == level.input_step_ms
            && segment.number <= rollup.through
    };
    rollup.step_ms != 0
        && rollup.origin == 0
        && rollup.through == level.through(segments)
        && segments.iter().any(is_its_input)
}

/// Returns whether late rows extend the minutes of this time. The hours then need those to tell what is new.
fn awaits_late_rows(span: TimeRange, segments: &[Arc<Segment>]) -> bool {
    let shares_window = |other: &Arc<Segment>| {
        MINUTES.window_start(other.first_ms) <= MINUTES.window_start(span.end_ms)
            && MINUTES.window_start(span.start_ms) <= MINUTES.window_start(other.last_ms)
    };
    MINUTES.unseen_inputs(segments).chain(HOURS.unseen_inputs(segments)).any(shares_window)
}

/// Returns the horizon that holds once `segment` is removed.
pub(super) fn horizon_without(shared: &StoreState, segment: &Segment) -> RetentionHorizon {
    let mut horizon = shared.horizon();
    let (floor, next, step) = match segment.step_ms {
        0 => (&mut horizon.raw_ms, MINUTES, MINUTES.step_ms),
        step if step == MINUTES.step_ms => (&mut horizon.minutes_ms, HOURS, HOURS.step_ms),
        _ => return horizon,
    };

    // The horizon only advances as far as the next level has been rolled up.
    let gone_ms = step_end(segment.last_ms, i64::from(step)).min(shared.rolled_ms(next));
    if gone_ms != i64::MIN {
        *floor = (*floor).max(gone_ms + 1);
    }
    horizon
}

/// Closes the oldest segments beyond `files_max` files or `bytes_max` bytes of indexes. With 10,000 hosts
/// each index takes megabytes.
pub(crate) fn unload(segments: &[Arc<Segment>], files_max: usize, bytes_max: usize) {
    let (mut files, mut bytes) = (0, 0);
    for segment in segments.iter().rev() {
        let Some(held) = segment.index_bytes() else { continue };
        files += 1;
        bytes += held;
        if files_max < files || bytes_max < bytes {
            segment.unload();
        }
    }
}

/// Forgets sections that end before everything that is stored, here or in Redis.
fn forget_expired_sections(shared: &StoreState, now_ms: i64, rollup_oldest_ms: Option<i64>) {
    let segments = shared.segments();
    let oldest = segments.iter().map(|segment| oldest_sample_ms(segment)).chain(rollup_oldest_ms);
    let from_redis = shared
        .redis_history
        .get()
        .map(|redis_history| redis_history.oldest_ms(&shared.config(), now_ms));
    let oldest = oldest.chain(from_redis).min();

    let mut used = HashSet::new();
    for source in shared.sources() {
        let mut state = source.write();
        let SourceState { sections, idle, remote, .. } = &mut *state;
        let is_stored = |last_ms: i64| oldest.is_some_and(|oldest| oldest <= last_ms);

        // A section with unsealed rows stays however old they are, as the head has their only readable
        // copy.
        sections.retain(|_, section| section.has_unsealed() || is_stored(section.span.end_ms));
        idle.retain(|section| is_stored(section.span.end_ms));
        remote.forget_missing_homes(sections);
        used.extend(sections.keys().chain(idle.keys()).copied());
        state.metrics_hash = state.metrics_hashes().fold(0, u64::wrapping_add);
    }
    shared.schemas.forget_unused(&used);
}

/// A rollup's row has the time of its step's end, which is later than the samples in it.
pub(super) fn oldest_sample_ms(segment: &Segment) -> i64 {
    segment.first_ms - i64::from(segment.step_ms)
}

/// Moves the schemas of ended series to the disk, and drops cached groups that nobody reads.
fn release_idle_memory(shared: &StoreState, now_ms: i64) {
    for source in shared.sources() {
        source
            .write()
            .mark_unused_sections_idle(now_ms.saturating_sub(IDLE_AFTER_MS), &shared.schemas);
    }
    shared.forget_scores();
    let evicted_schemas = shared.schemas.evict_unreferenced();
    shared.directory.drop_idle_indexes(shared.memory.index_bytes);
    shared.step_times_cache.drop_unused(now_ms);
    shared.lifetime_cache.drop_unused(now_ms);

    // glibc keeps what these have freed, and in each thread's heap what its largest query has needed.
    if shared.block_cache.drop_unused(now_ms) || MANY_SCHEMAS <= evicted_schemas {
        hugepage_config::resident::give_back_heap();
    }
}

/// The unsealed WAL may take the size cap divided by this.
pub(super) const WAL_SHARE: u64 = 4;
/// How many of the segments that one pass removes stay open for running queries.
const KEPT_OPEN_MAX: usize = 16;
/// So many evicted schemas free megabytes, which are worth returning to the system.
const MANY_SCHEMAS: usize = 256;
/// Most queries are about the last hour.
const IDLE_AFTER_MS: i64 = 3_600_000;
/// Segments whose files and indexes stay open.
const LOADED_MAX: usize = 128;
/// Bytes of their indexes.
const LOADED_BYTES_MAX: usize = 32 << 20;
