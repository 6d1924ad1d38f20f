//! Stores samples. One [`StoreWriter`] writes them and any number of [`Store`] handles read them;
//! [`OpenedStore::open`] returns both.
//!
//! ```text
//! frame, samples ──► WAL (journal) ──commit: fdatasync──► head rows ──60 rows──► young blocks
//!                                        (in a nameless file)  600 s │ seal
//!                                     segment files of HB1 blocks ◄──┴──► 1 min, 1 h rollups
//! ```
//!
//! | folder | what it does |
//! |---|---|
//! | `wal/` | the records of the write-ahead log, and their replay at start |
//! | `write/` | the writer, the head (committed rows that are in no segment yet), and sealing |
//! | `names/` | the names of application series, each held once, and the handles by which they are written |
//! | `block/` | HB1, the compressed form of one section's samples |
//! | `segment/` | the immutable files that hold blocks and schemas |
//! | `compact/` | maintenance: when to seal, rollups, merges, retention, and the worker that does them |
//! | `read/` | the reader's handle: selects series and scans them, also for other brokers |
//! | `encryption/` | keys, and the encrypted form of all of this |
//! | [`redis`] | an optional copy of the blocks and of the WAL in Redis |
//!
//! `state.rs` holds what the writer and the readers share, and `directory.rs` names the files.
//!
//! A *source* is a host, or one (job, instance) of remote-write. A *schema* lists series as columns, and
//! a *section* is one source's rows of one schema.
//!
//! Invariants:
//! - Nothing is visible to a reader before [`StoreWriter::commit`] made it durable.
//! - A WAL file is removed only after every row in it lies in a synced segment.
//! - Same rows, same bytes: sealing depends on nothing but the rows.
//! - When free space is below its minimum, [`StoreWriter::commit`] returns [`StoreError::Full`]; reads
//!   still work.

mod change_log;
mod config;
mod continuity;
mod counts;
mod decode_error;
mod deletion;
mod directory;
mod error;
mod expiry_limit;
mod label_history;
mod labels;
mod names;
mod note;
mod notices;
mod open;
mod spare_state;
mod state;
mod time_range;

mod block;
mod compact;
pub mod encryption;
mod read;
pub mod redis;
pub mod scan_threads;
mod segment;
mod wal;
mod write;

#[cfg(any(fuzzing, feature = "fuzz"))]
pub mod fuzz;

pub use change_log::ChangeMark;
pub use compact::course::CounterCourse;
pub use compact::limit_changes::RemovalEstimate;
pub use compact::spare::RawHistory;
pub use compact::worker::MaintenanceWorker;
pub use config::StoreConfig;
pub use continuity::{AwaitedHost, DataOutage, HostInterruption};
pub use counts::{SegmentSummary, StoreCounts};
pub use decode_error::DecodeError;
pub use deletion::SeriesDeletion;
pub use error::StoreError;
pub use expiry_limit::ExpiryLimit;
pub use labels::remote_id;
pub use names::{SampleBatch, SeriesHandle};
pub use note::{NamedBroker, Note};
pub use notices::{NamedBytes, RetentionCut};
pub use open::OpenedStore;
pub use read::ended_series::{EndSearch, EndedSeries, SearchedHost};
pub use read::follow::FollowedSelection;
pub use read::followed_part::FollowedPart;
pub use read::handle::Store;
pub use read::matching::{CompiledMatcher, LabelMatcher, MatchOp, compile_pattern};
pub use read::names::LabelQuestion;
pub use read::page::{PageDepth, PageRequest};
pub use read::page_format::{PageCursor, VERSION as PAGE_VERSION};
pub use read::peer_parts::{PageSummary, PeerParts};
pub use read::rollup_scan::RollupRow;
pub use read::scan_buffers::{ScanBuffers, ScanLimits};
pub use read::selected_part::SelectedPart;
pub use read::usage::{SeriesUsage, UsageEntry};
pub use segment::check::{CheckReport, SegmentReport, check};
pub use segment::evicted::segment_outline;
pub use segment::handover::{
    HiddenSegments, IncomingSegment, SegmentId, SegmentListing, SentSegment, WholeFrom,
};
pub use segment::missing::segments_lost_before_backup;
pub use segment::repeats::find_repeated_rollups;
pub use spare_state::HeldRetention;
pub use time_range::TimeRange;
pub use wal::backlog::BacklogFile;
pub use wal::durability::Durability;
pub use wal::follower::{FollowedChunk, FollowedSample, WalFollower};
pub use wal::report::{DurableFrames, RecoveryReport};
pub use write::name_sizes::{schema_bytes, staged_series_bytes};
pub use write::samples::{HostSample, RemoteSeries};
pub use write::stale_markers::LOOKBACK_MS;
pub use write::writer::StoreWriter;

#[cfg(test)]
mod test_fixtures;
#[cfg(test)]
mod tests;
