//! Decides which step of maintenance is next, and does the parts of it that concern the WAL.
//!
//! Each tick applies retention if it is due, and then does the first of these that applies: continue a
//! seal, start a seal, continue a rollup, start a rollup, restore minutes, encrypt an old segment, trim, merge or delete.
//! The steps themselves are in [`super::task`]. With a [`super::worker`], a tick ends when it has handed one out.

use super::expired_sources;
use super::level::{HOURS, MINUTES, RollupLevel};
use super::restore;
use super::retention::{RetentionPass, oldest_sample_ms};
use super::rewrite::RewriteProgress;
use super::rollup::{RollupJob, skip_empty_windows};
use super::schedule::{Maintenance, first_window, next_window};
use super::task::{MaintenanceTask, StepOutcome};
use super::wal_release::{
    note_sealed_wal, plain_wal, release_wal, unsealed_wal_max, wal_oldest, wal_unsealed,
};
use super::worker::WorkerHandle;
use crate::directory::{SEGMENTS_DIR, remove_unfinished};
use crate::error::io_error;
use crate::write::seal::SealJob;
use crate::{StoreError, StoreWriter, TimeRange};
use std::sync::atomic::Ordering;
use strobe_journal::cold;

impl StoreWriter {
    /// Does a bounded amount of maintenance: sealing, rollups, retention, and removal of WAL files. Call it
    /// a few times a second.
    ///
    /// # Errors
    /// A file that could not be written; the rows stay in memory and in the WAL.
    pub fn tick(&mut self, now_ms: i64) -> Result<(), StoreError> {
        tick(self, now_ms)
    }

    /// Seals and rolls up everything that is due at `now_ms` before it returns.
    ///
    /// # Errors
    /// As [`StoreWriter::tick`].
    pub fn settle(&mut self, now_ms: i64) -> Result<(), StoreError> {
        let mut before = None;
        loop {
            self.tick(now_ms)?;
            await_worker(self, now_ms)?;

            // A small job starts and ends within one tick, so being idle does not yet mean being done.
            let progress = self.maintenance.progress();
            let Maintenance { rewrite_due_ms, retry_ms, .. } = self.maintenance;
            if !progress.is_busy
                && before == Some(progress)
                && now_ms < rewrite_due_ms.max(retry_ms)
            {
                return Ok(());
            }
            before = Some(progress);
        }
    }

    /// Returns whether no seal or rollup is running.
    #[must_use]
    pub fn is_maintenance_idle(&self) -> bool {
        !self.maintenance.progress().is_busy
    }

    /// Returns the number of the newest closed WAL file.
    #[must_use]
    pub fn wal_closed(&self) -> Option<u64> {
        self.journal.closed().last().map(|(number, _)| *number)
    }

    /// Declares that the caller has saved which frames (its deduplication windows) the WAL files up to
    /// `through` contain. Those files may now be removed once their rows are sealed.
    pub fn windows_kept(&mut self, through: Option<u64>) {
        self.maintenance.windows_kept_through = self.maintenance.windows_kept_through.max(through);
    }
}

pub(crate) fn tick(writer: &mut StoreWriter, now_ms: i64) -> Result<(), StoreError> {
    follow_clock_back(&mut writer.maintenance, now_ms);
    if now_ms < writer.maintenance.retry_ms {
        return Ok(());
    }

    run_next_step(writer, now_ms).inspect_err(|why| {
        writer.shared.failures.note(why, now_ms);
        abandon_jobs(writer, now_ms);
    })
}

/// Keeps a clock that was set back from postponing all maintenance by as much.
fn follow_clock_back(maintenance: &mut Maintenance, now_ms: i64) {
    let at_most = |due_ms: i64, wait_ms: i64| due_ms.min(now_ms.saturating_add(wait_ms));

    // A seal is due at once. Rows that are older than the next cut would otherwise wait for up to ten minutes more.
    if now_ms < maintenance.sealed_ms {
        maintenance.sealed_ms = i64::MIN;
    }
    maintenance.retry_ms = at_most(maintenance.retry_ms, RETRY_MS);
    maintenance.retention_due_ms = at_most(maintenance.retention_due_ms, RETENTION_EVERY_MS);
    maintenance.rewrite_due_ms = at_most(maintenance.rewrite_due_ms, REWRITE_RETRY_MS);
    maintenance.rollup_retry_ms = at_most(maintenance.rollup_retry_ms, REWRITE_RETRY_MS);
    maintenance.idle_check_due_ms = at_most(maintenance.idle_check_due_ms, IDLE_CHECK_EVERY_MS);
    maintenance.conversion_due_ms =
        maintenance.conversion_due_ms.map(|due_ms| at_most(due_ms, CONVERSION_RETRY_MS));
}

/// Waits until no step is out. Call it before anything else touches the segments.
pub(crate) fn await_worker(writer: &mut StoreWriter, now_ms: i64) -> Result<(), StoreError> {
    let Some(outcome) = writer.maintenance.worker.as_mut().and_then(WorkerHandle::wait) else {
        return Ok(());
    };
    outcome
        .and_then(|outcome| note_outcome(writer, outcome, now_ms))
        .inspect_err(|_| abandon_jobs(writer, now_ms))
}

/// Has the running jobs start over after a failure. Their rows are still in the head and in the WAL.
fn abandon_jobs(writer: &mut StoreWriter, now_ms: i64) {
    let maintenance = &mut writer.maintenance;
    (maintenance.seal, maintenance.rollup, maintenance.conversion) = (None, None, None);
    (maintenance.rewrite, maintenance.sealing_revision) = (None, None);
    maintenance.sealed_ms = maintenance.finished_cut_ms.min(now_ms - SEAL_MS);
    maintenance.retry_ms = now_ms + RETRY_MS;
    maintenance.failures = maintenance.failures.saturating_add(1);
    maintenance.early_late_jobs = [0; 2];

    // Each attempt leaves a file of its own, and these would use up a nearly full disk.
    if let Err(error) = remove_unfinished(&writer.shared.config().dir.join(SEGMENTS_DIR)) {
        log::warn!("cannot remove an unfinished file until the next start: {error}");
    }
}

fn run_next_step(writer: &mut StoreWriter, now_ms: i64) -> Result<(), StoreError> {
    let outcome = writer.maintenance.worker.as_mut().and_then(WorkerHandle::poll).transpose()?;
    let follows_retention = matches!(outcome, Some(StepOutcome::RetentionApplied { .. }));
    if let Some(outcome) = outcome {
        note_outcome(writer, outcome, now_ms)?;
    }
    if writer.maintenance.is_step_out() || writer.shared.is_held.load(Ordering::Relaxed) {
        return Ok(());
    }

    // These free space, so they come before anything that needs it. But a retention that is slower than its
    // interval must not take every step.
    release_wal(writer)?;
    if !follows_retention && let Some(pass) = due_retention(writer, now_ms) {
        run_step(writer, MaintenanceTask::Retention(pass), now_ms)?;
        if writer.maintenance.is_step_out() {
            return Ok(());
        }
    }

    next_task(writer, now_ms)?.map_or(Ok(()), |task| run_step(writer, task, now_ms))
}

/// Hands a step to the worker, or takes it here if there is none.
fn run_step(
    writer: &mut StoreWriter,
    task: MaintenanceTask,
    now_ms: i64,
) -> Result<(), StoreError> {
    match &mut writer.maintenance.worker {
        Some(worker) => worker.hand_out(task),
        None => run_step_here(writer, task, now_ms),
    }
}

fn run_step_here(
    writer: &mut StoreWriter,
    task: MaintenanceTask,
    now_ms: i64,
) -> Result<(), StoreError> {
    let outcome = task.step(&writer.shared)?;
    note_outcome(writer, outcome, now_ms)
}

fn note_outcome(
    writer: &mut StoreWriter,
    outcome: StepOutcome,
    now_ms: i64,
) -> Result<(), StoreError> {
    let maintenance = &mut writer.maintenance;
    match outcome {
        StepOutcome::RetentionApplied { has_removed: false } => {}
        StepOutcome::RetentionApplied { has_removed: true } => {
            if writer.shared.segments().iter().any(|segment| segment.awaits_trim()) {
                maintenance.rewrite_due_ms = now_ms;
            }
            expired_sources::forget(writer);
        }
        StepOutcome::SealContinues(job) => maintenance.seal = Some(job),
        StepOutcome::Sealed { cut_ms, wal_through } => {
            maintenance.finished_cut_ms = maintenance.sealed_ms;
            if let Some(revision) = maintenance.sealing_revision.take() {
                writer.shared.deletions.sealed_revision.store(revision, Ordering::Relaxed);
                maintenance.rewrite_due_ms = now_ms;
            }
            note_sealed_wal(writer, cut_ms, wal_through);
            release_wal(writer)?;
        }
        StepOutcome::RollupPostponed(why) => {
            log::warn!("rollups are postponed: {why}");
            maintenance.rollup_retry_ms = now_ms + REWRITE_RETRY_MS;
            maintenance.failures = maintenance.failures.saturating_add(1);
            maintenance.early_late_jobs = [0; 2];
            (maintenance.rewrite, maintenance.conversion) = (None, None);
            remove_unfinished(&writer.shared.config().dir.join(SEGMENTS_DIR))?;
        }
        StepOutcome::RollupContinues(job) => maintenance.rollup = Some(job),
        StepOutcome::RolledUp { level, next_ms } => {
            match level {
                MINUTES => maintenance.next_minutes_ms = Some(next_ms),
                _ => maintenance.next_hours_ms = Some(next_ms),
            }
            maintenance.failures = 0;

            // The size cap acts between two rollups, of which a long backfill makes one after the other.
            if writer.shared.awaits_rollups.load(Ordering::Relaxed) {
                maintenance.retention_due_ms = now_ms;
            }
        }
        StepOutcome::Rewritten(Ok(RewriteProgress::Continues(job))) => {
            maintenance.rewrite = Some(job);
        }
        StepOutcome::Rewritten(Ok(RewriteProgress::Finished)) | StepOutcome::Restored => {
            maintenance.rewrites += 1;
        }
        StepOutcome::Rewritten(Ok(RewriteProgress::Idle)) => {
            maintenance.rewrite_due_ms = now_ms + REWRITE_LOOK_MS;
        }
        StepOutcome::Rewritten(Err(error)) => {
            log::warn!("cannot merge segments or remove deleted samples now: {error}");
            maintenance.rewrite_due_ms = now_ms + REWRITE_RETRY_MS;
            remove_unfinished(&writer.shared.config().dir.join(SEGMENTS_DIR))?;
        }
        StepOutcome::Converted(Ok(job)) => {
            // No segment becomes plain again, except one that is adopted.
            maintenance.conversion_due_ms =
                Some(if job.is_some() { now_ms } else { now_ms + CONVERSION_LOOK_MS });
            maintenance.conversion = job;
        }
        StepOutcome::Converted(Err(error)) => {
            log::warn!("an old segment is not encrypted yet: {error}");
            maintenance.conversion_due_ms = Some(now_ms + CONVERSION_RETRY_MS);
            remove_unfinished(&writer.shared.config().dir.join(SEGMENTS_DIR))?;
        }
    }
    Ok(())
}

fn due_retention(writer: &mut StoreWriter, now_ms: i64) -> Option<RetentionPass> {
    let maintenance = &mut writer.maintenance;
    if now_ms < maintenance.retention_due_ms {
        return None;
    }

    maintenance.retention_due_ms = now_ms + RETENTION_EVERY_MS;
    let is_idle_check_due = maintenance.idle_check_due_ms <= now_ms;
    if is_idle_check_due {
        maintenance.idle_check_due_ms = now_ms + IDLE_CHECK_EVERY_MS;
    }
    let rollup_inputs = maintenance.rollup.iter().flat_map(RollupJob::inputs);
    Some(RetentionPass {
        now_ms,
        rollup_oldest_ms: rollup_inputs.map(|segment| oldest_sample_ms(&segment)).min(),
        are_rollups_failing: maintenance.failures >= FAILURES_MAX,
        wal_bytes: writer.journal.bytes(),
        unsealed_bytes: wal_unsealed(writer),
        wal_oldest: wal_oldest(writer),
        is_idle_check_due,
    })
}

/// Returns the job that is to take a step now, starting it if need be.
fn next_task(writer: &mut StoreWriter, now_ms: i64) -> Result<Option<MaintenanceTask>, StoreError> {
    if let Some(job) = writer.maintenance.seal.take() {
        return Ok(Some(MaintenanceTask::Seal(job)));
    }

    let window = (now_ms - SEAL_DELAY_MS).div_euclid(SEAL_MS) * SEAL_MS;

    let config = writer.shared.config();

    // A WAL that outgrows its share of the size cap is sealed early, so that it does not displace history.
    if writer.shared.is_head_full() || unsealed_wal_max(&config) < wal_unsealed(writer) {
        return start_seal(writer, i64::MAX).map(Some);
    }

    // Plain WAL files are not converted, since Redis has positions in them. Sealing lets them go.
    let is_unsealed = |number| {
        let can_be_sealed = writer.wal_last_ms.get(&number) != Some(&i64::MAX);
        can_be_sealed && !writer.maintenance.sealed_wal_files.contains(&number)
    };
    if plain_wal(writer).any(is_unsealed) {
        // The journal keeps its newest file until another exists, so even an idle store writes one.
        writer.packer.write_pack(&mut writer.journal)?;
        return start_seal(writer, i64::MAX).map(Some);
    }

    // A due seal goes before a running rollup, as only sealing frees memory and WAL files.
    if writer.maintenance.sealed_ms < window {
        writer.maintenance.sealed_ms = window;
        return start_seal(writer, window).map(Some);
    }

    if let Some(job) = writer.maintenance.rollup.take() {
        return Ok(Some(MaintenanceTask::Rollup(job)));
    }
    if let Some(revision) = writer.shared.deletions.awaits_seal() {
        writer.maintenance.sealing_revision = Some(revision);
        return start_seal(writer, i64::MAX).map(Some);
    }
    if now_ms >= writer.maintenance.rollup_retry_ms
        && let Some(task) = start_due_rollup(writer, now_ms)?
    {
        return Ok(Some(task));
    }
    if let Some(task) = start_late_rollup(writer, now_ms)? {
        return Ok(Some(task));
    }

    if now_ms >= writer.maintenance.rollup_retry_ms
        && let Some(windows) = restore::due_windows(&writer.shared, now_ms)
    {
        return start_restoring(writer, windows).map(Some);
    }

    Ok(next_copying_task(writer, now_ms))
}

/// A conversion and a rewrite never run at the same time, since either could replace the other's input.
fn next_copying_task(writer: &mut StoreWriter, now_ms: i64) -> Option<MaintenanceTask> {
    let wal_oldest = wal_oldest(writer);
    let maintenance = &mut writer.maintenance;
    let job = maintenance.rewrite.take();
    if job.is_none() && maintenance.conversion_due_ms.is_some_and(|due| due <= now_ms) {
        return Some(MaintenanceTask::Conversion(maintenance.conversion.take()));
    }
    let is_due =
        job.is_some() || maintenance.conversion.is_none() && maintenance.rewrite_due_ms <= now_ms;
    is_due.then_some(MaintenanceTask::Rewrite { job, now_ms, wal_oldest })
}

fn start_seal(writer: &mut StoreWriter, cut_ms: i64) -> Result<MaintenanceTask, StoreError> {
    // The seal will cover the closed WAL file, so all of that file's rows must be in the head.
    writer.commit_now()?;
    let through = writer.rotate()?;

    let path = writer.shared.next_segment_path("raw")?;
    let job = SealJob::new(path, cut_ms, through, &writer.shared)?;
    writer.shared.spill.rotate();
    Ok(MaintenanceTask::Seal(job))
}

/// Seals every row and rolls up every sample before it returns, without waiting for windows to end.
pub(crate) fn complete(writer: &mut StoreWriter, now_ms: i64) -> Result<(), StoreError> {
    await_worker(writer, now_ms)?;

    // A running seal leaves out the rows that came after it began, so it is finished before another.
    finish_seal(writer, now_ms)?;

    // `head_bytes` would not tell, since it leaves out blocks in the spill file.
    if writer.shared.sources().iter().any(|source| source.read().has_unsealed()) {
        let task = start_seal(writer, i64::MAX)?;
        run_step_here(writer, task, now_ms)?;
        finish_seal(writer, now_ms)?;
    }

    finish_rollup(writer, now_ms)?;
    complete_level(writer, MINUTES, now_ms)?;
    complete_level(writer, HOURS, now_ms)?;
    complete_restoring(writer, now_ms)
}

/// Makes all minutes that are missing beside raw samples. After a handover nobody could, and the horizon of all the
/// adopter's minutes would rise to where these begin.
fn complete_restoring(writer: &mut StoreWriter, now_ms: i64) -> Result<(), StoreError> {
    if writer.maintenance.rollup.is_some()
        && restore::next_windows(&writer.shared, now_ms).is_some()
    {
        finish_rollup(writer, now_ms)?;
    }
    while let Some(windows) = restore::next_windows(&writer.shared, now_ms) {
        let task = start_restoring(writer, windows)?;
        run_rollup_here(writer, task, now_ms)?;
    }
    Ok(())
}

/// Runs a rollup to its end. It fails rather than being postponed.
fn run_rollup_here(
    writer: &mut StoreWriter,
    task: MaintenanceTask,
    now_ms: i64,
) -> Result<(), StoreError> {
    writer.maintenance.rollup_retry_ms = i64::MIN;
    run_step_here(writer, task, now_ms)?;
    finish_rollup(writer, now_ms)?;
    if writer.maintenance.rollup_retry_ms != i64::MIN {
        return Err(StoreError::Visitor(cold::UNREADABLE.to_owned()));
    }
    Ok(())
}

/// Rolls up all input of one level. A window that continues on another broker is rolled up as far as it goes here.
fn complete_level(
    writer: &mut StoreWriter,
    level: RollupLevel,
    now_ms: i64,
) -> Result<(), StoreError> {
    let segments = writer.shared.segments();
    let inputs = segments.iter().filter(|s| s.origin == 0 && s.step_ms == level.input_step_ms);
    let Some(last_ms) = inputs.map(|segment| segment.last_ms).max() else { return Ok(()) };

    let mut has_late_rows = level.unseen_inputs(&segments).next().is_some();
    loop {
        let Maintenance { next_minutes_ms, next_hours_ms, .. } = writer.maintenance;
        let next = if level == MINUTES { next_minutes_ms } else { next_hours_ms };

        // A level's first rollup takes the newest window. Earlier ones go into the same file, as late rows do.
        let start_ms = next.unwrap_or_else(|| level.window_start(last_ms));
        let end_ms = if start_ms < last_ms { start_ms + level.window_ms } else { start_ms };
        if !std::mem::take(&mut has_late_rows) && start_ms == end_ms {
            return Ok(());
        }

        let task = begin_rollup(writer, level, TimeRange::new(start_ms, end_ms))?;
        run_rollup_here(writer, task, now_ms)?;
    }
}

fn finish_rollup(writer: &mut StoreWriter, now_ms: i64) -> Result<(), StoreError> {
    while let Some(job) = writer.maintenance.rollup.take() {
        run_step_here(writer, MaintenanceTask::Rollup(job), now_ms)?;
    }
    Ok(())
}

fn finish_seal(writer: &mut StoreWriter, now_ms: i64) -> Result<(), StoreError> {
    while let Some(job) = writer.maintenance.seal.take() {
        run_step_here(writer, MaintenanceTask::Seal(job), now_ms)?;
    }
    Ok(())
}

/// Call this before adopting segments. If nothing is rolled up yet, it rolls up everything, since only
/// rollups are read before the horizon that comes with those segments.
pub(crate) fn complete_first_window(
    writer: &mut StoreWriter,
    now_ms: i64,
) -> Result<(), StoreError> {
    await_worker(writer, now_ms)?;
    if writer.maintenance.next_minutes_ms.is_none() {
        complete(writer, now_ms)
    } else {
        complete_restoring(writer, now_ms)
    }
}

/// Call this after adopting segments. It gives each level a next window if it has none.
pub(crate) fn begin_windows(writer: &mut StoreWriter, now_ms: i64) {
    for level in [MINUTES, HOURS] {
        let maintenance = &mut writer.maintenance;
        let next = if level == MINUTES {
            &mut maintenance.next_minutes_ms
        } else {
            &mut maintenance.next_hours_ms
        };
        if next.is_none() {
            *next = next_window(&writer.shared, level, now_ms);
            writer.shared.set_rolled(level, next.unwrap_or(i64::MIN));
        }
    }
}

fn start_due_rollup(
    writer: &StoreWriter,
    now_ms: i64,
) -> Result<Option<MaintenanceTask>, StoreError> {
    // A level's first rollup takes the newest complete window. Everything earlier goes into the same file,
    // even years of imported history.
    let first = |level: RollupLevel, done_ms: i64| {
        let newest = (done_ms.div_euclid(level.window_ms) - 1).saturating_mul(level.window_ms);
        first_window(&writer.shared, level).map(|first| first.max(newest))
    };

    // A sample at the very end of a window belongs to it, but a seal with that cut leaves it out.
    let sealed_ms = writer.maintenance.sealed_ms.min(now_ms).saturating_sub(1);
    let minutes = writer.maintenance.next_minutes_ms.or_else(|| first(MINUTES, sealed_ms));
    let minutes_done = minutes.unwrap_or(i64::MIN);
    let hours = writer.maintenance.next_hours_ms.or_else(|| first(HOURS, minutes_done));

    // A window is due when the level below has passed its end.
    for (level, start, done_ms) in [(MINUTES, minutes, sealed_ms), (HOURS, hours, minutes_done)] {
        let Some(start) = start else { continue };
        if start.saturating_add(level.window_ms) <= done_ms {
            let last_due = (done_ms.div_euclid(level.window_ms) - 1) * level.window_ms;
            let start = cold::without_failure(|| {
                skip_empty_windows(&writer.shared, level, start..last_due)
            })
            .unwrap_or(start);
            return begin_rollup(writer, level, TimeRange::new(start, start + level.window_ms))
                .map(Some);
        }
    }
    Ok(None)
}

/// Rolls up late rows without waiting for the next window. Redis does not take those that are older than their
/// level's retention there, so until then this disk would have their only copy. The size cap waits for them too.
fn start_late_rollup(
    writer: &mut StoreWriter,
    now_ms: i64,
) -> Result<Option<MaintenanceTask>, StoreError> {
    let is_for_cap = writer.shared.awaits_rollups.load(Ordering::Relaxed)
        && now_ms >= writer.maintenance.rollup_retry_ms;
    if writer.shared.redis_history.get().is_none() && !is_for_cap {
        return Ok(None);
    }

    let segments = writer.shared.segments();
    let Maintenance { next_minutes_ms, next_hours_ms, .. } = writer.maintenance;
    let minutes_expire_ms = match is_for_cap {
        true => i64::MAX,
        false => now_ms.saturating_sub(writer.shared.config().minute_retention_ms),
    };
    for (level, next_ms, before_ms) in
        [(MINUTES, next_minutes_ms, i64::MAX), (HOURS, next_hours_ms, minutes_expire_ms)]
    {
        let Some(start_ms) = next_ms else { continue };
        let late =
            level.unseen_inputs(&segments).filter(|it| it.first_ms < start_ms.min(before_ms));
        let newest = late.map(|segment| segment.number).max().unwrap_or(0);

        // A job that writes nothing leaves its input unseen, and must not be repeated at every tick.
        let started = &mut writer.maintenance.early_late_jobs[usize::from(level == HOURS)];
        if *started < newest {
            *started = newest;
            return begin_rollup(writer, level, TimeRange::new(start_ms, start_ms)).map(Some);
        }
    }
    Ok(None)
}

/// Starts to make the minutes of `windows` again, or what has to come before that.
fn start_restoring(
    writer: &mut StoreWriter,
    windows: TimeRange,
) -> Result<MaintenanceTask, StoreError> {
    // Restored minutes will replace those of late samples, so the hours have to get those samples first.
    let segments = writer.shared.segments();
    let late = HOURS.unseen_inputs(&segments).filter(|segment| segment.first_ms <= windows.end_ms);
    let newest = late.map(|segment| segment.number).max().unwrap_or(0);
    let [_, started] = &mut writer.maintenance.early_late_jobs;
    if let Some(start_ms) = writer.maintenance.next_hours_ms.filter(|_| *started < newest) {
        *started = newest;
        return begin_rollup(writer, HOURS, TimeRange::new(start_ms, start_ms));
    }

    let path = writer.shared.next_segment_path("min")?;
    RollupJob::restoring(path, windows, &writer.shared).map(MaintenanceTask::Rollup)
}

fn begin_rollup(
    writer: &StoreWriter,
    level: RollupLevel,
    due: TimeRange,
) -> Result<MaintenanceTask, StoreError> {
    let kind = if level == MINUTES { "min" } else { "hour" };
    let path = writer.shared.next_segment_path(kind)?;
    let job = cold::without_failure(|| RollupJob::new(path.clone(), level, due, &writer.shared));
    job.map_err(io_error("plan", &path))?.map(MaintenanceTask::Rollup)
}

/// Blocks span ten minutes, aligned to wall time.
const SEAL_MS: i64 = 600_000;
/// Rows may come this late and still be in their block.
const SEAL_DELAY_MS: i64 = 30_000;
const RETENTION_EVERY_MS: i64 = 2_000;
const IDLE_CHECK_EVERY_MS: i64 = 60_000;
const CONVERSION_LOOK_MS: i64 = 2_000;
const CONVERSION_RETRY_MS: i64 = 60_000;
const REWRITE_LOOK_MS: i64 = 5_000;
const REWRITE_RETRY_MS: i64 = 60_000;
const RETRY_MS: i64 = 10_000;
/// After so many failures in a row, the size cap no longer waits for rollups.
const FAILURES_MAX: u32 = 5;
