//! Pipelines: the operator's rules for parsing, changing, dropping and counting log entries.
//!
//! ```toml
//! [[pipeline]]
//! name = "web"
//! match = '{service_name="nginx"}'
//! steps = [
//!   { parse = "nginx" },
//!   { counter = "nginx_requests_total", labels = ["status"] },
//!   { sample = 0.1, when = "status < 400" },
//!   { redact = ["tokens", "emails"] },
//! ]
//! ```
//!
//! A step is a table with one key that names its kind (`step::KINDS`), that kind's options, and optionally a condition
//! `when`. Every pipeline that matches a stream applies, in the order of the text. `docs/logs/pipelines.md` is the manual.
//!
//! ```text
//! TOML ─▶ PipelineSet ─▶ PipelineRunner: run ─▶ line ─▶ each step ─▶ placement ─▶ runs
//!                                                         └─▶ rate limit windows, series
//! ```
//!
//! A set is immutable and shared. All state is in the runner, and has a bound in `limits`. `placement` explains how
//! changed and dropped entries keep positions by which a broker recognises repeats.

mod runner;
mod set;
mod step;

mod apply;
mod line;
mod placement;

mod condition;
mod parse;
mod rate_limit;
mod redact;
mod series;
mod template;

mod expression;
mod hash;
mod limits;
mod table;

pub use apply::{StepOutcome, StepReport};
pub use runner::PipelineRunner;
pub use set::PipelineSet;
pub use table::PipelineSetError;
