//! The slow steps of maintenance: all that encodes blocks, or writes or removes segments.
//!
//! A step does not need the WAL, so a [`super::worker`] can take it while the writer goes on committing.

use super::conversion::ConversionJob;
use super::coverage_file;
use super::horizon::RetentionHorizon;
use super::level::{HOURS, RollupLevel};
use super::restore;
use super::retention::{RetentionPass, horizon_without};
use super::rewrite::{self, RewriteJob, RewriteProgress};
use super::rollup::RollupJob;
use crate::StoreError;
use crate::directory::SEGMENTS_DIR;
use crate::state::{StoreState, measure_head};
use crate::write::seal::SealJob;
use std::collections::BTreeSet;
use strobe_journal::cold;

/// A job whose next step is due.
#[derive(Debug)]
pub(super) enum MaintenanceTask {
    Retention(RetentionPass),
    Seal(SealJob),
    Rollup(RollupJob),
    /// Without a job, the step looks for the next plain segment.
    Conversion(Option<ConversionJob>),
    /// Likewise, for the next merge or deletion.
    Rewrite {
        job: Option<Box<RewriteJob>>,
        now_ms: i64,
        wal_oldest: u64,
    },
}

/// What the writer has to note after a step.
#[derive(Debug)]
pub(super) enum StepOutcome {
    RetentionApplied {
        has_removed: bool,
    },
    SealContinues(SealJob),
    /// The rows before the cut, of the WAL files up to `wal_through`, are in a synced segment.
    Sealed {
        cut_ms: i64,
        wal_through: u64,
    },
    RollupContinues(RollupJob),
    /// Its input is in an archive that cannot be read.
    RollupPostponed(std::io::Error),
    /// The level is rolled up to the start of its next window.
    RolledUp {
        level: RollupLevel,
        next_ms: i64,
    },
    /// Some more minutes were made again.
    Restored,
    /// The job to go on with. A failure here must not hold up sealing, so it is no failure of the step.
    Converted(Result<Option<ConversionJob>, StoreError>),
    Rewritten(Result<RewriteProgress, StoreError>),
}

impl MaintenanceTask {
    /// Takes one step. A job that fails is dropped; its input is still there for the next.
    pub(super) fn step(self, shared: &StoreState) -> Result<StepOutcome, StoreError> {
        match self {
            Self::Retention(pass) => {
                pass.apply(shared).map(|has_removed| StepOutcome::RetentionApplied { has_removed })
            }
            Self::Rewrite { job, now_ms, wal_oldest } => {
                Ok(StepOutcome::Rewritten(rewrite::step(job, shared, now_ms, wal_oldest)))
            }
            Self::Seal(job) => step_seal(job, shared),
            Self::Rollup(job) => step_rollup(job, shared),
            Self::Conversion(job) => Ok(StepOutcome::Converted(step_conversion(job, shared))),
        }
    }
}

fn step_seal(mut job: SealJob, shared: &StoreState) -> Result<StepOutcome, StoreError> {
    if !job.step(SOURCES_PER_STEP, &shared.spill)? {
        return Ok(StepOutcome::SealContinues(job));
    }

    let (cut_ms, wal_through) = (job.cut_ms, job.wal_through());
    let blocks = u64::try_from(job.finish(shared)?).unwrap_or(0);

    // Coverage must be saved before the WAL files go. It is not needed for times that are in hours.
    let dir = shared.config().dir.join(SEGMENTS_DIR);
    coverage_file::write(shared, &dir, shared.rolled_ms(HOURS))?;
    shared.update_counts(|counts| counts.blocks_sealed += blocks);
    measure_head(shared);
    Ok(StepOutcome::Sealed { cut_ms, wal_through })
}

fn step_rollup(mut job: RollupJob, shared: &StoreState) -> Result<StepOutcome, StoreError> {
    // Late rows may need evicted input. A rollup without that would replace a complete one.
    let stepped = cold::without_failure(|| job.step(shared));
    match stepped {
        Err(why) => return Ok(StepOutcome::RollupPostponed(why)),
        Ok(Ok(false)) => return Ok(StepOutcome::RollupContinues(job)),
        Ok(is_done) => is_done?,
    };

    if job.is_restoring {
        return finish_restoring(job, shared);
    }

    let (level, next_ms) = (job.level, job.due.end_ms);
    let inputs = job.inputs();
    if let Some(segment) = job.finish()? {
        shared.add_segment(segment);
    }

    // Progress is published only after the segment, since readers rely on rollups up to that time. An empty
    // window has no segment, but advances all the same.
    shared.set_rolled(level, next_ms);

    // The size cap may have removed an input while the job ran. The horizon could not pass it then, as
    // there was no rollup to answer instead.
    let kept: BTreeSet<u64> = shared.segments().iter().map(|segment| segment.number).collect();
    for gone in inputs.iter().filter(|segment| !kept.contains(&segment.number)) {
        // The horizon holds even if it is not saved, and retention saves it at its next pass.
        if let Err(error) = shared.raise_horizon(horizon_without(shared, gone)) {
            log::warn!("the start of the history is not saved yet: {error}");
        }
    }
    Ok(StepOutcome::RolledUp { level, next_ms })
}

fn finish_restoring(job: RollupJob, shared: &StoreState) -> Result<StepOutcome, StoreError> {
    let began_with = job.horizon;
    let minutes_ms = restore::horizon_after(shared, job.due.start_ms);
    if let Some(segment) = job.finish()? {
        shared.add_segment(segment);
    }

    // If retention has removed later minutes meanwhile, these no longer join the others.
    let horizon = shared.horizon();
    if horizon.minutes_ms == began_with.minutes_ms {
        shared.raise_horizon(RetentionHorizon { minutes_ms, ..horizon })?;
    }
    Ok(StepOutcome::Restored)
}

fn step_conversion(
    job: Option<ConversionJob>,
    shared: &StoreState,
) -> Result<Option<ConversionJob>, StoreError> {
    if let Some(mut job) = job {
        if !job.step()? {
            return Ok(Some(job));
        }
        job.finish()?;
    }
    ConversionJob::next(shared)
}

/// Some tens of milliseconds of work.
const SOURCES_PER_STEP: usize = 8;
