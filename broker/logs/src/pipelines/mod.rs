//! Runs log pipelines on the lines that no agent has run them on.
//!
//! | lines | pipelines | on the thread of |
//! |---|---|---|
//! | pushed, or from the client library | this broker's files, then the fleet's | the request |
//! | from an agent that is older, or locks the fleet's pipelines | the fleet's | the log writer |
//! | from other agents, or handed over in a drain | none | |
//!
//! All threads share one set of runners, because rate limits and counters are per stream and not per thread.

mod pushed;
mod service;

pub(crate) use service::LogPipelines;
pub use service::check_files;
