//! Log storage: the WAL, blocks, compaction and scans.
//!
//! ```text
//! LogWriter:      append ──commit──▶ WAL and head ──on_tick──▶ frozen head
//! LogMaintenance: frozen head ──seal──▶ plain segment ──compact──▶ compact segment ──retention──▶ removed
//! LogStore:       snapshot ──▶ LogSnapshot: scans of the heads and the segments
//! ```
//!
//! Start with `open`. The store reads no clock and keeps no threads. Its caller runs the writer and the maintenance
//! on one thread each. docs/internals/log-storage.md describes the files and the limits.

mod backup;
mod block;
mod bloom;
mod check;
mod chunk;
mod cipher;
mod config;
mod cut_report;
mod deletion;
mod deletion_requests;
mod demoted;
mod directory;
mod error;
mod evicted;
mod fields;
mod filter;
mod fuzz;
mod head;
mod levels;
mod maintenance;
mod manifest;
mod mirror;
mod open;
mod recovery;
mod scan;
mod segment;
mod state;
mod store;
mod stream;
mod transfer;
mod write;

pub use backup::BackupSummary;
pub use block::{EntryContent, fuzz_block};
pub use check::{LogCheckReport, check};
pub use config::{LogStoreConfig, RetentionRule, RetentionRules};
pub use deletion::{DeletionStatus, LogDeletion};
pub use deletion_requests::JoiningData;
pub use demoted::{DEMOTED_LABEL, demoted_names, guard_for_last_release, with_demoted};
pub use error::{LineFilterError, LogStoreError};
pub use fields::classes::{ClassedChunk, LineClasses};
pub use fields::projection::{
    FieldFilter, FieldProjection, LineMeasure, LineParsers, ProjectedField, ValueOutcome,
    ValueTests,
};
pub use filter::{LineCondition, LineFilter, LineTest};
pub use fuzz::fuzz_files;
pub use levels::{LEVEL_LABEL, PARSED_LEVEL_LABEL, usual_level};
pub use maintenance::worker::LogMaintenance;
pub use open::{OpenedLogStore, open};
pub use scan::request::{
    ArrivalCursor, ClassRequest, ScanOrder, ScanRequest, ScanSummary, ScannedEntry, SourceCoverage,
    StreamVolume, TailSummary,
};
pub use scan::restorer::LabelRestorer;
pub use scan::snapshot::LogSnapshot;
pub use segment::reader::segment_outline;
pub use store::{LogStore, LogStoreStats};
pub use stream::{LogStream, StreamMatch, StreamSelector};
pub use transfer::portable::PortableSegment;
pub use write::intake::AppendedRun;
pub use write::writer::LogWriter;

#[cfg(test)]
mod tests;
