//! The write path, from an append to a segment.
//!
//! [`writer`] logs and commits, [`apply`] adds what was committed to the [`head`], [`young`] compresses it
//! there, and [`seal`] writes it to a segment.

mod active_series;
pub(crate) mod apply;
pub(crate) mod head;
pub(crate) mod idle_directory;
pub(crate) mod idle_sections;
pub(crate) mod interruptions;
pub(crate) mod latest_rows;
pub(crate) mod name_memory;
pub(crate) mod name_sizes;
pub(crate) mod packed_rows;
mod parallel_apply;
mod remote_staging;
pub(crate) mod revision;
pub(crate) mod samples;
pub(crate) mod seal;
mod seal_boundary;
pub(crate) mod section;
pub(crate) mod source_placement;
pub(crate) mod spill;
pub(crate) mod stale_markers;
pub(crate) mod writer;
pub(crate) mod young;
