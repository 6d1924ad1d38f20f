//! The read path: [`select`] finds series, and [`scan`] or [`rollup_scan`] reads them.
//!
//! In a cluster each broker answers the others with a [`page`] at a time. The one that asked collects them
//! in [`peer_parts`], and reads them together with its own data.

pub(crate) mod block_cache;
pub(crate) mod ended_series;
mod finder;
pub(crate) mod follow;
pub(crate) mod followed_part;
mod foreign_scan;
pub(crate) mod handle;
mod index_search;
pub(crate) mod late_hosts;
mod late_scan;
pub(crate) mod levels;
mod listed_parts;
mod literal_set;
pub(crate) mod matching;
pub(crate) mod names;
mod open_sections;
pub(crate) mod page;
pub(crate) mod page_format;
pub(crate) mod peer_parts;
mod presence;
mod relabelled;
mod released_notes;
mod relocation;
mod repeated_samples;
pub(crate) mod rollup_merge;
mod rollup_rows;
pub(crate) mod rollup_scan;
mod scan;
pub(crate) mod scan_buffers;
pub(crate) mod segment_view;
mod select;
pub(crate) mod selected_part;
pub(crate) mod snapshot;
pub(crate) mod space;
pub(crate) mod usage;
