//! Runs a log pipeline on entries.
//!
//! ```text
//! LogExpr ──Pipeline::compile──▶ prefilter, for the store
//!                           └──▶ steps ──LineProcessor::process──▶ nothing, or a line with its labels
//! ```
//!
//! A step that fails does not drop the line. It sets `__error__` and `__error_details__`, and the
//! first error stays. A processor reuses its buffers, so only templates that call functions, values that
//! cannot be converted and invalid UTF-8 allocate for each line.

#![deny(clippy::indexing_slicing)]

pub(crate) mod class_memo;
mod error;
mod field_hints;
pub(crate) mod ip;
mod json;
mod label_edits;
mod label_filter;
pub(crate) mod labels;
mod leading_filters;
mod line_filter;
mod logfmt;
mod pattern;
mod pipeline;
mod processor;
mod projection;
pub(crate) mod regexes;
pub(crate) mod step;
mod template;
#[cfg(test)]
mod tests;
mod value_tests;

pub use error::PipelineError;
pub use labels::{LabelCategory, LineLabel};
pub(crate) use line_filter::deletion_conditions;
pub(crate) use pattern::LinePattern;
pub use pipeline::Pipeline;
pub use processor::{LineProcessor, ProcessedLine};
pub use strobe_log_syntax::quantity::{parse_bytes, parse_go_duration_ns};
