//! What happens to data as it ages: [`maintenance`] schedules seals, [`rollup`] and [`retention`].

pub(crate) mod bucket;
mod conversion;
pub(crate) mod coverage;
pub(crate) mod coverage_file;
mod expired_sources;
pub(crate) mod horizon;
pub(crate) mod level;
pub(crate) mod limit_changes;
pub(crate) mod maintenance;
pub(crate) mod retention;
mod rollup;
mod rollup_rows;
pub(crate) mod schedule;
mod task;
pub(crate) mod worker;
