//! PromQL: parsed by `promql-parser`, evaluated over columns of steps.
//!
//! ```text
//! text ──parse──► syntax tree ──eval──► Vector (series × steps) ──► QueryOutput
//!                     │ leaves                    ▲
//!                     └─► store.select, store.scan: one pass a series, one value a step kept
//! ```
//!
//! Results are those of Prometheus 2.42, or of Prometheus 3: see `version.rs`. An instant selector looks back five
//! minutes, and ends at a stale marker.
//!
//! What is not supported is an error that says so.
//! Everything is bounded by [`QueryLimits`]; an error names the limit.
//!
//! A function is one entry in `functions.rs`, or in `range_functions.rs` if it takes a range vector.

// The entry point, and what it takes and returns.
mod engine;
mod error;
mod limits;
mod options;
mod overlay;
mod owners;
mod peers;
mod scope;
mod scope_text;
mod series_labels;
mod step_values;
mod value;
mod version;

// From text to a syntax tree.
mod durations;
mod error_position;
mod parse;
mod patterns;
mod syntax;
mod tokens;

// Walking the tree, and the operators.
mod aggregate;
mod aggregate_limit;
mod binary;
mod by_owner;
mod call;
mod call_arguments;
mod context;
mod dry_run;
mod eval;
mod fold;
mod group_folds;
pub mod operators;
mod runs;
mod step_invariance;
mod subquery;

// The two tables of functions, and what their entries compute with.
mod absent;
mod calendar;
mod functions;
mod histogram;
mod info;
mod label_order;
mod native_histograms;
mod range_functions;
mod sliding;
mod statistics;
mod stretch;
mod summaries;
mod windows;

// Reading the store.
mod aggregate_scan;
mod equal_series;
mod label_lists;
mod overlay_scan;
mod pieces;
mod pushdown;
mod read_plan;
mod reduce;
mod rollups;
mod selections;
mod selector;
mod shortage;
mod tier;

// Queries that are asked repeatedly.
mod result_cache;
mod standing;

// What is tracked while a query runs.
mod annotations;
mod deadline;
mod memory;
mod notes;

pub use deadline::{CallerHandle, ClockReading, Deadline};
pub use dry_run::check_evaluable;
pub use engine::{QueryEngine, QueryOutput, StandingAnswer};
pub use error::QueryError;
pub use limits::QueryLimits;
pub use native_histograms::{HistogramSeries, regroup_histograms, regroup_histograms_in_order};
pub use notes::RemarkKind;
pub use options::ReadOptions;
pub use overlay::SeriesOverlay;
pub use owners::{SeriesOwner, SeriesOwners};
pub use parse::{parse, prettify, selector};
pub use patterns::{query_pattern_excess, query_patterns};
pub use peers::{PeerSelection, PeerSelector, PeerStores};
pub use scope::LabelScope;
pub use selections::{QuerySelection, query_selections};
pub use series_labels::{NAME, SeriesLabels};
pub use shortage::MemoryShortage;
pub use standing::StandingQuery;
pub use syntax::operands;
pub use value::{RawSeries, Sample, number};
pub use version::PromQlVersion;
