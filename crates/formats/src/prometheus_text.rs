//! The decoder for the Prometheus text format 0.0.4 and for OpenMetrics.
//!
//! ```text
//! name{label="value",…} value [timestamp] [# {exemplar} …]
//! ```
//!
//! Split the text with [`exposition_lines`], classify each line with [`TextLine::parse`], and decode name
//! and labels with [`parse_series`]. Only the last step allocates, so a reader can skip it for a series
//! whose text it has seen before.
//!
//! [`TextLine`] drops timestamps and exemplars. A reader that needs or refuses them, or has to say what is
//! wrong with a line, uses [`TextSample::parse`].
//! [`TextMetadata::parse`] reads `# HELP` and `# TYPE`.

mod bound;
mod line;
mod series;

#[cfg(feature = "log-push")]
pub(crate) use bound::bound_text;
pub use bound::{BoundLabel, normalized_bound};
pub use line::{TextLine, TextMetadata, TextSample, exposition_lines, file_lines};
pub use series::{SeriesName, parse_series, parse_written_series, rename_reserved_labels};
