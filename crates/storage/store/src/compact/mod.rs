//! What happens to data as it ages: [`maintenance`] schedules seals, [`rollup`] and [`retention`].

pub(crate) mod bucket;
mod conversion;
mod counted_samples;
pub(crate) mod coverage;
pub(crate) mod coverage_file;
pub(crate) mod expired_cuts;
mod expired_sources;
pub(crate) mod horizon;
pub(crate) mod late_minutes;
pub(crate) mod level;
pub(crate) mod limit_changes;
mod lost_horizon;
pub(crate) mod maintenance;
mod merge_plan;
pub(crate) mod replaced;
mod restore;
pub(crate) mod retention;
mod rewrite;
mod rewrite_blocks;
mod rollup;
mod rollup_input;
mod rollup_rows;
mod rollup_work;
pub(crate) mod schedule;
pub(crate) mod spare;
mod task;
pub(crate) mod worker;
