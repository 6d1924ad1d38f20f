//! Turns the bytes of a log file into entries, and applies the operator's pipelines to entries of any origin
//! ([`PipelineRunner`]). It reads no file and no clock.
//!
//! ```text
//! bytes ─▶ encoding ─▶ lines ─▶ router ─┬─ plain line ──────────────────▶ records ─▶ entries
//!          binary                       └─ container line ─▶ partial ───▶ records ─▶ entries (stdout, stderr)
//! ```
//!
//! The position of a byte of decoded text depends only on the bytes of the file and the configured format. It does not
//! depend on how they were split into reads, on flushes, or on restarts. Timestamps and the grouping of lines into
//! records may differ between two readings; the broker drops overlaps by position, so no line counts twice.

#![deny(clippy::indexing_slicing)]

mod config;
mod decoder;
mod entry;
mod state;

mod binary;
mod encoding;
mod lines;
mod router;
mod utf16;

mod container;
mod partial;

mod multiline;
mod records;
mod slow_query;

mod fields;
mod header;
mod level;
mod timestamp;

mod steps;

pub mod deploy;

mod client_batch;

pub use client_batch::{CLIENT_BATCH_BYTES_MAX, ClientBatchError, decode_client_batch};
pub use config::{PipelineConfig, PipelineError, PipelineOptions};
pub use decoder::FileDecoder;
pub use entry::{
    DecodedEntry, DecoderCounts, OutputChannel, ReadTimes, TimeHints, UnwatchedWrites,
};
pub use header::detect_level;
pub use level::parse_level;
pub use multiline::{LineRole, TraceDetector};
pub use partial::NextPiece;
pub use state::DecoderState;
pub use steps::{PipelineRunner, PipelineSet, PipelineSetError, StepOutcome, StepReport};
pub use timestamp::{SenderClock, WriterZone, absolute_time_ns};

#[cfg(test)]
mod tests;
