//! Series that the broker derives from logs, on their way into the metric store.
//!
//! ```text
//! source ──every 10 s, or on request──▶ LogSeriesBatch ──history: zeros, stale markers──▶ the metric writer
//! ```
//!
//! A source lists all its series each time, and bounds their number itself. In a cluster, every series gets the label
//! `broker`, because each broker counts its own lines.

pub(crate) mod batch;
pub(crate) mod writer;

pub(crate) use batch::SeriesHistory;
pub use writer::LogSeriesWriter;
