//! Runs the writer's maintenance in bounded steps, so that ingest never waits long for it.
//!
//! Each tick applies retention if it is due, and then does the first of these that applies: continue a
//! seal, start a seal, continue a rollup, start a rollup, encrypt an old segment.

use super::conversion::ConversionJob;
use super::coverage_file;
use super::level::{HOURS, MINUTES, RollupLevel};
use super::retention::{apply_retention, horizon_without};
use super::rollup::RollupJob;
use super::schedule::{first_window, next_window};
use crate::directory::{SEGMENTS_DIR, remove_unfinished};
use crate::state::measure_head;
use crate::write::seal::SealJob;
use crate::{StoreError, StoreWriter};
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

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

            // A small job starts and ends within one tick, so being idle does not yet mean being done.
            let progress = self.maintenance.progress();
            if !progress.is_busy && before == Some(progress) {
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
    if now_ms < writer.maintenance.retry_ms {
        return Ok(());
    }

    let sealed_ms = writer.maintenance.sealed_ms;
    let result = run_next_step(writer, now_ms);
    if result.is_err() {
        // Running jobs start over. Their rows are still in the head and in the WAL.
        writer.maintenance.seal = None;
        writer.maintenance.rollup = None;
        writer.maintenance.conversion = None;
        writer.maintenance.sealed_ms = sealed_ms.min(now_ms - SEAL_MS);
        writer.maintenance.retry_ms = now_ms + RETRY_MS;

        // Each attempt leaves a file of its own, and these would use up a nearly full disk.
        if let Err(error) = remove_unfinished(&writer.shared.config().dir.join(SEGMENTS_DIR)) {
            log::warn!("an unfinished file stays until the next start: {error}");
        }
    }
    result
}

fn run_next_step(writer: &mut StoreWriter, now_ms: i64) -> Result<(), StoreError> {
    if writer.maintenance.retention_due_ms <= now_ms {
        writer.maintenance.retention_due_ms = now_ms + RETENTION_EVERY_MS;
        // These free space, so they come before anything that needs it.
        release_wal(writer)?;
        apply_retention(writer, now_ms)?;
    }

    if writer.maintenance.seal.is_some() {
        return step_seal(writer);
    }

    let window = (now_ms - SEAL_DELAY_MS).div_euclid(SEAL_MS) * SEAL_MS;
    let head = writer.shared.counts().head_bytes;
    let config = writer.shared.config();

    // A WAL that outgrows its share of the size cap is sealed early, so that it does not displace history.
    let wal_max = (config.bytes_max / WAL_SHARE).max(config.wal_file_bytes.saturating_mul(2));
    if config.head_bytes_max < usize::try_from(head).unwrap_or(usize::MAX)
        || wal_max < wal_unsealed(writer)
    {
        return start_seal(writer, i64::MAX);
    }

    // Plain WAL files are not converted, since Redis has positions in them. Sealing lets them go.
    let is_unsealed = |number| {
        let can_be_sealed = writer.wal_last_ms.get(&number) != Some(&i64::MAX);
        can_be_sealed && !writer.maintenance.sealed_wal_files.contains(&number)
    };
    if plain_wal(writer).any(is_unsealed) {
        // The journal keeps its newest file until another exists, so even an idle store writes one.
        writer.packer.write_pack(&mut writer.journal)?;
        return start_seal(writer, i64::MAX);
    }

    // A due seal goes before a running rollup, as only sealing frees memory and WAL files.
    if writer.maintenance.sealed_ms < window {
        writer.maintenance.sealed_ms = window;
        return start_seal(writer, window);
    }

    if writer.maintenance.rollup.is_some() {
        return step_rollup(writer);
    }
    start_due_rollup(writer, now_ms)?;

    // A segment that cannot be converted must not hold up sealing, so this fails by itself.
    let is_due = writer.maintenance.conversion_due_ms.is_some_and(|due| due <= now_ms);
    if is_due
        && writer.maintenance.rollup.is_none()
        && let Err(error) = step_conversion(writer)
    {
        log::warn!("an old segment is not encrypted yet: {error}");
        writer.maintenance.conversion_due_ms = Some(now_ms + CONVERSION_RETRY_MS);
        remove_unfinished(&writer.shared.config().dir.join(SEGMENTS_DIR))?;
    }
    Ok(())
}

fn step_conversion(writer: &mut StoreWriter) -> Result<(), StoreError> {
    if let Some(mut job) = writer.maintenance.conversion.take() {
        if !job.step()? {
            writer.maintenance.conversion = Some(job);
            return Ok(());
        }
        job.finish()?;
    }
    writer.maintenance.conversion = ConversionJob::next(&writer.shared)?;
    Ok(())
}

/// Returns the numbers of the WAL files from before encryption was turned on.
fn plain_wal(writer: &StoreWriter) -> impl Iterator<Item = u64> {
    let numbers = writer.journal.closed().iter().map(|(number, _)| *number);
    numbers.take_while(|number| Some(*number) <= writer.maintenance.plain_wal_through)
}

/// Publishes how many such files are left.
pub(crate) fn count_plain_wal(writer: &StoreWriter) {
    writer.shared.plain_wal_files.store(plain_wal(writer).count(), Ordering::Relaxed);
}

fn start_seal(writer: &mut StoreWriter, cut_ms: i64) -> Result<(), StoreError> {
    // The seal will cover the closed WAL file, so all of that file's rows must be in the head.
    writer.commit_now()?;
    let through = writer.rotate()?;

    let path = writer.shared.next_segment_path("raw")?;
    let job = SealJob::new(path, cut_ms, through, &writer.shared)?;
    writer.shared.spill.rotate();
    writer.maintenance.seal = Some(job);
    step_seal(writer)
}

/// Returns how many bytes of the WAL a seal would free.
fn wal_unsealed(writer: &StoreWriter) -> u64 {
    let sealed = |number: &u64| writer.maintenance.sealed_wal_files.contains(number);
    let closed = writer.journal.closed().iter().filter(|(number, _)| !sealed(number));
    closed.map(|(_, bytes)| bytes).sum::<u64>() + writer.journal.active_bytes()
}

fn step_seal(writer: &mut StoreWriter) -> Result<(), StoreError> {
    let Some(mut job) = writer.maintenance.seal.take() else { return Ok(()) };

    // A job that fails is dropped. Its rows are still in the head and go into the next one.
    if !job.step(SOURCES_PER_TICK, &writer.shared.spill)? {
        writer.maintenance.seal = Some(job);
        return Ok(());
    }

    let (cut_ms, through) = (job.cut_ms, job.wal_through());
    let blocks = u64::try_from(job.finish(&writer.shared)?).unwrap_or(0);

    // Coverage must be saved before the WAL files go. It is not needed for times that are in hours.
    let dir = writer.shared.config().dir.join(SEGMENTS_DIR);
    coverage_file::write(&writer.shared, &dir, writer.shared.rolled_ms(HOURS))?;
    writer.shared.update_counts(|counts| counts.blocks_sealed += blocks);
    measure_head(&writer.shared);

    // A file with a row at or past the cut has to wait for a later seal.
    for &(number, _) in writer.journal.closed() {
        let last = writer.wal_last_ms.get(&number).copied();
        let sealed = number <= through && last.is_none_or(|last| last < cut_ms);
        if sealed && !writer.maintenance.sealed_wal_files.contains(&number) {
            writer.maintenance.sealed_wal_files.push(number);
        }
    }
    release_wal(writer)
}

/// Removes the WAL files whose rows are sealed and whose deduplication windows are saved. Without those
/// windows, a frame that an agent sends again after a restart would be stored twice.
fn release_wal(writer: &mut StoreWriter) -> Result<(), StoreError> {
    let kept = writer.maintenance.windows_kept_through;
    while let Some(at) =
        writer.maintenance.sealed_wal_files.iter().position(|number| Some(*number) <= kept)
    {
        let number = writer.maintenance.sealed_wal_files.swap_remove(at);
        if let Err(error) = writer.journal.remove(number) {
            // Put back, so that the next call tries again.
            writer.maintenance.sealed_wal_files.push(number);
            return Err(error.into());
        }
        writer.wal_last_ms.remove(&number);
    }

    count_plain_wal(writer);
    let wal_bytes = writer.journal.bytes();
    writer.shared.update_counts(|counts| counts.wal_bytes = wal_bytes);
    Ok(())
}

/// Seals every row and rolls up every sample before it returns, without waiting for windows to end.
pub(crate) fn complete(writer: &mut StoreWriter, now_ms: i64) -> Result<(), StoreError> {
    // A running seal leaves out the rows that came after it began, so it is finished before another.
    while writer.maintenance.seal.is_some() {
        step_seal(writer)?;
    }

    // `head_bytes` would not tell, since it leaves out blocks in the spill file.
    if writer.shared.sources().iter().any(|source| source.read().has_unsealed()) {
        start_seal(writer, i64::MAX)?;
    }
    while writer.maintenance.seal.is_some() {
        step_seal(writer)?;
    }

    loop {
        while writer.maintenance.rollup.is_some() {
            step_rollup(writer)?;
        }

        // A window that continues on another broker is rolled up as far as it goes here.
        let segments = writer.shared.segments();
        let is_due = |level: &RollupLevel| {
            let next = writer.shared.rolled_ms(*level);
            let inputs =
                segments.iter().filter(|s| s.origin == 0 && s.step_ms == level.input_step_ms);
            inputs.map(|segment| segment.last_ms).max().is_some_and(|last| next < last)
        };
        let Some(level) = [MINUTES, HOURS].into_iter().find(is_due) else { return Ok(()) };
        let next = if level == MINUTES {
            writer.maintenance.next_minutes_ms
        } else {
            writer.maintenance.next_hours_ms
        };

        // A level's first rollup takes the newest window. Earlier ones go into the same file, as late rows
        // do.
        let last = segments.iter().filter(|s| s.origin == 0 && s.step_ms == level.input_step_ms);
        let newest = last.map(|segment| level.window_start(segment.last_ms)).max();
        begin_rollup(writer, level, next.or(newest).unwrap_or(now_ms))?;
    }
}

/// Call this before adopting segments. If nothing is rolled up yet, it rolls up everything, since only
/// rollups are read before the horizon that comes with those segments.
pub(crate) fn complete_first_window(
    writer: &mut StoreWriter,
    now_ms: i64,
) -> Result<(), StoreError> {
    if writer.maintenance.next_minutes_ms.is_none() { complete(writer, now_ms) } else { Ok(()) }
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

fn start_due_rollup(writer: &mut StoreWriter, now_ms: i64) -> Result<(), StoreError> {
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
        let end = start.saturating_add(level.window_ms);
        if end <= done_ms {
            return begin_rollup(writer, level, start);
        }
    }
    Ok(())
}

fn begin_rollup(
    writer: &mut StoreWriter,
    level: RollupLevel,
    start_ms: i64,
) -> Result<(), StoreError> {
    // The job needs the horizon of the level that it reads, not of the one that it writes.
    let horizon = writer.shared.horizon();
    let (kind, floor_ms) = match level {
        MINUTES => ("min", horizon.raw_ms),
        _ => ("hour", horizon.minutes_ms),
    };

    let path = writer.shared.next_segment_path(kind)?;
    let job = RollupJob::new(path, level, start_ms, floor_ms, &writer.shared)?;
    writer.maintenance.rollup = Some(job);
    step_rollup(writer)
}

fn step_rollup(writer: &mut StoreWriter) -> Result<(), StoreError> {
    let Some(mut job) = writer.maintenance.rollup.take() else { return Ok(()) };
    if !job.step(SECTIONS_PER_TICK, &writer.shared)? {
        writer.maintenance.rollup = Some(job);
        return Ok(());
    }

    let next = job.start_ms + job.level.window_ms;
    let level = job.level;
    let inputs = job.inputs();
    if let Some(segment) = job.finish()? {
        writer.shared.add_segment(segment);
    }

    // Progress is published only after the segment, since readers rely on rollups up to that time. An empty
    // window has no segment, but advances all the same.
    if level == MINUTES {
        writer.maintenance.next_minutes_ms = Some(next);
    } else {
        writer.maintenance.next_hours_ms = Some(next);
    }
    writer.shared.set_rolled(level, next);

    // The size cap may have removed an input while the job ran. The horizon could not pass it then, as
    // there was no rollup to answer instead.
    let kept: BTreeSet<u64> = writer.shared.segments().iter().map(|s| s.number).collect();
    for gone in inputs.iter().filter(|segment| !kept.contains(&segment.number)) {
        writer.shared.raise_horizon(horizon_without(&writer.shared, gone))?;
    }
    Ok(())
}

/// Blocks span ten minutes, aligned to wall time.
const SEAL_MS: i64 = 600_000;
/// Rows may come this late and still be in their block.
const SEAL_DELAY_MS: i64 = 30_000;
/// The unsealed WAL may take the size cap divided by this.
const WAL_SHARE: u64 = 4;
const RETENTION_EVERY_MS: i64 = 2_000;
const CONVERSION_RETRY_MS: i64 = 60_000;
const RETRY_MS: i64 = 10_000;
/// Each of these two is about 10 ms of work.
const SOURCES_PER_TICK: usize = 8;
const SECTIONS_PER_TICK: usize = 16;
