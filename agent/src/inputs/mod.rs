//! Inputs besides the host's collectors. Each has a folder with its keys (`config.rs`), its parser and its
//! socket or pipe.
//!
//! ```text
//! sockets, pipes ─▶ parser ─▶ SeriesTable ─▶ RowOutbox ─▶ sampler ─▶ ring
//! ```
//!
//! All inputs are off by default, and with none there is no thread and no memory for them. One thread
//! drives them all (`run/inputs.rs`), as `context.rs` describes. The sampler numbers and seals their rows
//! like its own, so spool, loss ledger, deduplication and queries see no difference. Everything is bounded,
//! and refusals are counted in the `strobe_input_…` series. Inputs need the feature `inputs`.
//!
//! To add an input, create its folder, then list its keys in `config.rs`, give it a token in `context.rs`,
//! and add it to `InputLoop`.

#[cfg(feature = "inputs")]
pub(crate) mod exec;
#[cfg(feature = "inputs")]
pub(crate) mod remote_write;
#[cfg(feature = "inputs")]
pub(crate) mod scrape;
#[cfg(feature = "inputs")]
pub(crate) mod socket;
#[cfg(feature = "inputs")]
pub(crate) mod statsd;

#[cfg(feature = "inputs")]
mod bind;
#[cfg(feature = "inputs")]
pub mod config;
#[cfg(feature = "inputs")]
pub(crate) mod context;
#[cfg(feature = "inputs")]
mod http;
#[cfg(feature = "inputs")]
pub(crate) mod latest;
#[cfg(feature = "inputs")]
mod local_targets;
#[cfg(feature = "inputs")]
pub(crate) mod options;
#[cfg(feature = "inputs")]
pub mod outbox;
#[cfg(feature = "inputs")]
mod schedule;
#[cfg(feature = "inputs")]
pub(crate) mod series_budget;
#[cfg(feature = "inputs")]
pub(crate) mod series_table;

#[cfg(feature = "inputs")]
pub use config::InputsConfig;
#[cfg(feature = "inputs")]
pub use outbox::RowOutbox;

#[cfg(any(fuzzing, feature = "fuzz"))]
pub mod fuzz;
#[cfg(all(test, feature = "inputs"))]
pub(crate) mod test_support;
