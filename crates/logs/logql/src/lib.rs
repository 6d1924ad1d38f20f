//! LogQL: parsing, planning and evaluation.
//!
//! ```text
//! text ──syntax──▶ tree ──stages──▶ pipeline ──▶ a scan on every broker (cluster) ──▶ lines or series ──▶ JSON
//! ```
//!
//! [`LogEngine`] has one method for each kind of request. It opens no socket and reads no clock: the broker gives it a
//! transport and a deadline. Every request is bounded by [`LogQueryLimits`], and sees only the streams of its scope.

// The language.
pub mod stages;
pub mod syntax;

// The entry point, and what it takes and returns.
mod engine;
mod error;
mod limits;
mod response;

// The kinds of requests.
mod deletion;
mod index;
mod lines;
mod metric;
mod query;
mod statistics;
mod tail;

// How they reach the stores.
mod cluster;

#[cfg(test)]
mod tests;

pub use cluster::archive::LogArchive;
pub use cluster::transport::{LogPeers, PeerMessage, PeerReply};
pub use deletion::{DeleteRequest, DeletionList, DeletionOutcome};
pub use engine::{LogEngine, Selection, is_log_query};
pub use error::LogQueryError;
pub use index::fields::{DetectedField, DetectedFields, FieldQuery, FieldValues};
pub use index::labels::{DetectedLabel, DetectedLabels, NameList};
pub use index::series::{IndexStats, SeriesList};
pub use index::volume::{VolumeGrouping, VolumeQuery};
pub use limits::LogQueryLimits;
pub use lines::json::{format_key, parse_key};
pub use lines::line::ResultLine;
pub use lines::pages::{ContextQuery, Direction, LineContext, LinePage, PageQuery};
pub use query::{InstantQuery, RangeQuery};
pub use response::{
    LabelEncoding, QueryData, QueryResponse, QueryStats, ResultPoint, ResultSeries,
};
pub use statistics::overlaps::ExactPatternFilter;
pub use statistics::patterns::{
    PatternList, PatternQuery, PatternShape, PatternStep, PatternSummary,
};
pub use statistics::top::{TopList, TopQuery, TopValue};
pub use tail::poll::{TailPage, TailQuery};
