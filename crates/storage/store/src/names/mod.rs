//! The names of application series in memory.
//!
//! A name with 12 labels takes 1.3 KB as strings, and nearly all of it is the same in other series. So each label is
//! held once, a series' key is a list of pointers to labels, and everything else points to the key:
//!
//! ```text
//! handle (the sender's) ─┐
//! staged series ─────────┼─▶ key ─▶ labels ◀── interner
//! section's schema ──────┘
//! ```
//!
//! Hosts share whole schemas, so theirs stay as they arrive. Nothing here is a stored format.

mod handle;
mod interner;
mod key;
mod label_filter;
mod metric_filter;
pub(crate) mod name_index;
mod section_schema;
mod series_set;

pub(crate) use handle::RemoteSource;
pub use handle::{SampleBatch, SeriesHandle};
pub(crate) use interner::NameInterner;
pub(crate) use key::{InternedLabel, NameRef, SeriesKey, label_hash};
pub(crate) use label_filter::LabelFilter;
pub(crate) use metric_filter::MetricFilter;
pub(crate) use section_schema::{REMOTE_SECTION, SectionSchema};
pub(crate) use series_set::SeriesSet;
